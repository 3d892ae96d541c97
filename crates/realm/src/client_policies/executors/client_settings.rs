//! `consent-required` and `full-scope-disabled`: each fixes one setting when a client is created or updated.

use keyraft_model::{EventError, settings};

use super::{AUTO_CONFIGURE, Executor, Row};
use crate::client_policies::{
    proposal::Proposal,
    violation::{Verdict, require},
};

pub(super) const CONSENT_REQUIRED: Row = Row::with("consent-required", |config| {
    Ok(Box::new(ConsentRequired { auto_configure: config.flag(AUTO_CONFIGURE)? }))
})
.help("Requires clients to ask for consent.")
.settings(settings![AUTO_CONFIGURE]);

pub(super) const FULL_SCOPE_DISABLED: Row = Row::with("full-scope-disabled", |config| {
    Ok(Box::new(FullScopeDisabled { auto_configure: config.flag(AUTO_CONFIGURE)? }))
})
.help("Forbids the full scope.")
.settings(settings![AUTO_CONFIGURE]);

#[derive(Debug)]
struct ConsentRequired {
    auto_configure: bool,
}

impl Executor for ConsentRequired {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        if self.auto_configure {
            proposal.set("consentRequired", true);
        }
        let value = proposal.effective_flag("consentRequired", |client| client.consent_required);
        require(
            value == Some(true),
            EventError::InvalidRegistration,
            "Client is required to enable consentRequired",
        )
    }
}

#[derive(Debug)]
struct FullScopeDisabled {
    auto_configure: bool,
}

impl Executor for FullScopeDisabled {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        if self.auto_configure {
            proposal.set("fullScopeAllowed", false);
        }
        let value = proposal.effective_flag("fullScopeAllowed", |client| client.full_scope_allowed);
        require(
            value == Some(false),
            EventError::InvalidRegistration,
            "Not permitted to enable fullScopeAllowed",
        )
    }
}
