//! Reads a client's Setup tab as an administrator.

use anyhow::{Context as _, Result, anyhow, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Form, Realm, saml::complete_login};
use scraper::{ElementRef, Html, Selector};
use serde_json::json;

/// An open Setup tab.
pub(crate) struct SetupTab {
    agent: Agent,
    page: Answer,
}

impl SetupTab {
    /// Opens the tab of the client with this id.
    pub(crate) async fn open(realm: &Realm<'_>, id: &str) -> Result<Self> {
        let (agent, page) = console(realm, &format!("clients/{id}/setup")).await?;
        Ok(Self { agent, page })
    }

    /// Adds a client whose client ID is its kind, and leaves every optional field of the form as it is.
    pub(super) async fn of_new_client(realm: &Realm<'_>, kind: &str, redirect_uri: &str) -> Result<Self> {
        let (mut agent, form) = console(realm, &format!("clients/new?kind={kind}")).await?;
        let mut fields = select(&form, "#form :is([type=hidden], [checked], [selected])", |control| {
            let name = control.attr("name").or_else(|| ElementRef::wrap(control.parent()?)?.attr("name"))?;
            Some((name.to_owned(), control.attr("value")?.to_owned()))
        });
        fields.extend([("clientId".into(), kind.into()), ("redirectUris".into(), redirect_uri.into())]);
        let page = agent.send(&Form { action: form.url, fields }).await?;
        ensure!(page.url.path().ends_with("/setup"), "no client was added: {}", page.body);
        Ok(Self { agent, page })
    }

    /// The names of the examples.
    pub(super) fn examples(&self) -> Vec<String> {
        select(&self.page, ".facets a", |link| Some(text(link)))
    }

    /// The blocks of code of an example.
    pub(super) async fn blocks(&self, example: &str) -> Result<Vec<String>> {
        let links = select(&self.page, ".facets a", |link| {
            self.page.url.join(link.attr("href").filter(|_| text(link) == example)?).ok()
        });
        let url = links.first().with_context(|| format!("no example for {example}: {}", self.page.body))?;
        let page = self.agent.clone().open(url.as_str()).await?;
        Ok(select(&page, "main pre", |block| Some(text(block))))
    }

    /// Like [`Self::blocks`], but fails unless the caller takes them all.
    pub(crate) async fn code<const N: usize>(&self, example: &str) -> Result<[String; N]> {
        self.blocks(example).await?.try_into().map_err(|blocks| anyhow!("expected {N} blocks: {blocks:?}"))
    }

    /// Makes the client require PKCE.
    pub(super) async fn require_pkce(&self, realm: &Realm<'_>) -> Result<()> {
        let id = self.page.url.path().rsplit('/').nth(1).context("no client id")?;
        let change = json!({ "attributes": { "pkce.code.challenge.method": "S256" } });
        realm.keyraft().admin(Method::PUT, &realm.path(&format!("/clients/{id}")), Some(change)).await?;
        Ok(())
    }
}

/// Signs in to the console, and opens one of a realm's pages.
async fn console(realm: &Realm<'_>, path: &str) -> Result<(Agent, Answer)> {
    let keyraft = realm.keyraft();
    let mut agent = Agent::new(keyraft);
    let login =
        agent.open(&format!("{}/admin/master/console/{}/{path}", keyraft.url(), realm.name())).await?;
    let page = complete_login(&mut agent, login, &keyraft.administrator()).await?;
    Ok((agent, page))
}

fn select<T>(page: &Answer, css: &str, read: impl Fn(ElementRef<'_>) -> Option<T>) -> Vec<T> {
    let selector = Selector::parse(css).expect("is a selector");
    Html::parse_document(&page.body).select(&selector).filter_map(read).collect()
}

fn text(element: ElementRef<'_>) -> String {
    element.text().collect()
}
