//! The table of causes and paths.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Answer, CibaChannel, Mailbox, Person, ProxiedBrowser, Realm,
    saml::{Message, ServiceProvider},
};
use serde_json::{Value, json};

use super::{
    DIRECTORY, add_provider, admin, begin_action, call, client_access::REALM_ROLES, enable_organization,
    password_grant, person, put, realm, request_reset, submit,
};
use crate::{
    admin::authorization::uma_grant::{GRANT, ask},
    oidc::{
        ciba, device_grant,
        token_exchange::{exchange, service},
    },
    support::{
        jwt_grant_issuer::Partner,
        shop::{Reply, Shop, parameter, reply},
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// The control: every path works.
    Nothing,
    UserDisabled,
    OrganizationDisabled,
    OrganizationsOff,
    ProviderDisabled,
    ProviderDeleted,
    ClientDisabled,
    /// The client admits only users with a role that the user lacks.
    NotAdmitted,
    RealmDisabled,
}

/// The dependency of a path besides the realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Needs {
    UserAndClient,
    User,
    RealmOnly,
}

/// The name of a path, what it depends on, and whether it worked.
type Outcome = (&'static str, Needs, bool);

impl Cause {
    fn is_federated(self) -> bool {
        matches!(self, Self::ProviderDisabled | Self::ProviderDeleted)
    }

    fn closes(self, needs: Needs) -> bool {
        match self {
            Self::Nothing => false,
            Self::RealmDisabled => true,
            Self::ClientDisabled | Self::NotAdmitted => needs == Needs::UserAndClient,
            _ => needs != Needs::RealmOnly,
        }
    }

    async fn apply(self, realm: &Realm<'_>, clients: [&str; 3]) -> Result<()> {
        let off = json!({ "enabled": false });
        let provider = format!("/components/{DIRECTORY}");
        let change_clients = async |change: Value| {
            for uuid in clients {
                put(realm, &format!("/clients/{uuid}"), change.clone()).await?;
            }
            anyhow::Ok(())
        };
        match self {
            Self::Nothing => Ok(()),
            Self::UserDisabled => put(realm, "/users/id-alice", off).await,
            Self::OrganizationDisabled => enable_organization(realm, false).await,
            Self::OrganizationsOff => realm.change(json!({ "organizationsEnabled": false })).await,
            Self::ProviderDisabled => {
                let mut component = realm.keyraft().read(&realm.path(&provider)).await?;
                component["config"]["enabled"] = json!(["false"]);
                put(realm, &provider, component).await
            }
            Self::ProviderDeleted => admin(realm, Method::DELETE, &provider, Value::Null).await.map(drop),
            Self::ClientDisabled => change_clients(off).await,
            Self::NotAdmitted => change_clients(json!({ "attributes": { REALM_ROLES: "buyer" } })).await,
            Self::RealmDisabled => realm.change(off).await,
        }
    }
}

/// The tokens and sessions obtained beforehand. Each browser has its own session, so that a path that ends one cannot
/// hide a fault in another.
struct Held {
    tokens: Reply,
    offline: Reply,
    code: String,
    device_code: String,
    partner: Partner,
    initial_access: Reply,
    account_browser: Agent,
    sso_browser: Agent,
    action: (Agent, Answer),
    actions_link: String,
    /// Federated users get none.
    reset_link: Option<String>,
}

impl Held {
    async fn obtain(shop: &Shop<'_>, alice: &Person, mailbox: &Mailbox, cause: Cause) -> Result<Self> {
        let realm = shop.realm;
        let browser = || Agent::new(shop.realm.keyraft());
        let (device_code, user_code) = device_grant::begin(shop, &[]).await?;
        device_grant::enter(&mut browser(), shop, &user_code, alice, "accept").await?;
        let mut account_browser = browser();
        let mut sso_browser = browser();
        shop.code(&mut account_browser, alice).await?;
        shop.code(&mut sso_browser, alice).await?;
        put(realm, "/users/id-alice/execute-actions-email", json!(["UPDATE_PROFILE"])).await?;
        let actions_link = mailbox.get(0).await?.link()?;
        let mut reset_link = None;
        if !cause.is_federated() {
            request_reset(shop, &alice.name).await?;
            reset_link = Some(mailbox.get(1).await?.link()?);
        }
        Ok(Self {
            tokens: shop.sign_in(alice).await?,
            offline: password_grant(shop, alice, "offline_access").await?,
            code: shop.code(&mut browser(), alice).await?,
            device_code,
            partner: Partner::trust(shop, &alice.id).await?,
            initial_access: admin(realm, Method::POST, "/clients-initial-access", json!({ "count": 1 }))
                .await?,
            account_browser,
            sso_browser,
            action: begin_action(shop, alice, "UPDATE_PROFILE").await?,
            actions_link,
            reset_link,
        })
    }

    async fn use_tokens(&self, shop: &Shop<'_>, api: &Shop<'_>, alice: &Person) -> Result<Vec<Outcome>> {
        let realm = shop.realm;
        let http = shop.realm.keyraft().http();
        let access = self.tokens.text("access_token")?;
        let refresh = self.tokens.text("refresh_token")?;
        let account = http.get(format!("{}/account", realm.issuer())).header("accept", "application/json");
        let register = async |token: &str, name: &str| {
            let request = http.post(format!("{}/clients-registrations/default", realm.issuer()));
            reply(request.bearer_auth(token).json(&json!({ "clientId": name }))).await
        };
        let of_subject = [("grant_type", GRANT), ("audience", "resources"), ("subject_token", access)];
        let replies = [
            ("UMA grant", ask(realm, &format!("bearer={access}&audience=resources")).await?),
            ("UMA subject token", api.token(&of_subject).await?),
            ("password grant", password_grant(shop, alice, "openid").await?),
            ("code grant", shop.redeem(&self.code).await?),
            ("device grant", device_grant::poll(shop, &self.device_code, &[]).await?),
            ("refresh", shop.refresh(refresh).await?),
            ("offline refresh", shop.refresh(self.offline.text("refresh_token")?).await?),
            ("exchange", exchange(api, access, &[]).await?),
            ("JWT grant", self.partner.redeem(shop, json!({}), "openid").await?),
            ("userinfo", shop.userinfo(access).await?),
            ("account API", reply(account.bearer_auth(access)).await?),
            ("admin API", call(realm, access, Method::GET, "/users", Value::Null).await?),
            ("client registration", register(access, "by-user").await?),
        ];
        let mut outcomes = Vec::new();
        for (path, reply) in replies {
            assert!(reply.status < 500, "{path}: {reply:?}");
            outcomes.push((path, Needs::UserAndClient, reply.status < 300));
        }
        let introspected = api.post("token/introspect", &[("token", access)]).await?;
        let impersonated = admin(realm, Method::POST, "/users/id-alice/impersonation", Value::Null).await?;
        let registered = register(self.initial_access.text("token")?, "by-initial-access").await?;
        outcomes.extend([
            ("introspection", Needs::UserAndClient, introspected.body["active"] == true),
            ("impersonation", Needs::User, impersonated.status == 200),
            ("initial access token", Needs::RealmOnly, registered.status == 201),
        ]);
        Ok(outcomes)
    }

    async fn use_browsers(&mut self, shop: &Shop<'_>, alice: &Person) -> Result<Vec<Outcome>> {
        let url = shop.authorize(&[])?;
        let browser = || Agent::new(shop.realm.keyraft());
        let has_code = |answer: Answer| parameter(&answer.url, "code").is_ok();
        let account = self.account_browser.open(&format!("{}/account/devices", shop.realm.issuer())).await?;
        let mut outcomes = vec![
            (
                "account page",
                Needs::User,
                account.status == 200 && account.body.contains("<body class=\"account\""),
            ),
            ("login", Needs::UserAndClient, browser().sign_in(&url, alice).await.is_ok()),
            ("identity cookie", Needs::UserAndClient, has_code(self.sso_browser.open(&url).await?)),
            (
                "required action",
                Needs::UserAndClient,
                has_code(submit(&mut self.action.0, &self.action.1, &[]).await?),
            ),
            ("actions link", Needs::User, browser().open(&self.actions_link).await?.status == 200),
        ];
        if let Some(link) = &self.reset_link {
            let page = browser().open(link).await?;
            outcomes.push(("reset link", Needs::UserAndClient, page.status == 200));
        }
        Ok(outcomes)
    }
}

/// The client that the user signs in to. Its tokens are meant for the client `api`. The UMA grant asks `resources`.
async fn shop<'a>(realm: &'a Realm<'a>) -> Result<Shop<'a>> {
    let open = json!({ "policyEnforcementMode": "PERMISSIVE", "resources": [{ "name": "page" }] });
    let server = json!({ "serviceAccountsEnabled": true, "authorizationServicesEnabled": true, "authorizationSettings": open });
    realm.client("resources", server).await?;
    let shop = service(realm, "shop", &["api"]).await?;
    let grants =
        json!({ "oauth2.device.authorization.grant.enabled": "true", "oidc.ciba.grant.enabled": "true" });
    put(realm, &format!("/clients/{}", shop.uuid), json!({ "attributes": grants })).await?;
    Ok(shop)
}

#[crate::ci_test]
async fn eligibility_is_checked_on_every_path_for_every_cause() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = ciba::server(&channel).await?;
    let alice = person("alice");
    let mut wrong = Vec::new();
    for cause in [
        Cause::Nothing,
        Cause::UserDisabled,
        Cause::OrganizationDisabled,
        Cause::OrganizationsOff,
        Cause::ProviderDisabled,
        Cause::ProviderDeleted,
        Cause::ClientDisabled,
        Cause::NotAdmitted,
        Cause::RealmDisabled,
    ] {
        let mailbox = Mailbox::start().await?;
        let mut user = json!({ "clientRoles": { "realm-management": ["realm-admin"] } });
        if cause.is_federated() {
            user["federationLink"] = json!(DIRECTORY);
        }
        let name = format!("{cause:?}").to_lowercase();
        let mail = json!({ "smtpServer": mailbox.settings() });
        let realm = realm(&keyraft, &name, &[("alice", user)], mail).await?;
        add_provider(&realm, DIRECTORY, "UNSYNCED").await?;
        let api = service(&realm, "api", &[]).await?;
        let shop = shop(&realm).await?;
        let mut held = Held::obtain(&shop, &alice, &mailbox, cause).await?;
        let auth_req_id = ciba::approved(&shop, &channel).await?;

        let provider = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
        let mut saml_browser = Agent::new(&keyraft);
        shop.code(&mut saml_browser, &alice).await?;

        let protected = crate::oidc::forward_auth::protect(&realm, "proxied", json!({})).await?;
        let mut proxied = ProxiedBrowser::new(&keyraft, realm.name(), "proxied", "https://wiki.example");
        proxied.sign_in("/", &alice).await?;

        cause.apply(&realm, [&shop.uuid, &provider.id, &protected]).await?;

        let mut outcomes = held.use_tokens(&shop, &api, &alice).await?;
        outcomes.extend(held.use_browsers(&shop, &alice).await?);
        outcomes.push((
            "CIBA grant",
            Needs::UserAndClient,
            ciba::poll(&shop, &auth_req_id).await?.status == 200,
        ));
        let answer = saml_browser.open(&provider.redirect(&provider.authn_request("", ""), None)?).await?;
        let has_assertion = Message::of(&answer).is_ok_and(|response| response.text("NameID").is_some());
        outcomes.push(("SAML single sign-on", Needs::UserAndClient, has_assertion));
        outcomes.push(("forward authentication", Needs::UserAndClient, proxied.status().await? == 200));
        let unexpected = outcomes.into_iter().filter(|(_, needs, worked)| *worked == cause.closes(*needs));
        wrong.extend(unexpected.map(|(path, _, worked)| format!("{cause:?}, {path}: worked = {worked}")));
        if cause == Cause::RealmDisabled {
            let token = held.tokens.text("access_token")?;
            let on = json!({ "enabled": true });
            assert_eq!(
                call(&realm, token, Method::PUT, "", on.clone()).await?.status,
                401,
                "its own administrator"
            );
            realm.change(on).await?;
            assert_eq!(shop.userinfo(token).await?.status, 200, "enabled again from master");
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}
