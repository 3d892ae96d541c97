//! Keycloak's cookies, and the login forms that it rendered.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use keyraft_cluster::session::SessionKind;
use keyraft_crypto::{cipher, digest, encoding::base64url};
use keyraft_harness::{
    Agent, Answer, Form, eventually, not_yet,
    provider::overridden,
    ready_if,
    saml::{Message, ServiceProvider, complete_login},
};
use keyraft_login::identity::session_digest;
use serde_json::{Value, json};
use url::Url;

use super::{AES_KEY, Moved, SID, Server, UUID, hs256, hs512};
use crate::{
    console::Console,
    support::shop::{REDIRECT, Shop, claims, parameter},
};

const IDENTITY: &str = "KEYCLOAK_IDENTITY";

impl Moved<'_> {
    fn identity(&self, sid: &str) -> Value {
        self.claims("Serialized-ID", sid, &json!({ "state_checker": "checker", "azp": null, "scope": null }))
    }

    fn browser_with(&self, name: &str, value: &str) -> Result<Agent> {
        let mut agent = Agent::new(self.realm.keyraft());
        agent.plant(Url::parse(&self.realm.issuer())?.host_str().context("no host")?, name, value);
        Ok(agent)
    }

    /// Returns the cookies that a response sets, by their names without the realm.
    async fn cookies_set(&self, url: &str, cookies: &str) -> Result<BTreeMap<String, String>> {
        let response = self.realm.keyraft().http().get(url).header("cookie", cookies).send().await?;
        let pair = |line: &http::HeaderValue| {
            let (name, value) = line.to_str().ok()?.split(';').next()?.split_once('=')?;
            Some((name.split('.').next()?.to_owned(), value.to_owned()))
        };
        Ok(response.headers().get_all("set-cookie").iter().filter_map(pair).collect())
    }

    /// Posts Keycloak's login form from a browser with this `KC_RESTART`.
    async fn post_open_form(&self, client_id: &str, cookie: &str) -> Result<(Agent, Answer)> {
        let query =
            [("session_code", "code"), ("client_id", client_id), ("tab_id", "tab"), ("client_data", "e30")];
        let action =
            Url::parse_with_params(&format!("{}/login-actions/authenticate", self.realm.issuer()), query)?;
        let mut agent = self.browser_with("KC_RESTART", cookie)?;
        let answer = agent.send(&Form { action, fields: vec![("username".into(), "alice".into())] }).await?;
        Ok((agent, answer))
    }
}

fn encrypted(claims: &Value) -> Result<String> {
    let header = base64url(br#"{"alg":"dir","enc":"A128GCM","kid":"AES"}"#);
    let sealed = cipher::gcm_encrypt(&AES_KEY, header.as_bytes(), hs512(claims).as_bytes())?;
    let (iv, rest) = sealed.split_at(12);
    let (content, tag) = rest.split_at(rest.len() - 16);
    Ok(format!("{header}..{}", [iv, content, tag].map(base64url).join(".")))
}

#[tokio::test]
async fn keycloaks_cookie_opens_only_a_migrated_session_and_is_replaced() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let shop = Shop::open(&moved.realm, "shop").await?;
    let silent = shop.authorize(&[("prompt", "none")])?;
    let account = moved.realm.issuer() + "/account/";
    assert!(!moved.cookies_set(&silent, "KEYCLOAK_IDENTITY=x").await?.contains_key(IDENTITY));
    moved.migrate(&[moved.session(UUID, SessionKind::Online, &shop.uuid)]).await?;
    let valid = moved.identity(UUID);

    for (name, value) in [(IDENTITY, hs512(&valid)), ("KEYCLOAK_IDENTITY_LEGACY", hs256(&valid))] {
        for url in [&account, &silent] {
            let set = moved.cookies_set(url, &format!("{name}={value}")).await?;
            assert_eq!((set[name].as_str(), &set["KEYCLOAK_SESSION"]), ("", &session_digest(UUID)));
            let own = format!("keyraft-identity.{}", moved.realm.name());
            let back = moved.browser_with(&own, &set["keyraft-identity"])?.open(&silent).await?;
            assert_eq!(parameter(&back.url, "session_state")?, UUID);
        }
    }
    for older in [format!("moved/alice/{UUID}"), digest::sha256_base64url(UUID.as_bytes())] {
        let set = moved
            .cookies_set(&silent, &format!("{IDENTITY}={}; KEYCLOAK_SESSION={older}", hs512(&valid)))
            .await?;
        assert!(set.contains_key("keyraft-identity") && !set.contains_key("KEYCLOAK_SESSION"));
    }
    let own = shop.sign_in(&moved.alice).await?;
    for fault in [
        json!({ "sid": own.text("session_state")? }),
        json!({ "sub": "another" }),
        json!({ "typ": "Refresh" }),
        json!({ "exp": moved.then }),
        json!({ "iss": "https://other.example" }),
    ] {
        let cookie = hs512(&overridden(valid.clone(), &fault));
        let back = moved.browser_with(IDENTITY, &cookie)?.open(&silent).await?;
        assert_eq!(parameter(&back.url, "error")?, "login_required", "{fault}");
    }
    let logout =
        format!("{}?id_token_hint={}", moved.realm.endpoint("logout"), moved.token("ID", UUID, &json!({})));
    assert_eq!(moved.cookies_set(&logout, &format!("{IDENTITY}={}", hs512(&valid))).await?[IDENTITY], "");
    let back = moved.browser_with(IDENTITY, &hs512(&valid))?.open(&silent).await?;
    assert_eq!(parameter(&back.url, "error")?, "login_required");
    Ok(())
}

#[crate::ci_test]
async fn later_logins_logouts_events_and_the_console_use_keycloaks_id() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({ "eventsEnabled": true })).await?;
    let realm = &moved.realm;
    let attributes = json!({
        "frontchannel.logout.url": "https://shop.example/out", "frontchannel.logout.session.required": "true",
    });
    let shop =
        Shop::open_with(realm, "shop", json!({ "frontchannelLogout": true, "attributes": attributes }))
            .await?;
    let mobile = Shop::open(realm, "mobile").await?;
    moved.migrate(&[moved.session(SID, SessionKind::Online, &shop.uuid)]).await?;
    let mut agent = moved.browser_with(IDENTITY, &hs512(&moved.identity(SID)))?;

    let back = agent.open(&mobile.authorize(&[("scope", "openid offline_access")])?).await?;
    let code = parameter(&back.url, "code")?;
    let offline = mobile.redeem(&code).await?;
    assert_eq!(mobile.redeem(&format!("x{code}")).await?.status, 400);
    let listed = Console::of(realm).await?.open(&format!("sessions?q={SID}")).await?.0.body;
    assert!(listed.contains(&format!("sessions/{SID}/sign-out")), "{listed}");
    let hint = moved.token("ID", SID, &json!({}));
    let page = agent.open(&format!("{}?id_token_hint={hint}", realm.endpoint("logout"))).await?;

    assert!(page.body.contains(&format!("https://shop.example/out?sid={SID}")), "{}", page.body);
    let renewed = claims(mobile.refresh(offline.text("refresh_token")?).await?.text("refresh_token")?)?;
    assert_eq!([&renewed["typ"], &renewed["sid"]], ["Offline", SID]);
    let events = async |kind: &str| server.keyraft.read(&realm.path(&format!("/events?{kind}"))).await;
    eventually(async || {
        let found = events("type=LOGOUT").await.map_err(not_yet)?;
        ready_if!(found[0]["sessionId"] == SID, "no LOGOUT event of the session: {found:?}")
    })
    .await?;
    for kind in ["LOGIN", "CODE_TO_TOKEN", "CODE_TO_TOKEN_ERROR"] {
        let event = &events(&format!("client=mobile&type={kind}")).await?[0];
        assert_eq!([&event["sessionId"], &event["details"]["code_id"]], [SID; 2], "{kind}");
    }
    Ok(())
}

#[crate::ci_test]
async fn saml_signs_on_and_out_with_keycloaks_session_index() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let wiki = ServiceProvider::create(&moved.realm, "wiki", json!({}), json!({})).await?;
    moved.migrate(&[moved.session(UUID, SessionKind::Online, &wiki.id)]).await?;
    let mut agent = moved.browser_with(IDENTITY, &hs512(&moved.identity(UUID)))?;

    let login = Message::of(&agent.open(&wiki.redirect(&wiki.authn_request("", ""), None)?).await?)?;
    let logout =
        Agent::new(&server.keyraft).open(&wiki.redirect(&wiki.logout_request(&login), None)?).await?;

    assert_eq!(login.attribute("AuthnStatement", "SessionIndex"), Some(format!("{UUID}::{}", wiki.id)));
    assert_eq!(Message::of(&logout)?.status(), ["Success"]);
    let sessions = moved.realm.path(&format!("/users/{}/sessions", moved.alice.id));
    assert_eq!(server.keyraft.read(&sessions).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn open_form_starts_again_with_pkce_and_nonce_and_is_checked_anew() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let shop = Shop::open(&moved.realm, "shop").await?;
    let verifier = "v".repeat(43);
    let notes = json!({
        "response_type": "code", "redirect_uri": REDIRECT, "scope": "openid", "state": "st", "nonce": "once",
        "code_challenge": digest::sha256_base64url(verifier.as_bytes()), "code_challenge_method": "S256",
    });
    let open = json!({ "cid": "shop", "pty": "openid-connect", "ruri": REDIRECT, "act": "AUTHENTICATE", "notes": notes });
    assert_eq!(moved.post_open_form("shop", &encrypted(&open)?).await?.1.status, 400);
    moved.migrate(&[]).await?;

    for cookie in [encrypted(&open)?, hs256(&open)] {
        let (mut agent, page) = moved.post_open_form("shop", &cookie).await?;
        let back = agent.sign_in(page.url.as_str(), &moved.alice).await?;
        let code = parameter(&back, "code")?;
        let form = [
            ("grant_type", "authorization_code"),
            ("code", &code),
            ("redirect_uri", REDIRECT),
            ("code_verifier", &verifier),
        ];
        assert_eq!(claims(shop.token(&form).await?.text("id_token")?)?["nonce"], "once");
        assert_eq!(parameter(&back, "state")?, "st");
    }
    let reload = moved.realm.issuer() + "/login-actions/required-action?client_id=shop&tab_id=tab";
    assert!(moved.browser_with("KC_RESTART", &hs512(&open))?.open(&reload).await?.form()?.has("password"));
    let unregistered = overridden(notes, &json!({ "redirect_uri": "http://127.0.0.1:9/other" }));
    for fault in [
        json!({ "cid": "account" }),
        json!({ "pty": "saml" }),
        json!({ "typ": "ID" }),
        json!({ "notes": unregistered }),
    ] {
        let cookie = encrypted(&overridden(open.clone(), &fault))?;
        assert_eq!(moved.post_open_form("shop", &cookie).await?.1.status, 400, "{fault}");
    }
    assert_eq!(moved.post_open_form("shop", &(hs512(&open) + "AAAA")).await?.1.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn open_saml_form_starts_again_and_answers_the_same_request() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let wiki = ServiceProvider::create(&moved.realm, "wiki", json!({}), json!({})).await?;
    moved.migrate(&[]).await?;
    let notes = json!({ "SAML_REQUEST_ID": "ID_1", "RelayState": "/page", "saml_binding": "post" });
    let cookie =
        |url: &str| encrypted(&json!({ "cid": wiki.entity_id, "pty": "saml", "ruri": url, "notes": notes }));

    let (mut agent, page) = moved.post_open_form(&wiki.entity_id, &cookie(&wiki.consumer_url)?).await?;
    let response = Message::of(&complete_login(&mut agent, page, &moved.alice).await?)?;

    assert_eq!(response.status(), ["Success"]);
    assert_eq!(response.attribute("Response", "InResponseTo").as_deref(), Some("ID_1"));
    assert_eq!((&response.target, response.relay_state.as_deref()), (&wiki.consumer_url, Some("/page")));
    let again = format!(
        "{}/login-actions/authenticate?tab_id=tab&client_id={}",
        moved.realm.issuer(),
        wiki.entity_id
    );
    assert!(agent.open(&again).await?.form()?.has("password"), "the request may have had ForceAuthn");
    assert_eq!(
        moved.post_open_form(&wiki.entity_id, &cookie("https://other.example/")?).await?.1.status,
        400
    );
    Ok(())
}
