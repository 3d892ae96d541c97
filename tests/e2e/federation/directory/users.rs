//! The users of an LDAP directory: lookups, revalidation, edit modes, outages and realm files.

mod edit_modes;
mod missing_entries;
mod outages;
mod passkeys;
mod realm_files;
mod referrals;
mod settings;
mod sign_in;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Person, Realm, ldap::OpenLdap};
use serde_json::{Value, json};

use crate::support::shop::{Reply, Shop, claims, reply};

/// A hash that costs no time. Every bind also computes one.
const CHEAP_HASH: &str = "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)";

/// Starts a directory with these people, and a server. Returns `None` if the test cannot run here.
async fn start(people: &[&str]) -> Result<Option<(Keyraft, OpenLdap)>> {
    let keyraft = crate::keyraft().await?;
    let Some(ldap) = OpenLdap::start().await?.filter(|_| keyraft.is_own()) else { return Ok(None) };
    ldap.apply(&people.iter().map(|name| OpenLdap::person_ldif(name)).collect::<String>())?;
    Ok(Some((keyraft, ldap)))
}

/// Creates a realm with further settings.
async fn realm<'a>(keyraft: &'a Keyraft, name: &str, mut settings: Value) -> Result<Realm<'a>> {
    if settings["passwordPolicy"].is_null() {
        settings["passwordPolicy"] = CHEAP_HASH.into();
    }
    keyraft.realm(name, settings).await
}

/// Adds a provider with the default mappers, and returns its id.
async fn provider(realm: &Realm<'_>, ldap: &OpenLdap, settings: Value) -> Result<String> {
    realm.create("/components", ldap.provider(&settings)).await
}

/// Changes one setting of a provider.
async fn configure(realm: &Realm<'_>, provider: &str, name: &str, value: &str) -> Result<()> {
    let path = format!("/components/{provider}");
    let change = json!({
        "providerId": "ldap", "providerType": "org.keycloak.storage.UserStorageProvider", "config": { name: [value] },
    });
    realm.keyraft().admin(Method::PUT, &realm.path(&path), Some(change)).await.map(drop)
}

async fn admin(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<Reply> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
    let request = request.bearer_auth(keyraft.token().await?);
    reply(if body.is_null() { request } else { request.json(&body) }).await
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

/// The usernames in a list of users.
async fn usernames(realm: &Realm<'_>, path: &str) -> Result<Value> {
    Ok(read(realm, path)
        .await?
        .as_array()
        .into_iter()
        .flatten()
        .map(|user| user["username"].clone())
        .collect())
}

async fn grant(shop: &Shop<'_>, name: &str, password: &str) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
}

/// Signs in with the directory's password and returns the `sub`.
async fn subject(shop: &Shop<'_>, name: &str) -> Result<String> {
    let tokens = grant(shop, name, OpenLdap::PASSWORD).await?;
    Ok(claims(tokens.text("access_token")?)?["sub"].as_str().unwrap_or_default().to_owned())
}

fn person(name: &str) -> Person {
    let password = OpenLdap::PASSWORD.to_owned();
    Person { id: String::new(), name: name.to_owned(), password, otp_secret: String::new() }
}

/// Submits a page's form with these values, without its cancel button.
async fn submit(agent: &mut Agent, page: &Answer, values: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    for (name, value) in values {
        form.fill(name, value);
    }
    agent.send(&form).await
}

/// Submits the login form in a new browser.
async fn log_in(shop: &Shop<'_>, name: &str, more: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(more)?).await?;
    let page = submit(&mut agent, &page, &[("username", name), ("password", OpenLdap::PASSWORD)]).await?;
    Ok((agent, page))
}

fn rename(ldap: &OpenLdap, from: &str, to: &str) -> Result<()> {
    let dn = OpenLdap::person_dn(from);
    ldap.apply(&format!("dn: {dn}\nchangetype: modrdn\nnewrdn: uid={to}\ndeleteoldrdn: 1\n"))
}

#[tokio::test]
async fn deleted_entry_ends_forward_authentication_and_tokens_without_a_cache() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["ada", "bob", "eve"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "uncached", json!({})).await?;
    let id = provider(&realm, &ldap, json!({})).await?;
    configure(&realm, &id, "cachePolicy", "NO_CACHE").await?;
    crate::oidc::forward_auth::protect(&realm, "wiki", json!({})).await?;
    let mut proxied =
        keyraft_harness::ProxiedBrowser::new(&keyraft, realm.name(), "wiki", "https://wiki.example");
    proxied.sign_in("/", &person("ada")).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = grant(&shop, "bob", OpenLdap::PASSWORD).await?;
    assert_eq!((proxied.status().await?, shop.is_active(tokens.text("access_token")?).await?), (200, true));

    for name in ["ada", "bob"] {
        ldap.apply(&format!("dn: {}\nchangetype: delete\n", OpenLdap::person_dn(name)))?;
    }
    assert_eq!((proxied.status().await?, shop.is_active(tokens.text("access_token")?).await?), (401, false));
    Ok(())
}

#[crate::ci_test]
async fn unlinked_directory_users_lose_their_ldap_attributes() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["ada", "bob"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "ldap-unlink", json!({})).await?;
    let link = provider(&realm, &ldap, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ada = subject(&shop, "ada").await?;
    let bob = subject(&shop, "bob").await?;

    for (id, method, path, body) in [
        (&ada, Method::PUT, format!("/users/{ada}"), json!({ "federationLink": "" })),
        (&bob, Method::POST, format!("/user-storage/{link}/unlink-users"), Value::Null),
    ] {
        let user = format!("/users/{id}");
        assert!(read(&realm, &user).await?.to_string().contains("LDAP_"));
        assert_eq!(admin(&realm, method, &path, body).await?.status, 204, "{path}");
        assert!(!read(&realm, &user).await?.to_string().contains("LDAP_"), "{path}");
    }
    Ok(())
}
