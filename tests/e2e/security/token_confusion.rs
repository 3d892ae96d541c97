//! Token confusion: every kind of token is tried at every endpoint, in its own realm and in another.
//!
//! The test generates the realms' keys, so it can sign tokens that the server never would. Both realms have the same
//! keys, as can happen after imports, so only a token's claims distinguish them.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context as _, Result};
use aws_lc_rs::hmac;
use http::Method;
use keyraft_harness::{Agent, Keyraft, Mailbox, Person, Realm};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use url::Url;

use crate::{
    keyraft,
    support::{
        forge::{Forge, mac, opened, shown_kid},
        forgeries::Template,
        shop::{Reply, SECRET, Shop, parameter, reply},
    },
};

/// The kinds of token that a sign-in produces.
const KINDS: [&str; 14] = [
    "access",
    "lightweight",
    "id",
    "refresh",
    "offline",
    "identity cookie",
    "code",
    "client assertion",
    "key assertion",
    "userinfo",
    "logout token",
    "action link",
    "registration",
    "initial access",
];

/// The endpoints that accept each kind in its own realm.
const OPEN: [(&str, &[&str]); 12] = [
    ("userinfo", &["access"]),
    ("introspection", &["access", "lightweight", "id", "refresh", "offline"]),
    ("refresh grant", &["refresh", "offline"]),
    ("code grant", &["code"]),
    ("client authentication", &["client assertion", "key assertion"]),
    ("logout hint", &["id"]),
    ("authorize hint", &["id"]),
    ("account cookie", &["identity cookie"]),
    ("admin API", &["access", "lightweight"]),
    ("account API", &["access", "lightweight"]),
    ("action link", &["action link"]),
    // The last: it ends the session.
    ("refresh logout", &["refresh", "offline"]),
];

/// A realm with an admin user who has signed in to its clients.
struct Fixture<'a> {
    realm: &'a Realm<'a>,
    shop: Shop<'a>,
    light: Shop<'a>,
    alice: Person,
    forge: &'a Forge,
    /// A browser in which another user is signed in.
    bobs: Agent,
    mailbox: Mailbox,
}

impl<'a> Fixture<'a> {
    async fn build(realm: &'a Realm<'a>, forge: &'a Forge) -> Result<Self> {
        let seen = json!({ "attributes": { "allow.token.introspection.without.audience.check": "true" } });
        let mut light = seen.clone();
        light["attributes"]["client.use.lightweight.access.token.enabled"] = json!("true");
        let signer = json!({ "clientAuthenticatorType": "client-secret-jwt", "secret": SECRET });
        Shop::open_with(realm, "signer", signer).await?;
        let keys = json!({ "keys": [forge.jwk("the-clients")] }).to_string();
        let keeper = json!({
            "clientAuthenticatorType": "client-jwt",
            "attributes": { "use.jwks.string": "true", "jwks.string": keys },
        });
        Shop::open_with(realm, "keeper", keeper).await?;
        let mailbox = Mailbox::start().await?;
        realm.change(json!({ "smtpServer": mailbox.settings() })).await?;
        let alice = realm.person("alice").await?;
        let bob = realm.person("bob").await?;
        let shop = Shop::open_with(realm, "shop", seen).await?;
        let mut bobs = Agent::new(realm.keyraft());
        bobs.sign_in(&shop.authorize(&[])?, &bob).await?;
        let light = Shop::open_with(realm, "light", light).await?;
        let fixture = Self { realm, shop, light, alice, forge, bobs, mailbox };
        crate::admin::permissions::give_admin_roles(realm, &fixture.alice.id, &["realm-admin"]).await?;
        Ok(fixture)
    }

    /// Returns one fresh, valid token of each kind.
    async fn things(&self) -> Result<Vec<(&'static str, String)>> {
        let mut agent = Agent::new(self.realm.keyraft());
        let tokens = self.shop.redeem(&self.shop.code(&mut agent, &self.alice).await?).await?;
        let light = self.light.redeem(&self.light.code(&mut agent, &self.alice).await?).await?;
        let offline = self.shop.authorize(&[("scope", "openid offline_access")])?;
        let offline = parameter(&agent.sign_in(&offline, &self.alice).await?, "code")?;
        let offline = self.shop.redeem(&offline).await?;
        let code = self.shop.code(&mut agent, &self.alice).await?;
        let identity = agent.cookies().into_iter().find(|(name, _)| name.contains("identity"));
        Ok(vec![
            ("access", tokens.text("access_token")?.to_owned()),
            ("lightweight", light.text("access_token")?.to_owned()),
            ("id", tokens.text("id_token")?.to_owned()),
            ("refresh", tokens.text("refresh_token")?.to_owned()),
            ("offline", offline.text("refresh_token")?.to_owned()),
            ("identity cookie", identity.context("no identity cookie")?.1),
            ("code", code),
            ("client assertion", self.assertion("signer")),
            ("key assertion", self.key_assertion()?),
            ("userinfo", self.signed_userinfo().await?),
            ("logout token", self.logout_token().await?),
            ("action link", self.action_link().await?),
            ("registration", self.registration_token().await?),
            ("initial access", self.initial_access_token().await?),
        ])
    }

    /// Creates a client assertion.
    fn key_assertion(&self) -> Result<String> {
        let header = json!({ "alg": "RS256", "typ": "JWT", "kid": "the-clients" });
        self.forge.rs256(&header.to_string(), &self.claims_of("keeper").to_string())
    }

    /// Returns a signed userinfo response (OpenID Connect Core 1.0 section 5.3.2).
    async fn signed_userinfo(&self) -> Result<String> {
        let signed = json!({ "attributes": { "user.info.response.signature.alg": "RS256" } });
        let reader = Shop::open_with(self.realm, "reader", signed).await?;
        let tokens = reader.sign_in(&self.alice).await?;
        let request = self.realm.keyraft().http().get(self.realm.endpoint("userinfo"));
        Ok(request.bearer_auth(tokens.text("access_token")?).send().await?.text().await?)
    }

    /// Returns a logout token.
    async fn logout_token(&self) -> Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let place = format!("http://127.0.0.1:{}/told", listener.local_addr()?.port());
        let told = json!({ "attributes": { "backchannel.logout.url": place } });
        let listening = Shop::open_with(self.realm, "listening", told).await?;
        let notice = tokio::spawn(crate::tokens::independent_verification::told(listener));
        let tokens = listening.sign_in(&self.alice).await?;
        listening.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?;
        notice.await?
    }

    /// Returns the action token of an emailed link.
    async fn action_link(&self) -> Result<String> {
        let path = self.realm.path(&format!("/users/{}/execute-actions-email", self.alice.id));
        self.realm.keyraft().admin(Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await?;
        parameter(&Url::parse(&self.mailbox.get(0).await?.link()?)?, "key")
    }

    async fn registration_token(&self) -> Result<String> {
        let path = self.realm.path(&format!("/clients/{}/registration-access-token", self.shop.uuid));
        let client: Value = self.realm.keyraft().admin(Method::POST, &path, None).await?.json().await?;
        Ok(client["registrationAccessToken"].as_str().context("no token")?.to_owned())
    }

    async fn initial_access_token(&self) -> Result<String> {
        let path = self.realm.path("/clients-initial-access");
        let wanted = json!({ "count": 1, "expiration": 600 });
        let made: Value = self.realm.keyraft().admin(Method::POST, &path, Some(wanted)).await?.json().await?;
        Ok(made["token"].as_str().context("no token")?.to_owned())
    }

    fn claims_of(&self, client: &str) -> Value {
        json!({
            "iss": client, "sub": client, "aud": self.realm.issuer(), "jti": fresh_id(),
            "exp": now() + 60, "iat": now(),
        })
    }

    fn assertion(&self, client: &str) -> String {
        let claims = self.claims_of(client).to_string();
        mac(hmac::HMAC_SHA256, SECRET.as_bytes(), r#"{"alg":"HS256","typ":"JWT"}"#, &claims)
    }

    /// Whether an endpoint accepts a token.
    async fn lets_in(&self, endpoint: &str, thing: &str) -> Result<bool> {
        let keyraft = self.realm.keyraft();
        Ok(match endpoint {
            "userinfo" => self.shop.userinfo(thing).await?.status == 200,
            "introspection" => self.is_active(thing).await?,
            "refresh grant" => self.shop.refresh(thing).await?.status == 200,
            "code grant" => self.shop.redeem(thing).await?.status == 200,
            "client authentication" => self.authenticates(thing).await?.status == 200,
            "logout hint" => self.is_hint(thing).await?,
            "account cookie" => {
                let mut agent = Agent::new(keyraft);
                agent.plant("localhost", &format!("keyraft-identity.{}", self.realm.name()), thing);
                let page = agent.open(&format!("{}/account/", self.realm.issuer())).await?;
                page.url.path().ends_with("/account/") && page.status == 200
            }
            "admin API" => {
                let users = format!("{}{}", keyraft.url(), self.realm.path("/users"));
                reply(keyraft.http().get(users).bearer_auth(thing)).await?.status == 200
            }
            "account API" => {
                let account = format!("{}/account/", self.realm.issuer());
                let request = keyraft.http().get(account).header("accept", "application/json");
                reply(request.bearer_auth(thing)).await?.status == 200
            }
            "authorize hint" => {
                // The signed-in user differs from the hint, so a valid hint gives `login_required`.
                let silent = self.shop.authorize(&[("prompt", "none"), ("id_token_hint", thing)])?;
                let back = self.bobs.clone().open(&silent).await?;
                parameter(&back.url, "error").is_ok_and(|error| error == "login_required")
            }
            "action link" => {
                let link = format!("{}/login-actions/action-token", self.realm.issuer());
                let link = Url::parse_with_params(&link, [("key", thing)])?;
                Agent::new(keyraft).open(link.as_str()).await?.status == 200
            }
            "refresh logout" => self.shop.post("logout", &[("refresh_token", thing)]).await?.status == 204,
            other => anyhow::bail!("no door {other}"),
        })
    }

    async fn is_active(&self, thing: &str) -> Result<bool> {
        let plain = self.shop.post("token/introspect", &[("token", thing)]).await?;
        let hint = [("token", thing), ("token_type_hint", "refresh_token")];
        let hinted = self.shop.post("token/introspect", &hint).await?;
        anyhow::ensure!(plain.status == 200 && hinted.status == 200, "{plain:?} {hinted:?}");
        Ok(plain.body["active"] == true || hinted.body["active"] == true)
    }

    async fn authenticates(&self, thing: &str) -> Result<Reply> {
        let form = [
            ("grant_type", "client_credentials"),
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            ("client_assertion", thing),
        ];
        reply(self.realm.keyraft().http().post(self.realm.endpoint("token")).form(&form)).await
    }

    /// The hint is validated before the unregistered redirect URI is rejected, so no session ends.
    async fn is_hint(&self, thing: &str) -> Result<bool> {
        let parameters = [("id_token_hint", thing), ("post_logout_redirect_uri", "https://evil.example/")];
        let out = Url::parse_with_params(&self.realm.endpoint("logout"), parameters)?;
        let page = Agent::new(self.realm.keyraft()).open(out.as_str()).await?;
        anyhow::ensure!(page.status == 400, "{} {}", page.status, page.body);
        Ok(page.body.contains("Invalid redirect uri"))
    }
}

/// Returns a unique string.
fn fresh_id() -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    format!("assertion-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

fn now() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    now.map_or_default(|since| since.as_secs())
}

async fn two_realms<'a>(forge: &Forge, keyraft: &'a Keyraft) -> Result<(Realm<'a>, Realm<'a>)> {
    Ok((forge.realm(keyraft, "home").await?, forge.realm(keyraft, "abroad").await?))
}

#[crate::ci_test]
async fn each_token_kind_is_accepted_only_at_its_own_endpoints() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let things = fixture.things().await?;

    let mut wrong = Vec::new();
    for (endpoint, open) in OPEN {
        // Tokens that an endpoint consumes come last.
        for wanted in [false, true] {
            for (kind, thing) in things.iter().filter(|(kind, _)| open.contains(kind) == wanted) {
                if fixture.lets_in(endpoint, thing).await? != wanted {
                    wrong.push(format!("{kind} at {endpoint}: {}", !wanted));
                }
            }
        }
    }

    assert_eq!(things.iter().map(|(kind, _)| *kind).collect::<Vec<_>>(), KINDS);
    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}

#[crate::ci_test]
async fn tokens_are_rejected_by_another_realm_with_the_same_keys() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let (home, abroad) = two_realms(&forge, &keyraft).await?;
    let here = Fixture::build(&home, &forge).await?;
    let there = Fixture::build(&abroad, &forge).await?;
    let things = here.things().await?;

    let mut wrong = Vec::new();
    for (endpoint, _) in OPEN {
        for (kind, thing) in &things {
            if there.lets_in(endpoint, thing).await? {
                wrong.push(format!("{kind} at {endpoint}"));
            }
        }
    }

    assert_eq!(shown_kid(&home).await?, shown_kid(&abroad).await?, "the realms have the same keys");
    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}

#[crate::ci_test]
async fn the_wrong_kind_revokes_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let things = fixture.things().await?;
    let refresh = things.iter().find(|(kind, _)| *kind == "refresh").context("no refresh token")?;

    for (kind, thing) in things.iter().filter(|(kind, _)| !["refresh", "offline"].contains(kind)) {
        for hint in ["refresh_token", "access_token"] {
            fixture.shop.post("revoke", &[("token", thing), ("token_type_hint", hint)]).await?;
        }
        assert_eq!(fixture.shop.refresh(&refresh.1).await?.status, 200, "after {kind}");
    }
    Ok(())
}

/// Every signed kind, with an endpoint that accepts it.
const SIGNED: [(&str, &str); 14] = [
    ("access", "userinfo"),
    ("access", "introspection"),
    ("access", "admin API"),
    ("access", "account API"),
    ("lightweight", "admin API"),
    ("id", "logout hint"),
    ("id", "authorize hint"),
    ("refresh", "refresh grant"),
    ("offline", "refresh grant"),
    ("identity cookie", "account cookie"),
    ("client assertion", "client authentication"),
    ("key assertion", "client authentication"),
    ("action link", "action link"),
    ("refresh", "refresh logout"),
];

#[crate::ci_test]
async fn forged_signatures_are_rejected_at_every_endpoint() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let things = fixture.things().await?;
    let kid = shown_kid(&realm).await?;

    for (kind, endpoint) in SIGNED {
        let good = &things.iter().find(|(other, _)| *other == kind).context("no such kind")?.1;
        let claims = || {
            let mut claims = opened(good)?.1;
            if kind.ends_with("assertion") {
                claims["jti"] = json!(fresh_id());
            }
            Ok(claims.to_string())
        };
        let mut let_in = Vec::new();
        for (what, token) in Template::new(&forge, &kid, good, &claims)?.lies()? {
            if fixture.lets_in(endpoint, &token).await? {
                let_in.push(what);
            }
        }
        assert_eq!(let_in, ["good"], "{kind} at {endpoint}");
    }
    Ok(())
}

/// A token with other claims, signed with the realm's own keys as its kind is.
fn changed(forge: &Forge, token: &str, changes: &Value) -> Result<String> {
    let (header, mut claims) = opened(token)?;
    for (name, value) in changes.as_object().into_iter().flatten() {
        match value {
            Value::Null => claims.as_object_mut().and_then(|claims| claims.remove(name)),
            value => claims.as_object_mut().and_then(|claims| claims.insert(name.clone(), value.clone())),
        };
    }
    Ok(match header["alg"].as_str() {
        Some("HS512") => forge.hs512(&header.to_string(), &claims.to_string()),
        _ => forge.rs256(&header.to_string(), &claims.to_string())?,
    })
}

#[crate::ci_test]
async fn invalid_claims_are_rejected_despite_a_valid_signature() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let (home, abroad) = two_realms(&forge, &keyraft).await?;
    let fixture = Fixture::build(&home, &forge).await?;
    let things = fixture.things().await?;
    let changes = [
        json!({ "iss": abroad.issuer() }),
        json!({ "iss": null }),
        json!({ "typ": "Nonsense" }),
        json!({ "typ": null }),
        json!({ "exp": now() - 10 }),
        json!({ "exp": "never" }),
        json!({ "sid": "another-session-altogether" }),
    ];
    let tried = [
        ("access", "userinfo"),
        ("access", "introspection"),
        ("access", "admin API"),
        ("refresh", "refresh grant"),
        ("identity cookie", "account cookie"),
    ];

    let mut wrong = Vec::new();
    for (kind, endpoint) in tried {
        let thing = &things.iter().find(|(other, _)| *other == kind).context("no such kind")?.1;
        assert!(
            fixture.lets_in(endpoint, &changed(&forge, thing, &json!({}))?).await?,
            "{kind} at {endpoint}"
        );
        for change in &changes {
            if fixture.lets_in(endpoint, &changed(&forge, thing, change)?).await? {
                wrong.push(format!("{kind} at {endpoint} with {change}"));
            }
        }
    }

    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}

#[tokio::test]
async fn changed_token_type_is_detected_by_key_or_header() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let tokens = fixture.shop.sign_in(&fixture.alice).await?;
    let (_, claims) = opened(tokens.text("refresh_token")?)?;
    let as_type = |typ: &str| {
        let mut claims = claims.clone();
        claims["typ"] = json!(typ);
        claims.to_string()
    };
    let kid = shown_kid(&realm).await?;
    let rs256 = json!({ "alg": "RS256", "typ": "JWT", "kid": kid }).to_string();
    let hs512 = json!({ "alg": "HS512", "typ": "JWT", "kid": "the-forgers-secret" }).to_string();

    // A refresh token is signed only with the HMAC secret, so the RSA key cannot make one.
    let refresh = forge.rs256(&rs256, &as_type("Refresh"))?;
    assert!(!fixture.lets_in("refresh grant", &refresh).await?);
    // A logout token that calls itself an access token keeps its header.
    let logout = json!({ "alg": "RS256", "typ": "logout+jwt", "kid": kid }).to_string();
    assert!(!fixture.lets_in("userinfo", &forge.rs256(&logout, &as_type("Bearer"))?).await?);
    // The identity cookie has its own type.
    for typ in ["Refresh", "Bearer", "ID"] {
        assert!(!fixture.lets_in("account cookie", &forge.hs512(&hs512, &as_type(typ))).await?, "{typ}");
    }
    Ok(())
}

#[crate::ci_test]
async fn token_session_must_belong_to_its_subject() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let carol = realm.person("carol").await?;
    let tokens = fixture.shop.sign_in(&carol).await?;

    let lie = changed(&forge, tokens.text("access_token")?, &json!({ "sub": fixture.alice.id }))?;
    let who = fixture.shop.userinfo(&lie).await?;

    assert_ne!(who.body["sub"], json!(fixture.alice.id), "{who:?}");
    assert!(!fixture.lets_in("admin API", &lie).await?);
    Ok(())
}

#[crate::ci_test]
async fn client_assertion_is_single_use_and_bound_to_client_and_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    let forge = Forge::new()?;
    let realm = forge.realm(&keyraft, "home").await?;
    let fixture = Fixture::build(&realm, &forge).await?;
    let assertion = fixture.assertion("signer");

    assert_eq!(fixture.authenticates(&assertion).await?.status, 200);
    assert_eq!(fixture.authenticates(&assertion).await?.refusal(), (400, "invalid_client"));
    // Another client's name with the same secret, and a client that does not use assertions.
    assert_ne!(fixture.authenticates(&fixture.assertion("shop")).await?.status, 200);
    let wrong = [("grant_type", "client_credentials"), ("client_id", "signer"), ("client_secret", SECRET)];
    let plain = reply(keyraft.http().post(realm.endpoint("token")).form(&wrong)).await?;
    assert_ne!(plain.status, 200, "{plain:?}");
    Ok(())
}
