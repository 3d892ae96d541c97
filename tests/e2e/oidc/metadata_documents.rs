//! Client ID metadata documents, and the client settings that registrants may not choose.

mod oauth_2_1;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Documents, Keyraft, Realm};
use serde_json::{Value, json};
use url::Url;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Reply, claims, parameter, reply},
};

const EXPIRY: &str = "cimd.cache.expiry.time.in.sec";
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
/// The PKCE parameters for [`VERIFIER`] (RFC 7636 appendix B).
const S256: [(&str, &str); 2] =
    [("code_challenge", "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"), ("code_challenge_method", "S256")];

async fn start(settings: &[(&str, &str)]) -> Result<Keyraft> {
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", "--features=cimd"], settings).await
}

fn request(realm: &Realm<'_>, client_id: &str) -> Result<String> {
    let parameters = [("client_id", client_id), ("response_type", "code"), ("redirect_uri", REDIRECT)];
    Ok(Url::parse_with_params(&realm.endpoint("auth"), parameters.into_iter().chain(S256))?.into())
}

async fn open(realm: &Realm<'_>, client_id: &str) -> Result<Answer> {
    Agent::new(realm.keyraft()).open(&request(realm, client_id)?).await
}

async fn refuses(realm: &Realm<'_>, client_id: &str, reason: &str) -> Result<()> {
    let page = open(realm, client_id).await?;
    ensure!(page.status == 400 && page.body.contains(reason), "{client_id}: no {reason:?} in {}", page.body);
    Ok(())
}

/// The realm's clients whose ID is a URL.
async fn stored(realm: &Realm<'_>) -> Result<Vec<Value>> {
    let all = realm.keyraft().read(&realm.path("/clients")).await?;
    let is_url = |client: &&Value| client["clientId"].as_str().is_some_and(|id| id.starts_with("http"));
    Ok(all.as_array().context("a list")?.iter().filter(is_url).cloned().collect())
}

async fn register(realm: &Realm<'_>, client: &Value) -> Result<Reply> {
    let path = realm.path("/clients-initial-access");
    let initial: Value = realm.keyraft().admin(Method::POST, &path, Some(json!({}))).await?.json().await?;
    let request = realm.keyraft().http().post(format!("{}/clients-registrations/default", realm.issuer()));
    reply(request.bearer_auth(initial["token"].as_str().unwrap_or_default()).json(client)).await
}

#[tokio::test]
async fn metadata_document_creates_a_client_that_is_cached_and_updated() -> Result<()> {
    let keyraft = start(&[]).await?;
    let documents = Documents::start().await?;
    let realm = keyraft.realm("documents", Documents::realm_settings(&json!({}))).await?;
    let alice = realm.person("alice").await?;
    realm.create("/client-scopes", json!({ "name": "internal", "protocol": "openid-connect" })).await?;
    let id = documents.publish("agent", &json!({ "scope": "openid email internal", "unknown": 1 }));
    let discovery =
        format!("{}/.well-known/oauth-authorization-server/realms/{}", keyraft.url(), realm.name());
    let discovery = reply(keyraft.http().get(discovery)).await?.body;
    assert_eq!(discovery["client_id_metadata_document_supported"], true);
    assert!(discovery["token_endpoint_auth_methods_supported"].to_string().contains("\"none\""));

    let (first, second) = tokio::try_join!(open(&realm, &id), open(&realm, &id))?;
    assert_eq!((first.status, second.status, documents.fetches()), (200, 200, 1));
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&request(&realm, &id)?).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    let consent = agent.send(&form).await?;
    assert!(consent.body.contains("hostname is 127.0.0.1"), "{}", consent.body);
    let mut form = consent.form()?;
    form.fields.retain(|(name, _)| name != "cancel");
    let code = parameter(&agent.send(&form).await?.url, "code")?;
    let form = [
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", REDIRECT),
        ("client_id", &id),
        ("code_verifier", VERIFIER),
    ];
    let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
    assert_eq!(claims(tokens.text("access_token")?)?["azp"], id);
    let client = stored(&realm).await?.pop().context("no client")?;
    let fields = ["publicClient", "consentRequired", "fullScopeAllowed", "optionalClientScopes"];
    assert_eq!(json!(fields.map(|name| &client[name])), json!([true, true, false, ["email"]]));

    let path = realm.path(&format!("/clients/{}", client["id"].as_str().context("no id")?));
    let expire = || keyraft.admin(Method::PUT, &path, Some(json!({ "attributes": { EXPIRY: "1" } })));
    documents.publish("agent", &json!({ "client_name": "Renamed" }));
    expire().await?;
    assert_eq!((open(&realm, &id).await?.status, documents.fetches()), (200, 2));
    assert_eq!(keyraft.read(&path).await?["name"], "Renamed");
    documents.publish("agent", &json!({ "redirect_uris": ["http://127.0.0.1/moved"] }));
    expire().await?;
    refuses(&realm, &id, "redirect_uri parameter does not exactly match").await?;
    // A document cannot undo an administrator's decision.
    keyraft.admin(Method::PUT, &path, Some(json!({ "enabled": false }))).await?;
    assert_eq!((open(&realm, &id).await?.status, documents.fetches()), (400, 3));
    Ok(())
}

#[crate::ci_test]
async fn metadata_document_that_breaks_a_rule_creates_no_client() -> Result<()> {
    let keyraft = start(&[]).await?;
    let documents = Documents::start().await?;
    let settings = Documents::realm_settings(&json!({ "cimd-required-properties": ["client_name"] }));
    let realm = keyraft.realm("documents", settings).await?;
    let id = documents.publish("agent", &json!({}));

    for (client_id, reason) in [
        (id.replace("/agent", ""), "empty path"),
        (id.replace("/agent", "/a/%2e%2e/agent"), "path traverse"),
        (format!("{id}#top"), "fragment included"),
        (format!("{id}?a=b"), "query included"),
        (id.replace("://", "://me@"), "userinfo included"),
        (format!("{id}{}", "a".repeat(255)), "malformed URL"),
        (id.replace("127.0.0.1", "localhost"), "Client not found"),
    ] {
        refuses(&realm, &client_id, reason).await?;
    }
    assert_eq!(documents.fetches(), 0);
    for (more, reason) in [
        (json!({ "client_id": format!("{id}2") }), "client_id property does not exactly match"),
        (json!({ "token_endpoint_auth_method": "client_secret_basic" }), "not-allowed authentication method"),
        (json!({ "token_endpoint_auth_method": "private_key_jwt" }), "jwks or jwks_uri"),
        (json!({ "client_secret": "s" }), "client_secret or client_secret_expires_at"),
        (json!({ "redirect_uris": [REDIRECT, "*"] }), "host unresolved"),
        (json!({ "logo_uri": "https://other.example/logo" }), "domain not allowed"),
        (
            json!({ "post_logout_redirect_uris": ["http://127.0.0.1/##https://other.example/"] }),
            "malformed URL",
        ),
        (json!({ "client_name": null }), "all required properties"),
        (json!({ "client_name": "a".repeat(300) }), "Invalid Client Metadata"),
        (json!({ "padding": "a".repeat(5_000) }), "fetch failed"),
    ] {
        documents.publish("agent", &more);
        refuses(&realm, &id, reason).await?;
    }
    refuses(&realm, &format!("{id}/empty"), "fetch failed").await?;
    assert_eq!(
        register(&realm, &json!({ "clientId": id })).await?.refusal(),
        (400, "invalid_client_metadata")
    );
    documents.publish("agent", &json!({}));
    for (more, reason) in [
        (json!({ "cimd-allow-http-scheme": false }), "invalid scheme"),
        (json!({ "cimd-allow-permitted-domains": [] }), "domain not allowed"),
        (json!({ "only-allow-confidential-client": true }), "confidential client is only allowed"),
    ] {
        realm.change(Documents::realm_settings(&more)).await?;
        refuses(&realm, &id, reason).await?;
    }
    let more = json!({ "cimd-restrict-same-domain": true, "cimd-allow-permitted-domains": ["127.0.0.1", "*.example"] });
    realm.change(Documents::realm_settings(&more)).await?;
    documents.publish("agent", &json!({ "client_uri": "https://app.example/" }));
    refuses(&realm, &id, "not under the same permitted domain").await?;
    assert_eq!(stored(&realm).await?, Vec::<Value>::new());
    Ok(())
}

#[crate::ci_test]
async fn metadata_document_is_not_fetched_without_the_feature_or_past_the_guard() -> Result<()> {
    let documents = Documents::start().await?;
    let id = documents.publish("agent", &json!({}));
    let guarded = start(&[("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.2")]).await?;

    for (server, reason) in [(keyraft().await?, "Client not found"), (guarded, "fetch failed")] {
        let realm = server.realm("documents", Documents::realm_settings(&json!({}))).await?;
        refuses(&realm, &id, reason).await?;
    }
    assert_eq!(documents.fetches(), 0);
    Ok(())
}

#[crate::ci_test]
async fn registrant_cannot_set_attributes_that_grant_access() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("reserved", json!({})).await?;
    let made = register(&realm, &json!({ "clientId": "own" })).await?;
    let update = |attributes: &Value| {
        let request = keyraft.http().put(format!("{}/clients-registrations/default/own", realm.issuer()));
        let token = made.body["registrationAccessToken"].as_str().unwrap_or_default();
        reply(request.bearer_auth(token).json(&json!({ "clientId": "own", "attributes": attributes })))
    };

    for name in [
        "oauth2.jwt.authorization.grant.idp",
        "oauth2.jwt.authorization.grant.audience",
        "jwt.credential.issuer",
        "jwt.credential.sub",
        "resource_url",
        "allow.token.introspection.without.audience.check",
        EXPIRY,
    ] {
        let attributes = json!({ name: "true" });
        let created = register(&realm, &json!({ "attributes": attributes })).await?;
        assert_eq!([created.status, update(&attributes).await?.status], [403, 403], "{name}");
    }
    assert_eq!(update(&json!({ EXPIRY: "false" })).await?.status, 403);
    // A registrant may repeat what an administrator has set.
    let attributes = json!({ "jwt.credential.sub": "workload" });
    let path = realm.path(&format!("/clients/{}", made.text("id")?));
    keyraft.admin(Method::PUT, &path, Some(json!({ "attributes": attributes }))).await?;
    assert_eq!(update(&attributes).await?.status, 200);
    Ok(())
}
