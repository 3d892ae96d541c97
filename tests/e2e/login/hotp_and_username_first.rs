//! HOTP and username-first logins.

use anyhow::Result;
use keyraft_harness::{Agent, Answer, Person, Realm, base32, code_at, code_now};
use serde_json::json;

use crate::{
    keyraft,
    login::page::try_password,
    support::{
        flow_builders::{flow, part, step},
        shop::{Shop, parameter},
    },
};

const SECRET: &str = "it is twenty chars..";

/// Returns the HOTP value of a counter (RFC 4226), which equals the TOTP of that time step.
pub(crate) fn code_of(counter: u64) -> String {
    code_at(&base32(SECRET.as_bytes()), counter * 30)
}

/// Creates alice with an HOTP device.
pub(crate) async fn with_counter(realm: &Realm<'_>) -> Result<Person> {
    let data = json!({ "subType": "hotp", "digits": 6, "counter": 0, "period": 30, "algorithm": "HmacSHA1" });
    let password = "alice likes long walks";
    let credentials = json!([
        { "type": "password", "value": password, "temporary": false },
        { "type": "otp", "userLabel": "fob", "secretData": json!({ "value": SECRET }).to_string(),
          "credentialData": data.to_string() },
    ]);
    let alice = realm.person_with("alice", json!({ "credentials": credentials })).await?;
    Ok(Person { password: password.to_owned(), ..alice })
}

/// Returns the status of a direct grant with the OTP of that counter.
pub(crate) async fn by_count(shop: &Shop<'_>, person: &Person, counter: u64) -> Result<u16> {
    let code = code_of(counter);
    let form = [
        ("grant_type", "password"),
        ("username", &person.name),
        ("password", &person.password),
        ("totp", &code),
    ];
    Ok(shop.token(&form).await?.status)
}

#[crate::ci_test]
async fn hotp_is_single_use_in_the_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("counter", json!({ "otpPolicyType": "hotp" })).await?;
    let password = with_counter(&realm).await?.password;
    let shop = Shop::open(&realm, "shop").await?;
    let give = async |agent: &mut Agent, page: &Answer, counter: u64| {
        let mut form = page.form()?;
        form.fill("otp", &code_of(counter));
        agent.send(&form).await
    };

    let mut first = Agent::new(&keyraft);
    let page = first.open(&shop.authorize(&[])?).await?;
    let page = try_password(&mut first, &page, "alice", &password).await?;
    let signed_in = give(&mut first, &page, 0).await?;
    let mut second = Agent::new(&keyraft);
    let page = second.open(&shop.authorize(&[])?).await?;
    let page = try_password(&mut second, &page, "alice", &password).await?;
    let reused = give(&mut second, &page, 0).await?;
    let next = give(&mut second, &reused, 1).await?;

    assert!(parameter(&signed_in.url, "code").is_ok(), "{}", signed_in.url);
    assert!(reused.body.contains("Invalid authenticator code."), "{} {}", reused.url, reused.body);
    assert!(parameter(&next.url, "code").is_ok(), "{}", next.url);
    Ok(())
}

#[crate::ci_test]
async fn hotp_is_single_use_in_the_direct_grant() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("counter", json!({ "otpPolicyType": "hotp" })).await?;
    let alice = with_counter(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ask = |counter| by_count(&shop, &alice, counter);

    assert_eq!([ask(0).await?, ask(0).await?, ask(1).await?, ask(0).await?], [200, 400, 200, 400]);
    Ok(())
}

#[tokio::test]
async fn concurrent_hotps_are_single_use_and_advance_the_counter() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak does not guarantee this
    }
    let realm = keyraft.realm("counter", json!({ "otpPolicyType": "hotp" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = with_counter(&realm).await?;
    let ask = |counter| by_count(&shop, &alice, counter);

    for low in (0..40).step_by(2) {
        let (a, b, c, d) = tokio::try_join!(ask(low), ask(low + 1), ask(low), ask(low + 1))?;

        assert!(matches!((a.max(c), b.min(d), b.max(d)), (400, 200, 400)), "{low}: {a} {b} {c} {d}");
        let shown = keyraft.read(&realm.path(&format!("/users/{}/credentials", alice.id))).await?;
        let fob = shown.as_array().into_iter().flatten().find(|held| held["type"] == "otp");
        let data = fob.and_then(|fob| fob["credentialData"].as_str()).unwrap_or_default();
        assert_eq!(serde_json::from_str::<serde_json::Value>(data)?["counter"], low + 2);
    }
    Ok(())
}

#[crate::ci_test]
async fn username_first_login_shows_two_forms() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = [
        flow("steps", true, vec![step("auth-cookie", "ALTERNATIVE"), part("forms", "ALTERNATIVE")]),
        flow(
            "forms",
            false,
            vec![step("auth-username-form", "REQUIRED"), step("auth-password-form", "REQUIRED")],
        ),
    ];
    let settings = json!({ "authenticationFlows": flows, "browserFlow": "steps" });
    let realm = keyraft.realm("steps", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let name = agent.open(&shop.authorize(&[])?).await?;
    assert!(name.form()?.has("username") && !name.form()?.has("password"), "{}", name.body);
    let mut form = name.form()?;
    form.fill("username", "alice");
    let password = agent.send(&form).await?;
    let mut form = password.form()?;
    assert!(form.has("password"), "{}", password.body);
    form.fill("password", &alice.password);
    let back = agent.send(&form).await?;

    assert!(parameter(&back.url, "code").is_ok(), "{}", back.url);
    // Reauthentication does not ask for the username.
    let again = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
    let mut form = again.form()?;
    assert!(form.has("password"), "{}", again.body);
    form.fill("password", &alice.password);
    assert!(parameter(&agent.send(&form).await?.url, "code").is_ok());
    Ok(())
}

#[crate::ci_test]
async fn unknown_username_gets_the_otp_form_too() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak reveals that the username is unknown
    }
    for requirement in ["REQUIRED", "ALTERNATIVE"] {
        let flows = [
            flow("named", true, vec![step("auth-username-form", "REQUIRED"), part("code", "REQUIRED")]),
            flow("code", false, vec![step("auth-otp-form", requirement)]),
        ];
        let settings = json!({ "authenticationFlows": flows, "browserFlow": "named" });
        let realm = keyraft.realm(&requirement.to_lowercase(), settings).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person_with_otp("alice").await?;
        let mut seen = Vec::new();

        for name in ["alice", "alike"] {
            let mut agent = Agent::new(&keyraft);
            let page = agent.open(&shop.authorize(&[])?).await?;
            let asked = try_password(&mut agent, &page, name, "").await?;
            let wrong = agent.send(&asked.form()?).await?;
            let mut form = wrong.form()?;
            form.fill("otp", &code_now(&alice.otp_secret));
            assert_eq!(parameter(&agent.send(&form).await?.url, "code").is_ok(), name == "alice");
            seen.push([asked, wrong].map(|page| (page.status, page.body.len())));
        }

        assert_eq!(seen[0], seen[1], "{requirement}");
    }
    Ok(())
}
