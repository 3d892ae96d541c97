//! Requests after a login: refreshes, exchanges, logouts, the consoles and an administrator's changes.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, ProxiedBrowser};
use serde_json::json;

use super::site::{APP, Visit};
use crate::shop::Reply;

/// One session of each kind, to outlast the replacement of every node.
pub(super) struct Sessions<'a> {
    visit: Visit<'a>,
    /// Those of an online and an offline session.
    tokens: [Reply; 2],
    proxied: ProxiedBrowser,
    /// An open form of the admin console.
    console: Answer,
    resumed: usize,
}

impl<'a> Sessions<'a> {
    pub(super) async fn start(mut visit: Visit<'a>) -> Result<Self> {
        let tokens = [visit.password_grant("openid").await?, visit.password_grant("offline_access").await?];
        let mut proxied = visit.proxied_browser();
        proxied.sign_in("/", &visit.person).await?;
        let console = open_group_form(&mut visit).await?;
        Ok(Self { visit, tokens, proxied, console, resumed: 0 })
    }

    /// Uses each session.
    pub(super) async fn resume(&mut self) -> Result<()> {
        for tokens in &mut self.tokens {
            *tokens = self.visit.refresh(tokens).await?;
        }
        ensure!(self.proxied.status().await? == 200);
        let back = self.visit.authorize("&prompt=none").await?;
        self.visit.redeem(&back).await?;
        self.resumed += 1;
        create_group(&mut self.visit, &self.console, self.resumed).await
    }
}

/// Requests a page's styles and scripts, whose URLs contain a hash of one release's file.
pub(super) async fn load_assets(agent: &mut Agent, page: &Answer) -> Result<()> {
    let assets: Vec<_> = page.body.split('"').filter(|text| text.contains("/resources/")).collect();
    ensure!(!assets.is_empty(), "{page:?}");
    for asset in assets {
        ensure!(agent.open(page.url.join(asset)?.as_str()).await?.status == 200, "{asset}");
    }
    Ok(())
}

pub(super) async fn rotation(visit: Visit<'_>) -> Result<()> {
    let first = visit.password_grant("openid").await?;
    let third = visit.refresh(&visit.refresh(&first).await?).await?;
    let access = third.text("access_token")?;
    ensure!(visit.post("token/introspect", &[("token", access)]).await?.body["active"] == true);
    let userinfo = visit.realm.keyraft().http().get(visit.realm.endpoint("userinfo"));
    userinfo.bearer_auth(access).send().await?.error_for_status()?;
    visit.expect_no_refresh(&first).await
}

pub(super) async fn offline(visit: Visit<'_>) -> Result<()> {
    let tokens = visit.refresh(&visit.password_grant("offline_access").await?).await?;
    ensure!(visit.post("revoke", &[("token", tokens.text("refresh_token")?)]).await?.status == 200);
    visit.expect_no_refresh(&tokens).await
}

pub(super) async fn exchange(visit: Visit<'_>) -> Result<()> {
    let subject = visit.password_grant("openid").await?;
    let form = [
        ("subject_token", subject.text("access_token")?),
        ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("requested_token_type", "urn:ietf:params:oauth:token-type:refresh_token"),
        ("audience", "account"),
    ];
    let tokens = visit.grant("urn:ietf:params:oauth:grant-type:token-exchange", &form).await?;
    ensure!(
        visit.post("token/introspect", &[("token", tokens.text("access_token")?)]).await?.body["active"]
            == true
    );
    visit.refresh(&tokens).await.map(drop)
}

/// A logout with an ID token, and one that the user confirms.
pub(super) async fn logout(mut visit: Visit<'_>) -> Result<()> {
    let url = format!("{}?client_id=shop&post_logout_redirect_uri={APP}/bye", visit.realm.endpoint("logout"));
    for has_hint in [true, false] {
        let back = visit.sign_in("").await?;
        let tokens = visit.redeem(&back).await?;
        let back = if has_hint {
            visit.agent.open(&format!("{url}&id_token_hint={}", tokens.text("id_token")?)).await?
        } else {
            let page = visit.agent.open(&url).await?;
            visit.submit(&page, &[("confirmLogout", "Logout")]).await?
        };
        ensure!(back.url.path() == "/bye", "{back:?}");
        visit.expect_no_refresh(&tokens).await?;
    }
    Ok(())
}

pub(super) async fn account_pages(mut visit: Visit<'_>) -> Result<()> {
    let phone = visit.password_grant("openid").await?;
    let page = visit.agent.open(&format!("{}/account/devices", visit.realm.issuer())).await?;
    let page = visit.enter_password(&page).await?;
    load_assets(&mut visit.agent, &page).await?;
    let page = visit.submit(&page, &[]).await?;
    ensure!(page.body.contains("All other devices are signed out."), "{page:?}");
    visit.expect_no_refresh(&phone).await
}

pub(super) async fn admin_console(mut visit: Visit<'_>) -> Result<()> {
    let page = open_group_form(&mut visit).await?;
    load_assets(&mut visit.agent, &page).await?;
    create_group(&mut visit, &page, 0).await
}

/// Makes the user an administrator, and signs in to the console's form for a new group.
async fn open_group_form(visit: &mut Visit<'_>) -> Result<Answer> {
    let server = visit.realm.keyraft();
    let realm = visit.realm.name();
    let clients = server.read(&visit.realm.path("/clients?clientId=realm-management")).await?;
    let client = clients[0]["id"].as_str().context("no realm-management")?;
    let roles = format!("/users/{}/role-mappings/clients/{client}", visit.person.id);
    visit.admin(Method::POST, &roles, Some(json!([{ "name": "realm-admin" }]))).await?;
    let page =
        visit.agent.open(&format!("{}/admin/{realm}/console/{realm}/groups/new", server.url())).await?;
    visit.enter_password(&page).await
}

async fn create_group(visit: &mut Visit<'_>, page: &Answer, number: usize) -> Result<()> {
    let name = format!("{}-{number}", visit.person.name);
    let main = page.body.find("<main").with_context(|| format!("{page:?}"))?;
    let form = Answer { body: page.body[main..].to_owned(), ..page.clone() };
    let saved = visit.submit(&form, &[("name", &name)]).await?;
    ensure!(saved.status == 200 && saved.url != page.url && saved.body.contains(&name), "{saved:?}");
    Ok(())
}

/// Each change of a role, group, client or user shows in the next token, whichever node has cached them.
pub(super) async fn admin_changes(visit: Visit<'_>) -> Result<()> {
    let name = visit.person.name.as_str();
    let renamed = format!("{}-renamed", visit.person.name);
    let has_role = async |role: &str| -> Result<bool> {
        let claims = visit.password_grant("openid").await?.claims()?;
        Ok(claims["realm_access"]["roles"].as_array().is_some_and(|roles| roles.contains(&json!(role))))
    };
    let server = visit.realm.keyraft();
    let tokens = visit.password_grant("openid").await?;
    let group = format!("/groups/{}", visit.realm.create("/groups", json!({ "name": name })).await?);
    visit.realm.create("/roles", json!({ "name": name })).await?;
    let role = server.read(&visit.realm.path(&format!("/roles/{name}"))).await?;
    visit.admin(Method::POST, &format!("{group}/role-mappings/realm"), Some(json!([role]))).await?;
    visit.put_user(&group, json!({})).await?;
    ensure!(has_role(name).await?);
    visit.admin(Method::PUT, &format!("/roles/{name}"), Some(json!({ "name": renamed }))).await?;
    ensure!(has_role(&renamed).await?);
    visit.admin(Method::DELETE, &group, None).await?;
    ensure!(!has_role(&renamed).await?);
    visit.put_user("", json!({ "enabled": false })).await?;
    visit.expect_no_refresh(&tokens).await?;

    let client =
        visit.realm.client(name, json!({ "secret": "first", "serviceAccountsEnabled": true })).await?;
    for secret in ["second", "third"] {
        visit.admin(Method::PUT, &format!("/clients/{client}"), Some(json!({ "secret": secret }))).await?;
        let request = server.http().post(visit.realm.endpoint("token")).basic_auth(name, Some(secret));
        request.form(&[("grant_type", "client_credentials")]).send().await?.error_for_status()?;
    }
    Ok(())
}
