//! Token eligibility: every cause that takes access away, on every path that issues or accepts a token.
//!
//! Keycloak imports no managed members and is less strict in several cases, so these tests run against Keyraft only.

mod account_pages;
mod administration;
mod client_access;
mod client_access_admin;
mod consent;
mod federation;
mod paths;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Person, Realm};
use serde_json::{Value, json};

use crate::{
    fresh_keyraft, keyraft,
    oidc::token_exchange::{exchange, service},
    operations::start_and_stop::{Folder, RESCUE, Server, binary, client, ended, rescue},
    support::shop::{Reply, Shop, reply},
};

/// The id of the user federation provider.
const DIRECTORY: &str = "directory";

/// A hash that costs no time: these tests sign in often.
pub(crate) const CHEAP_HASH: &str = "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)";

/// A user of [`realm`], whose id and password follow from the name.
pub(crate) fn person(name: &str) -> Person {
    let id = format!("id-{name}");
    let password = format!("{name} likes long walks");
    Person { id, name: name.to_owned(), password, otp_secret: String::new() }
}

/// Sets or replaces fields of an object.
pub(crate) fn with(mut object: Value, more: Value) -> Value {
    if let (Value::Object(object), Value::Object(more)) = (&mut object, more) {
        object.extend(more);
    }
    object
}

/// Imports a realm with these users, and with the organization `acme`, which manages `alice`.
async fn realm<'a>(
    keyraft: &'a Keyraft,
    name: &str,
    users: &[(&str, Value)],
    more: Value,
) -> Result<Realm<'a>> {
    let members = users.iter().map(|(user, _)| {
        json!({ "username": user, "membershipType": if *user == "alice" { "MANAGED" } else { "UNMANAGED" } })
    });
    let users = users.iter().map(|(user, more)| {
        let Person { id, password, .. } = person(user);
        let user = json!({
            "id": id, "username": user, "enabled": true, "email": format!("{user}@example.com"), "emailVerified": true,
            "firstName": "First", "lastName": "Last", "realmRoles": [format!("default-roles-{name}"), "offline_access"],
            "credentials": [{ "type": "password", "value": password }],
        });
        with(user, more.clone())
    });
    let settings = json!({
        "passwordPolicy": CHEAP_HASH, "resetPasswordAllowed": true, "organizationsEnabled": true,
        "users": users.collect::<Value>(),
        "organizations": [{ "id": "acme", "name": "acme", "members": members.collect::<Value>() }],
    });
    keyraft.realm(name, with(settings, more)).await
}

/// Adds an LDAP provider without a connection URL.
pub(crate) async fn add_provider(realm: &Realm<'_>, id: &str, edit_mode: &str) -> Result<()> {
    let provider = json!({
        "id": id, "name": id, "providerId": "ldap", "providerType": "org.keycloak.storage.UserStorageProvider",
        "config": { "editMode": [edit_mode] },
    });
    realm.create("/components", provider).await.map(drop)
}

/// Calls the realm's admin API with a token.
pub(crate) async fn call(
    realm: &Realm<'_>,
    token: &str,
    method: Method,
    path: &str,
    body: Value,
) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let request =
        keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path))).bearer_auth(token);
    reply(if body.is_null() { request } else { request.json(&body) }).await
}

/// Calls the realm's admin API as the administrator of `master`.
pub(crate) async fn admin(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<Reply> {
    call(realm, &realm.keyraft().token().await?, method, path, body).await
}

/// Sends a `PUT` that must succeed.
pub(crate) async fn put(realm: &Realm<'_>, path: &str, body: Value) -> Result<()> {
    realm.keyraft().admin(Method::PUT, &realm.path(path), Some(body)).await.map(drop)
}

pub(crate) async fn enable_organization(realm: &Realm<'_>, enabled: bool) -> Result<()> {
    put(realm, "/organizations/acme", json!({ "name": "acme", "enabled": enabled })).await
}

pub(crate) async fn password_grant(shop: &Shop<'_>, person: &Person, scope: &str) -> Result<Reply> {
    let name = person.name.as_str();
    let password = person.password.as_str();
    shop.token(&[("grant_type", "password"), ("username", name), ("password", password), ("scope", scope)])
        .await
}

/// Signs in with a new browser that asks for a required action; returns the browser and the action's page.
async fn begin_action(shop: &Shop<'_>, person: &Person, action: &str) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(&[("kc_action", action)])?).await?;
    let page = log_in(&mut agent, &page, &person.name, &person.password).await?;
    Ok((agent, page))
}

/// Answers the username page and the password page, which are separate in a realm with an organization.
async fn log_in(agent: &mut Agent, page: &Answer, name: &str, password: &str) -> Result<Answer> {
    let page = submit(agent, page, &[("username", name)]).await?;
    submit(agent, &page, &[("password", password)]).await
}

/// Submits a required action's form with these values, without its cancel button.
async fn submit(agent: &mut Agent, page: &Answer, values: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    for (name, value) in values {
        form.fill(name, value);
    }
    agent.send(&form).await
}

/// Uses "forgot password".
async fn request_reset(shop: &Shop<'_>, name: &str) -> Result<Answer> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = submit(&mut agent, &page, &[("username", name)]).await?;
    let page = agent.open(&page.link("reset-credentials")?).await?;
    submit(&mut agent, &page, &[("username", name)]).await
}

#[crate::ci_test]
async fn eligibility_of_a_managed_member_is_shown_but_never_stored() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let users = [("alice", json!({})), ("bob", json!({}))];
    let realm = realm(&keyraft, "managed", &users, json!({ "smtpServer": mailbox.settings() })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = "/users/id-alice";
    let read = async |path: &str| keyraft.read(&realm.path(path)).await;
    enable_organization(&realm, false).await?;

    let shown = read(path).await?;
    assert_eq!(shown["enabled"], false);
    for list in ["/users", "/organizations/acme/members"] {
        let listed = read(list).await?;
        assert_eq!((&listed[0]["enabled"], &listed[1]["enabled"]), (&json!(false), &json!(true)), "{list}");
    }
    let refused = password_grant(&shop, &person("alice"), "openid").await?;
    assert_eq!(refused.text("error_description")?, "Account disabled");
    assert_eq!(password_grant(&shop, &person("bob"), "openid").await?.status, 200, "an unmanaged member");
    assert_eq!(
        admin(&realm, Method::PUT, &format!("{path}/send-verify-email"), Value::Null).await?.status,
        400
    );

    assert_eq!(admin(&realm, Method::PUT, path, shown).await?.status, 400, "a read-modify-write");
    put(&realm, path, json!({ "firstName": "Alicia" })).await?;
    enable_organization(&realm, true).await?;
    assert_eq!(password_grant(&shop, &person("alice"), "openid").await?.status, 200);

    // A deliberate change is stored, and outlasts the organization's state.
    enable_organization(&realm, false).await?;
    put(&realm, path, json!({ "enabled": false })).await?;
    enable_organization(&realm, true).await?;
    assert_eq!(read(path).await?["enabled"], false);
    Ok(())
}

#[crate::ci_test]
async fn eligibility_of_a_service_account_ends_with_its_user_or_its_client() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("robots", json!({})).await?;
    let api = service(&realm, "api", &[]).await?;
    let robot = service(&realm, "robot", &["api"]).await?;
    let client = format!("/clients/{}", robot.uuid);
    let account = admin(&realm, Method::GET, &format!("{client}/service-account-user"), Value::Null).await?;
    let grant = [("grant_type", "client_credentials")];
    let own = robot.token(&grant).await?;
    let exchanged = exchange(&api, own.text("access_token")?, &[("scope", "openid")]).await?;

    for path in [format!("/users/{}", account.text("id")?), client] {
        for enabled in [false, true] {
            put(&realm, &path, json!({ "enabled": enabled })).await?;
            let works = [
                robot.token(&grant).await?.status == 200,
                api.is_active(own.text("access_token")?).await?,
                api.userinfo(exchanged.text("access_token")?).await?.status == 200,
            ];
            assert_eq!(works, [enabled; 3], "{path}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn eligibility_of_master_administrators_cannot_be_switched_off() -> Result<()> {
    let keyraft = fresh_keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let master = keyraft.realm_to_be("master");

    let refused = admin(&master, Method::PUT, "", json!({ "enabled": false })).await?;

    assert_eq!((refused.status, refused.text("errorMessage")?), (400, "Can't disable master realm"));
    assert_eq!(keyraft.read(&master.path("")).await?["enabled"], true);
    Ok(())
}

#[tokio::test]
async fn eligibility_of_a_disabled_master_is_restored_by_bootstrap_admin() -> Result<()> {
    let folder = Folder::new()?;
    let key = [("KEYRAFT_MASTER_KEY", "5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed5eed")];
    let file = folder.path().join("master.json");
    std::fs::write(&file, json!({ "realm": "master", "enabled": false }).to_string())?;
    let mut import = binary();
    import
        .arg("import")
        .arg("--file")
        .arg(file)
        .env("KEYRAFT_DATA_DIR", folder.path().join("data"))
        .envs(key);

    for (code, output) in [ended(&mut import)?, rescue(&folder, &key)?] {
        assert_eq!(code, Some(0), "{output}");
    }

    let server = Server::start(&folder, &key).await?;
    let url = format!("{}/realms/master/protocol/openid-connect/token", server.base);
    let form = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "rescue"),
        ("password", RESCUE),
    ];
    let tokens = reply(client()?.post(url).form(&form)).await?;
    assert_eq!(tokens.status, 200, "{}", tokens.body);
    Ok(())
}
