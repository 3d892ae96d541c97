//! `secure-response-type`: the authorization response is signed, by an ID token or as a JWT (FAPI 1.0 Advanced).

use keyraft_model::client_attribute;

use super::{AUTO_CONFIGURE, Executor, Row};
use crate::realm::{
    client_policies::{
        Context, Effects, Event,
        proposal::Proposal,
        violation::{Verdict, require},
    },
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "secure-response-type",
    support: Support::Run,
    keys: &[AUTO_CONFIGURE, ("allow-token-response-type", Support::Run)],
    build: |config| {
        Ok(Box::new(SignedResponse {
            auto_configure: config.flag(AUTO_CONFIGURE.0)?,
            allows_token: config.flag("allow-token-response-type")?,
        }))
    },
};

#[derive(Debug)]
struct SignedResponse {
    auto_configure: bool,
    allows_token: bool,
}

impl Executor for SignedResponse {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        require(
            proposal.ensure_attribute(
                client_attribute::ID_TOKEN_AS_DETACHED_SIGNATURE,
                "true",
                self.auto_configure,
            ),
            "invalid_client_metadata",
            "Invalid client metadata: ID Token as detached signature in disabled",
        )
    }

    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        let Event::Authorization(request) = cx.event else { return Ok(()) };
        let kind = request.response_type;
        let is_signed = if kind.id_token {
            !kind.token || self.allows_token
        } else {
            !kind.token
                && request.effective.get("response_mode").is_some_and(|mode| mode.eq_ignore_ascii_case("jwt"))
        };
        require(kind.code && is_signed, "invalid_request", "invalid response_type")
    }
}
