//! The token inspector.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Person, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator, agent::Screen};
use crate::keyraft;

fn mapper(name: &str, kind: &str, mut config: Value) -> Value {
    config["access.token.claim"] = json!("true");
    json!({"name": name, "protocol": "openid-connect", "protocolMapper": format!("oidc-{kind}-mapper"), "config": config})
}

/// The text of the first table row whose header starts with `header`.
fn row(screen: &Screen, header: &str) -> String {
    screen.texts("tbody tr").into_iter().find(|row| row.starts_with(header)).unwrap_or_default()
}

#[crate::ci_test]
async fn evaluation_names_the_origin_of_each_claim_and_why_others_are_missing() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-evaluate", json!({})).await?;
    let mappers = [
        mapper("loser", "hardcoded-claim", json!({"claim.name": "tier", "claim.value": "silver"})),
        mapper(MARKUP, "hardcoded-claim", json!({"claim.name": "tier", "claim.value": MARKUP})),
        mapper("unit", "usermodel-attribute", json!({"claim.name": "dept", "user.attribute": "department"})),
        mapper("api", "audience", json!({"included.custom.audience": "shop-api"})),
    ];
    let client = realm.client("shop", json!({"protocolMappers": mappers, "fullScopeAllowed": false})).await?;
    let alice = realm.person("alice").await?;
    let mut console = Console::of(&realm).await?;
    console.open("inspector").await?;

    let page = console.open("inspector?client=shop&user=alice").await?;
    let example = format!(
        "/clients/{client}/evaluate-scopes/generate-example-access-token?scope=openid&userId={}",
        alice.id
    );
    let example = keyraft.read(&realm.path(&example)).await?;
    let shown: Value = serde_json::from_str(&page.texts("details pre")[0])?;
    let names = |token: &Value| token.as_object().map(|claims| claims.keys().cloned().collect::<Vec<_>>());
    assert_eq!((names(&shown), &shown["tier"]), (names(&example), &example["tier"]));
    assert_eq!(row(&page, "tier"), format!("tier{MARKUP}{MARKUP} mapper of the client"));
    assert_eq!(
        row(&page, "preferred_username"),
        "preferred_usernamealiceusername mapper of the scope profile"
    );
    assert_eq!(row(&page, "azp"), "azpshopBuilt in");
    assert_eq!(row(&page, "aud"), "audshop-apiapi mapper of the client");
    assert!(row(&page, "loser").ends_with("A later mapper replaces its value."), "{}", page.text());
    assert!(row(&page, "unit").ends_with("in the attribute department."), "{}", page.text());
    assert_eq!(row(&page, "offline_access"), "offline_access RealmNot granted");

    let wider = console.follow(&page, "Ask for offline_access").await?;
    assert_eq!(row(&wider, "offline_access"), "offline_access RealmGranted");
    for kind in ["ID token", "Userinfo"] {
        let other = console.follow(&page, kind).await?;
        assert!(row(&other, "tier").is_empty() && row(&other, "loser").ends_with("this kind of token."));
    }
    let refused = console.open("inspector?client=shop&user=alice&scope=openid+nope").await?;
    assert!(refused.text().contains("alice would get no tokens"), "{}", refused.text());
    assert!(console.open("inspector?client=shop&user=bob").await?.text().contains("no user bob"));

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-clients"]).await?).await?;
    let known = viewer.open("inspector?client=shop&user=alice").await?;
    let unknown = viewer.open("inspector?client=shop&user=bob").await?;
    assert_eq!(known.text(), unknown.text());
    assert!(!row(&known, "loser").is_empty() && !known.text().contains("alice"));
    Ok(())
}

async fn post(realm: &Realm<'_>, endpoint: &str, fields: &[(&str, &str)]) -> Result<String> {
    let fields = [fields, &[("client_id", "shop")]].concat();
    let request = realm.keyraft().http().post(realm.endpoint(endpoint)).form(&fields);
    Ok(request.send().await?.error_for_status()?.text().await?)
}

/// Returns a new access, ID and refresh token.
async fn tokens(realm: &Realm<'_>, person: &Person) -> Result<[String; 3]> {
    let fields = [
        ("grant_type", "password"),
        ("scope", "openid"),
        ("username", &person.name),
        ("password", &person.password),
    ];
    let answer: Value = serde_json::from_str(&post(realm, "token", &fields).await?)?;
    Ok(["access_token", "id_token", "refresh_token"]
        .map(|name| answer[name].as_str().unwrap_or_default().to_owned()))
}

/// Decodes a token, and asserts that the page says `expected` and does not repeat the signature.
async fn expect(console: &mut Console, token: &str, expected: &str) -> Result<Screen> {
    let page = console.submit("inspector/decode", &[("token", token)]).await?;
    assert!(page.text().contains(expected), "{expected}: {}", page.text());
    assert!(!page.0.body.contains(token.rsplit('.').next().unwrap_or_default()));
    Ok(page)
}

#[tokio::test]
async fn decoding_gives_the_reason_for_a_refusal() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-decode", json!({"revokeRefreshToken": true})).await?;
    let client =
        realm.client("shop", json!({"publicClient": true, "directAccessGrantsEnabled": true})).await?;
    let alice = realm.person("alice").await?;
    let console = &mut Console::of(&realm).await?;
    let viewer =
        &mut Console::as_user(&realm, &administrator(&realm, "viewer", &["view-clients"]).await?).await?;
    let change =
        async |path: String, body: Value| keyraft.admin(Method::PUT, &realm.path(&path), Some(body)).await;
    let [access, id, refresh] = tokens(&realm, &alice).await?;

    let valid = expect(console, &format!("Bearer {access}"), "This access token is valid.").await?;
    assert!(valid.href("alice")?.ends_with(&alice.id) && valid.text().contains("in 5 minutes"));
    expect(console, &id, "This ID token is valid.").await?;
    expect(console, &refresh, "This refresh token is valid.").await?;
    post(&realm, "token", &[("grant_type", "refresh_token"), ("refresh_token", &refresh)]).await?;
    expect(console, &refresh, "it was used already").await?;

    assert_eq!(console.try_submit("inspector/decode", &[("token", MARKUP)]).await?.status(), 400);
    let (signed, _) = access.rsplit_once('.').unwrap_or_default();
    let (_, signature) = id.rsplit_once('.').unwrap_or_default();
    let forged = expect(console, &format!("{signed}.{signature}"), "its signature does not match").await?;
    assert!(forged.href("alice").is_err());
    let foreign = expect(console, &keyraft.token().await?, "issued by another realm").await?;
    assert!(foreign.text().contains("no enabled key of this realm"));

    change(format!("/users/{}", alice.id), json!({"enabled": false})).await?;
    expect(console, &access, "the user is disabled").await?;
    let limited = expect(viewer, &access, "were not checked").await?;
    assert!(!limited.text().contains("disabled") && limited.href("alice").is_err());
    change(format!("/users/{}", alice.id), json!({"enabled": true})).await?;
    change(format!("/clients/{client}"), json!({"enabled": false})).await?;
    expect(console, &access, "the client is disabled").await?;
    change(format!("/clients/{client}"), json!({"enabled": true})).await?;

    let [access, id, refresh] = tokens(&realm, &alice).await?;
    post(&realm, "revoke", &[("token", &access)]).await?;
    expect(console, &access, "it was revoked").await?;
    post(&realm, "logout", &[("refresh_token", &refresh)]).await?;
    expect(console, &id, "its session has ended").await?;
    expect(console, &refresh, "its session has ended").await?;

    change(format!("/clients/{client}"), json!({"attributes": {"access.token.lifespan": "0"}})).await?;
    let [access, _, refresh] = tokens(&realm, &alice).await?;
    expect(console, &access, "it has expired").await?;
    change(format!("/clients/{client}"), json!({"notBefore": 2_000_000_000})).await?;
    expect(console, &refresh, "before the not-before time").await?;
    assert!(!keyraft.whole_log().contains(signature));
    Ok(())
}
