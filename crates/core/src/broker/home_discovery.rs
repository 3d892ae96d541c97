//! Chooses an identity provider by email domain, as the extension `keycloak-home-idp-discovery` is configured.

use keyraft_model::{
    HasSettings as _, IdentityProvider, User,
    name_forms::comparable_domain,
    setting::{extension_config as key, is_true},
    text::lower,
    user_attribute::EMAIL,
};
use keyraft_realm::{flows::providers::ExecutionConfig, user_profile};

use super::links::is_active;
use crate::RealmView;

/// Returns the alias of the provider for a user or, if there is no such user, for the name that was typed.
pub fn home_provider<'a>(
    realm: &'a RealmView,
    config: ExecutionConfig<'_>,
    user: Option<&User>,
    typed: &str,
) -> Option<&'a str> {
    let attribute = config.filled(key::HOME_ATTRIBUTE.key).map_or(EMAIL, str::trim);
    let needs_verified = attribute.eq_ignore_ascii_case(EMAIL) && !config.setting(key::HOME_UNVERIFIED);
    let address = match user {
        Some(user) if needs_verified && !user.email_verified => return None,
        Some(user) => lower(user_profile::values_of(user).get(attribute)?.first()?),
        None => lower(typed),
    };
    let (_, domain) = address.trim().rsplit_once('@').filter(|(_, domain)| !domain.is_empty())?;
    let linked_user = user.filter(|_| config.setting(key::HOME_LINKED));
    let candidates =
        realm.identity_providers.iter().filter(|provider| is_active(realm, provider)).filter_map(
            |provider| {
                let is_linked = linked_user.is_some_and(|user| {
                    user.federated_identities().any(|link| link.identity_provider == provider.alias)
                });
                let has_domain = serves(provider, attribute, domain);
                // A link counts for more than the domain, and the alias breaks ties.
                (is_linked || has_domain).then_some((!is_linked, !has_domain, provider.alias.as_str()))
            },
        );
    candidates.min().map(|(_, _, alias)| alias)
}

fn serves(provider: &IdentityProvider, attribute: &str, domain: &str) -> bool {
    let setting = |key: &str| provider.stored(&format!("{key}.{attribute}")).or_else(|| provider.stored(key));
    let Some(domains) = setting("home.idp.discovery.domains") else { return false };
    let has_subdomains = setting("home.idp.discovery.matchSubdomains").is_some_and(is_true);
    let domain = comparable_domain(domain);
    let mut prefixes = domains
        .split("##")
        .map(str::trim)
        .filter(|own| !own.is_empty())
        .filter_map(|own| domain.strip_suffix(comparable_domain(own).as_str()));
    prefixes.any(|prefix| prefix.is_empty() || (has_subdomains && prefix.ends_with('.')))
}
