//! Drives every cell of admission's table over HTTP. A new path or rule does not compile until it is driven here.

mod paths;
mod sources;

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_core::auth::admission::{AdmissionPath, Rule, Treatment};
use keyraft_harness::{CibaChannel, Keyraft, Realm, agent_access::FEATURE};
use serde_json::{Value, json};

use self::paths::Site;
use crate::{
    support::{
        flow_builders::{config, configured, flow, part, step},
        shop::{REDIRECT, SECRET, claims},
    },
    tokens::eligibility::{CHEAP_HASH, add_provider, admin, enable_organization, person, put, with},
};

const USERS: [&str; 2] = ["alice", "service-account-shop"];

/// Imports the client `shop` and [`USERS`]. No flow asks for alice's OTP, so that only admission can.
async fn realm(keyraft: &Keyraft, rule: Option<Rule>) -> Result<Realm<'_>> {
    let name = rule.map_or("control".to_owned(), |rule| format!("{rule:?}").to_lowercase());
    let users = USERS.map(|user| {
        json!({
            "id": person(user).id, "username": user, "enabled": true, "email": format!("{user}@example.com"),
            "firstName": "First", "lastName": "Last", "realmRoles": [format!("default-roles-{name}")],

            "serviceAccountClientId": (user != "alice").then_some("shop"),
            "federationLink": (rule == Some(Rule::Directory)).then_some("directory"),
            "credentials": [{ "type": "password", "value": person(user).password }, crate::login::passkeys::otp()],
        })
    });
    let browser = ["auth-cookie", "identity-provider-redirector", "auth-username-password-form"];
    let direct = ["direct-grant-validate-username", "direct-grant-validate-password"];
    let members = USERS.map(|user| json!({ "username": user, "membershipType": "MANAGED" }));
    let mut settings = json!({
        "passwordPolicy": CHEAP_HASH, "users": users, "accessCodeLifespan": 600,
        "attributes": { "cibaExpiresIn": "600" },
        "bruteForceProtected": true, "failureFactor": 1, "waitIncrementSeconds": 600,
        "organizationsEnabled": true, "organizations": [{ "id": "acme", "name": "acme", "members": members }],
        "browserFlow": "plain", "directGrantFlow": "direct",
        "authenticationFlows": [
            flow("plain", true, browser.map(|id| step(id, "ALTERNATIVE")).into()),
            flow("direct", true, direct.map(|id| step(id, "REQUIRED")).into()),
        ],
        "clients": [{
            "id": "shop", "clientId": "shop", "secret": SECRET, "redirectUris": [REDIRECT],
            "directAccessGrantsEnabled": true, "serviceAccountsEnabled": true,
            "attributes": {
                "standard.token.exchange.enabled": "true", "oidc.ciba.grant.enabled": "true",
                "oauth2.device.authorization.grant.enabled": "true",
            },
        }],
    });
    if rule == Some(Rule::Membership) {
        // The step has no effect until the realm has an organization.
        let organization = configured("organization", "ALTERNATIVE", "members");
        let mut browser = Vec::from(browser.map(|id| step(id, "ALTERNATIVE")));
        browser.splice(2.., [organization.clone(), part("form", "ALTERNATIVE")]);
        settings["organizations"] = json!([]);
        settings["authenticatorConfig"] =
            json!([config("members", json!({ "requiresUserMembership": "true" }))]);
        settings["authenticationFlows"] = json!([
            flow("plain", true, browser),
            flow("form", false, vec![step("auth-username-password-form", "REQUIRED")]),
            flow("direct", true, vec![organization, part("password", "ALTERNATIVE")]),
            flow("password", false, direct.map(|id| step(id, "REQUIRED")).into()),
        ]);
    }
    let realm = keyraft.realm(&name, settings).await?;
    if rule == Some(Rule::Directory) {
        add_provider(&realm, "directory", "UNSYNCED").await?;
    }
    Ok(realm)
}

/// Makes a rule refuse the users at every client under test.
async fn violate(site: &Site<'_>, rule: Rule) -> Result<()> {
    const CLIENTS: [&str; 4] = ["shop", "proxied", "security-admin-console", "account-console"];
    let realm = site.broker.realm;
    let off = json!({ "enabled": false });
    let read = async |path: &str| realm.keyraft().read(&realm.path(path)).await;
    let change_clients = async |names: &[&str], change: Value| {
        for name in names {
            let found = read(&format!("/clients?clientId={name}")).await?;
            put(realm, &format!("/clients/{}", found[0]["id"].as_str().unwrap_or_default()), change.clone())
                .await?;
        }
        anyhow::Ok(())
    };
    let change_users = async |change: Value| {
        for user in USERS {
            put(realm, &format!("/users/{}", person(user).id), change.clone()).await?;
        }
        anyhow::Ok(())
    };
    match rule {
        Rule::Realm => realm.change(off).await,
        Rule::Client => change_clients(&CLIENTS, off).await,
        Rule::User => change_users(off).await,
        Rule::Directory => {
            let mut component = read("/components/directory").await?;
            component["config"]["enabled"] = json!(["false"]);
            put(realm, "/components/directory", component).await
        }
        Rule::Organization => enable_organization(realm, false).await,
        Rule::Provider => {
            let path = "/identity-provider/instances/partner";
            put(realm, path, with(read(path).await?, json!({ "linkOnly": true }))).await?;
            site.broker.configure(json!({ "linkOnly": true })).await
        }
        Rule::RequiredProvider => {
            let config = json!({ "authorizationUrl": "https://required.example/auth" });
            site.broker.add("required", json!({ "config": config })).await?;
            put(realm, "/organizations/acme/sign-in-rules", json!({ "requiredProvider": "required" })).await
        }
        Rule::Lockout => site
            .neutral
            .token(&[("grant_type", "password"), ("username", "alice"), ("password", "guess")])
            .await
            .map(drop),
        Rule::RequiredActions => change_users(json!({ "requiredActions": ["UPDATE_PROFILE"] })).await,
        Rule::ClientAccess => {
            change_clients(&CLIENTS[..2], json!({ "attributes": { "keyraft.access.realm-roles": "buyer" } }))
                .await
        }
        Rule::NotBefore => {
            realm.keyraft().advance(Duration::from_secs(2)).await?;
            let fresh = site.neutral.token(&[("grant_type", "client_credentials")]).await?;
            realm.change(json!({ "notBefore": claims(fresh.text("access_token")?)?["iat"] })).await
        }
        Rule::Level => {
            let attributes = json!({ "acr.loa.map": r#"{"gold":2}"#, "minimum.acr.value": "gold" });
            change_clients(&CLIENTS, json!({ "attributes": attributes })).await
        }
        Rule::Membership => realm.create("/organizations", json!({ "name": "others" })).await.map(drop),
        Rule::LoginHook => {
            site.hook.answer(200, json!({ "allow": false }));
            site.ask_hook().await
        }
        Rule::SecondFactor => {
            change_clients(
                &CLIENTS,
                json!({ "attributes": { "keyraft.second-factor.required": "everybody" } }),
            )
            .await
        }
    }
}

async fn server(channel: &CibaChannel, delegates: bool) -> Result<Keyraft> {
    let option = format!(
        "--spi-ciba-auth-channel-ciba-http-auth-channel-http-authentication-channel-uri={}",
        channel.url()
    );
    let features = if delegates { FEATURE } else { "--features=token-exchange,admin-fine-grained-authz:v1" };
    crate::in_process(&[&option, features]).await
}

#[crate::ci_test]
async fn every_path_treats_every_rule_as_the_table_says() -> Result<()> {
    check_table(false).await
}

#[crate::ci_test]
async fn every_path_of_delegation_treats_every_rule_as_the_table_says() -> Result<()> {
    check_table(true).await
}

async fn check_table(delegates: bool) -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = server(&channel, delegates).await?;
    let mut wrong = Vec::new();
    for rule in [None].into_iter().chain(Rule::ALL.map(Some)) {
        let realm = realm(&keyraft, rule).await?;
        let mut site = Site::open(&realm, &channel, delegates).await?;
        if let Some(rule) = rule {
            violate(&site, rule).await?;
        }
        for path in site.paths() {
            let expected = rule.is_none_or(|rule| matches!(path.treatment(rule), Treatment::Exempt(_)));
            if site.admits(path).await? != expected {
                wrong.push(format!("{rule:?} on {path:?}: admitted = {}", !expected));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    Ok(())
}

#[crate::ci_test]
async fn realm_login_hook_is_asked_once_by_each_login_and_by_no_other_path() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = server(&channel, false).await?;
    let realm = realm(&keyraft, None).await?;
    let mut site = Site::open(&realm, &channel, false).await?;
    site.hook.answer(200, json!({ "allow": true }));
    site.ask_hook().await?;

    for path in site.paths() {
        let before = site.hook.calls().len();
        assert!(site.admits(path).await?, "{path:?}");
        let calls = site.hook.calls().split_off(before);
        let flows: Vec<_> = calls.iter().filter_map(|call| call["data"]["login"]["flow"].as_str()).collect();
        let expected = match path {
            AdmissionPath::Login | AdmissionPath::SingleSignOn | AdmissionPath::RequiredAction => {
                Some("browser")
            }
            AdmissionPath::BrokeredLogin => Some("post-broker-login"),
            AdmissionPath::PasswordGrant => Some("direct-grant"),
            AdmissionPath::CibaGrant => Some("ciba"),
            AdmissionPath::JwtGrant => Some("jwt-grant"),
            AdmissionPath::ImpersonationExchange | AdmissionPath::ExternalExchange => Some("token-exchange"),
            _ => None,
        };
        assert_eq!(flows, expected.as_slice(), "{path:?}");
    }
    Ok(())
}

#[test]
fn cells_that_keycloak_misses_stay_checked() {
    for (path, rule) in [
        (AdmissionPath::JwtGrant, Rule::Provider),
        (AdmissionPath::DeviceGrant, Rule::Lockout),
        (AdmissionPath::ExternalExchange, Rule::RequiredActions),
        (AdmissionPath::CodeGrant, Rule::NotBefore),
        (AdmissionPath::Login, Rule::Level),
    ] {
        assert_eq!(path.treatment(rule), Treatment::Checked, "{rule:?} on {path:?}");
    }
}

#[crate::ci_test]
async fn grants_respect_email_verification_sign_out_and_the_providers_organization() -> Result<()> {
    let channel = CibaChannel::start().await?;
    let keyraft = server(&channel, false).await?;
    let realm = realm(&keyraft, None).await?;
    let mut site = Site::open(&realm, &channel, false).await?;

    realm.change(json!({ "verifyEmail": true })).await?;
    for path in [
        AdmissionPath::CibaGrant,
        AdmissionPath::JwtGrant,
        AdmissionPath::ExternalExchange,
        AdmissionPath::PasswordGrant,
    ] {
        assert!(!site.admits(path).await?, "{path:?} with an unverified address");
    }
    realm.change(json!({ "verifyEmail": false })).await?;
    admin(&realm, Method::POST, "/users/id-alice/logout", Value::Null).await?;
    assert!(!site.admits(AdmissionPath::CibaGrant).await?, "an approval from before the sign-out");

    let owner = json!({ "name": "owner", "enabled": false, "domains": [{ "name": "owner.example" }] });
    let owner = realm.create("/organizations", owner).await?;
    for (alias, path) in [("partner", AdmissionPath::JwtGrant), ("upstream", AdmissionPath::ExternalExchange)]
    {
        assert!(site.admits(path).await?, "{path:?}");
        admin(&realm, Method::POST, &format!("/organizations/{owner}/identity-providers"), json!(alias))
            .await?;
        assert!(!site.admits(path).await?, "{path:?} with a provider of a disabled organization");
    }
    Ok(())
}
