//! Every mishap has a way on. These tests cover the tables of `docs/reference/mishaps.md`.

mod address;
mod factors;
mod links;
mod registration;

use anyhow::Result;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Realm};
use serde_json::{Value, json};

use crate::{login::flow_engine::submit, support::shop::Shop};

const PASSWORD: &str = "a password of her own";
const NEW_PASSWORD: [(&str, &str); 1] = [("password-new", PASSWORD)];

async fn realm<'a>(keyraft: &'a Keyraft, mailbox: &Mailbox, mut settings: Value) -> Result<Realm<'a>> {
    settings["smtpServer"] = mailbox.settings();
    settings["resetPasswordAllowed"] = json!(true);
    keyraft.realm("mishaps", settings).await
}

/// Returns a new browser that asks for pages, as the account pages require.
fn browser(keyraft: &Keyraft) -> Agent {
    let accept = [(http::header::ACCEPT, http::HeaderValue::from_static("text/html"))];
    Agent::new(keyraft).with_headers(accept.into_iter().collect())
}

/// Follows the link of a page that asks for a confirmation.
async fn confirm(agent: &mut Agent, page: &Answer) -> Result<Answer> {
    agent.open(&page.link("action-token")?).await
}

/// Submits a page's form with one of its buttons.
async fn press(agent: &mut Agent, page: &Answer, button: &str) -> Result<Answer> {
    let mut form = page.form()?;
    form.fields.retain(|(name, _)| !["cancel-aia", "wrong-address"].contains(&name.as_str()));
    form.fields.push((button.to_owned(), "true".to_owned()));
    agent.send(&form).await
}

/// Returns the page that follows a username and password.
async fn after_password(agent: &mut Agent, shop: &Shop<'_>, name: &str, password: &str) -> Result<Answer> {
    let page = agent.open(&shop.authorize(&[])?).await?;
    submit(agent, &page, &[("username", name), ("password", password)]).await
}
