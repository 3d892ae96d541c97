//! A worker that runs a scenario over its own connection.

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::Value;

use crate::{
    browser::Browser,
    http::{Http, HttpRequest},
    saml,
    scenario::{Operation, Scenario},
    setup::{Target, USER},
    uma,
};

/// A worker with its own session and tokens.
pub(crate) struct Worker {
    scenario: Scenario,
    target: Target,
    http: Http,
    /// Signed in for the SAML scenario only.
    browser: Browser,
    basic: String,
    access_token: String,
    bearer: String,
    refresh_token: String,
}

impl Worker {
    /// Creates a worker, and signs in if the scenario needs a session.
    pub(crate) async fn start(scenario: Scenario, target: Target) -> Result<Self> {
        let mut worker = Self {
            scenario,
            target,
            http: Http::default(),
            browser: Browser::default(),
            basic: scenario.client.basic(),
            access_token: String::new(),
            bearer: String::new(),
            refresh_token: String::new(),
        };
        if matches!(
            scenario.operation,
            Operation::Refresh
                | Operation::Introspection
                | Operation::Userinfo
                | Operation::UmaDecision
                | Operation::UmaToken
        ) {
            worker.sign_in().await.context("cannot sign in")?;
        }
        if scenario.operation == Operation::SamlLogin {
            let Self { browser, http, target, .. } = &mut worker;
            browser.sign_in(http, target, scenario.client, USER.0).await.context("cannot sign in")?;
        }
        Ok(worker)
    }

    async fn sign_in(&mut self) -> Result<()> {
        let tokens = if self.target.has_password_grant {
            let (username, password) = USER;
            let form = [
                ("grant_type", "password"),
                ("scope", "openid"),
                ("username", username),
                ("password", password),
            ];
            self.token(&form).await?
        } else {
            let Self { http, target, scenario, .. } = self;
            Browser::default().sign_in(http, target, scenario.client, USER.0).await?
        };
        self.access_token = text(&tokens, "access_token")?;
        self.bearer = format!("Bearer {}", self.access_token);
        tokens["refresh_token"].as_str().unwrap_or_default().clone_into(&mut self.refresh_token);
        Ok(())
    }

    /// Runs the operation once.
    pub(crate) async fn once(&mut self) -> Result<()> {
        match self.scenario.operation {
            Operation::ClientCredentials => {
                let tokens = self.token(&[("grant_type", "client_credentials")]).await?;
                self.ensure_algorithm(&text(&tokens, "access_token")?)
            }
            Operation::Refresh => {
                let presented = std::mem::take(&mut self.refresh_token);
                let form = [("grant_type", "refresh_token"), ("refresh_token", presented.as_str())];
                let tokens = self.token(&form).await?;
                self.refresh_token = text(&tokens, "refresh_token")?;
                self.ensure_algorithm(&text(&tokens, "access_token")?)?;
                self.ensure_algorithm(&text(&tokens, "id_token")?)
            }
            Operation::Introspection => {
                let url = self.target.introspection.as_ref().context("no introspection endpoint")?;
                let ask = HttpRequest::form(&[("token", &self.access_token)]).authorized(&self.basic);
                let response = self.http.post(url, ask).await?.ok()?.json()?;
                ensure!(response["active"] == true, "not active");
                Ok(())
            }
            Operation::Userinfo => {
                let url = self.target.userinfo.as_ref().context("no userinfo endpoint")?;
                let response =
                    self.http.get(url, HttpRequest::plain().authorized(&self.bearer)).await?.ok()?;
                ensure!(response.text()?.contains("\"sub\""), "nobody");
                Ok(())
            }
            Operation::LoginPage => {
                let Self { http, target, scenario, .. } = self;
                let (_, page) = Browser::default().open_page(http, target, scenario.client).await?;
                ensure!(page.contains("<form"), "no form");
                Ok(())
            }
            Operation::BrowserLogin => {
                let Self { http, target, scenario, .. } = self;
                Browser::default().sign_in(http, target, scenario.client, USER.0).await?;
                Ok(())
            }
            Operation::UmaDecision => {
                ensure!(self.uma_grant(Some("decision")).await?["result"] == true, "not granted");
                Ok(())
            }
            Operation::UmaToken => {
                let tokens = self.uma_grant(None).await?;
                self.ensure_algorithm(&text(&tokens, "access_token")?)
            }
            Operation::SamlLogin => {
                saml::single_sign_on(&mut self.browser, &mut self.http, &self.target).await
            }
            Operation::ForwardAuth => {
                self.target.check.as_ref().context("no check")?.send(&mut self.http).await
            }
            Operation::Jwks => self.http.get(&self.target.jwks, HttpRequest::plain()).await?.ok().map(|_| ()),
            Operation::Discovery => {
                self.http.get(&self.target.discovery, HttpRequest::plain()).await?.ok().map(|_| ())
            }
        }
    }

    async fn token(&mut self, form: &[(&str, &str)]) -> Result<Value> {
        let ask = HttpRequest::form(form).authorized(&self.basic);
        self.http.post(&self.target.token, ask).await?.ok()?.json()
    }

    /// Asks for one permission with the user's access token.
    async fn uma_grant(&mut self, response_mode: Option<&str>) -> Result<Value> {
        let mut form = vec![
            ("grant_type", "urn:ietf:params:oauth:grant-type:uma-ticket"),
            ("audience", uma::AUDIENCE),
            ("permission", uma::PERMISSION),
        ];
        form.extend(response_mode.map(|mode| ("response_mode", mode)));
        let ask = HttpRequest::form(&form).authorized(&self.bearer);
        self.http.post(&self.target.token, ask).await?.ok()?.json()
    }

    /// Checks that a token is signed with the algorithm that the scenario's row names.
    fn ensure_algorithm(&self, token: &str) -> Result<()> {
        let header = token.split('.').next().filter(|_| token.matches('.').count() == 2).context("no JWT")?;
        let header: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(header)?)?;
        ensure!(header["alg"] == self.scenario.client.alg, "signed with {}", header["alg"]);
        Ok(())
    }
}

fn text(tokens: &Value, name: &str) -> Result<String> {
    Ok(tokens[name].as_str().with_context(|| format!("no {name}"))?.to_owned())
}
