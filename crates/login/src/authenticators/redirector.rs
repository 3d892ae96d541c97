//! `identity-provider-redirector`: sends the user to the default identity provider.

use keyraft_core::admin::{flows::providers::Config, identity_providers};

use crate::flow::{Facts, Outcome};

/// As in Keycloak, `kc_idp_hint` replaces the default provider, and an empty hint or a disabled provider leads to the
/// next alternative. A hint without a default provider is only a preference of the client, and is ignored.
pub(super) fn authenticate(config: Config<'_>, facts: &Facts<'_>) -> Outcome {
    let Some(default) = config.filled("defaultProvider") else { return Outcome::Attempted };
    let alias = facts.idp_hint.unwrap_or(default);
    match identity_providers::find_enabled(&facts.realm.settings, alias) {
        Some(_) => Outcome::Redirect(alias.to_owned()),
        None => Outcome::Attempted,
    }
}
