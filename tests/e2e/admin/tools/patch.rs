//! `PATCH` of users, clients and realms (RFC 7396). `security::escalation` and `security::unauthorized` test its permissions.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::{read, send, write};
use crate::keyraft;

const MERGE_PATCH: &str = "application/merge-patch+json";

async fn request(
    realm: &Realm<'_>,
    path: &str,
    media_type: &str,
    patch: &Value,
) -> Result<reqwest::RequestBuilder> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().patch(format!("{}{}", keyraft.url(), realm.path(path)));
    Ok(request.bearer_auth(keyraft.token().await?).header("content-type", media_type).body(patch.to_string()))
}

/// The patch that turns one representation into the other.
fn difference(from: &Value, to: &Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (from, to) else { return to.clone() };
    let changed = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name));
    changed.map(|name| (name, difference(&from[name], &to[name]))).collect()
}

/// Sends each patch, and checks that the representation changes by `effect`, or else by the patch and nothing more.
async fn check(realm: &Realm<'_>, path: &str, patches: &[(Value, Option<Value>)]) -> Result<()> {
    for (patch, effect) in patches {
        let before = read(realm, path).await?;
        let response = request(realm, path, MERGE_PATCH, patch).await?.send().await?;
        assert_eq!(response.status(), 204, "{patch}: {}", response.text().await?);
        assert_eq!(
            &difference(&before, &read(realm, path).await?),
            effect.as_ref().unwrap_or(patch),
            "{patch}"
        );
    }
    Ok(())
}

/// Checks that each patch is refused with 400 and changes nothing.
async fn check_refused(realm: &Realm<'_>, path: &str, patches: &[Value]) -> Result<()> {
    let before = read(realm, path).await?;
    for patch in patches {
        assert_eq!(send(realm, Method::PATCH, path, patch).await?.status, 400, "{patch}");
    }
    assert_eq!(read(realm, path).await?, before);
    Ok(())
}

async fn allow_any_attribute(realm: &Realm<'_>) -> Result<()> {
    let mut profile = read(realm, "/users/profile").await?;
    profile["unmanagedAttributePolicy"] = json!("ENABLED");
    write(realm, Method::PUT, "/users/profile", profile).await
}

#[crate::ci_test]
async fn user_patch_changes_only_what_it_names() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("user-patch", json!({})).await?;
    allow_any_attribute(&realm).await?;
    let alice = realm.person_with("alice", json!({"attributes": {"team": ["red"], "floor": ["7"]}})).await?;
    let path = format!("/users/{}", alice.id);

    check(
        &realm,
        &path,
        &[
            (json!({}), None),
            (json!({"attributes": {"team": ["blue"], "desk": ["3"]}}), None),
            (json!({"attributes": {"floor": null}, "lastName": null}), None),
            (json!({"firstName": "Alicia", "requiredActions": ["VERIFY_EMAIL"]}), None),
            (
                json!({"requiredActions": null, "emailVerified": null}),
                Some(json!({"requiredActions": [], "emailVerified": false})),
            ),
        ],
    )
    .await?;
    check_refused(
        &realm,
        &path,
        &[
            json!({"username": null}),
            json!({"email": "no address"}),
            json!({"nope": 1}),
            json!([]),
            json!({"enabled": ""}),
            json!({"attributes": {"team": {"a": 1}}}),
            json!({"attributes": "x"}),
        ],
    )
    .await?;
    check(&realm, &path, &[(json!({"attributes": null}), None), (json!({"email": null}), None)]).await?;
    assert_eq!(
        request(&realm, &path, "application/json-patch+json", &json!([])).await?.send().await?.status(),
        415
    );
    Ok(())
}

#[tokio::test]
async fn client_patch_changes_only_what_it_names() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("client-patch", json!({})).await?;
    let mapper = json!({"name": "m", "protocol": "openid-connect", "protocolMapper": "oidc-sub-mapper"});
    let client = json!({"description": "d", "consentRequired": true, "attributes": {"a": "1", "b": "2"}, "protocolMappers": [mapper]});
    let path = format!("/clients/{}", realm.client("shop", client).await?);

    check(
        &realm,
        &path,
        &[
            (json!({}), None),
            (json!({"attributes": {"a": null, "c": "3"}, "description": null}), None),
            (json!({"redirectUris": ["https://shop.example/back"]}), None),
            (
                json!({"consentRequired": null, "redirectUris": null}),
                Some(json!({"consentRequired": false, "redirectUris": []})),
            ),
            (json!({"protocolMappers": null}), None),
        ],
    )
    .await?;
    check_refused(&realm, &path, &[json!({"clientId": null}), json!({"rootUrl": "javascript:alert(1)"})])
        .await
}

#[crate::ci_test]
async fn client_policies_check_the_whole_patched_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-patch", json!({})).await?;
    let pkce = "pkce.code.challenge.method";
    let path = format!("/clients/{}", realm.client("shop", json!({"attributes": {pkce: "S256"}})).await?);
    let executors = json!([
        {"executor": "pkce-enforcer", "configuration": {}},
        {"executor": "full-scope-disabled", "configuration": {"auto-configure": true}},
    ]);
    let profiles = json!({"profiles": [{"name": "strict", "executors": executors}]});
    write(&realm, Method::PUT, "/client-policies/profiles", profiles).await?;
    let conditions = json!([{"condition": "any-client", "configuration": {}}]);
    let policy = json!({"name": "all", "enabled": true, "conditions": conditions, "profiles": ["strict"]});
    write(&realm, Method::PUT, "/client-policies/policies", json!({"policies": [policy]})).await?;

    check(
        &realm,
        &path,
        &[(json!({"name": "New"}), Some(json!({"name": "New", "fullScopeAllowed": false})))],
    )
    .await?;
    check_refused(&realm, &path, &[json!({"attributes": {pkce: null}}), json!({"attributes": null})]).await
}

#[crate::ci_test]
async fn realm_patch_changes_only_what_it_names() -> Result<()> {
    let keyraft = keyraft().await?;
    let mail =
        json!({"host": "localhost", "from": "a@example.com", "auth": "true", "user": "u", "password": "p"});
    let settings = json!({
        "displayName": "Shop", "accessTokenLifespan": 77, "oauth2DeviceCodeLifespan": 99, "clientSessionIdleTimeout": 600,
        "passwordPolicy": "length(8)", "smtpServer": mail, "attributes": {"a": "1", "b": "2", "parRequestUriLifespan": "33"},
    });
    let realm = keyraft.realm("realm-patch", settings).await?;

    check(
        &realm,
        "",
        &[
            (json!({}), None),
            (json!({"attributes": {"a": null, "c": "3"}, "displayName": null, "passwordPolicy": null}), None),
            (json!({"accessTokenLifespan": null}), Some(json!({"accessTokenLifespan": 300}))),
            (json!({"otpPolicyLookAheadWindow": 2}), None),
            (json!({"webAuthnPolicyCreateTimeout": 30}), None),
            (json!({"webAuthnPolicyRpId": "example.com"}), None),
            (json!({"smtpServer": {"from": "b@example.com"}}), None),
            (json!({"browserSecurityHeaders": {"xRobotsTag": null, "xFrameOptions": "DENY"}}), None),
        ],
    )
    .await?;
    check_refused(
        &realm,
        "",
        &[
            json!({"realm": null}),
            json!({"browserFlow": "nope"}),
            json!({"ssoSessionIdleTimeout": 10}),
            json!({"passwordPolicy": "nope(1)"}),
            json!({"bruteForceProtected": ""}),
            // The stored password would go to another server.
            json!({"smtpServer": {"host": "other.example"}}),
        ],
    )
    .await
}

#[crate::ci_test]
async fn concurrent_patches_lose_no_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("racing-patches", json!({})).await?;
    allow_any_attribute(&realm).await?;
    let user = format!("/users/{}", realm.create("/users", json!({"username": "alice"})).await?);
    let client = format!("/clients/{}", realm.client("shop", json!({})).await?);
    let names = ["a", "b", "c", "d"];

    for path in [user.as_str(), client.as_str(), ""] {
        let mut requests = JoinSet::new();
        for name in names {
            requests
                .spawn(request(&realm, path, MERGE_PATCH, &json!({"attributes": {name: "1"}})).await?.send());
        }
        for response in requests.join_all().await {
            assert_eq!(response?.status(), 204, "{path}");
        }
        let attributes = &read(&realm, path).await?["attributes"];
        assert!(names.iter().all(|name| attributes.get(name).is_some()), "{path}: {attributes}");
    }
    Ok(())
}

#[crate::ci_test]
async fn patch_emits_an_update_event_with_the_patch_and_no_secret() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft
        .realm("patch-events", json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true}))
        .await?;
    let user = format!("/users/{}", realm.create("/users", json!({"username": "alice"})).await?);
    let client = format!("/clients/{}", realm.client("shop", json!({})).await?);

    for (path, resource, patch, recorded) in [
        (
            &*user,
            "USER",
            json!({"email": null, "credentials": [{"value": "hidden"}]}),
            json!({"email": null}),
        ),
        (
            &*client,
            "CLIENT",
            json!({"secret": "hidden", "name": null}),
            json!({"secret": "**********", "name": null}),
        ),
        ("", "REALM", json!({"displayName": "Shop"}), json!({"displayName": "Shop"})),
    ] {
        write(&realm, Method::PATCH, path, patch).await?;
        let events =
            read(&realm, &format!("/admin-events?operationTypes=UPDATE&resourceTypes={resource}")).await?;
        let representation = events[0]["representation"].as_str().context(resource)?;
        assert_eq!(serde_json::from_str::<Value>(representation)?, recorded);
    }
    Ok(())
}

#[crate::ci_test]
async fn patch_is_described_and_passes_a_cors_preflight() -> Result<()> {
    let keyraft = keyraft().await?;
    let description = keyraft.read("/admin/openapi.json").await?;

    for path in ["", "/users/{user-id}", "/clients/{client-uuid}"] {
        let operation = &description["paths"][format!("/admin/realms/{{realm}}{path}")]["patch"];
        assert_eq!(
            operation["requestBody"]["content"][MERGE_PATCH]["schema"]["properties"]["enabled"]["nullable"],
            true
        );
    }
    let preflight = keyraft.http().request(Method::OPTIONS, format!("{}/admin/realms/master", keyraft.url()));
    let preflight =
        preflight.header("origin", "https://tool.example").header("access-control-request-method", "PATCH");
    assert!(preflight.send().await?.headers()["access-control-allow-methods"].to_str()?.contains("PATCH"));
    Ok(())
}
