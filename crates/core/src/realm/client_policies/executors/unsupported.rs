//! Executors that need mutual TLS or an Open Banking intent service. Each refuses by name where it would
//! have acted.

use keyraft_model::client_attribute;

use super::{AUTO_CONFIGURE, Executor, Row};
use crate::realm::{
    client_policies::{
        Context, Effects, Event, Violation,
        proposal::Proposal,
        violation::{Verdict, require},
    },
    support::Support,
};

pub(super) const HOLDER_OF_KEY: Row = Row {
    id: "holder-of-key-enforcer",
    support: Support::Refuses,
    keys: &[AUTO_CONFIGURE],
    build: |config| Ok(Box::new(HolderOfKey { auto_configure: config.flag(AUTO_CONFIGURE.0)? })),
};

pub(super) const CA_SUBJECT_DN: Row = Row {
    id: "tls-client-auth-ca-subject-dn",
    support: Support::Refuses,
    keys: &[("ca-subject-dn", Support::Refuses), ("enforced", Support::Refuses)],
    build: |_| Ok(Box::new(Unsupported { id: "tls-client-auth-ca-subject-dn", applies: stores_x509_client })),
};

#[derive(Debug)]
struct Unsupported {
    id: &'static str,
    applies: fn(&Context<'_>) -> bool,
}

impl Executor for Unsupported {
    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        if (self.applies)(cx) { Err(Violation::unsupported(self.id)) } else { Ok(()) }
    }
}

fn stores_x509_client(cx: &Context<'_>) -> bool {
    matches!(cx.event, Event::Registered(_) | Event::Updated(_))
        && cx.client.is_some_and(|client| client.client_authenticator_type == "client-x509")
}

/// Configures clients as Keycloak does, and refuses to issue or accept tokens that would need a certificate.
#[derive(Debug)]
struct HolderOfKey {
    auto_configure: bool,
}

impl Executor for HolderOfKey {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        require(
            proposal.ensure_attribute(
                client_attribute::TLS_CLIENT_CERTIFICATE_BOUND_ACCESS_TOKENS,
                "true",
                self.auto_configure,
            ),
            "invalid_client_metadata",
            "Invalid client metadata: MTLS token in disabled",
        )
    }

    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        match cx.event {
            Event::Authorization(_)
            | Event::CodeGrant
            | Event::ClientCredentialsGrant
            | Event::PasswordGrant
            | Event::DeviceGrant
            | Event::BackchannelGrant
            | Event::Refresh
            | Event::TokenExchange
            | Event::JwtGrant(_)
            | Event::Revocation
            | Event::Userinfo
            | Event::Logout => Err(Violation::unsupported(HOLDER_OF_KEY.id)),
            _ => Ok(()),
        }
    }
}
