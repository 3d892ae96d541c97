//! Sign-in with Kerberos tickets, which these tests make themselves. `mit` uses a real KDC and `curl`.

mod mit;
mod tickets;

use anyhow::{Context as _, Result, ensure};
use http::{HeaderMap, Method, header};
use keyraft_harness::{Agent, Answer, Realm, base32, code_now, eventually, ldap::OpenLdap, not_yet};
use serde_json::{Value, json};

use self::tickets::Tickets;
use crate::{
    console::Console,
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
    support::shop::{Shop, claims, parameter},
};

const LOGIN_FORM: &str = "kc-form-login";

/// Imported users have no names, so the profile page would follow every login.
async fn without_profile_check(realm: &Realm<'_>) -> Result<()> {
    let path = realm.path("/authentication/required-actions/VERIFY_PROFILE");
    let mut action = realm.keyraft().read(&path).await?;
    action["enabled"] = false.into();
    realm.keyraft().admin(Method::PUT, &path, Some(action)).await.map(drop)
}

/// Adds a `kerberos` provider with these settings, and returns its id.
async fn add_provider(realm: &Realm<'_>, settings: Value) -> Result<String> {
    without_profile_check(realm).await?;
    realm.create("/components", keyraft_harness::kerberos::provider(&settings)).await
}

fn with_header(agent: Agent, authorization: &str) -> Result<Agent> {
    Ok(agent.with_headers(HeaderMap::from_iter([(header::AUTHORIZATION, authorization.parse()?)])))
}

/// Starts a login in a new browser that sends this `Authorization` header.
async fn negotiate(realm: &Realm<'_>, shop: &Shop<'_>, authorization: &str) -> Result<Answer> {
    with_header(Agent::new(realm.keyraft()), authorization)?.open(&shop.authorize(&[])?).await
}

/// The user of a finished login, as the admin API shows them.
async fn signed_in(realm: &Realm<'_>, shop: &Shop<'_>, back: &Answer) -> Result<Value> {
    ensure!(has_code(back), "no code: {} {} {}", back.status, back.url, back.body);
    let token = claims(shop.redeem(&parameter(&back.url, "code")?).await?.text("id_token")?)?;
    realm.keyraft().read(&realm.path(&format!("/users/{}", token["sub"].as_str().context("no sub")?))).await
}

/// Waits for a stored event that has `value` at the JSON `pointer`.
async fn event_with(realm: &Realm<'_>, pointer: &str, value: &str) -> Result<Value> {
    eventually(async || {
        let events = realm.keyraft().read(&realm.path("/events")).await?;
        let mut all = events.as_array().into_iter().flatten();
        let event = all.find(|event| event.pointer(pointer).is_some_and(|found| found == value));
        event.cloned().ok_or_else(|| not_yet(format!("no event with {value} among {events}")))
    })
    .await
}

async fn spnego_requirement(realm: &Realm<'_>) -> Result<Value> {
    let steps = realm.keyraft().read(&realm.path("/authentication/flows/browser/executions")).await?;
    let step = steps.as_array().into_iter().flatten().find(|step| step["providerId"] == "auth-spnego");
    Ok(step.context("no auth-spnego")?["requirement"].clone())
}

#[crate::ci_test]
async fn kerberos_ticket_imports_its_user_and_is_accepted_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = add_provider(&realm, tickets.settings()).await?;
    let header = tickets.header("alice")?;

    let alice = signed_in(&realm, &shop, &negotiate(&realm, &shop, &header).await?).await?;

    assert_eq!([&alice["username"], &alice["email"]], ["alice", "alice@example.test"]);
    assert_eq!((&alice["federationLink"], &alice["emailVerified"]), (&json!(provider), &json!(false)));
    assert_eq!(event_with(&realm, "/type", "LOGIN").await?["details"]["credential_type"], "kerberos");
    assert_page(&negotiate(&realm, &shop, &header).await?, 200, LOGIN_FORM);
    let replay = event_with(&realm, "/details/reason", "the authenticator was used before").await?;
    assert_eq!(replay["error"], "invalid_user_credentials");
    // Nearly the largest token of Windows.
    let large = negotiate(&realm, &shop, &tickets.padded_header("alice", 47_000)?).await?;
    assert_eq!(signed_in(&realm, &shop, &large).await?["id"], alice["id"]);

    let path = realm.path(&format!("/users/{}", alice["id"].as_str().context("no id")?));
    keyraft.admin(Method::PUT, &path, Some(json!({ "enabled": false }))).await?;
    assert_page(&negotiate(&realm, &shop, &tickets.header("alice")?).await?, 400, "disabled");
    event_with(&realm, "/error", "user_disabled").await.map(drop)
}

#[crate::ci_test]
async fn kerberos_principal_never_becomes_another_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("local").await?;
    add_provider(&realm, tickets.settings()).await?;

    for (client, username) in
        [("alice", "alice"), ("alice@FAR.TEST", "alice@far.test"), ("alice/admin", "alice/admin")]
    {
        let back = negotiate(&realm, &shop, &tickets.header(client)?).await?;
        assert_eq!(signed_in(&realm, &shop, &back).await?["username"], username);
    }
    for client in ["local", "ALICE"] {
        assert_page(&negotiate(&realm, &shop, &tickets.header(client)?).await?, 200, LOGIN_FORM);
        let event = event_with(&realm, "/details/username", &format!("{client}@EXAMPLE.TEST")).await?;
        assert_eq!(event["error"], "user_not_found");
    }
    Ok(())
}

#[tokio::test]
async fn browser_without_a_kerberos_ticket_goes_on_to_the_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bob = realm.person("bob").await?;
    assert_eq!(spnego_requirement(&realm).await?, "DISABLED");
    let provider = add_provider(&realm, tickets.settings()).await?;
    assert_eq!(spnego_requirement(&realm).await?, "ALTERNATIVE");

    let challenge = keyraft.http().get(shop.authorize(&[])?).send().await?;
    assert_eq!(challenge.status(), 401);
    assert_eq!(challenge.headers()[header::WWW_AUTHENTICATE], "Negotiate");
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = submit(&mut agent, &page, &[]).await?;
    assert_page(&page, 200, LOGIN_FORM);
    assert!(has_code(&submit(&mut agent, &page, &[("username", "bob"), ("password", &bob.password)]).await?));
    let ntlm = "Negotiate TlRMTVNTUAABAAAA";
    let foreign = Tickets::new()?.header("bob")?;
    for header in [ntlm, &foreign, "Negotiate !", "Negotiate", "Basic Ym9iOng="] {
        assert_page(&negotiate(&realm, &shop, header).await?, 200, LOGIN_FORM);
    }

    keyraft.admin(Method::DELETE, &realm.path(&format!("/components/{provider}")), None).await?;
    assert_eq!(spnego_requirement(&realm).await?, "DISABLED");
    Ok(())
}

#[crate::ci_test]
async fn required_kerberos_step_takes_only_a_ticket_of_the_signed_in_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R spnego")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    add_provider(&realm, tickets.settings()).await?;
    let mut agent = Agent::new(&keyraft);
    let url = shop.authorize(&[("prompt", "login")])?;

    assert_page(&agent.open(&url).await?, 401, "valid Kerberos ticket");
    assert_page(
        &negotiate(&realm, &shop, &Tickets::new()?.header("alice")?).await?,
        401,
        "valid Kerberos ticket",
    );
    for (client, is_accepted) in [("alice", true), ("bob", false), ("alice", true)] {
        agent = with_header(agent, &tickets.header(client)?)?;
        let answer = agent.open(&url).await?;
        assert_eq!((has_code(&answer), answer.status == 401), (is_accepted, !is_accepted), "{client}");
    }
    Ok(())
}

#[crate::ci_test]
async fn kerberos_ticket_skips_neither_a_second_factor_nor_the_first_profile_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let flow = "R spnego, C { R configured, R otp }";
    let realm = realm_with(&keyraft, &[("browserFlow", flow)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut settings = tickets.settings();
    settings["updateProfileFirstLogin"] = "true".into();
    add_provider(&realm, settings).await?;
    let mut agent = with_header(Agent::new(&keyraft), &tickets.header("alice")?)?;

    let page = agent.open(&shop.authorize(&[])?).await?;
    let back = submit(&mut agent, &page, &[("firstName", "Alice"), ("lastName", "Example")]).await?;
    let alice = signed_in(&realm, &shop, &back).await?;
    assert_eq!(alice["firstName"], "Alice");

    let secret = "it is twenty chars..";
    let otp = json!({
        "type": "otp", "secretData": json!({ "value": secret }).to_string(),
        "credentialData": json!({ "subType": "totp", "digits": 6, "counter": 0, "period": 30, "algorithm": "HmacSHA1" })
            .to_string(),
    });
    let path = realm.path(&format!("/users/{}", alice["id"].as_str().context("no id")?));
    keyraft.admin(Method::PUT, &path, Some(json!({ "credentials": [otp] }))).await?;
    let mut agent = with_header(Agent::new(&keyraft), &tickets.header("alice")?)?;
    let page = agent.open(&shop.authorize(&[])?).await?;
    assert!(page.form()?.has("otp"), "{}", page.body);
    let back = submit(&mut agent, &page, &[("otp", &code_now(&base32(secret.as_bytes())))]).await?;
    assert_eq!(signed_in(&realm, &shop, &back).await?["id"], alice["id"]);
    Ok(())
}

#[crate::ci_test]
async fn kerberos_ticket_finds_its_ldap_entry_by_attribute_or_by_username() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut settings = tickets.settings();
    realm.person("local").await?;
    for name in ["alice", "local"] {
        ldap.person(name)?;
    }
    (settings["allowKerberosAuthentication"], settings["krbPrincipalAttribute"]) =
        ("true".into(), "mail".into());
    let provider = realm.create("/components", ldap.provider(&settings)).await?;
    let path = realm.path(&format!("/components/{provider}"));
    let change = |name: &str, value: &str| {
        let kind = "org.keycloak.storage.UserStorageProvider";
        json!({ "providerId": "ldap", "providerType": kind, "config": { name: [value] } })
    };

    for attribute in ["mail", ""] {
        keyraft.admin(Method::PUT, &path, Some(change("krbPrincipalAttribute", attribute))).await?;

        let alice =
            signed_in(&realm, &shop, &negotiate(&realm, &shop, &tickets.header("alice")?).await?).await?;

        assert_eq!([&alice["username"], &alice["federationLink"]], ["alice", provider.as_str()]);
        for client in ["alice@FAR.TEST", "alice/admin", "al*", "local", "unknown"] {
            assert_page(&negotiate(&realm, &shop, &tickets.header(client)?).await?, 200, LOGIN_FORM);
        }
    }
    keyraft.admin(Method::PUT, &path, Some(change("allowKerberosAuthentication", "false"))).await?;
    assert_eq!(spnego_requirement(&realm).await?, "DISABLED");
    Ok(())
}

#[crate::ci_test]
async fn directory_outage_refuses_only_the_kerberos_tickets_that_may_be_its_own() -> Result<()> {
    let Some(mut ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut first = tickets.settings();
    let mut second = tickets.settings();
    (first["allowKerberosAuthentication"], second["priority"]) = ("true".into(), "1".into());
    first["krbPrincipalAttribute"] = "mail".into();
    ldap.person("alice")?;
    realm.create("/components", ldap.provider(&first)).await?;
    add_provider(&realm, second).await?;
    assert!(has_code(&negotiate(&realm, &shop, &tickets.header("bob")?).await?));

    ldap.stop().await?;

    assert!(has_code(&negotiate(&realm, &shop, &tickets.header("bob")?).await?));
    assert_page(
        &negotiate(&realm, &shop, &tickets.header("alice")?).await?,
        503,
        "directory is not answering",
    );
    assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 1);
    Ok(())
}

#[crate::ci_test]
async fn kerberos_ticket_leaves_a_temporary_lockout_in_place() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({ "bruteForceProtected": true, "failureFactor": 1 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    add_provider(&realm, tickets.settings()).await?;
    let alice = signed_in(&realm, &shop, &negotiate(&realm, &shop, &tickets.header("alice")?).await?).await?;
    shop.token(&[("grant_type", "password"), ("username", "alice"), ("password", "wrong")]).await?;

    assert!(has_code(&negotiate(&realm, &shop, &tickets.header("alice")?).await?));

    let path = format!("/attack-detection/brute-force/users/{}", alice["id"].as_str().context("no id")?);
    let failures = keyraft.read(&realm.path(&path)).await?;
    assert_eq!((&failures["numFailures"], &failures["disabled"]), (&json!(1), &json!(true)));
    Ok(())
}

#[crate::ci_test]
async fn console_tests_the_keytab_of_a_kerberos_provider() -> Result<()> {
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    // With the provider, the console's own login would start with the challenge.
    let mut console = Console::of(&realm).await?;
    let page = format!("user-federation/{}", add_provider(&realm, tickets.settings()).await?);
    let test = format!("{page}/test");

    assert!(!console.open(&test).await?.has("#api"), "the admin API has no such test");
    let passed = console.submit(&test, &[]).await?.text();
    console.submit(&page, &[("config/serverPrincipal", "HTTP/other")]).await?;
    let failed = console.submit(&test, &[]).await?.text();

    assert!(passed.contains("Every step succeeded"), "{passed}");
    assert!(failed.contains("no AES key for serverPrincipal"), "{failed}");
    Ok(())
}

#[crate::ci_test]
async fn kerberos_ticket_finds_an_entry_behind_a_referral_only_by_attribute() -> Result<()> {
    let (Some(near), Some(far)) = (OpenLdap::start().await?, OpenLdap::start().await?) else { return Ok(()) };
    let base = OpenLdap::PEOPLE;
    let url = far.url();
    let dn = far.person("alice")?;
    near.apply(&format!(
        "dn: ou=far,{base}\nobjectClass: referral\nobjectClass: extensibleObject\nref: {url}/{dn}\n"
    ))?;
    let keyraft = keyraft().await?;
    let tickets = Tickets::new()?;
    let realm = keyraft.realm("kerberos", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut settings = tickets.settings();
    settings["allowKerberosAuthentication"] = "true".into();
    (settings["referral"], settings["referralUrls"]) = ("follow".into(), url.into());
    let path = format!("/components/{}", realm.create("/components", near.provider(&settings)).await?);

    for (attribute, signs_in) in [("", false), ("mail", true)] {
        settings["krbPrincipalAttribute"] = attribute.into();
        crate::tokens::eligibility::put(&realm, &path, near.provider(&settings)).await?;
        assert_eq!(has_code(&negotiate(&realm, &shop, &tickets.header("alice")?).await?), signs_in);
    }
    Ok(())
}
