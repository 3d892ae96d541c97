//! `identity-provider-alias`: the assertion of a JWT authorization grant is from one of the given providers.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{
    client_policies::{Context, Event},
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "identity-provider-alias",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("identity_provider_aliases", Support::Run)],
    build: |config| Ok(Box::new(IdentityProviders(config.list("identity_provider_aliases")?))),
};

#[derive(Debug)]
struct IdentityProviders(Vec<String>);

impl Condition for IdentityProviders {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let Event::JwtGrant(alias) = cx.event else { return Vote::Abstain };
        Some(self.0.iter().any(|listed| listed == alias)).into()
    }
}
