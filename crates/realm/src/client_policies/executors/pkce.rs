//! `pkce-enforcer`: authorization codes are protected by PKCE with S256 (RFC 7636).

use keyraft_model::{EventError, RefusalReason, client_attribute, settings};

use super::{AUTO_CONFIGURE, Executor, Row};
use crate::client_policies::{
    PolicyContext, PolicyEffects, PolicyEvent, PolicyParameters,
    proposal::Proposal,
    violation::{Verdict, require},
};

/// RFC 7636 section 4.1.
const MAX_VERIFIER: usize = 128;

pub(super) const PROVIDER: Row =
    Row::with("pkce-enforcer", |config| Ok(Box::new(Pkce { auto_configure: config.flag(AUTO_CONFIGURE)? })))
        .help("Requires PKCE with S256.")
        .settings(settings![AUTO_CONFIGURE]);

#[derive(Debug)]
struct Pkce {
    auto_configure: bool,
}

impl Executor for Pkce {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let is_on = proposal.ensure_attribute(
            client_attribute::PKCE_CODE_CHALLENGE_METHOD.key,
            "S256",
            self.auto_configure,
        );
        require(is_on, EventError::InvalidClientMetadata, "Invalid client metadata: code_challenge_method")
    }

    // The endpoints check the form of the challenge and compare the verifier with it.
    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        match cx.event {
            PolicyEvent::Authorization(request) => require_s256(request.effective),
            PolicyEvent::CodeGrant => require(
                // The endpoint drops an over-long verifier, which must not count as one.
                cx.parameters.get("code_verifier").is_some_and(|verifier| verifier.len() <= MAX_VERIFIER),
                EventError::CodeVerifierMissing,
                "PKCE code verifier not specified",
            ),
            _ => Ok(()),
        }
    }
}

/// Requires an S256 challenge in an authorization request.
pub(super) fn require_s256(request: PolicyParameters<'_>) -> Verdict {
    let method = request.get("code_challenge_method");
    require(
        method.is_some(),
        EventError::InvalidRequest,
        RefusalReason::CodeChallengeMethodMissing.as_str(),
    )?;
    require(
        method == Some("S256"),
        EventError::InvalidRequest,
        "Invalid parameter: invalid code_challenge_method",
    )?;
    require(
        request.get("code_challenge").is_some(),
        EventError::InvalidRequest,
        RefusalReason::CodeChallengeMissing.as_str(),
    )
}
