//! Tests the stored or the typed settings of a user federation provider.

use keyraft_core::directory::{LdapTestStep, StepResult, kerberos::takes_tickets};
use keyraft_model::{ComponentId, setting::directory_config};
use keyraft_realm::federation::is_ldap;

use super::{name, storage, storage_path, sync::ldap};
use crate::admin::{pages::identity_providers::test::BUTTON, prelude::*};

/// Adds the test to the form of a provider. `stored` is the one that it changes.
pub(super) fn with_button<'a>(cx: &'a Context, form: Form<'a>, stored: Option<&'a ComponentId>) -> Form<'a> {
    form.test(BUTTON, move |submission| async move {
        let input = submission.input()?;
        Ok(summary(&cx.admin.diagnose_unsaved_directory(stored, &input).await?))
    })
}

/// Names each step that failed, or else the user who was read.
fn summary(steps: &[StepResult]) -> Vec<Notice> {
    let failure = |step: &StepResult| {
        let subject = if step.subject.is_empty() { String::new() } else { format!(" for {}", step.subject) };
        let cause = step.failure.as_ref()?.message.trim_end_matches('.');
        Some(Notice::error(format!("The step “{}” failed{subject}: {cause}.", step_name(step.step))))
    };
    let mut notices: Vec<_> = steps.iter().filter_map(failure).collect();
    if notices.is_empty() {
        let user = steps.iter().find(|step| !step.attributes.is_empty());
        let user = user.map(|step| format!(" The first user is {}.", step.subject));
        notices.push(Notice::success(Text::from("Every step succeeded.") + user));
    }
    notices
}

fn step_name(step: LdapTestStep) -> &'static str {
    match step {
        LdapTestStep::Url => "Read the connection settings",
        LdapTestStep::Connection => "Connect",
        LdapTestStep::Tls => "Encrypt the connection",
        LdapTestStep::Bind => "Bind",
        LdapTestStep::UsersDn => "Read the users DN",
        LdapTestStep::FirstUser => "Read a user",
        LdapTestStep::Keytab => "Read the keytab",
        LdapTestStep::Kdc => "Ask the KDC",
    }
}

fn report(page: Page, steps: &[StepResult]) -> Page {
    let row = |step: &StepResult| {
        let result = match &step.failure {
            Some(failure) => Text::state(State::Failed, &failure.message),
            None => Text::state(State::On, "Succeeded"),
        };
        Row::new(step_name(step.step)).cell(Text::code(&step.subject)).cell(result)
    };
    let table = Table::new(
        "Steps of the test",
        [Column::new("Step"), Column::secondary("Subject"), Column::new("Result")],
    );
    let user = steps.iter().find(|step| !step.attributes.is_empty()).map(|step| {
        let facts = step
            .attributes
            .iter()
            .fold(Facts::new(), |facts, (name, values)| facts.with(name, values.join(", ")));
        Section::new("The first user").with(facts)
    });
    page.with_all(summary(steps)).with(table.rows(steps.iter().map(row))).with_all(user)
}

pub(super) async fn test(cx: Context) -> Result<Reply, Error> {
    let storage = storage(&cx, "id").ok().filter(|of| takes_tickets(of)).map_or_else(|| ldap(&cx), Ok)?;
    let body = json!({
        "action": "testAuthentication",
        "componentId": storage.id,
        "connectionUrl": storage.config(directory_config::CONNECTION_URL.key),
        "startTls": storage.config(directory_config::START_TLS.key),
        "authType": storage.config(directory_config::AUTH_TYPE.key),
        "bindDn": storage.config(directory_config::BIND_DN.key),
        "bindCredential": keyraft_model::secrets::MASKED,
    });
    let form = Form::query("Test").cancel(cx.link("Cancel", &storage_path(storage)));
    let form = if is_ldap(storage) {
        form.initial(body)
            .consequence("With the saved settings, it connects to each server, binds and reads one user.")
    } else {
        form.api_calls(|_| Vec::new())
            .consequence("It reads the keytab and, for password authentication, asks the KDC.")
    };
    let page = |lede: String| {
        super::subpage(&cx, "Test", lede).crumb(cx.link(name(storage), &storage_path(storage)))
    };
    form.serve(&cx, page(format!("Test the provider {}?", name(storage))), async |_| {
        let steps = cx.admin.diagnose_directory(&storage.id).await?;
        let again = cx.link("Test again", &format!("{}/test", storage_path(storage))).button().post();
        Ok(report(page(format!("The provider {} was tested.", name(storage))).action(again), &steps).into())
    })
    .await
}
