//! Tests the connection to an identity provider.

use keyraft_management::identity_providers::{
    IdentityProviderInput,
    connection::{UpstreamTestFinding, UpstreamTestOutcome, UpstreamTestStep},
};

use super::{PATH, SAML, at_field, idp, idp_path, redirect_uri};
use crate::admin::prelude::*;

const TITLE: &str = "Test the connection";

/// The label of the button that tests a form without saving it.
pub(in crate::admin::pages) const BUTTON: &str = "Test connection";

const NO_FAILURE: &str =
    "No step failed. Only a sign-in shows whether the provider accepts the redirect URI.";

/// Tests the provider in a form. `stored` is the alias of the one that it changes.
pub(in crate::admin::pages) async fn unsaved(
    cx: &Context,
    stored: Option<&str>,
    input: &IdentityProviderInput,
) -> Result<Vec<Notice>, Error> {
    let uri = redirect_uri(cx, input.alias.as_deref().unwrap_or_default());
    let findings = cx.admin.test_unsaved_identity_provider(stored, input, &uri).await.map_err(at_field)?;
    Ok(notices(&findings))
}

/// Tests the stored provider that a form names.
pub(in crate::admin::pages) async fn stored(cx: &Context, alias: &str) -> Result<Vec<Notice>, Error> {
    let uri = redirect_uri(cx, alias);
    Ok(notices(&cx.admin.test_identity_provider(alias, &uri).await?))
}

fn notices(findings: &[UpstreamTestFinding]) -> Vec<Notice> {
    let notice = |finding: &UpstreamTestFinding| {
        let text = format!("{}: {}", label(finding.step), finding.reason);
        match finding.outcome {
            UpstreamTestOutcome::Failed => Some(Notice::error(text)),
            UpstreamTestOutcome::Doubtful => Some(Notice::warning(text)),
            UpstreamTestOutcome::Passed | UpstreamTestOutcome::Skipped => None,
        }
    };
    let has_passed = findings.iter().all(|finding| finding.outcome != UpstreamTestOutcome::Failed);
    let summary = has_passed.then(|| Notice::success(NO_FAILURE));
    summary.into_iter().chain(findings.iter().filter_map(notice)).collect()
}

pub(super) async fn test(cx: Context) -> Result<Reply, Error> {
    let idp = idp(&cx)?;
    let base = idp_path(&idp);
    let page = |lede: String| {
        Page::new(TITLE, lede).crumb(cx.link("Identity providers", PATH)).crumb(cx.link(&idp.alias, &base))
    };
    let form = Form::query(TITLE)
        .consequence(if idp.provider_id == SAML {
            "Keyraft checks the settings and certificates, and fetches the provider's metadata if it has a URL."
        } else {
            "Keyraft fetches the provider's keys, and sends a random code with the saved credentials."
        })
        .consequence("The provider may log this as a failed request. Nobody is signed in.")
        .cancel(cx.link("Cancel", &base));
    form.serve(&cx, page(format!("Test the saved settings of {}?", idp.alias)), async |_| {
        let redirect_uri = redirect_uri(&cx, &idp.alias);
        let findings = cx.admin.test_identity_provider(&idp.alias, &redirect_uri).await?;
        let lede = match findings.iter().find(|finding| finding.outcome == UpstreamTestOutcome::Failed) {
            Some(finding) => format!("The test failed at this step: {}.", label(finding.step)),
            None => NO_FAILURE.to_owned(),
        };
        let columns = [Column::new("Step"), Column::new("Result")];
        Ok(page(lede)
            .action(cx.link("Test again", &format!("{base}/test")).button())
            .with(Table::new("Steps", columns).rows(findings.iter().map(row)))
            .into())
    })
    .await
}

fn row(finding: &UpstreamTestFinding) -> Row {
    let result = match finding.outcome {
        UpstreamTestOutcome::Passed => Text::state(State::On, "Passed"),
        UpstreamTestOutcome::Doubtful => Text::state(State::Care, "Needs attention"),
        UpstreamTestOutcome::Failed => Text::state(State::Failed, "Failed"),
        UpstreamTestOutcome::Skipped => Text::state(State::Off, "Skipped"),
    };
    Row::new(label(finding.step)).cell(Text::join([result, Text::meta(finding.reason.as_str())], " "))
}

fn label(step: UpstreamTestStep) -> &'static str {
    match step {
        UpstreamTestStep::Settings => "Settings",
        UpstreamTestStep::Reachability => "Reachability",
        UpstreamTestStep::Keys => "Keys",
        UpstreamTestStep::ClientAuthentication => "Client authentication",
    }
}
