//! Executors that reject every request, the implicit and hybrid flows, or the password grant.

use keyraft_model::{EventError, settings};

use super::{AUTO_CONFIGURE, Executor, Row};
use crate::client_policies::{
    PolicyContext, PolicyEffects, PolicyEvent, PolicyViolation,
    proposal::Proposal,
    violation::{Verdict, require},
};

pub(super) const REQUEST: Row =
    Row::with("reject-request", |_| Ok(Box::new(RejectRequest))).help("Refuses every request.");

pub(super) const IMPLICIT_GRANT: Row = Row::with("reject-implicit-grant", |config| {
    Ok(Box::new(RejectImplicit { auto_configure: config.flag(AUTO_CONFIGURE)? }))
})
.help("Forbids the implicit grant.")
.settings(settings![AUTO_CONFIGURE]);

pub(super) const PASSWORD_GRANT: Row = Row::with("reject-ropc-grant", |config| {
    Ok(Box::new(RejectPassword { auto_configure: config.flag(AUTO_CONFIGURE)? }))
})
.help("Forbids the password grant.")
.settings(settings![AUTO_CONFIGURE]);

#[derive(Debug)]
struct RejectRequest;

impl Executor for RejectRequest {
    fn on_event(&self, _: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        Err(PolicyViolation::request("Request not allowed"))
    }
}

#[derive(Debug)]
struct RejectImplicit {
    auto_configure: bool,
}

impl Executor for RejectImplicit {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        if self.auto_configure {
            proposal.set("implicitFlowEnabled", false);
        }
        let value = proposal.effective_flag("implicitFlowEnabled", |client| client.implicit_flow_enabled);
        require(
            value != Some(true),
            EventError::InvalidClientMetadata,
            "Invalid client metadata: implicit flow enabled",
        )
    }

    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let is_allowed = match cx.event {
            PolicyEvent::Authorization(request) => {
                !request.response_type.id_token && !request.response_type.token
            }
            PolicyEvent::PushedAuthorization(request) => {
                let response_type = request.get("response_type").unwrap_or_default();
                require(!response_type.is_empty(), EventError::InvalidRequest, "No response type.")?;
                response_type == "code"
            }
            _ => true,
        };
        require(is_allowed, EventError::InvalidRequest, "Implicit/Hybrid flow is prohibited.")
    }
}

#[derive(Debug)]
struct RejectPassword {
    auto_configure: bool,
}

impl Executor for RejectPassword {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        const FIELD: &str = "directAccessGrantsEnabled";
        if self.auto_configure {
            proposal.set(FIELD, false);
        }
        let value = proposal.effective_flag(FIELD, |client| client.direct_access_grants_enabled);
        // This deprecated field overrides the other one when a client is created.
        let is_enabled = value == Some(true) || proposal.flag("directGrantsOnly") == Some(true);
        require(
            !is_enabled,
            EventError::InvalidClientMetadata,
            "Invalid client metadata: resource owner password credentials grant enabled",
        )
    }

    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let is_password = matches!(cx.event, PolicyEvent::PasswordGrant);
        require(
            !is_password,
            EventError::InvalidGrant,
            "resource owner password credentials grant is prohibited.",
        )
    }
}
