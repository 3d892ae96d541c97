//! Sharing resources through the account REST API and the account pages.

use anyhow::Result;
use keyraft_harness::{Agent, Answer};
use serde_json::{Value, json};

use super::photos::{Photos, column};

const API: &str = "/account/resources";
const REQUEST: &str = "POST /authz/protection/permission/ticket";

#[tokio::test]
async fn account_api_lists_shares_and_revokes_only_the_users_own_resources() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let photos = Photos::open(&keyraft, "uma-account").await?;
    let ada = photos.user("ada").await?;
    let bea = photos.user("bea").await?;
    let diary = ada.register("Diary", &["view", "edit"]).await?;
    for name in ["Album", "Notes"] {
        ada.register(name, &["view"]).await?;
    }
    let page = ada.send(&format!("GET {API}?first=1&max=1"), Value::Null).await?;
    let link = |first, rel| format!("<{}{API}?first={first}&max=1>; rel=\"{rel}\"", photos.realm.issuer());
    let links: Vec<_> =
        page.headers().get_all("link").iter().map(|link| link.to_str()).collect::<Result<_, _>>()?;
    assert_eq!(links, [link(2, "next"), link(0, "prev")]);
    assert_eq!(column(&page.json().await?, "name"), json!(["Diary"]));
    assert_eq!(bea.get(API).await?, json!([]));

    let permissions = format!("{API}/{diary}/permissions");
    let lookup = format!("GET {API}/{diary}/user");
    let share = format!("PUT {permissions}");
    let grant = |name, scopes| json!([{ "username": name, "scopes": scopes }]);
    bea.expect(400, &share, grant("bea", json!(["view"]))).await?;
    bea.expect(400, &format!("GET {permissions}"), Value::Null).await?;
    ada.expect(403, &format!("{lookup}?value=bea"), Value::Null).await?;
    ada.expect(200, REQUEST, json!({ "resource": diary, "scopeName": "edit", "requesterName": "bea" }))
        .await?;
    assert_eq!(ada.expect(200, &format!("{lookup}?value=bea"), Value::Null).await?["username"], "bea");
    assert_eq!(column(&ada.get(&format!("{permissions}/requests")).await?, "scopes"), json!([["edit"]]));
    assert_eq!(column(&bea.get(&format!("{API}/pending-requests")).await?, "name"), json!(["Diary"]));

    ada.expect(204, &share, grant("bea@example.test", json!(["view"]))).await?;
    assert!(bea.may(&diary, "view").await? && !bea.may(&diary, "edit").await?);
    assert_eq!(bea.get(&format!("{API}/pending-requests")).await?, json!([]));
    assert_eq!(
        column(&bea.get(&format!("{API}/shared-with-me")).await?, "scopes"),
        json!([[{ "name": "view" }]])
    );
    assert_eq!(ada.get(&format!("{API}/shared-with-others")).await?[0]["permissions"][0]["username"], "bea");
    ada.expect(404, &share, grant("none", json!(["view"]))).await?;
    if keyraft.is_own() {
        // Keycloak grants the whole resource for an unknown scope, and ignores `ownerManagedAccess`.
        ada.expect(400, &share, grant("bea", json!(["edit", "typo"]))).await?;
        assert_eq!(column(&ada.get(&permissions).await?, "scopes"), json!([["view"]]));
        let closed = json!({ "name": "Diary", "resource_scopes": ["view", "edit"] });
        ada.expect(204, &format!("PUT /authz/protection/resource_set/{diary}"), closed).await?;
        ada.expect(400, &share, grant("cyd", json!(["view"]))).await?;
    }
    ada.expect(204, &share, grant("bea", json!([]))).await?;
    assert!(!bea.may(&diary, "view").await?);

    photos.realm.change(json!({ "userManagedAccessAllowed": false })).await?;
    ada.expect(403, &format!("GET {permissions}"), Value::Null).await.map(drop)
}

async fn sign_in(photos: &Photos<'_>, name: &str) -> Result<Agent> {
    let accept = [(http::header::ACCEPT, "text/html".parse()?)];
    let mut agent = Agent::new(photos.realm.keyraft()).with_headers(accept.into_iter().collect());
    agent.sign_in_to(&format!("{}{API}", photos.realm.issuer()), &Photos::person(name)).await?;
    Ok(agent)
}

/// Submits the hidden fields of a page's first form together with these fields.
async fn submit(agent: &mut Agent, page: &Answer, fields: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| ["stateChecker", "resource", "user"].contains(&name.as_str()));
    form.fields.retain(|(name, _)| fields.iter().all(|(other, _)| other != name));
    form.fields.extend(fields.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
    agent.send(&form).await
}

#[track_caller]
fn assert_has(page: &Answer, status: u16, text: &str) {
    assert!(page.status == status && page.body.contains(text), "no {text}: {} {}", page.status, page.body);
}

#[crate::ci_test]
async fn account_pages_share_approve_and_revoke_without_script() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let photos = Photos::open(&keyraft, "uma-pages").await?;
    let ada = photos.user("ada").await?;
    let bea = photos.user("bea").await?;
    let diary = ada.register("<b>Diary", &["view", "edit"]).await?;
    let mut last = String::new();
    for number in 10..30 {
        last = ada.register(&format!("Note {number}"), &[]).await?;
    }
    let mut owner = sign_in(&photos, "ada").await?;
    let mut other = sign_in(&photos, "bea").await?;
    let home = format!("{}{API}", photos.realm.issuer());
    let list = owner.open(&home).await?;
    assert!(!list.body.contains("<b>") && !list.body.contains("Note 29"), "{}", list.body);
    assert_has(&owner.open(&list.link("page=2")?).await?, 200, "Note 29");
    let url = list.link(&diary)?;
    assert_eq!(other.open(&url).await?.status, 404);

    let page = owner.open(&url).await?;
    let to_bea = [("username", "bea@example.test"), ("scope", "view")];
    assert_has(
        &submit(&mut owner, &page, &[("username", "none"), to_bea[1]]).await?,
        400,
        "No user was found",
    );
    assert_has(&submit(&mut owner, &page, &to_bea[..1]).await?, 400, "input-error-scope");
    let forged = submit(&mut owner, &page, &[to_bea[0], to_bea[1], ("stateChecker", "0")]).await?;
    assert_has(&forged, 200, "out of date");
    let own = bea.register("Sketches", &["view"]).await?;
    let own = other.open(&format!("{home}?resource={own}")).await?;
    assert_has(
        &submit(&mut other, &own, &[to_bea[0], to_bea[1], ("resource", &diary)]).await?,
        200,
        "out of date",
    );
    assert!(!bea.may(&diary, "view").await?);
    assert_has(&submit(&mut owner, &page, &to_bea).await?, 200, "Users with access");
    assert_has(&other.open(&format!("{home}?view=shared")).await?, 200, "<bdi>view</bdi>");

    let request = json!({ "resource": diary, "scopeName": "edit", "requesterName": "bea" });
    for (decision, is_granted) in [("deny", false), ("approve", true)] {
        ada.expect(200, REQUEST, request.clone()).await?;
        assert_has(&other.open(&format!("{home}?view=requested")).await?, 200, "<bdi>edit</bdi>");
        let page = owner.open(&url).await?;
        let decided = submit(&mut owner, &page, &[("do", decision), ("scope", "edit")]).await?;
        assert!(!decided.body.contains("Requests for access"), "{}", decided.body);
        assert_eq!((bea.may(&diary, "view").await?, bea.may(&diary, "edit").await?), (true, is_granted));
    }
    let page = owner.open(&url).await?;
    submit(&mut owner, &page, &[("do", "save"), ("scope", "edit")]).await?;
    assert!(!bea.may(&diary, "view").await? && bea.may(&diary, "edit").await?);
    submit(&mut owner, &page, &[("do", "revoke"), ("scope", "edit")]).await?;
    assert!(!bea.may(&diary, "edit").await?);

    // A resource without scopes is shared as a whole.
    let page = owner.open(&format!("{home}?resource={last}")).await?;
    submit(&mut owner, &page, &[to_bea[0], ("scope", "")]).await?;
    assert!(bea.may(&last, "").await?);

    photos.realm.change(json!({ "userManagedAccessAllowed": false })).await?;
    let profile = owner.open(&home).await?;
    assert!(profile.body.contains("save-profile") && !profile.body.contains(API), "{}", profile.body);
    assert_eq!(submit(&mut owner, &page, &to_bea).await?.status, 403);
    Ok(())
}
