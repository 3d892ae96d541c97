//! The names and forms that directories send beyond their documentation's first example.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{ENTERPRISE, Scim, op, realm_with};
use crate::{in_process, support::shop::Shop};

#[tokio::test]
async fn scim_accepts_the_usernames_of_guests_who_can_then_sign_in_and_be_edited() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({"editUsernameAllowed": true})).await?;
    let scim = Scim::manager(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let names =
        ["ann_partner.example#EXT#@corp.example", "o'neil", "jo", "r&d@corp.example", r"CORP\Ann Lee"];
    for (number, name) in names.into_iter().enumerate() {
        let refused = realm.create("/users", json!({"username": name})).await;
        assert!(refused.is_err(), "the admin API keeps the profile's rules for {name}");

        let emails = json!([{"value": format!("u{number}@corp.example")}]);
        let person = json!({"givenName": "A", "familyName": "B"});
        let id = scim
            .create("Users", &json!({"userName": name, "active": true, "name": person, "emails": emails}))
            .await?;

        assert_eq!(scim.get(&format!("Users/{id}")).await?["userName"], name);
        let password = json!([{"type": "password", "value": "long walks"}]);
        let change = json!({"firstName": "New", "credentials": password});
        keyraft.admin(Method::PUT, &realm.path(&format!("/users/{id}")), Some(change)).await?;
        let form = [("grant_type", "password"), ("username", name), ("password", "long walks")];
        assert_eq!(shop.token(&form).await?.status, 200, "{name}");
    }
    for name in ["<b>x</b>", "a\"b", "line\nbreak", " ada", &"x".repeat(256)] {
        assert_eq!(scim.send(Method::POST, "Users", &json!({"userName": name})).await?.status, 400, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn scim_finds_a_user_by_the_name_that_their_address_replaced() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({"registrationEmailAsUsername": true, "users": []})).await?;
    let scim = Scim::manager(&realm).await?;
    let user =
        |name: &str, address: &str| json!({"userName": name, "active": true, "emails": [{"value": address}]});
    let id = scim.create("Users", &user("E123@corp.example", "ann@corp.example")).await?;
    let path = format!("Users/{id}");
    let stored = async || keyraft.read(&realm.path(&format!("/users/{id}"))).await;

    assert_eq!(scim.find("Users", r#"userName eq "e123@CORP.example""#).await?, json!([id]));
    assert_eq!(stored().await?["username"], "ann@corp.example");
    let twin = scim.send(Method::POST, "Users", &user("e123@corp.example", "other@corp.example")).await?;
    assert_eq!((twin.status, &twin.body["scimType"]), (409, &json!("uniqueness")));
    let namesake = json!({"username": "e123@corp.example", "email": "e123@corp.example"});
    realm.create("/users", namesake).await?;
    assert_eq!(scim.find("Users", r#"userName eq "e123@corp.example""#).await?, json!([id]));
    let twin = scim.send(Method::POST, "Users", &user("ann@corp.example", "other@corp.example")).await?;
    assert_eq!(twin.status, 409);

    let moved = scim
        .patch(&path, json!([op("replace", r#"emails[type eq "work"].value"#, "lee@corp.example")]))
        .await?;
    assert_eq!(moved["userName"], "E123@corp.example");
    assert_eq!(stored().await?["username"], "lee@corp.example");

    assert_eq!(
        scim.put(&path, &user("Lee@corp.example", "lee@corp.example")).await?["userName"],
        "Lee@corp.example"
    );
    assert_ne!(scim.find("Users", r#"userName eq "e123@corp.example""#).await?, json!([id]));
    Ok(())
}

#[crate::ci_test]
async fn scim_reads_the_forms_of_onelogin_and_authentik() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    assert_eq!(scim.get("Groups/staff").await?["members"], json!([]));

    scim.patch("Groups/staff", json!([{"op": "add", "path": r#"members[ value eq "ada" ]"#}])).await?;
    assert_eq!(scim.members("Groups/staff").await?, json!(["ada"]));
    assert_eq!(scim.try_patch("Groups/staff", json!([{"op": "add", "path": "members"}])).await?.status, 400);

    let short = "urn:scim:schemas:extension:enterprise:2.0";
    let sent = json!({
        "userName": "kai", "emails": [{"value": "kai@corp.example"}],
        short: {"department": "Sales", "manager": {"value": "ada"}},
    });
    let path = format!("Users/{}", scim.create("Users", &sent).await?);
    let moved = scim.patch(&path, json!([op("replace", &format!("{short}:division"), "North")])).await?;
    assert_eq!(
        moved[ENTERPRISE],
        json!({"division": "North", "department": "Sales", "manager": {"value": "ada"}})
    );

    let rehire =
        scim.send(Method::POST, "Users", &json!({"userName": "kai2", "emails": sent["emails"]})).await?;
    assert_eq!(rehire.status, 409);
    assert!(rehire.text("detail")?.contains("emails"), "{rehire:?}");
    Ok(())
}
