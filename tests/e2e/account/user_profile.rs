//! The rules of a user profile hold for every attribute, also where the profile was imported.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    account::rest_api::AccountClient, admin::setting_effects::sign_in, keyraft, support::shop::Shop,
};

/// An attribute that users and administrators may edit, with further fields.
fn editable(name: &str, mut more: Value) -> Value {
    more["name"] = json!(name);
    more["permissions"] = json!({ "view": ["admin", "user"], "edit": ["admin", "user"] });
    more
}

fn profile(attributes: &[Value]) -> Value {
    let mut all = attributes.to_vec();
    for name in ["username", "email", "firstName", "lastName"] {
        if !all.iter().any(|attribute| attribute["name"] == name) {
            all.push(editable(name, json!({})));
        }
    }
    json!({ "attributes": all })
}

/// Imports a realm with this profile and the user `alice`, who has the attribute `grade`.
async fn import<'a>(keyraft: &'a Keyraft, profile: &Value) -> Result<Realm<'a>> {
    let component = json!({
        "providerId": "declarative-user-profile", "config": { "kc.user.profile.config": [profile.to_string()] },
    });
    let alice = json!({
        "username": "alice", "enabled": true, "email": "alice@example.com", "firstName": "A", "lastName": "B",
        "attributes": { "grade": ["7"] }, "credentials": [{ "type": "password", "value": PASSWORD }],
        "clientRoles": { "account": ["manage-account"] },
    });
    let settings = json!({
        "components": { "org.keycloak.userprofile.UserProfileProvider": [component] }, "users": [alice],
    });
    keyraft.realm("profiles", settings).await
}

const PASSWORD: &str = "alice likes long walks";

async fn account<'a>(shop: &Shop<'a>, scope: &str) -> Result<AccountClient<'a>> {
    let form = [("grant_type", "password"), ("username", "alice"), ("password", PASSWORD), ("scope", scope)];
    AccountClient::with(shop, &shop.token(&form).await?)
}

async fn save(account: &AccountClient<'_>, attributes: Value) -> Result<(u16, Value)> {
    let user = json!({
        "username": "alice", "email": "alice@example.com", "firstName": "A", "lastName": "B", "attributes": attributes,
    });
    account.ask(Method::POST, "/", Some(user)).await
}

async fn stored(realm: &Realm<'_>) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path("/users?username=alice")).await?[0]["attributes"].take())
}

#[crate::ci_test]
async fn user_profile_stores_an_attribute_only_if_its_scope_is_requested() -> Result<()> {
    let keyraft = keyraft().await?;
    let rules =
        json!({ "selector": { "scopes": ["phone"] }, "validations": { "options": { "options": ["a"] } } });
    let needed = json!({ "required": { "roles": ["user"], "scopes": ["address"] } });
    let realm = import(&keyraft, &profile(&[editable("dept", rules), editable("street", needed)])).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let without = account(&shop, "openid").await?;
    let with = account(&shop, "phone").await?;

    assert_eq!(save(&without, json!({ "dept": ["<b>root</b>", "second"] })).await?.0, 204);
    assert_eq!(stored(&realm).await?["dept"], Value::Null);
    assert_eq!(save(&with, json!({ "dept": ["root"] })).await?.0, 400);
    assert_eq!(save(&with, json!({ "dept": ["a"] })).await?.0, 204);
    assert_eq!(save(&without, json!({})).await?.0, 204);
    assert_eq!(stored(&realm).await?["dept"], json!(["a"]));
    assert!(account(&shop, "address").await.is_err(), "street is required for this scope");
    Ok(())
}

#[crate::ci_test]
async fn user_profile_with_nulls_and_quoted_booleans_is_enforced() -> Result<()> {
    let keyraft = keyraft().await?;
    let email = json!({ "name": "email", "multivalued": null, "permissions": { "view": ["user"], "edit": ["admin"] } });
    let contact = editable("contact", json!({ "multivalued": "true", "validations": { "email": null } }));
    let site = editable("site", json!({ "validations": { "uri": { "allowFragment": "false" } } }));
    let realm = import(&keyraft, &profile(&[email, contact, site])).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let account = account(&shop, "openid").await?;

    let moved =
        json!({ "username": "alice", "email": "other@example.com", "firstName": "A", "lastName": "B" });
    assert_eq!(account.ask(Method::POST, "/", Some(moved)).await?.0, 400);
    assert_eq!(save(&account, json!({ "contact": ["nope"] })).await?.0, 400);
    let fragment = save(&account, json!({ "site": ["https://a.example/#x"] })).await?;
    assert_eq!(fragment.1["errorMessage"], "error-invalid-uri-fragment");
    let valid = json!({ "contact": ["a@example.com", "b@example.com"], "site": ["https://a.example/"] });
    assert_eq!(save(&account, valid).await?.0, 204);
    Ok(())
}

#[crate::ci_test]
async fn user_profile_that_cannot_be_read_refuses_until_it_is_replaced() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = import(&keyraft, &json!({ "attributes": "nope" })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let created = realm.person("bob").await.expect_err("no user can be validated").to_string();
    let page = sign_in(&mut Agent::new(&keyraft), &shop, PASSWORD).await?;

    assert!(created.contains("error-user-profile-unreadable"), "{created}");
    assert!(page.body.contains("user profile configuration"), "{}", page.body);
    assert!(account(&shop, "openid").await.is_err());
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile(&[]))).await?;
    account(&shop, "openid").await.map(drop)
}

#[crate::ci_test]
async fn user_profile_refuses_changes_that_need_an_unknown_or_misconfigured_validator() -> Result<()> {
    let keyraft = keyraft().await?;
    let grade = editable("grade", json!({ "validations": { "acme-grade": {} } }));
    let code = editable("code", json!({ "validations": { "length": { "max": "five" } } }));
    let realm = import(&keyraft, &profile(&[grade, code])).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let account = account(&shop, "openid").await?;

    let (status, refusal) = save(&account, json!({ "grade": ["9"] })).await?;

    assert_eq!((status, &refusal["params"]), (400, &json!(["grade", "acme-grade"])));
    assert_eq!(save(&account, json!({ "grade": ["7"], "code": ["x"] })).await?.0, 400);
    assert_eq!(save(&account, json!({ "grade": ["7"] })).await?.0, 204);
    Ok(())
}

#[crate::ci_test]
async fn user_profile_keeps_users_from_reserved_and_hidden_attributes() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut config =
        profile(&[json!({ "name": "grade", "permissions": { "view": ["admin"], "edit": ["admin"] } })]);
    config["unmanagedAttributePolicy"] = json!("ENABLED");
    let realm = import(&keyraft, &config).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let account = account(&shop, "openid").await?;

    for name in ["kc.email.pending", "KC.Email.Pending", "SAML.PERSISTENT.NAME.ID.FOR.x", "ldap_id"] {
        assert_eq!(save(&account, json!({ name: ["x"] })).await?.0, 400, "{name}");
    }
    for guess in ["7", "8"] {
        let attributes = json!({
            "grade": [guess], "terms_and_conditions": ["1"], "IS_TEMPORARY_ADMIN": ["true"], "Email": ["x"],
            "hobby": ["chess"],
        });
        assert_eq!(save(&account, attributes).await?.0, 204, "{guess}");
    }

    assert_eq!(stored(&realm).await?, json!({ "grade": ["7"], "hobby": ["chess"] }));
    Ok(())
}

#[tokio::test]
async fn user_profile_keeps_a_username_that_follows_a_read_only_email() -> Result<()> {
    let keyraft = keyraft().await?;
    let email = json!({ "name": "email", "permissions": { "view": ["user"], "edit": ["admin"] } });
    let realm = import(&keyraft, &profile(&[email])).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let account = account(&shop, "openid").await?;
    realm.change(json!({ "registrationEmailAsUsername": true, "editUsernameAllowed": true })).await?;

    account.ask(Method::POST, "/", Some(json!({ "email": "boss@example.com" }))).await?;

    assert_eq!(keyraft.read(&realm.path("/users?search=boss")).await?, json!([]));
    Ok(())
}
