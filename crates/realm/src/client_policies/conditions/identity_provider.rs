//! `identity-provider-alias`: the assertion of a JWT authorization grant is from one of the given providers.

use keyraft_model::{Setting, setting::Kind, settings};

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::client_policies::{Context, Event};

const IDENTITY_PROVIDER_ALIASES: Setting =
    Setting::text("identity_provider_aliases", "").kind(Kind::MultivaluedString);

pub(super) const PROVIDER: Row = Row::with("identity-provider-alias", |config| {
    Ok(Box::new(IdentityProviders(config.list(IDENTITY_PROVIDER_ALIASES.key)?)))
})
.help("Matches JWT authorization grants from one of some identity providers.")
.settings(settings![IDENTITY_PROVIDER_ALIASES, NEGATIVE_LOGIC]);

#[derive(Debug)]
struct IdentityProviders(Vec<String>);

impl Condition for IdentityProviders {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let Event::JwtGrant(alias) = cx.event else { return Vote::Abstain };
        Some(self.0.iter().any(|listed| listed == alias)).into()
    }
}
