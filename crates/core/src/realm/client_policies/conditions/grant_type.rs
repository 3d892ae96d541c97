//! `grant-type`: the request uses one of the given grants. As in Keycloak, `authorization_code` is decided at the
//! authorization endpoint, not when the code is redeemed.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{
    client_policies::{Context, Event},
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "grant-type",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("grant_types", Support::Run)],
    build: |config| Ok(Box::new(GrantTypes(config.list("grant_types")?))),
};

#[derive(Debug)]
struct GrantTypes(Vec<String>);

impl Condition for GrantTypes {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let grant = match cx.event {
            Event::Authorization(request) if request.response_type.code => "authorization_code",
            Event::Authorization(request)
                if request.response_type.id_token || request.response_type.token =>
            {
                "implicit"
            }
            Event::Authorization(_) => return Vote::No,
            Event::Refresh => "refresh_token",
            Event::PasswordGrant => "password",
            Event::ClientCredentialsGrant => "client_credentials",
            Event::TokenExchange => "urn:ietf:params:oauth:grant-type:token-exchange",
            Event::JwtGrant(_) => "urn:ietf:params:oauth:grant-type:jwt-bearer",
            Event::DeviceGrant => "urn:ietf:params:oauth:grant-type:device_code",
            _ => return Vote::Abstain,
        };
        Some(self.0.iter().any(|listed| listed == grant)).into()
    }
}
