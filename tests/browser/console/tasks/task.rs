//! Operates the console by its visible texts alone, and counts the clicks and the fields typed into.

use std::{collections::HashSet, path::Path};

use anyhow::{Result, bail, ensure};
use keyraft_harness::{App, Browser, Keyraft, Window, eventually, not_yet, ready_if};
use serde_json::json;
use thirtyfour::{By, WebElement};

use crate::{console::sign_in, page::accessible};

const LIGHT: Window = Window { size: (1280, 800), dark: false, script: true };
const CLICKABLE: &str = "a, button, summary, [role=option]";
const CONTROLS: &str = "input, select, textarea";

/// Finds a visible element by its accessible name or its text, the main column first. A name that only starts with
/// the text, such as a label with a hint, is the second choice.
const FIND: &str = r"const [css, text] = arguments;
    const names = e => [e.ariaLabel, ...[...e.labels ?? []].map(label => label.innerText), e.innerText]
        .map(name => (name ?? '').replace(/\s+/g, ' ').trim());
    const dialog = document.querySelector('dialog[open]');
    const shown = (dialog ? [dialog] : [document.querySelector('main'), document.body])
        .flatMap(area => [...area?.querySelectorAll(css) ?? []]).filter(e => e.checkVisibility());
    const found = shown.find(e => names(e).includes(text)) ?? shown.find(e => names(e).some(name => name.startsWith(text)));
    found?.scrollIntoView({ block: 'center', behavior: 'instant' });
    return document.readyState === 'complete' && found";

/// A task in progress.
pub(super) struct Task {
    /// For steps that are not counted, such as the final sign-in.
    pub(super) browser: Browser,
    clicks: usize,
    fields: usize,
    /// The texts of the pages that were inspected.
    inspected: HashSet<String>,
}

impl Task {
    /// Opens a realm's home page as the server's first administrator; `None` without Chromium.
    pub(super) async fn start(keyraft: &Keyraft, realm: &str) -> Result<Option<Self>> {
        let Some(browser) = Browser::open(LIGHT).await? else { return Ok(None) };
        sign_in(&browser, keyraft, realm).await?;
        Ok(Some(Self { browser, clicks: 0, fields: 0, inspected: HashSet::new() }))
    }

    /// Follows a link or presses a button, and waits for the next page.
    pub(super) async fn press(&mut self, text: &str) -> Result<()> {
        if self.clicks > 0 {
            self.inspect().await?;
        }
        self.browser.run("window.isOldPage = true").await?;
        self.click(text).await?;
        let is_new = "return !window.isOldPage && document.readyState === 'complete'";
        self.wait(&format!("{text:?} leads nowhere"), is_new).await
    }

    /// Clicks something that stays on the page: a fold, a suggestion, or a link that opens a dialog.
    pub(super) async fn click(&mut self, text: &str) -> Result<()> {
        self.clicks += 1;
        Ok(self.find(CLICKABLE, text).await?.click().await?)
    }

    /// Clicks a checkbox or radio button.
    pub(super) async fn tick(&mut self, label: &str) -> Result<()> {
        self.clicks += 1;
        Ok(self.find("[type=checkbox], [type=radio]", label).await?.click().await?)
    }

    /// Opens a drop-down list and chooses an option, which takes two clicks.
    pub(super) async fn choose(&mut self, label: &str, text: &str) -> Result<()> {
        self.clicks += 2;
        for option in self.find("select", label).await?.find_all(By::Tag("option")).await? {
            if option.text().await?.trim() == text {
                return Ok(option.click().await?);
            }
        }
        bail!("{label:?} has no option {text:?}")
    }

    /// Replaces a field's text. A file field takes a path.
    pub(super) async fn fill(&mut self, label: &str, text: &str) -> Result<()> {
        self.fields += 1;
        let field = self.find("input:not([type=checkbox], [type=radio]), textarea", label).await?;
        field.clear().await?;
        Ok(field.send_keys(text).await?)
    }

    /// Returns the value of a field, or the code that a list of facts shows for a term.
    pub(super) async fn read(&self, label: &str) -> Result<String> {
        let element = self.find(&format!("{CONTROLS}, dt"), label).await?;
        let script = "const [e] = arguments, next = e.nextElementSibling;
            return e.value ?? (next.querySelector('code') ?? next).innerText.trim()";
        Ok(self.browser.driver().execute(script, vec![element.to_json()?]).await?.convert()?)
    }

    /// Waits until the page shows a text.
    pub(super) async fn see(&mut self, text: &str) -> Result<()> {
        let is_shown = format!("return document.body.innerText.includes({})", json!(text));
        self.wait(&format!("{text:?} is not shown"), &is_shown).await?;
        self.inspect().await
    }

    /// Waits until an application has a verified ID token of this user. A refusal arrives at its URL too.
    pub(super) async fn signed_in(&self, app: &App, username: &str) -> Result<()> {
        self.browser.arrive(&app.url).await?;
        let shown = self.browser.text("#person").await?;
        ensure!(shown == username, "{shown} is signed in instead of {username}");
        Ok(())
    }

    /// Fails unless the task has taken this many clicks and fields.
    pub(super) fn took(&self, clicks: usize, fields: usize) -> Result<()> {
        let counted = (self.clicks, self.fields);
        ensure!(counted == (clicks, fields), "the clicks and fields were {counted:?}");
        Ok(())
    }

    async fn find(&self, css: &str, text: &str) -> Result<WebElement> {
        let search = eventually(async || {
            let result = self.browser.driver().execute(FIND, vec![json!(css), json!(text)]).await;
            result.map_err(not_yet)?.element().map_err(not_yet)
        });
        match search.await {
            Ok(element) => Ok(element),
            Err(_) => self.fail(&format!("no {css} is called {text:?}")).await,
        }
    }

    async fn wait(&self, failure: &str, condition: &str) -> Result<()> {
        // A script fails while a navigation is under way.
        let holds = eventually(async || {
            let result = self.browser.run(condition).await.map_err(not_yet)?;
            ready_if!(result == true, "{failure}")
        });
        match holds.await {
            Ok(()) => Ok(()),
            Err(_) => self.fail(failure).await,
        }
    }

    async fn fail<T>(&self, failure: &str) -> Result<T> {
        bail!("{failure} at {}: {}", self.browser.url().await?, self.browser.words().await?)
    }

    /// Runs axe in the full tier, and saves screenshots to the folder in `KEYRAFT_TEST_PICTURES`, in dark and light.
    async fn inspect(&mut self) -> Result<()> {
        let [full, pictures] = ["KEYRAFT_TEST_FULL", "KEYRAFT_TEST_PICTURES"].map(std::env::var_os);
        let is_ours = self.browser.has("link[href*='/resources/']").await?;
        if full.is_none() && pictures.is_none()
            || !is_ours
            || !self.inspected.insert(self.browser.words().await?)
        {
            return Ok(());
        }
        let test = std::thread::current()
            .name()
            .unwrap_or_default()
            .replace("console::tasks::", "")
            .replace("::", "-");
        let height: u32 =
            serde_json::from_value(self.browser.run("return document.documentElement.scrollHeight").await?)?;
        for (scheme, dark) in [("dark", true), ("light", false)] {
            self.browser.set_window(Window { dark, size: (LIGHT.size.0, height), ..LIGHT }).await?;
            if let Some(folder) = &pictures {
                let name = format!("{test}-{:02}-{scheme}.png", self.inspected.len());
                std::fs::write(Path::new(folder).join(name), self.browser.picture().await?)?;
            }
            if full.is_some() {
                accessible(&self.browser).await?;
            }
        }
        self.browser.set_window(LIGHT).await
    }
}
