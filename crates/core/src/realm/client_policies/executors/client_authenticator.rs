//! `secure-client-authenticator`: confidential clients use one of the allowed client authenticators.

use super::{Executor, Row};
use crate::realm::{
    client_policies::{
        Context, Effects,
        proposal::Proposal,
        violation::{Verdict, require},
    },
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "secure-client-authenticator",
    support: Support::Run,
    keys: &[("allowed-client-authenticators", Support::Run), ("default-client-authenticator", Support::Run)],
    build: |config| {
        Ok(Box::new(ClientAuthenticator {
            allowed: config.list("allowed-client-authenticators")?,
            default: config.text("default-client-authenticator")?,
        }))
    },
};

const FIELD: &str = "clientAuthenticatorType";

#[derive(Debug)]
struct ClientAuthenticator {
    allowed: Vec<String>,
    default: Option<String>,
}

impl Executor for ClientAuthenticator {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        if let Some(default) = self.default.as_deref().filter(|_| proposal.text(FIELD).is_none()) {
            proposal.set(FIELD, default);
        }
        let is_allowed = self.allowed.iter().any(|allowed| proposal.text(FIELD) == Some(allowed));
        require(
            is_allowed || proposal.flag("publicClient") == Some(true),
            "invalid_client_metadata",
            "Invalid client metadata: token_endpoint_auth_method",
        )
    }

    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        let client = cx.confidential_client().filter(|_| super::checks_client_authentication(cx.event));
        require(
            client.is_none_or(|client| self.allowed.contains(&client.client_authenticator_type)),
            "invalid_request",
            "Configured client authentication method not allowed for client",
        )
    }
}
