//! A server with the realms of `tests/fixtures/theme-context`, and a browser that reads nothing but contexts.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Answer, Form, Keyraft, Mailbox, folder};
use reqwest::Url;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{
    login::themes::templates::{GENERATED, context_of, start},
    operations::start_and_stop::Folder,
};

/// The password of every user.
pub(super) const PASSWORD: &str = "planted-password-1";

#[derive(Deserialize)]
pub(super) struct Call {
    method: String,
    path: String,
    body: Value,
}

#[derive(Deserialize)]
pub(super) struct Step {
    page: Option<String>,
    to: String,
    form: Option<BTreeMap<String, String>>,
}

/// Returns the page ids that a text has between a pair of these quotes.
pub(super) fn page_ids(text: &str, quote: char) -> Vec<String> {
    let is_stem = |stem: &str| stem.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    text.split(quote)
        .filter(|part| part.strip_suffix(".ftl").is_some_and(is_stem))
        .map(str::to_owned)
        .collect()
}

pub(super) fn documented_pages() -> Result<Vec<String>> {
    Ok(page_ids(&fs::read_to_string(folder().join("../docs/reference/theme-context.md"))?, '`'))
}

pub(super) struct Tour {
    pub(super) keyraft: Keyraft,
    pub(super) mailbox: Mailbox,
    _themes: Folder,
}

impl Tour {
    /// Starts the binary, because installed themes belong to the whole process.
    pub(super) async fn start() -> Result<Self> {
        let themes = Folder::new()?;
        let login = themes.path().join("sample/login");
        fs::create_dir_all(&login)?;
        for page in documented_pages()? {
            fs::write(login.join(page), GENERATED)?;
        }
        let tour =
            Self { keyraft: start(themes.path()).await?, mailbox: Mailbox::start().await?, _themes: themes };
        tour.set_up(tour.fixture("setup.json")?).await?;
        Ok(tour)
    }

    pub(super) fn fixture<T: DeserializeOwned>(&self, name: &str) -> Result<T> {
        let text = fs::read_to_string(folder().join("fixtures/theme-context").join(name))?;
        let text =
            text.replace("{url}", self.keyraft.url()).replace("{smtpPort}", &self.mailbox.port().to_string());
        Ok(serde_json::from_str(&text)?)
    }

    pub(super) async fn set_up(&self, calls: Vec<Call>) -> Result<()> {
        for Call { method, path, body } in calls {
            self.keyraft.admin(method.parse()?, &path, Some(body)).await?;
        }
        Ok(())
    }

    pub(super) fn visitor(&self) -> Result<Visitor> {
        let base = Url::parse(&format!("{}/realms/tour/", self.keyraft.url()))?;
        Ok(Visitor { agent: Agent::new(&self.keyraft), base, context: Value::Null })
    }

    /// Opens the first page of a client's login. More parameters may follow the client ID.
    pub(super) async fn login(&self, client: &str) -> Result<Visitor> {
        let mut visitor = self.visitor()?;
        let request = "protocol/openid-connect/auth?response_type=code&redirect_uri=http://127.0.0.1:1/";
        visitor.open(&format!("{request}&client_id={client}")).await?;
        Ok(visitor)
    }

    /// Returns the context of every step that names a page.
    pub(super) async fn walk(&self, visits: Vec<Vec<Step>>) -> Result<BTreeMap<String, Value>> {
        let mut pages = BTreeMap::new();
        for steps in visits {
            let mut visitor = self.visitor()?;
            for Step { page, to, form } in steps {
                match form {
                    Some(form) => visitor.post(&to, form).await?,
                    None => visitor.open(&to).await?,
                }
                pages.extend(page.map(|page| (page, visitor.context.clone())));
            }
        }
        Ok(pages)
    }
}

pub(super) struct Visitor {
    agent: Agent,
    base: Url,
    /// The current page's context; `null` after a redirect to the client.
    pub(super) context: Value,
}

impl Visitor {
    pub(super) async fn open(&mut self, to: &str) -> Result<()> {
        let url = self.base.join(&self.resolve(to)?)?;
        let answer = self.agent.open(url.as_str()).await?;
        self.show(&answer)
    }

    /// Posts the page's form.
    pub(super) async fn submit(&mut self, fields: Value) -> Result<()> {
        self.post("/url/loginAction", serde_json::from_value(fields)?).await
    }

    pub(super) async fn sign_in(&mut self, username: &str) -> Result<()> {
        self.submit(json!({ "username": username, "password": PASSWORD })).await
    }

    async fn post(&mut self, to: &str, fields: BTreeMap<String, String>) -> Result<()> {
        let fields = fields.into_iter().map(|(name, value)| Ok((name, self.resolve(&value)?)));
        let form =
            Form { action: self.base.join(&self.resolve(to)?)?, fields: fields.collect::<Result<_>>()? };
        let answer = self.agent.send(&form).await?;
        self.show(&answer)
    }

    fn show(&mut self, answer: &Answer) -> Result<()> {
        let has_left = answer.status == 0 || answer.url.path().contains("/account");
        self.context = if has_left { Value::Null } else { context_of(&answer.body)? };
        Ok(())
    }

    /// Replaces a JSON pointer by that field of the context.
    fn resolve(&self, text: &str) -> Result<String> {
        if !text.starts_with('/') {
            return Ok(text.to_owned());
        }
        let value = self.context.pointer(text).with_context(|| format!("no {text} in {}", self.context))?;
        Ok(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }
}
