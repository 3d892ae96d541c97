//! `identity-provider-redirector`: sends the user to the hinted or the default identity provider.

use keyraft_core::broker::links;
use keyraft_federation::upstream;
use keyraft_model::setting::flow_config;

use super::Authenticate;
use crate::flow::{Context, FlowFailure, Outcome, tree::NodeId};

pub(super) struct Redirector;

impl Authenticate for Redirector {
    /// As in Keycloak, `kc_idp_hint` replaces the default provider, and an empty hint leads to the next alternative. So
    /// does a provider that is disabled, or whose organization is.
    fn authenticate(&self, node: NodeId, context: &mut Context<'_>) -> Result<Outcome, FlowFailure> {
        let config = context.config(node);
        let facts = context.facts;
        let default = config.filled(flow_config::DEFAULT_PROVIDER.key);
        let named = facts.idp_hint.or(default);
        Ok(match named.and_then(|alias| links::active(facts.realm, alias)) {
            // A hint at an unsupported provider is only a preference of the client. A default one refuses the login.
            Some(provider) if default.is_some() || upstream::signs_in(&provider.provider_id) => {
                Outcome::Redirect(provider.alias)
            }
            _ => Outcome::Attempted,
        })
    }
}
