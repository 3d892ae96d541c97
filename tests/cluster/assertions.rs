//! Assertions are accepted once in the cluster, and a login keeps its `claims` and `resource` between nodes.

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use futures::future::try_join_all;
use keyraft_crypto::{
    jose::jwe::EncryptedToken,
    keys::{Curve, KeyMaterial},
};
use keyraft_harness::{Agent, Nodes, Person, Realm, Setup, provider::Provider};
use serde_json::{Value, json};
use url::{Position, Url};

use super::shop::{SECRET, Shop};
use super::skipped;

const RESOURCE: &str = "https://tools.example/mcp";

#[tokio::test(flavor = "multi_thread")]
async fn assertions_claims_resources_and_encryption_hold_across_nodes() -> Result<()> {
    let setup = Setup::three()
        .with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32")
        .with("KC_FEATURES", "resource-indicators");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let provider = Provider::start().await?;
    let config = json!({ "jwtAuthorizationGrantEnabled": "true", "supportsClientAssertions": "true" });
    let providers = [provider.representation("upstream", &json!({ "config": config }))];
    let realm = server.realm("assertions", json!({ "identityProviders": providers })).await?;
    let link = json!({ "identityProvider": "upstream", "userId": "alice-upstream", "userName": "alice" });
    let alice = realm.person_with("alice", json!({ "federatedIdentities": [link] })).await?;

    assertions_are_accepted_once(&nodes, &realm, &provider).await?;
    login_keeps_its_request(&nodes, &realm, &alice).await
}

/// Presents one authorization grant and one federated client assertion to all nodes at once.
async fn assertions_are_accepted_once(nodes: &Nodes, realm: &Realm<'_>, provider: &Provider) -> Result<()> {
    let server = realm.keyraft();
    let attributes = json!({
        "oauth2.jwt.authorization.grant.enabled": "true", "oauth2.jwt.authorization.grant.idp": "upstream",
    });
    realm.client("partner", json!({ "secret": SECRET, "attributes": attributes })).await?;
    let workload = json!({
        "clientAuthenticatorType": "federated-jwt", "serviceAccountsEnabled": true,
        "attributes": { "jwt.credential.issuer": "upstream", "jwt.credential.sub": "workload-upstream" },
    });
    realm.client("workload", workload).await?;
    let issuer = format!("{}/realms/{}", server.public().context("no public URL")?, realm.name());
    let sign = |subject: &str| provider.sign(&json!({ "sub": subject, "aud": issuer }));
    let grant = json!({
        "grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer", "assertion": sign("alice-upstream")?,
        "client_id": "partner", "client_secret": SECRET,
    });
    let federated = json!({
        "grant_type": "client_credentials", "client_assertion": sign("workload-upstream")?,
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
    });

    for form in [grant, federated] {
        let mut requests = Vec::new();
        for place in 0..3 {
            let node = nodes.server(place)?;
            let url = format!("{}/realms/{}/protocol/openid-connect/token", node.url(), realm.name());
            requests.push(server.http().post(url).form(&form).send());
        }
        let answers = try_join_all(requests).await?;
        let mut statuses: Vec<u16> = answers.iter().map(|answer| answer.status().as_u16()).collect();
        statuses.sort_unstable();
        ensure!(matches!(statuses[..], [200, 400 | 401, 400 | 401]), "{}: {statuses:?}", form["grant_type"]);
    }
    Ok(())
}

/// Begins a login on one node, ends it on the second, and gets tokens from the third and the first.
async fn login_keeps_its_request(nodes: &Nodes, realm: &Realm<'_>, alice: &Person) -> Result<()> {
    let server = realm.keyraft();
    let key = KeyMaterial::generate_ecdh(Curve::P256)?;
    let attributes = json!({
        "use.jwks.string": "true", "id.token.encrypted.response.alg": "ECDH-ES",
        "jwks.string": json!({ "keys": [key.encryption_jwk("ECDH-ES")?] }).to_string(),
    });
    let shop = Shop::open(nodes, realm, "shop", attributes).await?;
    realm.client("tools", json!({ "attributes": { "resource_url": RESOURCE } })).await?;
    for (kind, config) in [
        (
            "oidc-audience-mapper",
            json!({ "included.client.audience": "tools", "access.token.claim": "true" }),
        ),
        (
            "oidc-claims-param-value-idtoken-mapper",
            json!({ "claim.name": "intent", "id.token.claim": "true" }),
        ),
    ] {
        let mapper =
            json!({ "name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config });
        realm.create(&format!("/clients/{}/protocol-mappers/models", shop.uuid), mapper).await?;
    }
    let mut request = shop.request(server.url())?;
    let claims = json!({ "id_token": { "intent": { "essential": true, "value": "pay-7" } } });
    request.query_pairs_mut().append_pair("claims", &claims.to_string()).append_pair("resource", RESOURCE);

    let mut agent = Agent::new(server);
    let mut form = agent.open(request.as_str()).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    form.action = Url::parse(nodes.server(1)?.url())?.join(&form.action[Position::BeforePath..])?;
    let back = agent.send(&form).await?.url;
    let (_, code) = back.query_pairs().find(|(name, _)| name == "code").with_context(|| back.to_string())?;
    let redeemed = shop.redeem(2, &code).await?;
    let renewed = shop.refresh(0, redeemed.text("refresh_token")?).await?;

    for tokens in [redeemed, renewed] {
        ensure!(tokens.claims()?["aud"] == RESOURCE, "{tokens:?}");
        let encrypted = EncryptedToken::parse(tokens.text("id_token")?)?;
        let signed = String::from_utf8(encrypted.decrypt([&key]).context("encrypted to another key")?)?;
        let payload = URL_SAFE_NO_PAD.decode(signed.split('.').nth(1).context("no JWT")?)?;
        let identified: Value = serde_json::from_slice(&payload)?;
        ensure!(identified["intent"] == "pay-7", "{identified}");
    }
    Ok(())
}
