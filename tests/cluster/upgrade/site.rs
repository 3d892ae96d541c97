//! The realms and applications of the upgrade tests, and one user's visit to them.

use std::cell::Cell;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{
    Agent, Answer, CibaChannel, Keyraft, Mailbox, Person, ProxiedBrowser, Realm,
    provider::Provider,
    saml::{IdentityProvider, ServiceProvider},
    sms::{self, Gateway},
};
use serde_json::{Value, json};

use crate::{
    retry,
    shop::{Reply, SECRET},
};

/// The origin of every application. Nothing is sent there.
pub(super) const APP: &str = "https://app.example";

pub(super) struct Site<'a> {
    realm: Realm<'a>,
    /// A realm with an organization, whose login asks for the username first.
    pub(super) corporate: Realm<'a>,
    /// A realm that asks for a code by SMS.
    pub(super) texting: Realm<'a>,
    pub(super) gateway: Gateway,
    mailbox: Mailbox,
    pub(super) channel: CibaChannel,
    pub(super) provider: Provider,
    pub(super) saml_provider: IdentityProvider,
    pub(super) saml_client: ServiceProvider,
    visits: Cell<usize>,
}

impl<'a> Site<'a> {
    pub(super) async fn create(server: &'a Keyraft, channel: CibaChannel) -> Result<Self> {
        let mailbox = Mailbox::start().await?;
        let provider = Provider::start().await?;
        let mut settings = settings();
        settings["smtpServer"] = mailbox.settings();
        settings["identityProviders"] = json!([provider.representation("upstream", &json!({}))]);
        let realm = server.realm("shop", settings.clone()).await?;
        settings["organizationsEnabled"] = json!(true);
        let corporate = server.realm("corporate", settings).await?;
        corporate
            .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "acme.example" }] }))
            .await?;
        let mut settings = sms::requiring(&["auth-username-password-form", "keyraft-sms-code"]);
        settings["attributes"] = json!({ "keyraft.abuseLimits.smsPerNumber": "off" });
        let texting = server.realm("texting", settings).await?;
        let gateway = Gateway::start(&texting).await?;
        for (realm, name) in [
            (&realm, "shop"),
            (&realm, "partner"),
            (&realm, "bank"),
            (&corporate, "shop"),
            (&texting, "shop"),
        ] {
            let client = json!({
                "secret": SECRET, "redirectUris": [format!("{APP}/*")], "consentRequired": name == "partner",
                "directAccessGrantsEnabled": true, "serviceAccountsEnabled": true,
                "attributes": {
                    "keyraft.second-factor.required": if name == "bank" { "everybody" } else { "nobody" },
                    "oauth2.device.authorization.grant.enabled": "true", "oidc.ciba.grant.enabled": "true",
                    "standard.token.exchange.enabled": "true", "post.logout.redirect.uris": "+",
                    "standard.token.exchange.enableRefreshRequestedTokenType": "SAME_SESSION",
                    "allow.token.introspection.without.audience.check": "true",
                },
            });
            realm.client(name, client).await?;
        }
        let attributes = json!({ "keyraft.forward-auth.enabled": "true" });
        realm
            .client("wiki", json!({ "redirectUris": [format!("{APP}/*")], "attributes": attributes }))
            .await?;
        let saml_provider = IdentityProvider::create(&realm, "corp", json!({}), json!({})).await?;
        let saml_client = ServiceProvider::create(&realm, "crm", json!({}), json!({})).await?;
        Ok(Self {
            realm,
            corporate,
            texting,
            gateway,
            mailbox,
            channel,
            provider,
            saml_provider,
            saml_client,
            visits: Cell::new(0),
        })
    }

    /// Creates a user with a new browser.
    pub(super) async fn visit(&self) -> Result<Visit<'_>> {
        let name = format!("user{}", self.visits.replace(self.visits.get() + 1));
        let person = self.realm.person(&name).await?;
        let agent = Agent::new(self.realm.keyraft());
        Ok(Visit { site: self, realm: &self.realm, client: "shop", person, agent })
    }
}

fn settings() -> Value {
    json!({
        "revokeRefreshToken": true, "bruteForceProtected": true, "eventsEnabled": true, "adminEventsEnabled": true,
        "resetPasswordAllowed": true, "registrationAllowed": true,
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1000)",
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
        // A login carries a fingerprint of the client policies, which both releases must compute alike.
        "clientProfiles": { "profiles": [{
            "name": "code", "executors": [{ "executor": "reject-implicit-grant", "configuration": {} }],
        }] },
        "clientPolicies": { "policies": [{
            "name": "all", "enabled": true, "profiles": ["code"],
            "conditions": [{ "condition": "any-client", "configuration": {} }],
        }] },
    })
}

/// A user, their browser and the client that they sign in to.
pub(super) struct Visit<'a> {
    pub(super) site: &'a Site<'a>,
    pub(super) realm: &'a Realm<'a>,
    pub(super) client: &'static str,
    pub(super) person: Person,
    pub(super) agent: Agent,
}

impl Visit<'_> {
    pub(super) fn change_browser(&mut self) {
        self.agent = Agent::new(self.realm.keyraft());
    }

    pub(super) fn proxied_browser(&self) -> ProxiedBrowser {
        ProxiedBrowser::new(self.realm.keyraft(), self.realm.name(), "wiki", APP)
    }

    /// Opens an authorization request with further parameters.
    pub(super) async fn authorize(&mut self, more: &str) -> Result<Answer> {
        let endpoint = self.realm.endpoint("auth");
        let client = self.client;
        let url = format!(
            "{endpoint}?client_id={client}&response_type=code&scope=openid&redirect_uri={APP}/{more}"
        );
        self.agent.open(&url).await
    }

    /// Submits a page's form, which must have these fields. A step that is shown again therefore fails the login.
    pub(super) async fn submit(&mut self, page: &Answer, fields: &[(&str, &str)]) -> Result<Answer> {
        let mut form = page.form().with_context(|| page.url.to_string())?;
        form.fields.retain(|(name, _)| !["cancel", "cancel-aia", "_preview"].contains(&name.as_str()));
        for (name, value) in fields {
            ensure!(form.has(name), "no field {name}: {page:?}");
            form.fill(name, value);
        }
        self.agent.send(&form).await
    }

    pub(super) async fn enter_password(&mut self, page: &Answer) -> Result<Answer> {
        let Person { name, password, .. } = self.person.clone();
        self.submit(page, &[("username", &name), ("password", &password)]).await
    }

    /// Opens an authorization request with further parameters, and enters the password.
    pub(super) async fn sign_in(&mut self, more: &str) -> Result<Answer> {
        let page = self.authorize(more).await?;
        self.enter_password(&page).await
    }

    /// Redeems the code that a login ended with.
    pub(super) async fn redeem(&self, back: &Answer) -> Result<Reply> {
        let code = back.url.query_pairs().find(|(name, _)| name == "code" && back.status == 0);
        let (_, code) = code.with_context(|| format!("no code: {back:?}"))?;
        self.grant("authorization_code", &[("code", &*code), ("redirect_uri", &format!("{APP}/"))]).await
    }

    pub(super) async fn refresh(&self, tokens: &Reply) -> Result<Reply> {
        self.grant("refresh_token", &[("refresh_token", tokens.text("refresh_token")?)]).await
    }

    pub(super) async fn expect_no_refresh(&self, tokens: &Reply) -> Result<()> {
        let form = [("grant_type", "refresh_token"), ("refresh_token", tokens.text("refresh_token")?)];
        let reply = self.post("token", &form).await?;
        ensure!(reply.body["error"] == "invalid_grant", "not refused: {reply:?}");
        Ok(())
    }

    pub(super) async fn password_grant(&self, scope: &str) -> Result<Reply> {
        let Person { name, password, .. } = &self.person;
        self.grant("password", &[("username", name), ("password", password), ("scope", scope)]).await
    }

    /// Requests tokens, which must be this user's.
    pub(super) async fn grant(&self, kind: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let mut fields = vec![("grant_type", kind)];
        fields.extend_from_slice(form);
        let tokens = self.post("token", &fields).await?;
        ensure!(tokens.claims()?["preferred_username"] == self.person.name, "{kind}: {tokens:?}");
        Ok(tokens)
    }

    /// Calls an endpoint as the client.
    pub(super) async fn post(&self, endpoint: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let request = self.realm.keyraft().http().post(self.realm.endpoint(endpoint)).form(form);
        let response = request.basic_auth(self.client, Some(SECRET)).send().await?;
        let status = response.status().as_u16();
        let text = response.text().await?;
        Ok(Reply { status, again: None, body: serde_json::from_str(&text).unwrap_or_else(|_| json!(text)) })
    }

    pub(super) async fn admin(&self, method: Method, path: &str, body: Option<Value>) -> Result<()> {
        self.realm.keyraft().admin(method, &self.realm.path(path), body).await.map(drop)
    }

    /// Sends `PUT` to a path below the user in the admin API.
    pub(super) async fn put_user(&self, path: &str, body: Value) -> Result<()> {
        self.admin(Method::PUT, &format!("/users/{}{path}", self.person.id), Some(body)).await
    }

    pub(super) fn email(&self) -> String {
        format!("{}@example.com", self.person.name)
    }

    /// Waits for the user's email, opens its link, and confirms it if asked to.
    pub(super) async fn open_emailed_link(&mut self) -> Result<Answer> {
        let mailbox = &self.site.mailbox;
        let email = self.email();
        let mail = retry(async || {
            let mut all = mailbox.all().into_iter();
            all.find(|mail| mail.to.iter().any(|to| to.contains(&email))).context("no email")
        })
        .await?;
        let page = self.agent.open(&mail.link()?).await?;
        if page.body.contains("kc-proceed") {
            self.agent.open(&page.link("login-actions")?).await
        } else {
            Ok(page)
        }
    }
}
