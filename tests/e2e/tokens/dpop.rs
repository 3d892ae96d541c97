//! `DPoP` (RFC 9449): a bound token is useless without its key.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use aws_lc_rs::digest::{SHA256, digest};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use crate::keyraft;
use crate::oidc::token_exchange::{ACCESS_TOKEN, GRANT, service};
use crate::support::forge::{Forge, opened};
use crate::support::shop::{REDIRECT, Reply, SECRET, Shop, parameter, reply};

const PUSH: &str = "ext/par/request";
const WISHES: [(&str, &str); 2] = [("response_type", "code"), ("redirect_uri", REDIRECT)];

/// The holder of the key.
pub(crate) struct Holder<'a> {
    realm: &'a Realm<'a>,
    key: Forge,
}

impl<'a> Holder<'a> {
    pub(crate) fn new(realm: &'a Realm<'a>) -> Result<Self> {
        Ok(Self { realm, key: Forge::new()? })
    }

    /// A proof for a request, with other claims where the test wants them.
    pub(crate) fn proof(&self, method: &str, endpoint: &str, other: &Value) -> Result<String> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
        let mut claims = json!({
            "jti": format!("proof-{}", now.as_nanos()), "htm": method, "htu": self.realm.endpoint(endpoint),
            "iat": now.as_secs(),
        });
        for (name, value) in other.as_object().into_iter().flatten() {
            claims[name] = value.clone();
        }
        let header = json!({ "typ": "dpop+jwt", "alg": "RS256", "jwk": self.key.jwk("mine") });
        self.key.rs256(&header.to_string(), &claims.to_string())
    }

    /// Asks for tokens with a proof.
    pub(crate) async fn token(&self, client: &str, proof: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let request = self.realm.keyraft().http().post(self.realm.endpoint("token")).header("DPoP", proof);
        reply(request.basic_auth(client, Some(SECRET)).form(form)).await
    }

    /// Asks an endpoint with a fresh proof.
    pub(crate) async fn post(&self, client: &str, endpoint: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let request = self.realm.keyraft().http().post(self.realm.endpoint(endpoint));
        let request = request.header("DPoP", self.proof("POST", endpoint, &json!({}))?);
        reply(request.basic_auth(client, Some(SECRET)).form(form)).await
    }

    /// Calls userinfo with a proof made for `proven`.
    async fn userinfo(&self, token: &str, proven: &str) -> Result<u16> {
        let hash = URL_SAFE_NO_PAD.encode(digest(&SHA256, proven.as_bytes()));
        let proof = self.proof("GET", "userinfo", &json!({ "ath": hash }))?;
        let request = self.realm.keyraft().http().get(self.realm.endpoint("userinfo")).header("DPoP", proof);
        Ok(reply(request.header("Authorization", format!("DPoP {token}"))).await?.status)
    }
}

#[crate::ci_test]
async fn dpop_bound_token_requires_its_key() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("holders", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;
    let login = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", alice.password.as_str()),
        ("scope", "openid"),
    ];

    let tokens = owner.token("shop", &owner.proof("POST", "token", &json!({}))?, &login).await?;
    let access = tokens.text("access_token")?;
    let others = thief.token("shop", &thief.proof("POST", "token", &json!({}))?, &login).await?;

    assert_eq!((tokens.status, tokens.text("token_type")?), (200, "DPoP"));
    assert!(opened(access)?.1["cnf"]["jkt"].is_string(), "{access}");
    assert_eq!(owner.userinfo(access, access).await?, 200);
    assert_eq!(owner.userinfo(access, others.text("access_token")?).await?, 401);
    assert_eq!(thief.userinfo(access, access).await?, 401);
    assert_eq!(shop.userinfo(access).await?.status, 401);
    Ok(())
}

#[crate::ci_test]
async fn dpop_proof_is_single_use_and_bound_to_time_and_request() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("proofs", json!({})).await?;
    let attributes = json!({ "attributes": { "dpop.bound.access.tokens": "true" } });
    let shop = Shop::open_with(&realm, "shop", attributes).await?;
    let holder = Holder::new(&realm)?;
    let own = [("grant_type", "client_credentials")];
    let good = holder.proof("POST", "token", &json!({}))?;

    let first = holder.token("shop", &good, &own).await?;
    let again = holder.token("shop", &good, &own).await?;
    let without = shop.token(&own).await?;

    assert_eq!(first.status, 200, "{}", first.body);
    for refused in [again, without] {
        assert_eq!(refused.refusal(), (400, "invalid_request"), "{}", refused.body);
    }
    for (method, endpoint, other) in [
        ("GET", "token", json!({})),
        ("POST", "userinfo", json!({})),
        ("POST", "token", json!({ "iat": 1_700_000_000 })),
        ("POST", "token", json!({ "iat": 4_000_000_000_u64 })),
        ("POST", "token", json!({ "jti": null })),
    ] {
        let refused = holder.token("shop", &holder.proof(method, endpoint, &other)?, &own).await?;
        assert_eq!(refused.refusal(), (400, "invalid_request"), "{method} {endpoint} {other}");
    }
    Ok(())
}

#[crate::ci_test]
async fn dpop_refresh_of_a_public_client_requires_the_same_key() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("public", json!({})).await?;
    let alice = realm.person("alice").await?;
    realm.client("app", json!({ "publicClient": true, "directAccessGrantsEnabled": true })).await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let tokens = owner.token("app", &owner.proof("POST", "token", &json!({}))?, &login).await?;
    let refresh = [("grant_type", "refresh_token"), ("refresh_token", tokens.text("refresh_token")?)];

    let stolen = thief.token("app", &thief.proof("POST", "token", &json!({}))?, &refresh).await?;
    let own = owner.token("app", &owner.proof("POST", "token", &json!({}))?, &refresh).await?;

    assert_eq!(stolen.refusal(), (400, "invalid_grant"), "{}", stolen.body);
    assert_eq!((own.status, own.text("token_type")?), (200, "DPoP"));
    Ok(())
}

#[crate::ci_test]
async fn dpop_proof_on_a_pushed_request_binds_its_code() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;

    for (holder, status) in [(&thief, 400), (&owner, 200)] {
        let pushed = owner.post("shop", PUSH, &WISHES).await?;
        let url = shop.authorize(&[("request_uri", pushed.text("request_uri")?)])?;
        let code = parameter(&Agent::new(&keyraft).sign_in(&url, &alice).await?, "code")?;
        let form = [("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", REDIRECT)];
        assert_eq!(holder.post("shop", "token", &form).await?.status, status);
    }
    let two_keys = owner.post("shop", PUSH, &[WISHES[0], WISHES[1], ("dpop_jkt", "other")]).await?;
    assert_eq!(two_keys.refusal(), (400, "invalid_request"));
    Ok(())
}

#[crate::ci_test]
async fn pushed_requests_allow_only_the_clients_web_origins() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    Shop::open_with(&realm, "shop", json!({ "webOrigins": ["http://shop.test"] })).await?;

    for (origin, expected) in [("http://shop.test", (201, true)), ("http://other.test", (403, false))] {
        let request = keyraft.http().post(realm.endpoint(PUSH)).header("Origin", origin);
        let answer = request.basic_auth("shop", Some(SECRET)).form(&WISHES).send().await?;
        let is_readable = answer.headers().contains_key("access-control-allow-origin");
        assert_eq!((answer.status().as_u16(), is_readable), expected);
    }
    Ok(())
}

#[crate::ci_test]
async fn dpop_client_gets_no_front_channel_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    let settings =
        json!({ "implicitFlowEnabled": true, "attributes": { "dpop.bound.access.tokens": "true" } });
    let shop = Shop::open_with(&realm, "shop", settings).await?;

    for kind in ["token", "code token", "id_token token"] {
        let wishes = [("response_type", kind), ("nonce", "n"), ("redirect_uri", REDIRECT)];
        let back = Agent::new(&keyraft).open(&shop.authorize(&wishes)?).await?.url;
        assert!(back.as_str().contains("error=unauthorized_client"), "{back}");
        assert_eq!(shop.post(PUSH, &wishes).await?.refusal(), (401, "unauthorized_client"));
    }
    Ok(())
}

#[crate::ci_test]
async fn dpop_bound_refresh_token_requires_its_key_for_logout() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    let alice = realm.person("alice").await?;
    let settings = json!({ "publicClient": true, "serviceAccountsEnabled": false });
    let app = Shop::open_with(&realm, "app", settings).await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let tokens = owner.post("app", "token", &login).await?;
    let form = [("refresh_token", tokens.text("refresh_token")?)];
    let refresh = [("grant_type", "refresh_token"), form[0]];

    assert_eq!(app.post("logout", &form).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(thief.post("app", "logout", &form).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(owner.post("app", "token", &refresh).await?.status, 200);
    assert_eq!(owner.post("app", "logout", &form).await?.status, 204);
    assert_eq!(owner.post("app", "token", &refresh).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn dpop_proof_may_have_a_fractional_time() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    Shop::open(&realm, "shop").await?;
    let holder = Holder::new(&realm)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs_f64();

    let proof = holder.proof("POST", "token", &json!({ "iat": now }))?;

    assert_eq!(holder.token("shop", &proof, &[("grant_type", "client_credentials")]).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn the_admin_and_account_apis_serve_the_holder_of_a_bound_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let found = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let id = found[0]["id"].as_str().unwrap_or_default();
    let role = keyraft.read(&realm.path(&format!("/clients/{id}/roles/view-users"))).await?;
    let hers = realm.path(&format!("/users/{}/role-mappings/clients/{id}", alice.id));
    keyraft.admin(http::Method::POST, &hers, Some(json!([role]))).await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let tokens = owner.post("shop", "token", &login).await?;
    let token = tokens.text("access_token")?;
    let url = format!("{}/users", realm.issuer().replace("/realms/", "/admin/realms/"));
    let hash = URL_SAFE_NO_PAD.encode(digest(&SHA256, token.as_bytes()));
    let here = json!({ "htu": url, "ath": hash });
    let good = owner.proof("GET", "", &here)?;

    let account = format!("{}/account/", realm.issuer());
    for (holder, status) in [(&owner, 200), (&thief, 401)] {
        let proof = holder.proof("GET", "", &json!({ "htu": account, "ath": hash }))?;
        let request = keyraft.http().get(&account).header("Accept", "application/json").header("DPoP", proof);
        assert_eq!(reply(request.header("Authorization", format!("DPoP {token}"))).await?.status, status);
    }

    for (what, scheme, proof, status) in [
        ("good", "DPoP", good.clone(), 200),
        ("again", "DPoP", good, 401),
        ("none", "DPoP", String::new(), 401),
        ("as bearer", "Bearer", owner.proof("GET", "", &here)?, 401),
        ("other key", "DPoP", thief.proof("GET", "", &here)?, 401),
        ("other method", "DPoP", owner.proof("POST", "", &here)?, 401),
        ("other address", "DPoP", owner.proof("GET", "userinfo", &json!({ "ath": hash }))?, 401),
        ("for no token", "DPoP", owner.proof("GET", "", &json!({ "htu": url }))?, 401),
    ] {
        let request = keyraft.http().get(&url).header("Authorization", format!("{scheme} {token}"));
        assert_eq!(reply(request.header("DPoP", proof)).await?.status, status, "{what}");
    }
    Ok(())
}

#[tokio::test]
async fn a_bound_token_is_exchanged_by_its_own_client_and_key() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("possession", json!({})).await?;
    let alice = realm.person("alice").await?;
    service(&realm, "orders", &[]).await?;
    let shop = service(&realm, "shop", &["orders"]).await?;
    let owner = Holder::new(&realm)?;
    let thief = Holder::new(&realm)?;
    let login = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    let tokens = owner.post("shop", "token", &login).await?;
    let token = tokens.text("access_token")?;
    let form = [("grant_type", GRANT), ("subject_token", token), ("subject_token_type", ACCESS_TOKEN)];

    assert_eq!(owner.post("shop", "token", &form).await?.text("token_type")?, "DPoP");
    for refused in [
        shop.token(&form).await?,
        thief.post("shop", "token", &form).await?,
        owner.post("orders", "token", &form).await?,
    ] {
        assert_eq!(refused.refusal(), (400, "invalid_request"));
    }
    Ok(())
}
