//! A client that admits only some users, at logins and grants. `paths.rs` has the table of all paths.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Realm};
use serde_json::{Value, json};

use super::{admin, log_in, password_grant, person, put, realm, submit};
use crate::{
    console::Console,
    keyraft,
    oidc::token_exchange::{REFRESH, exchange, service},
    support::shop::{Shop, parameter},
};

pub(super) const REALM_ROLES: &str = "keyraft.access.realm-roles";
pub(super) const CLIENT_ROLES: &str = "keyraft.access.client-roles";
pub(super) const GROUPS: &str = "keyraft.access.groups";

const REASON: &str = "the user has none of the roles and groups that the client admits";

/// A realm in which `alice` holds `buyer` and `stock.reader` through `/staff/night`, and `bob` is in `/everyone`.
pub(super) async fn staffed<'a>(
    keyraft: &'a Keyraft,
    name: &str,
    more: &[(&str, Value)],
) -> Result<Realm<'a>> {
    let users =
        [("alice", json!({ "groups": ["/staff/night"] })), ("bob", json!({ "groups": ["/everyone"] }))];
    let boss =
        json!({ "name": "boss", "composites": { "realm": ["buyer"], "client": { "stock": ["reader"] } } });
    let settings = json!({
        "eventsEnabled": true, "enabledEventTypes": ["LOGIN_ERROR", "REFRESH_TOKEN_ERROR"],
        "registrationAllowed": true, "clients": [{ "id": "stock", "clientId": "stock" }],
        "roles": { "realm": [{ "name": "buyer" }, boss], "client": { "stock": [{ "name": "reader" }] } },
        "groups": [
            { "id": "staff", "name": "staff", "realmRoles": ["boss"], "subGroups": [{ "id": "night", "name": "night" }] },
            { "id": "everyone", "name": "everyone" },
        ],
    });
    realm(keyraft, name, &[&users, more].concat(), settings).await
}

/// Replaces a client's restriction by one list.
pub(super) async fn restrict(shop: &Shop<'_>, list: &str, names: &str) -> Result<()> {
    let mut attributes = json!({ REALM_ROLES: "", CLIENT_ROLES: "", GROUPS: "" });
    attributes[list] = json!(names);
    put(shop.realm, &format!("/clients/{}", shop.uuid), json!({ "attributes": attributes })).await
}

/// Whether `alice` and `bob` get tokens.
pub(super) async fn admitted(shop: &Shop<'_>) -> Result<[bool; 2]> {
    let gets = async |name| anyhow::Ok(password_grant(shop, &person(name), "openid").await?.status == 200);
    Ok([gets("alice").await?, gets("bob").await?])
}

fn is_refusal(page: &Answer) -> bool {
    page.status == 403 && page.body.contains("does not have access to") && !page.body.contains("buyer")
}

#[tokio::test]
async fn client_access_follows_effective_roles_and_groups_at_the_token_endpoint() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = staffed(&keyraft, "access-grants", &[]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = person("alice");
    let bob = person("bob");
    for (list, names, expected) in [
        (GROUPS, "", [true, true]),
        (GROUPS, "/staff", [true, false]),
        (GROUPS, "/staff/night##/everyone", [true, true]),
        (GROUPS, "/night", [false, false]),
        (CLIENT_ROLES, "stock.reader", [true, false]),
        (CLIENT_ROLES, "shop.reader", [false, false]),
        (REALM_ROLES, "reader", [false, false]),
        (REALM_ROLES, "buyer", [true, false]),
    ] {
        restrict(&shop, list, names).await?;
        assert_eq!(admitted(&shop).await?, expected, "{names}");
    }
    assert_eq!(shop.token(&[("grant_type", "client_credentials")]).await?.status, 200, "its service account");
    let guess =
        async |name| shop.token(&[("grant_type", "password"), ("username", name), ("password", "x")]).await;
    assert_eq!(
        guess("bob").await?.body,
        guess("alice").await?.body,
        "nothing is revealed without the password"
    );
    assert_eq!(password_grant(&shop, &bob, "openid").await?.refusal(), (400, "invalid_grant"));

    let tokens = password_grant(&shop, &alice, "openid").await?;
    assert_eq!(admin(&realm, Method::DELETE, "/users/id-alice/groups/night", Value::Null).await?.status, 204);
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    let events = keyraft.read(&realm.path("/events?type=REFRESH_TOKEN_ERROR")).await?;
    assert_eq!(
        [&events[0]["error"], &events[0]["userId"], &events[0]["details"]["reason"]],
        ["access_denied", "id-alice", REASON]
    );

    let mut console = Console::of(&realm).await?;
    let decoded = console.submit("inspector/decode", &[("token", tokens.text("access_token")?)]).await?;
    assert!(decoded.text().contains(REASON), "{}", decoded.text());
    assert!(console.open("inspector?client=shop&user=bob").await?.text().contains(REASON));
    assert!(console.submit("test-sign-in", &[("client", "shop")]).await?.text().contains(REASON));
    let page = format!("clients/{}", shop.uuid);
    let field = format!("attributes/{GROUPS}");
    assert_eq!(console.try_submit(&page, &[(&field, "everyone")]).await?.status(), 400);
    console.submit(&page, &[(&field, "/everyone\r\n/gone")]).await?;
    assert!(console.open(&page).await?.text().contains(r#"admitting nobody: group "/gone"."#));
    assert_eq!(admitted(&shop).await?, [false, true]);
    Ok(())
}

#[crate::ci_test]
async fn client_access_is_checked_for_the_requester_and_the_audience_of_an_exchange() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = staffed(&keyraft, "access-exchange", &[]).await?;
    let api = service(&realm, "api", &[]).await?;
    let gate = service(&realm, "gate", &["api"]).await?;
    let shop = service(&realm, "shop", &["gate", "api"]).await?;
    let of_alice = password_grant(&shop, &person("alice"), "openid").await?;
    let of_bob = password_grant(&shop, &person("bob"), "openid").await?;
    let of_robot = shop.token(&[("grant_type", "client_credentials")]).await?;
    let for_api = [("audience", "api"), REFRESH];
    let earlier = exchange(&gate, of_bob.text("access_token")?, &for_api).await?;
    restrict(&api, REALM_ROLES, "buyer").await?;

    for (name, tokens, is_admitted) in
        [("alice", of_alice, true), ("bob", of_bob, false), ("robot", of_robot, false)]
    {
        let token = tokens.text("access_token")?;
        let expected = if is_admitted { (200, "") } else { (400, "invalid_grant") };
        assert_eq!(exchange(&api, token, &[]).await?.refusal(), expected, "{name} as requested by api");
        assert_eq!(exchange(&gate, token, &for_api[..1]).await?.refusal(), expected, "{name} for api");
        assert_eq!(
            (api.is_active(token).await?, gate.is_active(token).await?),
            (is_admitted, true),
            "{name}"
        );
    }
    let refreshed = gate.refresh(earlier.text("refresh_token")?).await?;
    assert_eq!(refreshed.text("error_description")?, "User is not allowed to use client 'api'");
    Ok(())
}

#[crate::ci_test]
async fn client_access_refuses_in_the_browser_and_offers_another_user() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let impersonator = json!({ "clientRoles": { "realm-management": ["impersonation"] } });
    let realm = staffed(&keyraft, "access-browser", &[("helen", impersonator)]).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "implicitFlowEnabled": true })).await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = person("alice");
    let bob = person("bob");
    restrict(&shop, REALM_ROLES, "buyer").await?;
    let url = shop.authorize(&[])?;
    let silent = shop.authorize(&[("prompt", "none")])?;
    let mut agent = Agent::new(&keyraft);

    assert_eq!(parameter(&agent.open(&silent).await?.url, "error")?, "login_required");
    let page = agent.open(&url).await?;
    let page = log_in(&mut agent, &page, "bob", "wrong").await?;
    assert!(!is_refusal(&page) && page.form()?.has("password"));
    let page = submit(&mut agent, &page, &[("username", "bob"), ("password", &bob.password)]).await?;
    assert!(is_refusal(&page), "{}", page.body);
    assert_eq!(keyraft.read(&realm.path("/users/id-bob/sessions")).await?, json!([]));
    let events = keyraft.read(&realm.path("/events?type=LOGIN_ERROR&user=id-bob")).await?;
    assert!(events.to_string().contains(REASON), "{events}");
    let page = submit(&mut agent, &page, &[]).await?;
    let page = agent.open(&page.link("registration")?).await?;
    let profile =
        [("username", "nina"), ("email", "nina@example.com"), ("firstName", "N"), ("lastName", "N")];
    let passwords = [("password", "long walks"), ("password-confirm", "long walks")];
    assert!(
        is_refusal(&submit(&mut agent, &page, &[&profile[..], &passwords].concat()).await?),
        "registration"
    );

    let of_blog = blog.redeem(&blog.code(&mut agent, &bob).await?).await?;
    assert_eq!(parameter(&agent.open(&silent).await?.url, "error")?, "access_denied");
    assert!(is_refusal(&agent.open(&shop.authorize(&[("response_type", "token")])?).await?), "implicit flow");
    let page = agent.open(&url).await?;
    assert!(is_refusal(&page), "single sign-on");
    assert_eq!(submit(&mut agent, &page, &[("code", "forged")]).await?.status, 400);
    assert!(blog.is_active(of_blog.text("access_token")?).await?, "a refusal ends no session");
    let page = submit(&mut agent, &page, &[]).await?;
    assert!(!blog.is_active(of_blog.text("access_token")?).await?, "switching the user does");
    let back = log_in(&mut agent, &page, "alice", &alice.password).await?;
    assert_eq!(parameter(&back.url, "state")?, "xyz");
    assert_eq!(shop.redeem(&parameter(&back.url, "code")?).await?.status, 200);

    for (name, is_refused) in [("bob", true), ("alice", false)] {
        let helen = password_grant(&blog, &person("helen"), "openid").await?;
        let path = format!("{}{}", keyraft.url(), realm.path(&format!("/users/id-{name}/impersonation")));
        let answer = keyraft.http().post(path).bearer_auth(helen.text("access_token")?).send().await?;
        let mut agent = Agent::new(&keyraft);
        for line in answer.headers().get_all("set-cookie") {
            let pair = line.to_str()?.split(';').next().and_then(|pair| pair.split_once('='));
            let (cookie, value) = pair.unwrap_or_default();
            agent.plant(answer.url().host_str().unwrap_or_default(), cookie, value);
        }
        let page = agent.open(&url).await?;
        assert_eq!([is_refusal(&page), parameter(&page.url, "code").is_err()], [is_refused; 2], "as {name}");
    }
    Ok(())
}
