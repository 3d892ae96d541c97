//! Conditions and voting modes, observed through `reject-request`.

use anyhow::Result;
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{
    CLIENT_CREDENTIALS, REJECTED, admin, any_client, assert_page, authorize, condition, create, enforce_if,
    initial_token, outcome, password, public_client, register, set_policy,
};
use crate::{keyraft, support::shop::Shop};

async fn reject_if(realm: &Realm<'_>, id: &str, configuration: Value) -> Result<()> {
    enforce_if(realm, &[condition(id, configuration)], "reject-request", json!({})).await
}

#[crate::ci_test]
async fn client_policy_conditions_select_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-clients", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": { "tier": "gold" } })).await?;
    realm.create(&format!("/clients/{}/roles", shop.uuid), json!({ "name": "regulated" })).await?;
    let attributes =
        |tier: &str| json!({ "attributes": json!([{ "key": "tier", "value": tier }]).to_string() });
    let scopes = |kind: &str, name: &str| json!({ "type": kind, "scopes": [name] });

    for (id, configuration, applies) in [
        ("any-client", json!({}), true),
        ("any-client", json!({ "is-negative-logic": "true" }), false),
        ("client-access-type", json!({ "type": ["confidential"] }), true),
        ("client-access-type", json!({ "type": ["public", "bearer-only"] }), false),
        ("client-attributes", attributes("gold"), true),
        ("client-attributes", attributes("silver"), false),
        ("client-roles", json!({ "roles": ["other", "regulated"] }), true),
        ("client-roles", json!({ "roles": ["other"] }), false),
        ("client-roles", json!({ "roles": ["other"], "is-negative-logic": true }), true),
        ("client-type", json!({ "protocol": "openid-connect" }), true),
        ("client-type", json!({ "protocol": "saml" }), false),
        ("client-scopes", scopes("Default", "email"), true),
        ("client-scopes", scopes("Default", "phone"), false),
        ("client-scopes", scopes("Optional", "phone"), true),
        ("client-scopes", scopes("Optional", "address"), false),
        ("client-scopes", scopes("Optional", "email"), false),
        ("client-scopes", scopes("Any", "phone"), true),
        ("grant-type", json!({ "grant_types": ["client_credentials"] }), true),
        ("grant-type", json!({ "grant_types": ["password"] }), false),
        (
            "identity-provider-alias",
            json!({ "identity_provider_aliases": ["x"], "is-negative-logic": true }),
            false,
        ),
    ] {
        reject_if(&realm, id, configuration.clone()).await?;
        let got = outcome(&shop.token(&[CLIENT_CREDENTIALS[0], ("scope", "phone")]).await?);
        assert_eq!(got, if applies { REJECTED } else { "ok" }, "{id} {configuration}");
    }
    Ok(())
}

#[tokio::test]
async fn client_policy_conditions_select_authorization_requests() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-requests", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "implicitFlowEnabled": true })).await?;
    let strict =
        Shop::open_with(&realm, "strict", json!({ "attributes": { "default.acr.values": "1" } })).await?;
    let kiosk = public_client(&realm).await?;
    let rejected = "invalid_request: Request not allowed";

    reject_if(&realm, "acr-condition", json!({ "acr-property": "1" })).await?;
    assert_eq!(authorize(&shop, &[]).await?, "login");
    assert_eq!(authorize(&shop, &[("acr_values", "0 1")]).await?, rejected);
    assert_eq!(authorize(&shop, &[("claims", r#"{"id_token":{"acr":{"values":["1"]}}}"#)]).await?, rejected);
    assert_eq!(authorize(&strict, &[]).await?, rejected);

    reject_if(&realm, "grant-type", json!({ "grant_types": ["implicit"] })).await?;
    assert_eq!(authorize(&shop, &[]).await?, "login");
    assert_eq!(authorize(&shop, &[("response_type", "token")]).await?, rejected);

    // The access type is known once the redirect URI is verified; roles are known before.
    reject_if(&realm, "client-access-type", json!({ "type": ["public"] })).await?;
    assert_eq!(authorize(&kiosk, &[]).await?, rejected);
    reject_if(&realm, "client-roles", json!({ "roles": ["trusted"], "is-negative-logic": true })).await?;
    assert_page(&authorize(&kiosk, &[]).await?, "Request not allowed");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_conditions_select_who_changes_clients() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-updaters", json!({ "groups": [{ "name": "vendors" }] })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let vendor = realm.person_with("vendor", json!({ "groups": ["/vendors"] })).await?;
    let management = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let management = management[0]["id"].as_str().unwrap_or_default();
    let role = keyraft.read(&realm.path(&format!("/clients/{management}/roles/manage-clients"))).await?;
    let mappings = realm.path(&format!("/users/{}/role-mappings/clients/{management}", vendor.id));
    keyraft.admin(Method::POST, &mappings, Some(json!([role]))).await?;
    let tokens = password(&shop, &vendor, "openid").await?;
    let initial = initial_token(&realm).await?;
    let sources = |source: &str| json!({ "update-client-source": [source] });

    // Whether the master realm's administrator, the vendor and the holder of an initial access token are refused.
    for (id, configuration, refused) in [
        ("client-updater-context", sources("ByAuthenticatedUser"), [true, true, false]),
        ("client-updater-context", sources("ByInitialAccessToken"), [false, false, true]),
        ("client-updater-context", sources("ByAnonymous"), [false; 3]),
        ("client-updater-source-groups", json!({ "groups": ["vendors"] }), [false, true, false]),
        ("client-updater-source-groups", json!({ "groups": ["/vendors"] }), [false, true, false]),
        (
            "client-updater-source-roles",
            json!({ "roles": ["realm-management.manage-clients"] }),
            [false, true, false],
        ),
        ("client-updater-source-roles", json!({ "roles": ["realm-management.manage-users"] }), [false; 3]),
        ("client-updater-source-host", json!({ "trusted-hosts": ["127.0.0.1", "::1"] }), [true; 3]),
        ("client-updater-source-host", json!({ "trusted-hosts": ["127.0.0.2"] }), [false; 3]),
        ("client-updater-source-host", json!({ "trusted-hosts": ["*.localhost"] }), [true; 3]),
        ("client-updater-source-host", json!({ "trusted-hosts": ["*.example.com"] }), [false; 3]),
    ] {
        reject_if(&realm, id, configuration.clone()).await?;
        let mut got = vec![create(&realm, json!({})).await? != "ok"];
        for token in [tokens.text("access_token")?, &initial] {
            got.push(register(&realm, Method::POST, "default", token, &json!({})).await?.status != 201);
        }
        assert_eq!(got, refused, "{id} {configuration}");
        assert_eq!(shop.token(&CLIENT_CREDENTIALS).await?.status, 200, "{id} abstains at the token endpoint");
    }

    reject_if(&realm, "client-updater-context", sources("ByRegistrationAccessToken")).await?;
    let client = json!({ "clientId": "own" });
    let made = register(&realm, Method::POST, "default", &initial, &client).await?;
    let changed =
        register(&realm, Method::PUT, "default/own", made.text("registrationAccessToken")?, &client).await?;
    assert_eq!(outcome(&changed), "403 insufficient_scope: invalid_request");

    reject_if(&realm, "client-updater-context", sources("ByAnonymous")).await?;
    let anonymous = register(&realm, Method::POST, "default", "", &json!({})).await?;
    assert_eq!(outcome(&anonymous), "403 insufficient_scope: invalid_request");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_mode_decides_whether_an_abstention_counts() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-modes", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let conditions = [any_client(), condition("acr-condition", json!({ "acr-property": "1" }))];
    enforce_if(&realm, &conditions, "reject-request", json!({})).await?;
    let mut modes = vec![("DEFAULT", REJECTED), ("STRICT", "ok")];
    if keyraft.is_own() {
        // Values that earlier releases stored and Keycloak does not know.
        modes.extend([("ENFORCING", REJECTED), ("PERMISSIVE", "ok")]);
    }

    for (mode, expected) in modes {
        set_policy(&realm, json!({ "mode": mode, "conditions": conditions, "profiles": ["profile"] }))
            .await?;
        assert_eq!(outcome(&shop.token(&CLIENT_CREDENTIALS).await?), expected, "{mode}");
    }
    let invalid = json!({ "policies": [{ "name": "policy", "mode": "LAX" }] });
    assert!(admin(&realm, Method::PUT, "/client-policies/policies", &invalid).await?.starts_with("400"));
    Ok(())
}
