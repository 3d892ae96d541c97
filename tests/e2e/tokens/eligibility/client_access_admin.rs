//! The administration of a client that admits only some users: validation, renames, registration and import.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{
    admin, call,
    client_access::{CLIENT_ROLES, GROUPS, REALM_ROLES, admitted, restrict, staffed},
    password_grant, person, put,
};
use crate::{
    keyraft,
    support::shop::{Shop, reply},
};

async fn listed(shop: &Shop<'_>, list: &str) -> Result<Value> {
    let client = admin(shop.realm, Method::GET, &format!("/clients/{}", shop.uuid), Value::Null).await?;
    Ok(client.body["attributes"][list].clone())
}

#[tokio::test]
async fn client_access_follows_renames_and_guards_the_names_it_lists() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let manager = json!({ "clientRoles": { "realm-management": ["manage-users"] } });
    let realm = staffed(&keyraft, "access-renames", &[("mona", manager)]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mona = password_grant(&shop, &person("mona"), "openid").await?;
    let mona = mona.text("access_token")?;
    let as_mona =
        async |method, path: &str, body| anyhow::Ok(call(&realm, mona, method, path, body).await?.status);
    let other = Shop::open(&realm, "other").await?;

    restrict(&other, REALM_ROLES, "buyer").await?;
    put(&realm, "/roles/buyer", json!({ "name": "customer" })).await?;
    assert_eq!(
        (listed(&other, REALM_ROLES).await?, admitted(&other).await?),
        (json!("customer"), [true, false])
    );
    assert_eq!(admin(&realm, Method::DELETE, "/roles/customer", Value::Null).await?.status, 204);
    assert_eq!(admitted(&other).await?, [false, false], "a deleted role lifts nothing");

    restrict(&other, CLIENT_ROLES, "stock.reader").await?;
    put(&realm, "/clients/stock/roles/reader", json!({ "name": "viewer" })).await?;
    put(&realm, "/clients/stock", json!({ "clientId": "my.depot" })).await?;
    assert_eq!(listed(&other, CLIENT_ROLES).await?, "my.depot.viewer");
    assert_eq!(admitted(&other).await?, [true, false]);

    restrict(&other, GROUPS, "/staff/night##/gone").await?;
    for (group, name, status) in [
        ("everyone", "gone", 403),
        ("night", "x##y", 400),
        ("night", "a/b", 400),
        ("everyone", "staff/night", 409),
        ("staff", "crew", 204),
        ("everyone", "staff", 204),
    ] {
        assert_eq!(
            as_mona(Method::PUT, &format!("/groups/{group}"), json!({ "name": name })).await?,
            status,
            "{name}"
        );
        assert_eq!(admitted(&other).await?, [true, false], "{group} as {name}");
    }
    assert_eq!(listed(&other, GROUPS).await?, "/crew/night##/gone");
    assert_eq!(as_mona(Method::POST, "/groups", json!({ "id": "night", "name": "night" })).await?, 204);
    assert_eq!(listed(&other, GROUPS).await?, "/night##/gone", "moved to the top level");
    assert_eq!(as_mona(Method::DELETE, "/groups/night", Value::Null).await?, 204);
    assert_eq!(as_mona(Method::POST, "/groups", json!({ "name": "night" })).await?, 403);
    assert_eq!(admitted(&other).await?, [false, false]);
    put(&realm, "/groups/everyone", json!({ "name": "night" })).await?;
    assert_eq!(admitted(&other).await?, [false, true], "an administrator who may change the list");
    Ok(())
}

#[crate::ci_test]
async fn client_access_is_validated_kept_from_registrants_and_portable() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = staffed(&keyraft, "access-writes", &[]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = format!("/clients/{}", shop.uuid);
    let console = keyraft.read(&realm.path("/clients?clientId=security-admin-console")).await?;
    let console = format!("/clients/{}", console[0]["id"].as_str().unwrap_or_default());
    for (path, list, names, expected) in [
        (&path, GROUPS, "staff", "must be written as a path"),
        (&path, CLIENT_ROLES, "reader", "must be written as clientId.role"),
        (&path, REALM_ROLES, "buyer##", "must not be empty"),
        (&path, REALM_ROLES, &["buyer"; 101].join("##"), "at most 100"),
        (&console, REALM_ROLES, "buyer", "cannot be restricted"),
    ] {
        let refused = admin(&realm, Method::PUT, path, json!({ "attributes": { list: names } })).await?;
        assert!(refused.status == 400 && refused.body.to_string().contains(expected), "{refused:?}");
    }
    let client = json!({ "clientId": "shop", "attributes": { GROUPS: "staff" } });
    let imported = keyraft.realm("access-malformed", json!({ "clients": [client] })).await;
    assert!(imported.is_err_and(|error| error.to_string().contains("must be written as a path")));

    restrict(&shop, CLIENT_ROLES, "stock.reader").await?;
    let token =
        admin(&realm, Method::POST, &format!("{path}/registration-access-token"), Value::Null).await?;
    let url = format!("{}/clients-registrations/default/shop", realm.issuer());
    let token = token.text("registrationAccessToken")?;
    let register = async |method, attributes: Value| {
        let body = json!({ "clientId": "shop", "attributes": attributes });
        reply(keyraft.http().request(method, &url).bearer_auth(token).json(&body)).await
    };
    for (method, attributes) in [
        (Method::PUT, json!({ CLIENT_ROLES: "" })),
        (Method::PUT, json!({ CLIENT_ROLES: null })),
        (Method::PUT, json!({ GROUPS: "/everyone" })),
        (Method::DELETE, json!({})),
    ] {
        let refused = register(method, attributes).await?;
        assert!(
            refused.status == 403 && refused.body.to_string().contains("Only an administrator"),
            "{refused:?}"
        );
    }
    assert_eq!(register(Method::PUT, json!({ CLIENT_ROLES: "stock.reader" })).await?.status, 200);
    assert_eq!(admitted(&shop).await?, [true, false]);

    // The roles of the other realm have other ids.
    let exported = admin(&realm, Method::POST, "/partial-export?exportClients=true", Value::Null).await?;
    let clients = exported.body["clients"].as_array().into_iter().flatten();
    let attributes =
        clients.filter(|client| client["clientId"] == "shop").map(|client| &client["attributes"]).next_back();
    let copy = staffed(&keyraft, "access-copy", &[]).await?;
    assert_eq!(
        admitted(&Shop::open_with(&copy, "shop", json!({ "attributes": attributes })).await?).await?,
        [true, false]
    );
    Ok(())
}
