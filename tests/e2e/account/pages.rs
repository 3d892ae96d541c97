//! The account pages, used by a browser without script.

mod access;
mod applications;
mod confirmation;
mod credentials;
mod history;
mod profile;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Keyraft, Person, Realm};
use serde_json::{Value, json};

const UPDATED: &str = "Your account has been updated.";
const OUT_OF_DATE: &str = "That page was out of date";

/// Returns a server, unless it is Keycloak, whose account console is a separate application.
async fn own_keyraft() -> Result<Option<Keyraft>> {
    Ok(Some(crate::in_process(&[]).await?).filter(|keyraft| !keyraft.skip_unless_own()))
}

/// A browser on the account pages.
struct Visitor {
    agent: Agent,
    home: String,
}

impl Visitor {
    fn new(realm: &Realm<'_>) -> Result<Self> {
        let accept = [(http::header::ACCEPT, "text/html".parse()?)];
        let agent = Agent::new(realm.keyraft()).with_headers(accept.into_iter().collect());
        Ok(Self { agent, home: format!("{}/account", realm.issuer()) })
    }

    async fn sign_in(realm: &Realm<'_>, person: &Person) -> Result<Self> {
        let mut visitor = Self::new(realm)?;
        let page = visitor.agent.sign_in_to(&visitor.home, person).await?;
        ensure!(page.status == 200, "{} {}", page.status, page.body);
        Ok(visitor)
    }

    async fn open(&mut self, path: &str) -> Result<Answer> {
        self.agent.open(&format!("{}{path}", self.home)).await
    }

    /// Submits the first form of a page, with these fields replaced or added.
    async fn submit(&mut self, page: &Answer, fields: &[(&str, &str)]) -> Result<Answer> {
        let mut form = page.form()?;
        form.fields.retain(|(name, _)| name != "cancel-aia" && fields.iter().all(|(other, _)| other != name));
        form.fields.extend(fields.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
        self.agent.send(&form).await
    }

    async fn follow(&mut self, page: &Answer, part: &str) -> Result<Answer> {
        self.agent.open(&page.link(part)?).await
    }
}

/// Asserts a page's status, the texts that it has and those that it lacks.
#[track_caller]
fn assert_page(page: &Answer, status: u16, present: &[&str], absent: &[&str]) {
    assert_eq!(page.status, status, "{} {}", page.url, page.body);
    for text in present {
        assert!(page.body.contains(text), "no {text}: {}", page.body);
    }
    for text in absent {
        assert!(!page.body.contains(text), "unexpected {text}: {}", page.body);
    }
}

async fn set_action(realm: &Realm<'_>, alias: &str, enabled: bool) -> Result<()> {
    let path = realm.path(&format!("/authentication/required-actions/{alias}"));
    let mut action = realm.keyraft().read(&path).await?;
    action["enabled"] = json!(enabled);
    realm.keyraft().admin(Method::PUT, &path, Some(action)).await.map(drop)
}

/// Replaces all of a user's roles with these roles of the `account` client.
async fn set_roles(realm: &Realm<'_>, person: &Person, names: &[&str]) -> Result<()> {
    let keyraft = realm.keyraft();
    let found = keyraft.read(&realm.path("/clients?clientId=account")).await?;
    let client = found[0]["id"].as_str().context("no account client")?;
    let mappings = realm.path(&format!("/users/{}/role-mappings", person.id));
    let of_client = format!("{mappings}/clients/{client}");
    for path in [&format!("{mappings}/realm"), &of_client] {
        keyraft.admin(Method::DELETE, path, Some(keyraft.read(path).await?)).await?;
    }
    let all = keyraft.read(&realm.path(&format!("/clients/{client}/roles"))).await?;
    let is_named = |role: &&Value| names.iter().any(|name| role["name"] == *name);
    let roles: Value = all.as_array().context("no roles")?.iter().filter(is_named).cloned().collect();
    keyraft.admin(Method::POST, &of_client, Some(roles)).await.map(drop)
}
