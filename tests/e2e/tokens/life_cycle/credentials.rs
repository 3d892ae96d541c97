//! Gets credentials from a real server, and tries them.

use anyhow::{Result, bail, ensure};
use http::{HeaderMap, HeaderValue, Method, header};
use keyraft_harness::{
    Agent, Answer, Form,
    agent_access::{main_form, shown_key},
    ldap::OpenLdap,
};
use serde_json::json;
use url::Url;

use super::{
    steps::{Client, Credential, Grant, Login, Source, User},
    world::World,
};
use crate::{
    login::flow_engine::{has_code, submit},
    oidc::{agents::act, token_exchange::exchange},
    organizations::self_service::asserted,
    support::shop::{Reply, SECRET, Shop, claims, parameter, reply},
};

/// What the holder of a credential presents.
pub(super) enum Secret {
    Cookies(Box<Agent>),
    /// A refresh token or an offline token, and its client.
    Refreshed(Client, String),
    /// An access token or a key.
    Introspected(String),
    EmailedLink(String),
}

/// A success, or the server's refusal. An answer that is neither is an error.
pub(super) type Outcome<T> = Result<T, String>;

fn password_of(user: User) -> &'static str {
    if user == User::Dora { OpenLdap::PASSWORD } else { SECRET }
}

/// Returns one field of a token response.
fn field(reply: &Reply, name: &str) -> Result<Outcome<String>> {
    match reply.status {
        200 => Ok(Ok(reply.text(name)?.to_owned())),
        400 | 401 | 403 => Ok(Err(format!("{} {}", reply.status, reply.body))),
        _ => bail!("{reply:?}"),
    }
}

/// Describes a page that is not the wanted one.
fn refusal<T>(page: &Answer) -> Result<Outcome<T>> {
    let main = page.body.split_once("<main").map_or(page.body.as_str(), |(_, main)| main);
    let texts = main.split('<').filter_map(|tag| tag.split_once('>')).map(|(_, text)| text);
    let words: Vec<_> = texts.flat_map(str::split_whitespace).take(60).collect();
    let description = match page.status {
        0 => page.url.to_string(),
        status => format!("{status} {}", words.join(" ")),
    };
    ensure!(page.status < 500, "{description}");
    Ok(Err(description))
}

impl World<'_> {
    /// Tries to get a credential in a new browser.
    pub(super) async fn obtain(&self, grant: Grant) -> Result<Outcome<Secret>> {
        if grant.credential.is_emailed() {
            return Ok(Ok(Secret::EmailedLink(self.emailed_link(grant).await?)));
        }
        let mut browser = match self.browser(grant).await? {
            Ok(browser) => browser,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let shop = grant.credential.client().map_or_else(|| self.lobby(), |client| self.client(client));
        let back = self.sign_in(&mut browser, &shop, grant).await?;
        if !has_code(&back) {
            return refusal(&back);
        }
        let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
        let access_token = match field(&tokens, "access_token")? {
            Ok(token) => token,
            Err(refusal) => return Ok(Err(refusal)),
        };

        Ok(match grant.credential {
            Credential::Session => Ok(Secret::Cookies(Box::new(browser))),
            Credential::AccessToken(_) => Ok(Secret::Introspected(access_token)),
            Credential::RefreshToken(client) | Credential::OfflineToken(client) => {
                field(&tokens, "refresh_token")?.map(|token| Secret::Refreshed(client, token))
            }
            Credential::Key(_) => self.create_key(&mut browser, &shop).await?.map(Secret::Introspected),
            Credential::KeyToken(_) => match self.create_key(&mut browser, &shop).await? {
                Ok(key) => {
                    field(&exchange(&shop, &key, &[]).await?, "access_token")?.map(Secret::Introspected)
                }
                Err(refusal) => Err(refusal),
            },
            Credential::Delegation(_) => self.delegate(&access_token).await?.map(Secret::Introspected),
            Credential::ResetLink | Credential::ActionsLink => bail!("a link needs no login"),
        })
    }

    /// Tries a credential without using it up.
    pub(super) async fn present(&self, secret: &Secret) -> Result<Outcome<()>> {
        match secret {
            Secret::Cookies(browser) => {
                // A refusal may clear the cookies, but their holder can keep a copy.
                let mut browser = Agent::clone(browser);
                let back = browser.open(&self.lobby().authorize(&[("prompt", "none")])?).await?;
                if has_code(&back) { Ok(Ok(())) } else { refusal(&back) }
            }
            Secret::Refreshed(client, token) => {
                Ok(field(&self.client(*client).refresh(token).await?, "access_token")?.map(drop))
            }
            Secret::Introspected(token) => {
                let is_active = self.lobby().is_active(token).await?;
                Ok(if is_active { Ok(()) } else { Err("inactive".to_owned()) })
            }
            Secret::EmailedLink(link) => {
                let page = Agent::new(self.realm.keyraft()).open(link).await?;
                let leads_on = page.body.contains("password-new") || page.link("action-token").is_ok();
                if page.status == 200 && leads_on { Ok(Ok(())) } else { refusal(&page) }
            }
        }
    }

    /// Returns a user's access token from the password grant.
    pub(super) async fn token_of(&self, user: User) -> Result<Outcome<String>> {
        let username = self.file.username(user);
        let form = [("grant_type", "password"), ("username", &username), ("password", password_of(user))];
        if user != User::Rex {
            return field(&self.lobby().token(&form).await?, "access_token");
        }
        let form = [&form[..], &[("client_id", "admin-cli")]].concat();
        let request = self.realm.keyraft().http().post(self.realm_of(user).endpoint("token")).form(&form);
        field(&reply(request).await?, "access_token")
    }

    /// Returns a browser that is ready for the grant's kind of login.
    async fn browser(&self, grant: Grant) -> Result<Outcome<Agent>> {
        let keyraft = self.realm.keyraft();
        match grant.login {
            Login::Via(provider) => {
                let provider = self.provider(provider);
                provider.sign_in_as(asserted(&self.file.username(grant.user)));
                Ok(Ok(Agent::new(keyraft).following_to(keyraft, provider.issuer())))
            }
            Login::ImpersonatedBy(administrator) => match self.token_of(administrator).await? {
                Ok(token) => self.impersonate(&token, grant.user).await,
                Err(refusal) => Ok(Err(refusal)),
            },
            Login::Password | Login::Email => Ok(Ok(Agent::new(keyraft))),
        }
    }

    async fn impersonate(&self, token: &str, user: User) -> Result<Outcome<Agent>> {
        let keyraft = self.realm.keyraft();
        let path = self.path(Source::User(user)).await?;
        let action = Url::parse(&format!("{}{path}/impersonation", keyraft.url()))?;
        let bearer = HeaderMap::from_iter([(
            header::AUTHORIZATION,
            HeaderValue::try_from(format!("Bearer {token}"))?,
        )]);

        let mut browser = Agent::new(keyraft).with_headers(bearer);
        let answer = browser.send(&Form { action, fields: Vec::new() }).await?;
        if answer.status == 200 { Ok(Ok(browser.with_headers(HeaderMap::new()))) } else { refusal(&answer) }
    }

    /// Answers the pages of a login, and returns the redirect to the client or the page that stops it.
    async fn sign_in(&self, browser: &mut Agent, shop: &Shop<'_>, grant: Grant) -> Result<Answer> {
        let scope = match grant.credential {
            Credential::OfflineToken(_) => "openid offline_access",
            Credential::Delegation(_) => "openid delegation:client:bot",
            _ => "openid",
        };
        let hint = match grant.login {
            Login::Via(provider) => self.alias(provider),
            _ => String::new(),
        };
        let mut page = browser.open(&shop.authorize(&[("scope", scope), ("kc_idp_hint", &hint)])?).await?;

        let mut may_type = grant.login == Login::Password;
        // The username, the password and the consent.
        for _ in 0..3 {
            let Ok(mut form) = page.form() else { break };
            let is_login = form.has("username") || form.has("password");
            let is_expected = form.has("accept") || (is_login && may_type);
            if page.status != 200 || !is_expected {
                break;
            }
            if form.has("password") {
                may_type = false;
            }
            form.fill("username", &self.file.username(grant.user));
            form.fill("password", password_of(grant.user));
            form.fields.retain(|(name, _)| name != "cancel");
            page = browser.send(&form).await?;
        }
        Ok(page)
    }

    async fn create_key(&self, browser: &mut Agent, shop: &Shop<'_>) -> Result<Outcome<String>> {
        let url = format!("{}/account/api-keys?client={}", self.realm.issuer(), shop.client_id);
        let page = browser.open(&url).await?;
        if !page.body.contains("create-key") {
            return refusal(&page);
        }
        let mut form = main_form(&page)?;
        form.fill("name", "script");
        let page = browser.send(&form).await?;
        match shown_key(&page) {
            Some(key) => Ok(Ok(key.to_owned())),
            None => refusal(&page),
        }
    }

    async fn delegate(&self, offered: &str) -> Result<Outcome<String>> {
        if claims(offered)?["may_act"].is_null() {
            return Ok(Err("the token has no may_act".to_owned()));
        }
        let bot = self.client(Client::Bot);
        match field(&bot.token(&[("grant_type", "client_credentials")]).await?, "access_token")? {
            Ok(own) => field(&act(&bot, offered, &own, &[]).await?, "access_token"),
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    async fn emailed_link(&self, grant: Grant) -> Result<String> {
        let number = self.mail.all().len();
        if grant.credential == Credential::ResetLink {
            let mut browser = Agent::new(self.realm.keyraft());
            let username = self.file.username(grant.user);
            let page = browser.open(&self.client(Client::Shop).authorize(&[])?).await?;
            let page = submit(&mut browser, &page, &[("username", &username)]).await?;
            let page = browser.open(&page.link("reset-credentials")?).await?;
            submit(&mut browser, &page, &[("username", &username)]).await?;
        } else {
            let path = format!("{}/execute-actions-email", self.path(Source::User(grant.user)).await?);
            self.send(Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await?;
        }
        self.mail.get(number).await?.link()
    }
}
