//! The `keycloak` crate, which deserializes the whole admin API into strict Rust types.

#![expect(deprecated, reason = "every method is called, those that the crate's author calls old as well")]

mod changes;
mod clients;
mod later;
mod realm;

use std::{collections::BTreeMap, sync::Arc};

use anyhow::{Context as _, Result};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD as URL_SAFE_NO_PAD};
use keycloak::{DefaultResponse, KeycloakAdmin, KeycloakAdminToken, KeycloakError};
use keyraft_harness::{Keyraft, Mailbox, Realm};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{recorder::Recorder, server_binary};

/// Reads that fail, by the crate's method names: not implemented (501) or not found.
const REFUSED: &str = include_str!("keycloak_crate/refused.txt");

/// The identifiers of the entities that `populate` creates.
struct Entities {
    realm: String,
    client: String,
    scope: String,
    scope_mapper: String,
    mapper: String,
    user: String,
    group: String,
    role: String,
    component: String,
    flow: String,
    execution: String,
    config: String,
    provider_mapper: String,
    organization: String,
    team: String,
}

/// The results of the reads.
#[derive(Default)]
struct ReadResults {
    read: usize,
    refused: BTreeMap<&'static str, u16>,
    /// Answers that do not fit the crate's types.
    mismatched: Vec<String>,
}

impl ReadResults {
    fn note<T>(&mut self, name: &'static str, answer: Result<T, KeycloakError>) {
        match answer {
            Ok(_) => self.read += 1,
            Err(KeycloakError::HttpFailure { status, .. }) => {
                self.refused.insert(name, status);
            }
            Err(KeycloakError::ReqwestFailure(error)) => {
                let cause = std::error::Error::source(&error).map(ToString::to_string);
                self.mismatched.push(format!("{name}: {error} {}", cause.unwrap_or_default()));
            }
        }
    }
}

/// Calls methods of the crate in order, and records each result under the method's name.
macro_rules! reads {
    ($admin:ident, $found:ident; $($name:ident($($argument:expr),*);)*) => {
        $($found.note(stringify!($name), $admin.$name($($argument),*).await);)*
    };
}
use reads;

/// A body of the crate's type.
fn body<T: DeserializeOwned>(value: Value) -> Result<T> {
    Ok(serde_json::from_value(value)?)
}

fn id(answer: &DefaultResponse) -> Result<String> {
    Ok(answer.to_id().context("no Location")?.to_owned())
}

/// Creates a realm with a client, roles, a group, a user, a mapper, and one of every other readable entity.
async fn populate(admin: &KeycloakAdmin, realm: &str) -> Result<Entities> {
    admin
        .post(body(json!({
            "realm": realm, "enabled": true, "sslRequired": "none", "organizationsEnabled": true,
        }))?)
        .await?;
    let shop = json!({
        "clientId": "shop", "secret": "kept by the shop", "directAccessGrantsEnabled": true,
        "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
    });
    let client = id(&admin.realm_clients_post(realm, body(shop)?).await?)?;
    admin.realm_roles_post(realm, body(json!({ "name": "buyer" }))?).await?;
    admin
        .realm_clients_with_client_uuid_roles_post(realm, &client, body(json!({ "name": "refund" }))?)
        .await?;
    let buyer = admin.realm_roles_with_role_name_get(realm, "buyer").await?;
    let refund =
        admin.realm_clients_with_client_uuid_roles_with_role_name_get(realm, &client, "refund").await?;
    let group = id(&admin.realm_groups_post(realm, body(json!({ "name": "staff" }))?).await?)?;
    admin
        .realm_groups_with_group_id_role_mappings_clients_with_client_id_post(
            realm,
            &group,
            &client,
            vec![refund],
        )
        .await?;
    let floor = json!({
        "name": "floor", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
        "config": {
            "claim.name": "floor", "claim.value": "7", "jsonType.label": "int", "access.token.claim": "true",
        },
    });
    let mapper = id(&admin
        .realm_clients_with_client_uuid_protocol_mappers_models_post(realm, &client, body(floor.clone())?)
        .await?)?;
    let alice = json!({
        "username": "alice", "email": "alice@example.com", "firstName": "Alice", "lastName": "Example",
        "enabled": true, "emailVerified": true,
    });
    let user = id(&admin.realm_users_post(realm, body(alice)?).await?)?;
    let password = json!({ "type": "password", "value": "alice likes long walks", "temporary": false });
    admin.realm_users_with_user_id_reset_password_put(realm, &user, body(password)?).await?;
    let role = buyer.id.as_deref().context("a role without id")?.to_owned();
    admin.realm_users_with_user_id_role_mappings_realm_post(realm, &user, vec![buyer]).await?;
    admin.realm_users_with_user_id_groups_with_group_id_put(realm, &user, &group).await?;

    let parcel = json!({ "name": "parcel", "protocol": "openid-connect" });
    let scope = id(&admin.realm_client_scopes_post(realm, body(parcel)?).await?)?;
    let scope_mapper = id(&admin
        .realm_client_scopes_with_client_scope_id_protocol_mappers_models_post(realm, &scope, body(floor)?)
        .await?)?;
    admin
        .realm_clients_with_client_uuid_certificates_with_attr_generate_post(realm, &client, "jwt.credential")
        .await?;
    admin.realm_localization_with_locale_with_key_put(realm, "hello", "de", "Hallo".to_owned()).await?;
    let elsewhere = json!({ "alias": "elsewhere", "providerId": "oidc", "config": { "clientId": "shop" } });
    admin.realm_identity_provider_instances_post(realm, body(elsewhere)?).await?;
    let town = json!({
        "name": "town", "identityProviderAlias": "elsewhere",
        "identityProviderMapper": "oidc-user-attribute-idp-mapper", "config": { "claim": "town" },
    });
    let provider_mapper = id(&admin
        .realm_identity_provider_instances_with_alias_mappers_post(realm, "elsewhere", body(town)?)
        .await?)?;
    let (organization, team) = organization(admin, realm, &user).await?;
    let flow = json!({ "alias": "ours", "providerId": "basic-flow", "topLevel": true, "builtIn": false });
    let flow = id(&admin.realm_authentication_flows_post(realm, body(flow)?).await?)?;
    let step = json!({ "provider": "identity-provider-redirector" });
    let execution = id(&admin
        .realm_authentication_flows_with_flow_alias_executions_execution_post(realm, "ours", body(step)?)
        .await?)?;
    let config = json!({ "alias": "where", "config": { "defaultProvider": "elsewhere" } });
    let config = id(&admin
        .realm_authentication_executions_with_execution_id_config_post(realm, &execution, body(config)?)
        .await?)?;
    let key = json!({
        "name": "a key more", "providerId": "hmac-generated", "providerType": "org.keycloak.keys.KeyProvider",
        "config": { "priority": ["7"], "algorithm": ["HS256"] },
    });
    let component = id(&admin.realm_components_post(realm, body(key)?).await?)?;
    let realm = realm.to_owned();
    Ok(Entities {
        realm,
        client,
        scope,
        scope_mapper,
        mapper,
        user,
        group,
        role,
        component,
        flow,
        execution,
        config,
        provider_mapper,
        organization,
        team,
    })
}

/// Creates an organization with a member, an identity provider, and a group that contains the member.
async fn organization(admin: &KeycloakAdmin, realm: &str, user: &str) -> Result<(String, String)> {
    let acme = json!({ "name": "acme", "domains": [{ "name": "acme.example" }] });
    let organization = id(&admin.realm_organizations_post(realm, body(acme)?).await?)?;
    admin.realm_organizations_with_org_id_members_post(realm, &organization, user.to_owned()).await?;
    let provider = "elsewhere".to_owned();
    admin.realm_organizations_with_org_id_identity_providers_post(realm, &organization, provider).await?;
    let north = body(json!({ "name": "north" }))?;
    let team = id(&admin.realm_organizations_with_org_id_groups_post(realm, &organization, north).await?)?;
    admin
        .realm_organizations_with_org_id_groups_with_group_id_members_with_user_id_put(
            realm,
            &organization,
            &team,
            user,
        )
        .await?;
    Ok((organization, team))
}

/// Signs alice in through the client `shop` and returns her token's claims.
async fn sign_in(realm: &Realm<'_>, password: &str) -> Result<Value> {
    let form = [
        ("grant_type", "password"),
        ("client_id", "shop"),
        ("client_secret", "kept by the shop"),
        ("username", "alice"),
        ("password", password),
    ];
    let answer: Value =
        realm.keyraft().http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
    let token = answer["access_token"].as_str().with_context(|| answer.to_string())?;
    let claims = token.split('.').nth(1).context("no claims")?;
    Ok(serde_json::from_slice(&URL_SAFE_NO_PAD.decode(claims)?)?)
}

#[tokio::test]
async fn the_keycloak_crate_manages_the_server() -> Result<()> {
    let keyraft = Keyraft::start(&server_binary()?).await?;
    let mailbox = Arc::new(Mailbox::start().await?);
    let recorder = Recorder::of(&keyraft, Some(&mailbox)).await?;
    let realm = keyraft.realm_to_be("typed");
    let http = keyraft.http().clone();
    let token = KeycloakAdminToken::acquire(recorder.url(), "admin", "admin", &http).await?;
    let admin = KeycloakAdmin::new(recorder.url(), token, http);
    let made = populate(&admin, realm.name()).await?;

    let claims = sign_in(&realm, "alice likes long walks").await?;
    assert_eq!((&claims["preferred_username"], &claims["sub"]), (&json!("alice"), &json!(made.user)));
    assert_eq!(claims["floor"], 7);
    assert_eq!(claims["resource_access"]["shop"]["roles"], json!(["refund"]));
    assert!(claims["realm_access"]["roles"].as_array().is_some_and(|roles| roles.contains(&json!("buyer"))));

    let mut found = ReadResults::default();
    realm::all(&admin, &made, &mut found).await;
    clients::all(&admin, &made, &mut found).await;
    later::all(&admin, &made, &mut found).await;
    changes::all(&admin, &made, &realm, &mailbox.settings()).await?;

    // The crate takes XML and YAML for JSON there, where a server has them.
    let others = ["generate_example_saml_response", "realm_workflows"];
    found.mismatched.retain(|name| !others.iter().any(|other| name.contains(other)));
    assert_eq!(found.mismatched, Vec::<String>::new());
    if keyraft.is_own() {
        let refused: Vec<String> =
            found.refused.iter().map(|(name, status)| format!("{name} {status}")).collect();
        let expected: Vec<&str> = REFUSED.lines().filter(|line| !line.starts_with('#')).collect();
        assert_eq!(refused, expected);
        recorder.check("keycloak_crate/shown.txt").await?;
    }
    assert!(found.read > 100, "{}", found.read);
    Ok(())
}
