//! Client registration and client policies.

use anyhow::Result;
use http::Method;
use keyraft_harness::{CibaChannel, Keyraft, Realm};
use serde_json::{Value, json};

use super::token_of;
use crate::{
    console::administrator,
    in_process,
    oidc::{ciba, client_policies::enforce},
    support::shop::{Shop, reply},
    tokens::eligibility::{admin, call, password_grant, put},
};

/// Limits the realm's policy to confidential clients.
async fn limit_to_confidential(realm: &Realm<'_>) -> Result<()> {
    let mut policies = realm.keyraft().read(&realm.path("/client-policies/policies")).await?;
    policies["policies"][0]["conditions"] =
        json!([{ "condition": "client-access-type", "configuration": { "type": ["confidential"] } }]);
    put(realm, "/client-policies/policies", policies).await
}

#[crate::ci_test]
async fn a_policy_judges_the_client_that_would_be_stored() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let create =
        async |client: Value| anyhow::Ok(admin(&realm, Method::POST, "/clients", client).await?.status);
    Shop::open_with(&realm, "shop", json!({ "redirectUris": ["*"] })).await?;
    enforce(&realm, "secure-client-uris", json!({ "allow-http-on-localhost": true })).await?;
    for (host, is_served) in [("localhost", true), ("localhost.example.com", false)] {
        let url = format!(
            "{}?client_id=shop&response_type=code&redirect_uri=http://{host}/cb",
            realm.endpoint("auth")
        );
        assert_eq!(
            keyraft_harness::Agent::new(&keyraft).open(&url).await?.status == 200,
            is_served,
            "{host}"
        );
    }
    enforce(&realm, "full-scope-disabled", json!({ "auto-configure": false })).await?;
    limit_to_confidential(&realm).await?;
    assert_eq!(create(json!({ "clientId": "omitted", "publicClient": false })).await?, 400);
    assert_eq!(create(json!({ "id": "spa", "clientId": "spa", "publicClient": true })).await?, 201);
    assert_eq!(
        admin(
            &realm,
            Method::PUT,
            "/clients/spa",
            json!({ "publicClient": false, "fullScopeAllowed": true })
        )
        .await?
        .status,
        400
    );
    Ok(())
}

#[crate::ci_test]
async fn a_policy_judges_the_client_that_authenticated() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    enforce(&realm, "reject-ropc-grant", json!({})).await?;
    limit_to_confidential(&realm).await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 400);

    enforce(&realm, "secure-signature-algorithm-signed-jwt", json!({ "require-client-assertion": true }))
        .await?;
    let unsigned = format!("{}.e30.", keyraft_crypto::encoding::base64url(br#"{"alg":"PS256"}"#));
    let refused =
        shop.token(&[("grant_type", "client_credentials"), ("client_assertion", &unsigned)]).await?;
    assert!(matches!(refused.status, 400 | 401), "{}", refused.body);
    Ok(())
}

#[crate::ci_test]
async fn a_registrant_gains_no_mapper_type_or_default_role() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let token = token_of(&shop, "maker", &["create-client"]).await?;
    let url = format!("{}/clients-registrations/default", realm.issuer());
    let defaults = realm.path(&format!("/roles/default-roles-{}/composites", realm.name()));
    let before = keyraft.read(&defaults).await?;
    let mapper = json!({ "name": "name", "protocol": "openid-connect", "protocolMapper": "oidc-full-name-mapper", "config": { "role": "chief" } });
    let client = json!({ "clientId": "own", "defaultRoles": ["everyone"], "protocolMappers": [mapper] });
    let made = reply(keyraft.http().post(&url).bearer_auth(token).json(&client)).await?;
    assert_eq!((made.status, keyraft.read(&defaults).await?), (201, before));

    let mut changed = made.body.clone();
    changed["protocolMappers"][0]["protocolMapper"] = "oidc-hardcoded-role-mapper".into();
    let update = keyraft.http().put(format!("{url}/own")).bearer_auth(made.text("registrationAccessToken")?);
    assert_eq!(reply(update.json(&changed)).await?.status, 403);
    for header in ["Bearer", "Bearer a b", "Bearer .."] {
        let refused =
            reply(keyraft.http().post(&url).header("authorization", header).json(&json!({}))).await?;
        assert!(matches!(refused.status, 401 | 403), "{header}");
    }
    Ok(())
}

#[tokio::test]
async fn a_group_of_the_same_name_exempts_from_no_policy() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let below = json!([{ "id": "namesake", "name": "trusted" }, { "id": "unique", "name": "vendors" }]);
    let groups = json!([{ "name": "trusted" }, { "name": "guests", "subGroups": below }]);
    let realm = keyraft.realm("advisory", json!({ "groups": groups })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let maker = administrator(&realm, "maker", &["manage-clients"]).await?;
    for group in ["namesake", "unique"] {
        put(&realm, &format!("/users/{}/groups/{group}", maker.id), json!({})).await?;
    }
    let tokens = password_grant(&shop, &maker, "openid").await?;
    enforce(&realm, "reject-request", json!({})).await?;
    let mut policies = keyraft.read(&realm.path("/client-policies/policies")).await?;

    for (name, is_negative, status) in
        [("trusted", true, 400), ("trusted", false, 400), ("vendors", true, 201)]
    {
        let configuration = json!({ "groups": [name], "is-negative-logic": is_negative });
        policies["policies"][0]["conditions"] =
            json!([{ "condition": "client-updater-source-groups", "configuration": configuration }]);
        put(&realm, "/client-policies/policies", policies.clone()).await?;
        let made = call(
            &realm,
            tokens.text("access_token")?,
            Method::POST,
            "/clients",
            json!({ "clientId": "new" }),
        )
        .await?;
        assert_eq!(made.status, status, "{configuration}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_registered_client_gets_no_ciba_ping_in_an_unlisted_network() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let option = format!(
        "--spi-ciba-auth-channel-ciba-http-auth-channel-http-authentication-channel-uri={}",
        channel.url()
    );
    // Loopback stands in for a private network: `start-dev` allows it only for an administrator's URLs.
    let settings = [("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.2")];
    let keyraft =
        Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", &option], &settings).await?;
    let realm = keyraft.realm("advisory", json!({})).await?;
    realm.person("alice").await?;
    let attributes = json!({
        "oidc.ciba.grant.enabled": "true", "ciba.backchannel.token.delivery.mode": "ping",
        "ciba.backchannel.client.notification.endpoint": channel.ping_url(),
    });
    let shop = Shop::open_with(&realm, "till", json!({ "attributes": attributes })).await?;
    let approve = async || {
        ciba::ask(&shop, &[("client_notification_token", "n0tify")]).await?;
        let status = channel.take()?.approve(&keyraft, realm.name()).await?;
        anyhow::Ok((status, channel.take().is_ok()))
    };

    assert_eq!(approve().await?, (200, true));
    let path = realm.path(&format!("/clients/{}/registration-access-token", shop.uuid));
    keyraft.admin(Method::POST, &path, None).await?;
    assert_eq!(approve().await?, (400, false));
    Ok(())
}

#[crate::ci_test]
async fn a_scope_mapping_goes_by_the_roles_id() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({
        "clients": [{ "id": "api", "clientId": "api" }, { "id": "app", "clientId": "app" }],
        "roles": {
            "realm": [{ "id": "of-realm", "name": "boss" }],
            "client": { "api": [{ "id": "of-api", "name": "boss" }] },
        },
    });
    let realm = keyraft.realm("mapped", settings).await?;
    let scope =
        realm.create("/client-scopes", json!({ "name": "extra", "protocol": "openid-connect" })).await?;

    for owner in ["/clients/app".to_owned(), format!("/client-scopes/{scope}")] {
        let path = format!("{owner}/scope-mappings");
        for (method, entry, status, has_realm_role, has_client_role) in [
            (Method::POST, json!({ "id": "gone", "name": "boss" }), 404, false, false),
            (Method::POST, json!({ "id": "of-api", "name": "boss" }), 204, false, true),
            (Method::POST, json!({ "name": "boss" }), 204, true, true),
            (Method::DELETE, json!({ "id": "of-api", "name": "boss" }), 204, true, false),
        ] {
            let answer = admin(&realm, method, &format!("{path}/realm"), json!([entry])).await?;

            let mapped = keyraft.read(&realm.path(&path)).await?.to_string();
            assert_eq!(answer.status, status, "{entry}");
            assert_eq!(mapped.contains("of-realm"), has_realm_role, "{entry}: {mapped}");
            assert_eq!(mapped.contains("of-api"), has_client_role, "{entry}: {mapped}");
        }
    }
    Ok(())
}
