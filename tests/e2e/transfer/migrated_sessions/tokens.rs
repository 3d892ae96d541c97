//! Keycloak's tokens at the endpoints that clients call.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use futures::future::try_join_all;
use http::Method;
use keyraft_cluster::session::SessionKind;
use keyraft_core::auth::migrated;
use keyraft_harness::{App, eventually, ready_if};
use keyraft_model::UnixMs;
use serde_json::json;

use super::{SID, Server, UUID, hs256, hs512};
use crate::{
    account::rest_api::AccountClient,
    support::shop::{Shop, claims},
};

#[crate::ci_test]
async fn tokens_find_their_session_with_any_subject_and_keep_its_id() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let attributes = json!({
        "standard.token.exchange.enabled": "true", "allow.token.introspection.without.audience.check": "true",
    });
    let shop = Shop::open_with(&moved.realm, "shop", json!({ "attributes": attributes })).await?;
    moved
        .migrate(&[SID, UUID, "unlisted"].map(|sid| moved.session(sid, SessionKind::Online, &shop.uuid)))
        .await?;
    let pairwise = json!({ "sub": "4c35eca0-3a2b-3914-9d46-a75ae136ad52" });

    // The session without a row in the lookup table is found by its user, and then in memory.
    for (sid, subject) in [
        (SID, pairwise),
        (UUID, json!({ "sub": null })),
        ("unlisted", json!({})),
        ("unlisted", json!({ "sub": null })),
    ] {
        let access = moved.token("Bearer", sid, &subject);
        assert_eq!(shop.userinfo(&access).await?.text("sub")?, moved.alice.id);
        assert_eq!(shop.post("token/introspect", &[("token", &access)]).await?.text("sid")?, sid);
        let exchange = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token", &access),
        ];
        assert_eq!(claims(shop.token(&exchange).await?.text("access_token")?)?["sid"], sid);
        let first = shop.refresh(&moved.token("Refresh", sid, &subject)).await?;
        let second = shop.refresh(first.text("refresh_token")?).await?;
        assert_eq!(second.text("session_state")?, sid);
        for name in ["access_token", "id_token", "refresh_token"] {
            assert_eq!(claims(second.text(name)?)?["sid"], sid);
        }
    }
    for (typ, sid) in [("Refresh", "AAAAAAAAAAAAAAAAAAAAAAAA"), ("Refresh", "a\0b"), ("Offline", SID)] {
        assert_eq!(shop.refresh(&moved.token(typ, sid, &json!({}))).await?.refusal(), (400, "invalid_grant"));
    }
    let of_wallet = moved.token("Refresh", SID, &json!({ "prov": "oid4vci" }));
    assert_eq!(shop.refresh(&of_wallet).await?.refusal(), (400, "invalid_grant"));
    let refresh = moved.token("Refresh", SID, &json!({}));
    shop.post("revoke", &[("token", &refresh)]).await?;
    assert_eq!(shop.refresh(&refresh).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn older_token_formats_work_only_for_migrated_sessions() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({})).await?;
    let shop = Shop::open(&moved.realm, "shop").await?;
    moved
        .migrate(&[
            moved.session(UUID, SessionKind::Online, "other"),
            moved.session(UUID, SessionKind::Offline, &shop.uuid),
        ])
        .await?;
    let scope = "openid offline_access";
    let login = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", &moved.alice.password),
        ("scope", scope),
    ];
    let own = claims(shop.token(&login).await?.text("refresh_token")?)?;
    let keycloaks = moved.claims("Offline", UUID, &json!({ "scope": scope, "exp": null }));

    for (token, is_accepted) in [(own, false), (keycloaks, true)] {
        let with = |more| hs512(&keyraft_harness::provider::overridden(token.clone(), &more));
        assert_eq!(shop.refresh(&hs512(&token)).await?.status, 200);
        for older in [
            hs256(&token),
            with(json!({ "sid": null, "session_state": token["sid"] })),
            with(json!({ "exp": 0 })),
        ] {
            assert_eq!(shop.refresh(&older).await?.status, if is_accepted { 200 } else { 400 });
            assert_eq!(shop.is_active(&older).await?, is_accepted);
        }
        // Neither its `jti` nor its scope tells that this access token has an offline session.
        let unmarked = with(json!({ "typ": "Bearer", "scope": "openid", "exp": moved.then + 1_000 }));
        assert_eq!(shop.is_active(&unmarked).await?, is_accepted);
        shop.post("revoke", &[("token", &unmarked)]).await?;
        assert!(!shop.is_active(&unmarked).await?);
    }
    assert!(
        !shop.is_active(&hs256(&moved.claims("Refresh", "", &json!({ "sid": null, "sub": null })))).await?
    );
    for (early, status) in [(1, 200), (2, 400)] {
        let token = moved.token("Offline", UUID, &json!({ "scope": scope, "iat": moved.then - early }));
        assert_eq!(shop.refresh(&token).await?.status, status);
    }
    Ok(())
}

#[crate::ci_test]
async fn keycloaks_tokens_keep_their_audience_and_the_chosen_organization() -> Result<()> {
    let server = Server::start().await?;
    let mut moved = server.realm(json!({ "organizationsEnabled": true })).await?;
    let realm = &moved.realm;
    let shop = Shop::open(&moved.realm, "shop").await?;
    for name in ["acme", "zenith"] {
        let id = realm.create("/organizations", json!({ "name": name })).await?;
        let members = realm.path(&format!("/organizations/{id}/members"));
        server.keyraft.admin(Method::POST, &members, Some(json!(moved.alice.id))).await?;
    }
    // The tokens must be no older than the memberships, and older than the migration, which is 50 seconds after `then`.
    let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?;
    moved.then = now - 49;
    let mut session = moved.session(SID, SessionKind::Online, &shop.uuid);
    for held in session.clients.values_mut() {
        held.scope = "openid organization:zenith".to_owned();
    }
    moved.migrate(&[session]).await?;
    // In a token of Keyraft, the version 8 would mark a narrowed audience.
    let lightweight =
        moved.token("Bearer", SID, &json!({ "jti": "onltac:4c35eca0-3a2b-8914-9d46-a75ae136ad52" }));
    let of_member = json!({ "scope": "openid organization", "iat": now });
    let [access, refresh] = ["Bearer", "Refresh"].map(|typ| moved.token(typ, SID, &of_member));

    assert_eq!(shop.post("token/introspect", &[("token", &lightweight)]).await?.text("aud")?, "account");
    for claims in [
        shop.post("token/introspect", &[("token", &access)]).await?.body,
        shop.userinfo(&access).await?.body,
        claims(shop.refresh(&refresh).await?.text("access_token")?)?,
    ] {
        assert_eq!(claims["organization"], json!(["zenith"]), "{claims}");
    }
    Ok(())
}

#[crate::ci_test]
async fn keycloaks_tokens_are_refused_if_the_chosen_organization_is_unknown() -> Result<()> {
    let server = Server::start().await?;
    let mut moved = server.realm(json!({ "organizationsEnabled": true })).await?;
    let realm = &moved.realm;
    let shop = Shop::open(&moved.realm, "shop").await?;
    let mut organizations = Vec::new();
    for name in ["acme", "zenith"] {
        let id = realm.create("/organizations", json!({ "name": name })).await?;
        let members = realm.path(&format!("/organizations/{id}/members"));
        server.keyraft.admin(Method::POST, &members, Some(json!(moved.alice.id))).await?;
        organizations.push(realm.path(&format!("/organizations/{id}")));
    }
    let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?;
    moved.then = now - 49;
    // The admin API shows no scope. The database shows the request, here of a login that was offered no choice.
    let listed = [SessionKind::Online, SessionKind::Offline].map(|kind| moved.session(SID, kind, &shop.uuid));
    let mut stored = moved.session(UUID, SessionKind::Online, &shop.uuid);
    for held in stored.clients.values_mut() {
        held.scope = "openid organization".to_owned();
    }
    moved.migrate(&[&listed[..], &[stored]].concat()).await?;
    let token =
        |typ: &str, sid: &str, scope: &str| moved.token(typ, sid, &json!({ "scope": scope, "iat": now }));
    let claim_after = async |token: &str| {
        anyhow::Ok(claims(shop.refresh(token).await?.text("access_token")?)?["organization"].take())
    };

    let of_one = token("Refresh", SID, "openid organization");
    for refused in [&of_one, &token("Offline", SID, "openid organization offline_access")] {
        assert_eq!(shop.refresh(refused).await?.refusal(), (400, "invalid_grant"));
    }
    assert_eq!(shop.userinfo(&token("Bearer", SID, "openid organization")).await?.status, 401);

    for (sid, scope, expected) in [
        (SID, "openid", json!(null)),
        (SID, "openid organization:zenith", json!(["zenith"])),
        (SID, "openid organization:*", json!(["acme", "zenith"])),
        (UUID, "openid organization", json!(null)),
    ] {
        assert_eq!(claim_after(&token("Refresh", sid, scope)).await?, expected, "{scope}");
    }
    // A member of one organization had nothing to choose.
    server.keyraft.admin(Method::DELETE, &organizations[0], None).await?;
    assert_eq!(claim_after(&of_one).await?, json!(["zenith"]));
    Ok(())
}

#[crate::ci_test]
async fn rotation_continues_keycloaks_chains_and_counts_parallel_uses() -> Result<()> {
    let server = Server::start().await?;
    let moved = server.realm(json!({ "revokeRefreshToken": true })).await?;
    let shop = Shop::open(&moved.realm, "shop").await?;
    let chain = migrated::chain("used", 1, UnixMs::from_secs(moved.then + 10), UnixMs(i64::MAX));
    let mut sessions =
        ["a", "b", "c", "d", "race0", "race2"].map(|sid| moved.session(sid, SessionKind::Online, &shop.uuid));
    for held in sessions.iter_mut().flat_map(|session| session.clients.values_mut()) {
        held.chains.extend(["tab", ""].map(|id| (id.to_owned(), chain.clone())));
    }
    moved.migrate(&sessions).await?;
    let token = |sid: &str, reuse_id: Option<&str>, jti: &str, after: i64| {
        moved.token("Refresh", sid, &json!({ "reuse_id": reuse_id, "jti": jti, "iat": moved.then + after }))
    };
    let is_unspent = async |token: &str| {
        let form = [("token", token), ("token_type_hint", "refresh_token")];
        anyhow::Ok(shop.post("token/introspect", &form).await?.body["active"] == true)
    };

    for (sid, reuse_id) in [("a", Some("tab")), ("b", None)] {
        let current = token(sid, reuse_id, "current", 10);
        assert!(is_unspent(&current).await? && !is_unspent(&token(sid, reuse_id, "old", 9)).await?);
        let next = shop.refresh(&current).await?;
        assert!(!is_unspent(&current).await?);
        assert_eq!(shop.refresh(next.text("refresh_token")?).await?.status, 200);
        assert_eq!(shop.refresh(&current).await?.refusal(), (400, "invalid_grant"));
    }
    for spent in [token("c", Some("tab"), "used", 10), token("d", None, "old", 9)] {
        assert_eq!(shop.refresh(&spent).await?.refusal(), (400, "invalid_grant"));
    }
    for max_reuse in [0, 2] {
        moved.realm.change(json!({ "refreshTokenMaxReuse": max_reuse })).await?;
        let current = token(&format!("race{max_reuse}"), Some("tab"), "current", 10);
        let replies = try_join_all((0..8).map(|_| shop.refresh(&current))).await?;
        assert_eq!(replies.iter().filter(|reply| reply.status == 200).count(), max_reuse + 1);
    }
    Ok(())
}

#[tokio::test]
async fn apis_and_back_channel_logout_use_keycloaks_id() -> Result<()> {
    let server = Server::start().await?;
    let keyraft = &server.keyraft;
    let moved = server.realm(json!({})).await?;
    let realm = &moved.realm;
    let ear = App::start(&moved.realm, "ear", json!({})).await?;
    let attributes = json!({
        "backchannel.logout.url": format!("{}/backchannel-logout", ear.url), "backchannel.logout.session.required": "true",
    });
    let shop = Shop::open_with(realm, "shop", json!({ "attributes": attributes })).await?;
    moved
        .migrate(&[SID, UUID, "last"].map(|sid| moved.session(sid, SessionKind::Online, &shop.uuid)))
        .await?;
    let last = moved.token("Refresh", "last", &json!({}));
    let account = AccountClient::with(&shop, &shop.refresh(&last).await?)?;

    keyraft.admin(Method::DELETE, &realm.path(&format!("/sessions/{SID}")), None).await?;
    eventually(async || ready_if!(ear.told().len() == 1, "expected one logout token")).await?;
    account.ask(Method::DELETE, &format!("/sessions/{UUID}"), None).await?;
    eventually(async || ready_if!(ear.told().len() == 2, "expected two logout tokens")).await?;

    for (token, sid) in ear.told().iter().zip([SID, UUID]) {
        assert_eq!(claims(token)?["sid"], sid);
    }
    assert_eq!(account.ask(Method::GET, "/sessions", None).await?.1[0]["id"], "last");
    let of_alice = realm.path(&format!("/users/{}/sessions", moved.alice.id));
    for path in [&of_alice, &realm.path("/ui-ext/sessions?search=last")] {
        assert_eq!(keyraft.read(path).await?[0]["id"], "last");
    }
    assert_eq!(shop.post("logout", &[("refresh_token", &last)]).await?.status, 204);
    assert_eq!(keyraft.read(&of_alice).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn hs256_registration_token_works_only_in_a_migrated_realm() -> Result<()> {
    let server = Server::start().await?;
    let moved = server
        .realm(json!({ "clients": [{ "clientId": "old", "registrationAccessToken": "current" }] }))
        .await?;
    let url = format!("{}/clients-registrations/default/old", moved.realm.issuer());
    let status = async |jti: &str| {
        let token = hs256(
            &json!({ "exp": 0, "jti": jti, "iss": moved.realm.issuer(), "typ": "RegistrationAccessToken" }),
        );
        server
            .keyraft
            .http()
            .get(&url)
            .bearer_auth(token)
            .send()
            .await
            .map(|response| response.status().as_u16())
    };
    assert_eq!(status("current").await?, 401);

    moved.migrate(&[]).await?;

    assert_eq!([status("replaced").await?, status("current").await?], [401, 200]);
    Ok(())
}
