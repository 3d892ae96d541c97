//! Adding an identity provider, a directory, and an organization with its provider.

use anyhow::{Context as _, Result};
use keyraft_harness::{App, Keyraft, Person, ldap::OpenLdap};
use serde_json::json;

use super::Task;
use crate::KEYRAFT;

/// The count includes the client at the other realm.
#[tokio::test]
async fn broker_one_realm_to_another() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("shop", json!({})).await?;
    let upstream = keyraft.realm("partner", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };
    let home = task.browser.url().await?;

    task.press("Identity providers").await?;
    task.press("Add an identity provider").await?;
    task.press("OpenID Connect v1.0").await?;
    task.fill("Alias", "partner").await?;
    let redirect_uri = redirect_uri(&mut task, "partner").await?;

    task.browser.another_tab().await?;
    task.browser.go(&home.replace(realm.name(), upstream.name())).await?;
    task.press("Add a client").await?;
    task.press("Choose Server-side web application").await?;
    task.fill("Client ID", "shop").await?;
    task.fill("Redirect URIs", &redirect_uri).await?;
    task.press("Add client").await?;
    let issuer = task.read("Issuer").await?;
    let secret = task.read("Client secret").await?;

    task.browser.tab(0).await?;
    task.fill("Discovery URL", &issuer).await?;
    task.fill("Client ID", "shop").await?;
    task.fill("Client secret", &secret).await?;
    task.press("Test connection").await?;
    task.see("No step failed").await?;
    task.press("Add identity provider").await?;
    task.see("The identity provider partner is added").await?;
    task.took(8, 6)?;

    let app = App::start(&realm, "app", json!({})).await?;
    task.browser.go(&app.sign_in()).await?;
    task.press("Continue with partner").await?;
    task.browser.sign_in(&upstream.person("alice").await?).await?;
    task.signed_in(&app, "alice").await
}

#[tokio::test]
async fn add_a_directory_and_find_a_mistyped_dn() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let dn = ldap.person("lena")?;
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("staff", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("User federation").await?;
    task.press("Add an LDAP provider").await?;
    task.fill("Connection URL", ldap.url()).await?;
    task.fill("Bind DN", OpenLdap::BIND_DN).await?;
    task.fill("Bind credential", OpenLdap::BIND_PASSWORD).await?;
    task.fill("Users DN", &OpenLdap::PEOPLE.replace("people", "peple")).await?;
    task.press("Test connection").await?;
    task.see("the DN does not exist").await?;
    task.fill("Users DN", OpenLdap::PEOPLE).await?;
    task.press("Test connection").await?;
    task.see(&dn).await?;
    task.press("Add provider").await?;
    task.see("is added").await?;
    task.took(5, 5)?;

    let app = App::start(&realm, "app", json!({})).await?;
    let lena = Person {
        id: String::new(),
        name: "lena".into(),
        password: OpenLdap::PASSWORD.into(),
        otp_secret: String::new(),
    };
    task.browser.go(&app.sign_in()).await?;
    task.browser.sign_in(&lena).await?;
    task.signed_in(&app, "lena").await
}

#[tokio::test]
async fn route_an_organizations_domain_to_its_provider() -> Result<()> {
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("shop", json!({"organizationsEnabled": true})).await?;
    let upstream = keyraft.realm("partner", json!({})).await?;
    let Some(mut task) = Task::start(&keyraft, realm.name()).await? else { return Ok(()) };

    task.press("Organizations").await?;
    task.press("Set up with a provider").await?;
    task.fill("Name", "Partner Inc").await?;
    task.fill("Email domains", "example.com").await?;
    let client = json!({
        "secret": "agreed", "redirectUris": [redirect_uri(&mut task, "partner-inc").await?],
        "attributes": {"pkce.code.challenge.method": "S256"},
    });
    upstream.client("shop", client).await?;
    task.fill("Discovery URL", &upstream.issuer()).await?;
    task.fill("Client ID", "shop").await?;
    task.fill("Client secret", "agreed").await?;
    task.press("Create organization").await?;
    task.see("with redirect").await?;
    task.took(3, 5)?;

    let app = App::start(&realm, "app", json!({})).await?;
    let console = task.browser.url().await?;
    task.browser.go(&app.sign_in()).await?;
    assert!(!task.browser.words().await?.contains("Partner Inc"));
    task.browser.fill("#username", "alice@example.com").await?;
    task.browser.press("#kc-login").await?;
    task.browser.arrive(&upstream.issuer()).await?;
    task.browser.sign_in(&upstream.person("alice").await?).await?;
    task.signed_in(&app, "alice").await?;
    task.browser.go(&console).await?;
    task.press("Members").await?;
    task.see("alice").await
}

/// Reads the form's redirect URI once it has followed the alias.
async fn redirect_uri(task: &mut Task, alias: &str) -> Result<String> {
    let end = format!("/broker/{alias}/endpoint");
    task.see(&end).await?;
    let words = task.browser.words().await?;
    Ok(words.split_whitespace().find(|word| word.ends_with(&end)).context("no redirect URI")?.to_owned())
}
