//! The SCIM tokens that a customer issues, and the events that they read.

mod typed_addresses;

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{Customer, Site, access_claims, asserted, person, redeem, single_sign_on};
use crate::{
    login::flow_engine::has_code,
    support::shop::Shop,
    tokens::eligibility::{admin, password_grant, put},
};

#[tokio::test]
async fn colleague_is_provisioned_signs_in_and_is_offboarded_by_scim() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let directory = ann.directory().await?;
    let id = directory.create("kim@acme.test", "kim@acme.test").await?.text("id")?.to_owned();
    let sign_in = async || single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await;
    assert_eq!(access_claims(&shop, &sign_in().await?).await?["sub"], id);
    let tokens = redeem(&shop, &sign_in().await?).await?;
    ann.must(Method::PUT, "/groups/north/roles", json!(["admin"])).await?;
    assert!(directory.patch("Groups/north", "add", "members", json!([{ "value": id }])).await?.status < 300);
    assert!(directory.patch("Groups/north", "replace", "displayName", json!("Admins")).await?.status < 300);
    let kim = Customer { shop: &shop, alias: "acme", token: tokens.text("access_token")?.to_owned() };
    assert_eq!(kim.get("/groups").await?, json!([{ "id": "north", "path": "/Admins", "roles": ["admin"] }]));

    assert!(directory.patch(&format!("Users/{id}"), "replace", "active", json!(false)).await?.status < 300);

    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    assert_eq!(kim.call(Method::GET, "", Value::Null).await?.status, 401);
    assert!(!has_code(&sign_in().await?));
    let newest = ann.get("/events?max=2").await?;
    assert_eq!(
        json!([newest[0]["type"], newest[0]["subject"], newest[0]["author"], newest[1]["type"]]),
        json!(["member-deactivated", "kim@acme.test", "Entra", "roles-changed"])
    );
    let token = &ann.list("/scim-tokens", "id").await?[0];
    let zed = Customer::of(&shop, "zed", "zeta").await?;
    assert_eq!(zed.call(Method::DELETE, &format!("/scim-tokens/{token}"), Value::Null).await?.status, 404);
    assert_eq!((zed.get("/scim-tokens").await?, zed.get("/events").await?), (json!([]), json!([])));
    ann.must(Method::DELETE, &format!("/scim-tokens/{token}"), Value::Null).await?;
    assert_eq!(directory.call(Method::GET, "Users", &Value::Null).await?.status, 401);
    Ok(())
}

#[crate::ci_test]
async fn customers_scim_token_does_not_show_who_else_has_an_account() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let directory = ann.directory().await?;
    let own = format!("Users/{}", directory.create("kim@acme.test", "kim@acme.test").await?.text("id")?);

    let mut seen = Vec::new();
    for name in ["zed", "zoe"] {
        let email = format!("{name}@zeta.test");
        let answers = [
            directory.create(name, "new@acme.test").await?,
            directory.create(&email, "new@acme.test").await?,
            directory.create("new@acme.test", &email).await?,
            directory.create("new@acme.test", &format!("\"{email}\"@acme.test")).await?,
            directory.patch(&own, "replace", "userName", json!(name)).await?,
            directory.patch(&own, "replace", "emails", json!([{ "value": email, "primary": true }])).await?,
        ];
        assert!(answers.iter().all(|answer| answer.status == 400), "{answers:#?}");
        seen.push(format!("{answers:#?}"));
    }
    assert_eq!(seen[0], seen[1]);
    for number in 2..=6 {
        let issued = ann.call(Method::POST, "/scim-tokens", json!({ "name": "more" })).await?;
        assert_eq!(issued.refusal(), if number <= 5 { (200, "") } else { (400, "limit_reached") });
    }
    Ok(())
}

#[crate::ci_test]
async fn customer_removes_members_but_no_account_that_is_not_theirs() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let directory = ann.directory().await?;
    let mut hired = Vec::new();
    for email in ["kim@acme.test", "lee@acme.test"] {
        hired.push(directory.create(email, email).await?.text("id")?.to_owned());
    }
    put(&realm, &format!("/users/{}", hired[1]), json!({ "enabled": false })).await?;
    put(&realm, "/organizations/acme/members/boss/membership-type", json!("MANAGED")).await?;

    for (id, status, stays) in [
        ("sam", 204, true),
        (&hired[0], 204, false),
        (&hired[1], 400, true),
        ("boss", 403, true),
        ("zed", 404, true),
    ] {
        assert_eq!(
            ann.call(Method::DELETE, &format!("/members/{id}"), Value::Null).await?.status,
            status,
            "{id}"
        );
        assert_eq!(
            admin(&realm, Method::GET, &format!("/users/{id}"), Value::Null).await?.status == 200,
            stays,
            "{id}"
        );
    }
    assert_eq!(Customer::of(&shop, "zed", "zeta").await?.list("/members", "username").await?, ["sam", "zed"]);
    let audited = site.keyraft.read(&realm.path("/admin-events?authUser=ann&max=1")).await?;
    assert_eq!(audited[0]["resourcePath"], format!("organizations/acme/members/{}", hired[0]));
    Ok(())
}

#[crate::ci_test]
async fn scim_finds_earlier_staff_and_ends_their_membership_but_not_their_account() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    ann.connect().await?;
    let directory = ann.directory().await?;
    let link = json!({ "identityProvider": "org-acme", "userId": "id of uma@acme.test", "userName": "uma" });
    admin(&realm, Method::POST, "/users/uma/federated-identity/org-acme", link).await?;
    let links = async || site.keyraft.read(&realm.path("/users/uma/federated-identity")).await;
    assert_ne!(links().await?, json!([]));

    for (filter, found) in [
        ("userName eq \"uma@acme.test\"", json!(["uma", "uma@acme.test"])),
        ("emails.value eq \"uma@acme.test\"", json!(["uma", "uma@acme.test"])),
        ("userName eq \"sam@elsewhere.test\"", json!([null, null])),
        ("userName eq \"sam\"", json!([null, null])),
    ] {
        let page = directory.call(Method::GET, &format!("Users?filter={filter}"), &Value::Null).await?.body;
        assert_eq!(json!([page["Resources"][0]["id"], page["Resources"][0]["userName"]]), found, "{filter}");
    }
    let address = json!([{ "value": "other@acme.test", "primary": true }]);
    assert_eq!(directory.patch("Users/uma", "replace", "emails", address).await?.status, 403);
    let renamed = directory.patch("Users/uma", "replace", "name.givenName", json!("Other")).await?;
    assert_eq!((renamed.status, &renamed.body["name"]["givenName"]), (200, &json!("uma")));
    assert!(
        directory.patch("Groups/north", "add", "members", json!([{ "value": "uma" }])).await?.status < 300
    );
    assert_eq!(directory.patch("Users/sam", "replace", "active", json!(true)).await?.status, 404);

    let removed = directory.patch("Users/uma", "replace", "active", json!(false)).await?;

    assert_eq!((removed.status, &removed.body["active"]), (200, &json!(false)));
    assert_eq!(ann.list("/members", "username").await?, ["ann", "boss", "sam"]);
    assert_eq!(links().await?, json!([]));
    assert_eq!(directory.call(Method::GET, "Users/uma", &Value::Null).await?.status, 404);
    assert_eq!(directory.call(Method::DELETE, "Users/boss", &Value::Null).await?.status, 204);
    assert_eq!(ann.list("/members", "username").await?, ["ann", "sam"]);
    for name in ["uma", "boss"] {
        assert_eq!(password_grant(&shop, &person(name), "openid").await?.status, 200, "{name}");
    }
    Ok(())
}
