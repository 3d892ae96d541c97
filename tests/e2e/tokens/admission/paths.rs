//! Uses each path as alice, with codes, tokens and cookies from before a rule was violated.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_core::auth::admission::AdmissionPath;
use keyraft_harness::{
    Agent, CibaChannel, ProxiedBrowser, Realm,
    agent_access::{self, API_KEYS},
    hooks::MockHook,
    provider::{self, Provider},
};
use serde_json::{Value, json};

use crate::{
    admin::authorization::uma_grant,
    federation::brokering::{ALIAS, Broker},
    login::flow_engine::{has_code, submit},
    oidc::{
        agents::{self, RULE},
        ciba, device_grant,
        legacy_exchange::{self, permit},
        token_exchange::{exchange, service},
    },
    operations::sign_in_link,
    support::{
        jwt_grant_issuer::Partner,
        shop::{Reply, Shop},
    },
    tokens::eligibility::{admin, password_grant, person, put},
};

/// Each browser has its own session, so that a path that ends one cannot hide a fault in another.
pub(super) struct Site<'a> {
    pub(super) broker: Broker<'a>,
    /// A client that no rule for clients refuses. Its tokens are meant for `shop`.
    pub(super) neutral: Shop<'a>,
    pub(super) hook: MockHook,
    channel: &'a CibaChannel,
    partner: Partner,
    tokens: Reply,
    neutral_tokens: Reply,
    code: String,
    device_code: String,
    auth_req_id: String,
    sso: Agent,
    account: Agent,
    /// A browser, and the URL of the page that it shows.
    console: (Agent, String),
    action: (Agent, String),
    proxied: ProxiedBrowser,
    link: String,
    api_key: String,
    /// The subject token and the actor token of a delegation, on a server that has that feature.
    delegation: Option<[String; 2]>,
}

impl<'a> Site<'a> {
    /// Delegation needs version 2 of admin permissions, and the legacy exchanges version 1. One site cannot drive both.
    pub(super) async fn open(
        realm: &'a Realm<'a>,
        channel: &'a CibaChannel,
        delegates: bool,
    ) -> Result<Self> {
        let keyraft = realm.keyraft();
        let alice = &person("alice");
        let shop = Shop { realm, client_id: "shop".into(), uuid: "shop".into() };
        let broker = Broker { realm, shop, provider: Provider::start().await? };
        broker.add(ALIAS, json!({})).await?;
        broker.link(alice).await?;
        broker.provider.sign_in_as(provider::person("alice"));
        let shop = &broker.shop;
        let neutral = service(realm, "neutral", &["shop"]).await?;
        let delegation = if delegates {
            realm.change(json!({ "adminPermissionsEnabled": true })).await?;
            agent_access::permit_actors(realm, "client", &["shop"]).await?;
            let asker = Shop::open_with(realm, "asker", json!({ "consentRequired": true })).await?;
            let offered = agents::offer(&asker, alice, "openid delegation:client:shop").await?;
            Some([offered.text("access_token")?.to_owned(), agents::own_token(shop).await?])
        } else {
            let of_provider = format!("/identity-provider/instances/{ALIAS}/management/permissions");
            permit(realm, "/users-management-permissions", "impersonate", shop).await?;
            permit(realm, &of_provider, "token-exchange", shop).await?;
            None
        };
        let attributes = json!({ API_KEYS: "true", "keyraft.identity-assertions": RULE });
        put(realm, "/clients/shop", json!({ "attributes": attributes })).await?;
        let open = json!({ "policyEnforcementMode": "PERMISSIVE", "resources": [{ "name": "page" }] });
        realm.client("resources", json!({ "authorizationSettings": open })).await?;
        crate::oidc::forward_auth::protect(realm, "proxied", json!({})).await?;

        let browser = async |url: String| {
            let mut agent = Agent::new(keyraft);
            let page = agent.open(&url).await?;
            let page =
                submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;
            anyhow::Ok((agent, page.url.to_string()))
        };
        let (device_code, user_code) = device_grant::begin(shop, &[]).await?;
        device_grant::enter(&mut Agent::new(keyraft), shop, &user_code, alice, "accept").await?;
        let mut proxied = ProxiedBrowser::new(keyraft, realm.name(), "proxied", "https://wiki.example");
        proxied.sign_in("/", alice).await?;
        Ok(Self {
            hook: MockHook::start().await?,
            partner: Partner::trust(shop, &alice.id).await?,
            tokens: shop.sign_in(alice).await?,
            neutral_tokens: neutral.sign_in(alice).await?,
            code: shop.code(&mut Agent::new(keyraft), alice).await?,
            auth_req_id: ciba::approved(shop, channel).await?,
            sso: browser(neutral.authorize(&[])?).await?.0,
            account: browser(neutral.authorize(&[])?).await?.0,
            console: browser(format!("{}/admin/{}/console/", keyraft.url(), realm.name())).await?,
            action: browser(shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?,
            link: sign_in_link::issue(keyraft, &["--realm", realm.name(), "--username=alice"])?,
            api_key: agent_access::create_key(realm, alice, "shop", &[]).await?,
            delegation,
            broker,
            neutral,
            channel,
            device_code,
            proxied,
        })
    }

    /// The paths that this site drives.
    pub(super) fn paths(&self) -> Vec<AdmissionPath> {
        let is_driven =
            |path: &AdmissionPath| (*path == AdmissionPath::Delegation) == self.delegation.is_some();
        AdmissionPath::ALL.into_iter().filter(is_driven).collect()
    }

    /// Makes [`Self::hook`] the realm's login hook.
    pub(super) async fn ask_hook(&self) -> Result<()> {
        let realm = self.broker.realm;
        self.hook.register(realm, "risk", "login").await?;
        realm.change(json!({ "attributes": { "keyraft.login.hook": "risk" } })).await
    }

    /// Uses a path, and returns whether it worked.
    pub(super) async fn admits(&mut self, path: AdmissionPath) -> Result<bool> {
        let realm = self.broker.realm;
        let shop = &self.broker.shop;
        let alice = &person("alice");
        let foreign = self.neutral_tokens.text("access_token")?;
        let is_ok = |reply: Reply| {
            assert!(reply.status < 500, "{path:?}: {reply:?}");
            reply.status == 200
        };
        Ok(match path {
            AdmissionPath::Login => {
                let mut agent = self.broker.agent();
                let mut page = agent.open(&shop.authorize(&[])?).await?;
                if page.form().is_ok_and(|form| form.has("username") && !form.has("password")) {
                    page = submit(&mut agent, &page, &[("username", "alice")]).await?;
                }
                page.status == 200
                    && has_code(
                        &submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)])
                            .await?,
                    )
            }
            AdmissionPath::BrokeredLogin => {
                has_code(&self.broker.sign_in(&mut self.broker.agent(), &[]).await?)
            }
            AdmissionPath::SingleSignOn => has_code(&self.sso.open(&shop.authorize(&[])?).await?),
            AdmissionPath::RequiredAction => {
                self.action.0.open(&self.action.1).await?.form().is_ok_and(|form| form.has("firstName"))
            }
            AdmissionPath::Impersonation => {
                is_ok(admin(realm, Method::POST, "/users/id-alice/impersonation", Value::Null).await?)
            }
            AdmissionPath::CodeGrant => is_ok(shop.redeem(&self.code).await?),
            AdmissionPath::DeviceGrant => is_ok(device_grant::poll(shop, &self.device_code, &[]).await?),
            AdmissionPath::PasswordGrant => is_ok(password_grant(shop, alice, "openid").await?),
            AdmissionPath::ClientCredentials => {
                is_ok(shop.token(&[("grant_type", "client_credentials")]).await?)
            }
            AdmissionPath::CibaRequest => is_ok(ciba::ask(shop, &[]).await?) && self.channel.take().is_ok(),
            AdmissionPath::CibaGrant => is_ok(ciba::poll(shop, &self.auth_req_id).await?),
            AdmissionPath::JwtGrant => is_ok(self.partner.redeem(shop, json!({}), "openid").await?),
            AdmissionPath::Refresh => is_ok(shop.refresh(self.tokens.text("refresh_token")?).await?),
            AdmissionPath::TokenExchange => is_ok(exchange(shop, foreign, &[]).await?),
            AdmissionPath::ImpersonationExchange => {
                is_ok(legacy_exchange::exchange(shop, &[("requested_subject", "alice")]).await?)
            }
            AdmissionPath::ExternalExchange => {
                let provider = &self.broker.provider;
                let token = provider.sign(&json!({ "iss": provider.issuer(), "sub": "alice-upstream", "typ": "ID", "exp": u32::MAX }))?;
                let kind = ("subject_token_type", "urn:ietf:params:oauth:token-type:id_token");
                is_ok(
                    legacy_exchange::exchange(
                        shop,
                        &[("subject_token", &token), ("subject_issuer", ALIAS), kind],
                    )
                    .await?,
                )
            }
            AdmissionPath::Delegation => {
                let [subject, actor] = self.delegation.as_ref().context("the site has no delegation")?;
                is_ok(agents::act(shop, subject, actor, &[]).await?)
            }
            AdmissionPath::IdentityAssertion => {
                is_ok(agents::assertion(shop, self.tokens.text("id_token")?, &[]).await?)
            }
            AdmissionPath::ApiKey => is_ok(exchange(shop, &self.api_key, &[]).await?),
            AdmissionPath::UmaGrant => is_ok(
                shop.token(&[
                    ("grant_type", uma_grant::GRANT),
                    ("audience", "resources"),
                    ("subject_token", foreign),
                ])
                .await?,
            ),
            AdmissionPath::AccessToken => is_ok(shop.userinfo(self.tokens.text("access_token")?).await?),
            AdmissionPath::Audience => {
                is_ok(exchange(&self.neutral, foreign, &[("audience", "shop")]).await?)
            }
            AdmissionPath::ForwardAuth => self.proxied.status().await? == 200,
            // Alice has no admin role, so the page of a signed-in user only offers to sign out.
            AdmissionPath::AdminConsole => {
                self.console.0.open(&self.console.1).await?.body.contains("openid-connect/logout?")
            }
            AdmissionPath::SignInLink => {
                let page = sign_in_link::follow(&mut Agent::new(realm.keyraft()), &self.link).await?;
                page.url.path().ends_with("/home") && page.body.contains("not an administrator")
            }
            AdmissionPath::AccountPages => {
                let page = self.account.open(&format!("{}/account/devices", realm.issuer())).await?;
                page.status == 200 && page.body.contains("<body class=\"account\"")
            }
        })
    }
}
