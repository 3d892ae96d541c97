//! An application on a port of its own, with its realm, its client and the user alice.

use std::{ffi::OsStr, path::PathBuf, process::Command};

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Answer, Child, Keyraft, Person, Realm, free_port};
use serde_json::json;

use super::SetupTab;

pub(super) struct Site<'a> {
    pub(super) realm: Realm<'a>,
    pub(super) alice: Person,
    pub(super) tab: SetupTab,
    pub(super) port: u16,
    pub(super) url: String,
    pub(super) folder: PathBuf,
}

impl<'a> Site<'a> {
    /// Adds a client of a kind, whose redirect URI has the path `callback`.
    pub(super) async fn register(keyraft: &'a Keyraft, kind: &str, callback: &str) -> Result<Self> {
        let port = free_port()?;
        let url = format!("http://localhost:{port}");
        let realm = keyraft.realm(&format!("site-{port}"), json!({})).await?;
        let tab = SetupTab::of_new_client(&realm, kind, &format!("{url}{callback}")).await?;
        Ok(Self {
            alice: realm.person("alice").await?,
            realm,
            tab,
            port,
            url,
            folder: Child::folder("site")?,
        })
    }

    /// Writes a file in the application's folder.
    pub(super) fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.folder.join(path);
        std::fs::create_dir_all(path.parent().unwrap_or(&self.folder))?;
        Ok(std::fs::write(path, text)?)
    }

    /// A command whose working and home directory is the application's folder.
    pub(super) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.folder).env("HOME", &self.folder).env("no_proxy", "*");
        command
    }

    /// Starts the application, and waits until it serves `path`.
    pub(super) async fn start(&self, command: &mut Command, path: &str) -> Result<Child> {
        let mut child = Child::start("the application", self.folder.clone(), command)?;
        let request = || self.realm.keyraft().http().get(format!("{}{path}", self.url)).send();
        child.wait_until(async || request().await.is_ok_and(|answer| answer.status().as_u16() < 404)).await?;
        Ok(child)
    }

    /// Opens `path` in a new browser and signs in, past a page of the application that only has a button.
    async fn sign_in(&self, path: &str) -> Result<Answer> {
        let keyraft = self.realm.keyraft();
        let mut agent = Agent::new(keyraft).following_to(keyraft, &self.url);
        let mut page = agent.open(&format!("{}{path}", self.url)).await?;
        if page.url.as_str().starts_with(&self.url) {
            page = agent.send(&page.form()?).await?;
        }
        let mut form = page.form()?;
        ensure!(form.action.as_str().starts_with(&self.realm.issuer()), "no login page: {page:?}");
        form.fill("username", &self.alice.name);
        form.fill("password", &self.alice.password);
        agent.send(&form).await
    }

    /// Checks that a sign-in at `path` ends on a page of the application that has a text.
    pub(super) async fn shows(&self, path: &str, text: &str) -> Result<()> {
        let page = self.sign_in(path).await?;
        ensure!(
            page.status == 200 && page.url.as_str().starts_with(&self.url) && page.body.contains(text),
            "{page:?}"
        );
        Ok(())
    }

    /// Like [`Self::shows`], with the client's defaults and then with PKCE required.
    pub(super) async fn shows_also_with_pkce(&self, path: &str, text: &str) -> Result<()> {
        self.shows(path, text).await?;
        self.tab.require_pkce(&self.realm).await?;
        self.shows(path, text).await
    }
}

impl Drop for Site<'_> {
    fn drop(&mut self) {
        // A started application has removed it already.
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}
