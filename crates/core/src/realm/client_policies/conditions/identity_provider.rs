//! `identity-provider-alias`: Keycloak lets it vote only on requests that Keyraft does not serve.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{client_policies::Context, support::Support};

const NOT_SERVED: Support = Support::Harmless(
    "it votes only on the JWT authorization grant and the broker token API, which are not served",
);

pub(super) const PROVIDER: Row = Row {
    id: "identity-provider-alias",
    support: NOT_SERVED,
    keys: &[NEGATIVE_LOGIC, ("identity_provider_aliases", NOT_SERVED)],
    build: |_| Ok(Box::new(IdentityProvider)),
};

#[derive(Debug)]
struct IdentityProvider;

impl Condition for IdentityProvider {
    fn vote(&self, _: &Context<'_>) -> Vote {
        Vote::Abstain
    }
}
