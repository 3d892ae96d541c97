//! A browser without scripts that is signed in to the admin console.

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Answer, Form, Person, Realm};
use scraper::{ElementRef, Html, Selector};

/// A browser that is signed in to the console.
#[derive(Clone)]
pub(crate) struct Console {
    pub(crate) agent: Agent,
    /// The URL of the administered realm's pages, with a trailing slash.
    pub(crate) base: String,
}

/// A page of the console, and its parsed body.
#[derive(Clone, Debug)]
pub(crate) struct Screen(pub(crate) Answer, Html);

impl Console {
    /// Signs in to a realm's own console as a new user `root` with `realm-admin`.
    pub(crate) async fn of(realm: &Realm<'_>) -> Result<Self> {
        Self::as_user(realm, &super::administrator(realm, "root", &["realm-admin"]).await?).await
    }

    /// Signs in to a realm's own console.
    pub(crate) async fn as_user(realm: &Realm<'_>, person: &Person) -> Result<Self> {
        Self::sign_in(realm, realm.name(), person).await
    }

    /// Signs in to the console of `home`, to administer `realm`.
    pub(crate) async fn sign_in(realm: &Realm<'_>, home: &str, person: &Person) -> Result<Self> {
        let mut agent = Agent::new(realm.keyraft());
        let console = format!("{}/admin/{home}/console/", realm.keyraft().url());
        let mut form = agent.open(&console).await?.form()?;
        form.fill("username", &person.name);
        if !form.has("password") {
            // A realm with an organization asks for the username first.
            form = agent.send(&form).await?.form()?;
        }
        form.fill("password", &person.password);
        let landed = agent.send(&form).await?;
        ensure!(landed.url.as_str().starts_with(&console), "not signed in: {} {}", landed.url, landed.body);
        Ok(Self { agent, base: format!("{console}{}/", realm.name()) })
    }

    /// Requests a path below the realm, whatever its status.
    pub(crate) async fn get(&mut self, path: &str) -> Result<Screen> {
        Screen::new(self.agent.open(&format!("{}{path}", self.base)).await?)
    }

    /// Opens a path below the realm.
    pub(crate) async fn open(&mut self, path: &str) -> Result<Screen> {
        self.get(path).await?.ok()
    }

    /// Follows the link with this text or accessible name.
    pub(crate) async fn follow(&mut self, screen: &Screen, text: &str) -> Result<Screen> {
        Screen::new(self.agent.open(&screen.href(text)?).await?)?.ok()
    }

    /// Submits a page's form once, with these fields replaced. A checkbox is cleared by an empty value.
    pub(crate) async fn post(&mut self, screen: &Screen, fields: &[(&str, &str)]) -> Result<Screen> {
        let mut form = screen.form()?;
        for (name, _) in fields {
            ensure!(screen.has(&format!("#form [name={name:?}]")), "no field {name}: {}", screen.text());
            form.fields.retain(|(own, _)| own != name);
        }
        form.fields.extend(fields.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        Screen::new(self.agent.send(&form).await?)
    }

    /// Opens a form, fills it in, and submits it, past the review of an edit. The result may be an error.
    pub(crate) async fn try_submit(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Screen> {
        let screen = self.open(path).await?;
        let answer = self.post(&screen, fields).await?;
        if answer.text().contains("Nothing is saved yet") {
            self.post(&answer, &[]).await
        } else {
            Ok(answer)
        }
    }

    /// Like [`Self::try_submit`], for a form that must be accepted.
    pub(crate) async fn submit(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Screen> {
        let screen = self.try_submit(path, fields).await?.ok()?;
        ensure!(!screen.has("#form > [role=alert]"), "{path} was not saved: {}", screen.text());
        Ok(screen)
    }
}

fn selector(css: &str) -> Selector {
    Selector::parse(css).expect("is a selector")
}

fn text_of(element: ElementRef<'_>) -> String {
    element.text().collect::<String>().split_whitespace().collect::<Vec<_>>().join(" ")
}

impl Screen {
    pub(crate) fn new(answer: Answer) -> Result<Self> {
        let page = Html::parse_document(&answer.body);
        let screen = Self(answer, page);
        let is_page = screen.0.body.starts_with("<!doctype html>");
        ensure!(!is_page || !screen.has("x-markup"), "a name became markup at {}", screen.0.url);
        Ok(screen)
    }

    pub(crate) fn ok(self) -> Result<Self> {
        ensure!(self.status() == 200, "{} at {}: {}", self.status(), self.0.url, self.text());
        Ok(self)
    }

    pub(crate) fn status(&self) -> u16 {
        self.0.status
    }

    /// The last segment of the page's path, such as the id of what a form created.
    pub(crate) fn last_segment(&self) -> String {
        self.0.url.path().rsplit('/').next().unwrap_or_default().to_owned()
    }

    /// The text of the main column.
    pub(crate) fn text(&self) -> String {
        self.texts("main").pop().unwrap_or_else(|| self.0.body.clone())
    }

    /// The text of each element that matches.
    pub(crate) fn texts(&self, css: &str) -> Vec<String> {
        self.1.select(&selector(css)).map(text_of).collect()
    }

    /// An attribute of each element that matches.
    pub(crate) fn attributes(&self, css: &str, name: &str) -> Vec<String> {
        self.1.select(&selector(css)).filter_map(|element| element.attr(name).map(str::to_owned)).collect()
    }

    pub(crate) fn has(&self, css: &str) -> bool {
        !self.texts(css).is_empty()
    }

    /// The URL of the link in the main column with this text or accessible name.
    pub(crate) fn href(&self, text: &str) -> Result<String> {
        let is_it = |link: &ElementRef<'_>| link.attr("aria-label") == Some(text) || text_of(*link) == text;
        let href = self.1.select(&selector("main a")).find(is_it).and_then(|link| link.attr("href"));
        Ok(self.0.url.join(href.with_context(|| format!("no link {text}: {}", self.text()))?)?.into())
    }

    /// The page's form as a browser would submit it.
    pub(crate) fn form(&self) -> Result<Form> {
        let form =
            self.1.select(&selector("#form")).next().with_context(|| format!("no form: {}", self.text()))?;
        let mut fields = Vec::new();
        for control in form.select(&selector(":is(input, select, textarea)[name]:not([disabled])")) {
            let value = match (control.value().name(), control.attr("type")) {
                ("textarea", _) => Some(control.text().collect::<String>().replace('\n', "\r\n")),
                ("select", _) => {
                    let first = |css: &str| control.select(&selector(css)).next();
                    first("[selected]")
                        .or_else(|| first("option"))
                        .and_then(|option| option.attr("value"))
                        .map(Into::into)
                }
                (_, Some("checkbox" | "radio")) if control.attr("checked").is_none() => None,
                _ => Some(control.attr("value").unwrap_or_default().to_owned()),
            };
            fields.extend(control.attr("name").map(str::to_owned).zip(value));
        }
        Ok(Form { action: self.0.url.join(form.attr("action").unwrap_or_default())?, fields })
    }
}
