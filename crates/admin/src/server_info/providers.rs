//! The providers that `serverinfo` lists, read from the registries that the server itself uses.
//!
//! Tools look a provider up before they configure it. One that would refuse requests is left out, except for those that
//! a stock realm contains or that the admin API manages: mappers, required actions, identity and storage providers.

use keyraft_core::{
    admin::{
        components,
        flows::{
            self,
            catalog::{self as steps, Provider},
        },
        identity_providers, mappers,
    },
    realm::{
        client_policies,
        policies::password,
        settings::{self, registration_policies, required_actions, validators},
        support::Support,
    },
    services::events::LISTENERS,
};
use keyraft_crypto::keys::Algorithm;
use keyraft_model::component::{KEY_PROVIDER, USER_PROFILE_PROVIDER};
use keyraft_oidc::grants::GrantType;
use serde_json::{Map, Value, json};

use crate::{
    components::{described, property},
    installation,
};

/// The identity providers that Keycloak groups as "User-defined". The others are "Social".
const USER_DEFINED: [&str; 6] =
    ["jwt-authorization-grant", "keycloak-oidc", "kubernetes", "oauth2", "oidc", "saml"];

/// The `providers` field: provider ids by the name of Keycloak's SPI.
pub(super) fn by_spi() -> Value {
    let [authenticators, client_authenticators, form_actions] =
        steps::by_kind().map(|all| spi(running(all).map(|provider| provider.id.as_str())));
    let signatures = spi(Algorithm::ALL.map(Algorithm::as_str));
    let user_profile = spi(component_ids(USER_PROFILE_PROVIDER));
    let internal_validators = validators::INTERNAL.iter().map(|(id, _)| *id);
    json!({
        "authenticator": authenticators,
        "client-authenticator": client_authenticators,
        "client-installation": spi(installation::FORMATS.iter().map(|format| format.id)),
        "client-policy-condition": spi(client_policies::condition_ids()),
        "client-policy-executor": spi(client_policies::executor_ids()),
        "client-registration-policy": spi(ids(registration_policies::POLICIES)),
        "clientSignature": signatures,
        "eventsListener": spi(LISTENERS.into_iter().filter(|id| *id != "email")),
        "form-action": form_actions,
        "form-authenticator": spi(steps::form_ids()),
        "identity-provider-mapper": spi(identity_providers::mapper_types().iter().map(|mapper| mapper.id.as_str())),
        "identity_provider": spi(identity_providers(false).map(|provider| provider.id.as_str())),
        "keys": spi(component_ids(KEY_PROVIDER).filter(|id| *id != "java-keystore")),
        "ldap-mapper": spi(component_ids("org.keycloak.storage.ldap.mappers.LDAPStorageMapper")),
        "login-protocol": spi(["openid-connect"]),
        "oauth2-grant-type": spi(GrantType::ALL.map(GrantType::as_str)),
        "password-hashing": spi(password::HASH_ALGORITHMS),
        "password-policy": spi(password::NAMES),
        "protocol-mapper": spi(mappers::TYPES.iter().copied()),
        "required-action": spi(ids(required_actions::ACTIONS)),
        "signature": signatures,
        "social": spi(identity_providers(true).map(|provider| provider.id.as_str())),
        "storage": spi(component_ids("org.keycloak.storage.UserStorageProvider")),
        "userProfile": user_profile,
        // Earlier releases used this name.
        "user-profile": user_profile,
        "validator": spi(ids(validators::VALIDATORS).chain(internal_validators)),
    })
}

/// The `componentTypes` field: providers with their configuration properties, by Keycloak's interface name.
pub(super) fn component_types() -> Value {
    let mut types: Map<_, _> =
        components::types().map(|(name, of)| (name.to_owned(), described(of))).collect();
    for (name, all) in
        ["Authenticator", "ClientAuthenticator", "FormAction"].into_iter().zip(steps::by_kind())
    {
        types.insert(
            format!("org.keycloak.authentication.{name}"),
            running(all).map(Provider::component_type).collect(),
        );
    }
    let describe = |id: &str, properties: &[Map<String, Value>]| {
        let properties: Value = properties.iter().map(property).collect();
        json!({"id": id, "helpText": "", "properties": properties, "metadata": {}})
    };
    for (name, is_social) in [("provider.IdentityProvider", false), ("social.SocialIdentityProvider", true)] {
        let all = identity_providers(is_social).map(|provider| describe(&provider.id, &provider.properties));
        types.insert(format!("org.keycloak.broker.{name}"), all.collect());
    }
    let mappers =
        identity_providers::mapper_types().iter().map(|mapper| describe(&mapper.id, &mapper.properties));
    types.insert("org.keycloak.broker.provider.IdentityProviderMapper".to_owned(), mappers.collect());
    types.into()
}

/// The `identityProviders` field, which includes the social ones.
pub(super) fn identity() -> Value {
    grouped(false).chain(grouped(true)).collect()
}

/// The `socialProviders` field.
pub(super) fn social() -> Value {
    grouped(true).collect()
}

fn grouped(is_social: bool) -> impl Iterator<Item = Value> {
    let group = if is_social { "Social" } else { "User-defined" };
    identity_providers(is_social)
        .map(move |provider| json!({"groupName": group, "name": provider.name, "id": provider.id}))
}

fn identity_providers(is_social: bool) -> impl Iterator<Item = &'static identity_providers::Provider> {
    identity_providers::providers()
        .iter()
        .filter(move |provider| USER_DEFINED.contains(&provider.id.as_str()) != is_social)
}

fn running(all: &'static [Provider]) -> impl Iterator<Item = &'static Provider> {
    all.iter().filter(|provider| {
        flows::providers::find(&provider.id).is_some_and(|row| row.support != Support::Refuses)
    })
}

fn ids(registry: &'static [settings::Provider]) -> impl Iterator<Item = &'static str> {
    registry.iter().map(|provider| provider.id)
}

fn component_ids(provider_type: &str) -> impl Iterator<Item = &'static str> + use<> {
    components::of_type(provider_type).unwrap_or_default().iter().map(|provider| provider.id.as_str())
}

/// Keycloak's `SpiInfoRepresentation`.
fn spi<'a>(ids: impl IntoIterator<Item = &'a str>) -> Value {
    let providers: Map<_, _> = ids.into_iter().map(|id| (id.to_owned(), json!({"order": 0}))).collect();
    json!({"internal": true, "providers": providers})
}
