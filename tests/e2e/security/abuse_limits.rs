//! Limits on failed logins, registrations and email.
//!
//! All requests come from loopback. Other IP addresses appear only as values of `X-Forwarded-For`.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use http::HeaderMap;
use keyraft_harness::{Agent, Answer, Keyraft, Mailbox, Realm, code_now, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    account::reset_links::request_reset,
    keyraft,
    storage::raft_command_counts::Counted,
    support::{
        flow_builders::{flow, step},
        shop::{SECRET, Shop, reply},
    },
};

const COMMANDS: &str = "keyraft_session_commands_total";
/// Makes the limits apply to loopback.
const NO_EXEMPTIONS: [(&str, &str); 2] = [("exemptNetworks", "none"), ("sharedNetworks", "none")];

/// A realm representation with these abuse limit attributes and no others.
fn limits(settings: &[(&str, &str)]) -> Value {
    let attributes =
        settings.iter().map(|(name, value)| (format!("keyraft.abuseLimits.{name}"), json!(value)));
    json!({ "attributes": attributes.collect::<serde_json::Map<_, _>>() })
}

fn on_loopback(name: &str, rate: &str) -> Value {
    limits(&[NO_EXEMPTIONS[0], NO_EXEMPTIONS[1], (name, rate)])
}

/// A realm with the client `shop`, as seen from one IP address.
#[derive(Clone, Copy)]
struct Caller<'a> {
    realm: &'a Realm<'a>,
    shop: &'a Shop<'a>,
    ip: &'a str,
}

impl<'a> Caller<'a> {
    fn new(realm: &'a Realm<'a>, shop: &'a Shop<'a>) -> Self {
        Self { realm, shop, ip: "127.0.0.1" }
    }

    fn at(self, ip: &'a str) -> Self {
        Self { ip, ..self }
    }

    fn browser(self) -> Result<Agent> {
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", self.ip.parse()?);
        Ok(Agent::new(self.realm.keyraft()).with_headers(headers))
    }

    /// The status of a password grant.
    async fn grant(self, username: &str, password: &str, otp: &str) -> Result<u16> {
        let form =
            [("grant_type", "password"), ("username", username), ("password", password), ("totp", otp)];
        let request = self.realm.keyraft().http().post(self.realm.endpoint("token")).form(&form);
        Ok(reply(request.basic_auth("shop", Some(SECRET)).header("x-forwarded-for", self.ip)).await?.status)
    }

    /// Opens the authorization endpoint in a new browser and submits one form after another.
    async fn submit(self, query: &[(&str, &str)], forms: &[&[(&str, &str)]]) -> Result<Answer> {
        let mut browser = self.browser()?;
        let mut page = browser.open(&self.shop.authorize(query)?).await?;
        for fields in forms {
            let mut form = page.form()?;
            for (name, value) in *fields {
                form.fill(name, value);
            }
            page = browser.send(&form).await?;
        }
        Ok(page)
    }

    async fn login(self, username: &str, password: &str) -> Result<Answer> {
        self.submit(&[], &[&[("username", username), ("password", password)]]).await
    }

    async fn register(self, username: &str) -> Result<Answer> {
        let email = format!("{username}@example.com");
        let fields = [
            ("username", username),
            ("password", "correct horse"),
            ("email", &email),
            ("firstName", "New"),
            ("lastName", "User"),
        ];
        self.submit(&[("prompt", "create")], &[&fields]).await
    }

    /// Requests a password reset, and returns the status and the text of the page without its tags.
    async fn reset(self, username: &str) -> Result<(u16, String)> {
        let page = request_reset(&mut self.browser()?, self.shop, username).await?;
        Ok((page.status, page.body.split(['<', '>']).step_by(2).collect()))
    }
}

/// Waits until the realm has stored `count` refusals of an event type, and returns them, the newest first.
async fn refusals(realm: &Realm<'_>, kind: &str, count: usize) -> Result<Vec<Value>> {
    eventually(async || {
        let events = realm.keyraft().read(&realm.path(&format!("/events?type={kind}"))).await?;
        let events = events.as_array().into_iter().flatten();
        let events: Vec<_> = events.filter(|event| event["error"] == "rate_limited").cloned().collect();
        ready_if!(events.len() == count, "expected {count} of {kind}: {events:?}")?;
        Ok(events)
    })
    .await
}

/// The scenarios share one server, because it needs settings of its own.
#[crate::ci_test]
async fn abuse_limits_apply_per_forwarded_ip_address() -> Result<()> {
    let proxy = [("KC_PROXY_HEADERS", "xforwarded"), ("KC_PROXY_TRUSTED_ADDRESSES", "127.0.0.0/8,::1")];
    let server = Counted::start_with(&proxy).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "sslRequired": "none", "eventsEnabled": true, "smtpServer": mailbox.settings(),
        "resetPasswordAllowed": true, "registrationAllowed": true,
    });
    let realm = server.keyraft.realm("limited", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let caller = Caller::new(&realm, &shop);

    check_default_mail_limits(caller, &mailbox).await?;
    check_reset_requests_per_address(caller, &mailbox).await?;
    check_verification_mails(caller, &mailbox).await?;
    check_registrations(caller).await?;
    check_failed_logins(caller, &server).await?;
    check_address_grouping(caller).await
}

async fn check_default_mail_limits(caller: Caller<'_>, mailbox: &Mailbox) -> Result<()> {
    caller.realm.person("victim").await?;
    let usual = caller.at("192.0.2.1").reset("unknown").await?;

    for (round, ip) in ["192.0.2.1", "192.0.2.2"].into_iter().enumerate() {
        for number in 0..5 {
            ensure!(caller.at(ip).reset("victim").await? == usual);
            mailbox.get(5 * round + number).await?;
        }
        ensure!(caller.at(ip).reset("victim").await? == usual, "the response reveals the limit");
        let events = refusals(caller.realm, "SEND_RESET_PASSWORD_ERROR", round + 1).await?;
        ensure!(events[0]["details"]["limit"] == "mailsPerUserAndAddress" && events[0]["ipAddress"] == ip);
    }
    // The per-user limit also holds behind a proxy that hides the clients.
    ensure!(caller.at("10.0.0.1").reset("victim").await? == usual);
    let events = refusals(caller.realm, "SEND_RESET_PASSWORD_ERROR", 3).await?;
    ensure!(events[0]["details"]["limit"] == "mailsPerUser" && mailbox.all().len() == 10, "{events:?}");
    let page = caller.browser()?.open(&mailbox.get(9).await?.link()?).await?;
    ensure!(page.form()?.has("password-new"), "a user who is refused has no valid link");

    caller.reset("victim").await?;
    mailbox.get(10).await.map(drop)
}

async fn check_reset_requests_per_address(caller: Caller<'_>, mailbox: &Mailbox) -> Result<()> {
    caller.realm.change(limits(&[("mailsPerAddress", "2/1h")])).await?;
    caller.realm.person("forgetful").await?;
    let sent = mailbox.all().len();
    let limited = caller.at("192.0.2.3");

    // Unknown usernames count, or the counter would reveal which ones exist.
    let usual = limited.reset("unknown").await?;
    ensure!(limited.reset("unknown").await? == usual && limited.reset("forgetful").await? == usual);
    let events = refusals(caller.realm, "SEND_RESET_PASSWORD_ERROR", 4).await?;
    ensure!(events[0]["details"]["limit"] == "mailsPerAddress" && mailbox.all().len() == sent, "{events:?}");

    caller.at("192.0.2.4").reset("forgetful").await?;
    mailbox.get(sent).await.map(drop)
}

async fn check_verification_mails(caller: Caller<'_>, mailbox: &Mailbox) -> Result<()> {
    caller.realm.change(limits(&[("mailsPerAddress", "1/1h"), ("mailsPerUser", "2/1h")])).await?;
    let unverified = json!({ "emailVerified": false, "requiredActions": ["VERIFY_EMAIL"] });
    let user = caller.realm.person_with("unverified", unverified).await?;
    let sent = mailbox.all().len();

    for (ip, status) in [("192.0.2.5", 200), ("192.0.2.5", 429), ("192.0.2.6", 200), ("192.0.2.7", 429)] {
        let page = caller.at(ip).login(&user.name, &user.password).await?;
        ensure!(page.status == status, "{ip}: {} {}", page.status, page.body);
    }
    ensure!(mailbox.all().len() == sent + 2);
    refusals(caller.realm, "SEND_VERIFY_EMAIL_ERROR", 2).await.map(drop)
}

async fn check_registrations(caller: Caller<'_>) -> Result<()> {
    caller.realm.change(limits(&[("registrationsPerAddress", "1/1h")])).await?;
    let limited = caller.at("192.0.2.8");

    ensure!(limited.register("").await?.status == 200, "an invalid form is shown again, and does not count");
    ensure!(limited.register("first").await?.status == 0);
    let page = limited.register("second").await?;
    ensure!(page.status == 429 && page.body.contains("Too many attempts."), "{} {}", page.status, page.body);
    ensure!(caller.at("192.0.2.9").register("second").await?.status == 0, "the refused account was created");
    refusals(caller.realm, "REGISTER_ERROR", 1).await.map(drop)
}

async fn check_failed_logins(caller: Caller<'_>, server: &Counted) -> Result<()> {
    caller.realm.change(limits(&[("failedLoginsPerAddress", "4/1h")])).await?;
    let alice = caller.realm.person("alice").await?;
    let bob = caller.realm.person_with_otp("bob").await?;
    let office = caller.at("198.51.100.1");

    let before = server.sum(&[COMMANDS]).await?;
    for _ in 0..5 {
        ensure!(office.grant("alice", &alice.password, "").await? == 200);
        ensure!(office.grant("alice", "a stale password", "").await? == 400);
        ensure!(office.grant("bob", &bob.password, "").await? == 400);
    }
    ensure!(server.sum(&[COMMANDS]).await? == before + 6, "expected five sessions and one counted failure");
    ensure!(office.login("unknown", "guess").await?.status == 200);
    ensure!(office.grant("bob", &bob.password, "wrong").await? == 400);
    let password = [("username", "bob"), ("password", bob.password.as_str())];
    ensure!(office.submit(&[], &[&password, &[("otp", "wrong")]]).await?.status == 200);

    let before = server.sum(&[COMMANDS]).await?;
    ensure!(office.grant("unknown", "guess", "").await? == 429);
    ensure!(office.grant("bob", &bob.password, &code_now(&bob.otp_secret)).await? == 429);
    ensure!(office.login("alice", &alice.password).await?.status == 429);
    ensure!(server.sum(&[COMMANDS]).await? == before, "a refused login wrote to the Raft log");
    let metric = r#"keyraft_abuse_limit_refused_total{limit="failedLoginsPerAddress"}"#;
    ensure!(server.sum(&[metric]).await? == 3);
    let events = refusals(caller.realm, "LOGIN_ERROR", 3).await?;
    ensure!(events.iter().all(|event| event["clientId"] == "shop" && event["ipAddress"] == office.ip));
    ensure!(caller.at("198.51.100.2").grant("alice", &alice.password, "").await? == 200);
    Ok(())
}

async fn check_address_grouping(caller: Caller<'_>) -> Result<()> {
    let rate = ("failedLoginsPerAddress", "1/1h");
    caller.realm.change(limits(&[rate])).await?;
    for (first, second, status) in [
        ("2001:db8:0:1::1", "2001:db8:0:1:ffff::2", 429),
        ("2001:db8:0:2::1", "2001:db8:0:3::1", 400),
        ("::ffff:203.0.113.1", "203.0.113.1", 429),
        ("::ffff:203.0.113.2", "::ffff:203.0.113.3", 400),
        ("127.0.0.1", "127.0.0.1", 400),
        ("10.0.0.1", "10.0.0.1", 400),
    ] {
        ensure!(caller.at(first).grant("unknown", "first guess", "").await? == 400, "{first}");
        ensure!(
            caller.at(second).grant("unknown", "second guess", "").await? == status,
            "{first}, then {second}"
        );
    }

    for relief in [("exemptNetworks", "2001:db8::/32, 203.0.113.0/24"), ("sharedNetworks", "203.0.113.1")] {
        caller.realm.change(limits(&[rate, relief])).await?;
        ensure!(caller.at("203.0.113.1").grant("unknown", "third guess", "").await? == 400, "{relief:?}");
    }
    caller.realm.change(limits(&[("failedLoginsPerAddress", "off")])).await?;
    ensure!(caller.at("203.0.113.1").grant("unknown", "fourth guess", "").await? == 400);
    Ok(())
}

#[crate::ci_test]
async fn abuse_limit_holds_for_parallel_guesses_and_recovers_after_its_window() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("parallel", on_loopback("failedLoginsPerAddress", "3/1h")).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let caller = Caller::new(&realm, &shop);

    let guesses: Vec<_> = (0..10).map(|number| format!("guess {number}")).collect();
    let mut statuses = try_join_all(guesses.iter().map(|guess| caller.grant("alice", guess, ""))).await?;
    statuses.sort_unstable();
    assert_eq!(statuses, [400, 400, 400, 429, 429, 429, 429, 429, 429, 429]);

    // With one more slot, only the three guesses that were answered can be repeated for free.
    realm.change(on_loopback("failedLoginsPerAddress", "4/1h")).await?;
    let mut answered = 0;
    for guess in &guesses {
        answered += usize::from(caller.grant("alice", guess, "").await? == 400);
    }
    assert!(answered <= 4, "{answered}");

    realm.change(on_loopback("failedLoginsPerAddress", "1/60s")).await?;
    assert_eq!(caller.grant("alice", "guess", "").await?, 400);
    keyraft.advance(Duration::from_secs(61)).await?;
    assert_eq!(caller.grant("alice", &alice.password, "").await?, 200);
    Ok(())
}

#[tokio::test]
async fn abuse_limit_counts_otps_of_unknown_usernames() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let required = |names: [&str; 2]| Vec::from(names.map(|name| step(name, "REQUIRED")));
    let mut settings = on_loopback("failedLoginsPerAddress", "2/1h");
    (settings["browserFlow"], settings["directGrantFlow"]) = (json!("otp page"), json!("otp grant"));
    settings["authenticationFlows"] = json!([
        flow("otp page", true, required(["auth-username-form", "auth-otp-form"])),
        flow("otp grant", true, required(["direct-grant-validate-username", "direct-grant-validate-otp"])),
    ]);
    let realm = keyraft.realm("otp-only", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let caller = Caller::new(&realm, &shop);

    for expected in [(200, 400), (429, 429)] {
        let page = caller.submit(&[], &[&[("username", "unknown")], &[("otp", "123456")]]).await?;
        assert_eq!((page.status, caller.grant("unknown", "", "123456").await?), expected);
    }
    Ok(())
}

async fn attributes(keyraft: &Keyraft, realm: &Realm<'_>) -> Result<Value> {
    Ok(keyraft.read(&realm.path("")).await?["attributes"].clone())
}

#[crate::ci_test]
async fn abuse_limit_settings_are_validated_and_defaults_are_not_shown() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("settings", json!({})).await?;
    assert!(!attributes(&keyraft, &realm).await?.to_string().contains("abuseLimits"));

    let too_many = ["192.0.2.1"; 101].join(",");
    for (name, value) in [
        ("mailsPerUser", "10"),
        ("mailsPerUser", "0/1m"),
        ("mailsPerUser", "10/2h"),
        ("mailPerUser", "10/5m"),
        ("exemptNetworks", "192.0.2.0/33"),
        ("sharedNetworks", &too_many),
    ] {
        let updated = realm.change(limits(&[(name, value)])).await;
        let created = keyraft.realm("invalid", limits(&[(name, value)])).await.map(drop);
        for result in [updated, created] {
            assert!(result.is_err_and(|error| format!("{error:#}").contains(name)), "{name}={value}");
        }
    }

    realm.change(limits(&[("mailsPerUser", "3/1h"), ("exemptNetworks", "")])).await?;
    assert_eq!(attributes(&keyraft, &realm).await?["keyraft.abuseLimits.mailsPerUser"], "3/1h");
    Ok(())
}

#[crate::ci_test]
async fn wrong_client_secrets_are_limited_without_locking_the_client_out() -> Result<()> {
    let keyraft =
        crate::in_process(&["--proxy-headers=xforwarded", "--proxy-trusted-addresses=127.0.0.0/8"]).await?;
    let settings = crate::tokens::eligibility::with(
        on_loopback("wrongClientSecretsPerAddress", "3/10m"),
        json!({ "sslRequired": "none" }),
    );
    let realm = keyraft.realm("secrets", settings).await?;
    Shop::open_with(&realm, "shop", json!({ "serviceAccountsEnabled": true })).await?;
    let grant = async |ip: &str, secret: &str| {
        let request =
            keyraft.http().post(realm.endpoint("token")).form(&[("grant_type", "client_credentials")]);
        anyhow::Ok(
            reply(request.basic_auth("shop", Some(secret)).header("x-forwarded-for", ip)).await?.status,
        )
    };
    let shared = "192.0.2.1";
    let foreign = "192.0.2.2";
    assert_eq!(grant(shared, SECRET).await?, 200);
    for ip in [shared, foreign] {
        for status in [401, 401, 401, 429] {
            assert_eq!(grant(ip, "guess").await?, status, "{ip}");
        }
    }
    assert_eq!(grant(foreign, SECRET).await?, 429, "a right guess is not confirmed");
    assert_eq!(grant(shared, SECRET).await?, 200);
    assert_eq!(grant("192.0.2.3", SECRET).await?, 200);
    Ok(())
}
