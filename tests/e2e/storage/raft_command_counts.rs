//! The number of Raft commands that each protocol step writes. Each one waits for the disks of a quorum.

mod beyond;

use anyhow::Result;
use keyraft_harness::{Agent, Keyraft, code_now, free_port};
use serde_json::json;

use crate::{
    login::{
        hotp_and_username_first::{by_count, code_of, with_counter},
        page::try_password,
    },
    support::shop::{Shop, parameter},
};

/// A server and its metrics endpoint.
pub(crate) struct Counted {
    pub(crate) keyraft: Keyraft,
    metrics: String,
}

impl Counted {
    pub(crate) async fn start() -> Result<Self> {
        Self::start_with(&[]).await
    }

    /// Starts the server with further settings.
    pub(crate) async fn start_with(more: &[(&str, &str)]) -> Result<Self> {
        let port = free_port()?.to_string();
        let settings = [("KC_HTTP_MANAGEMENT_PORT", port.as_str()), ("KC_METRICS_ENABLED", "true")];
        let settings = [&settings[..], more].concat();
        let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
        Ok(Self { keyraft, metrics: format!("http://127.0.0.1:{port}/metrics") })
    }

    /// Returns the sum of these counters.
    pub(crate) async fn sum(&self, series: &[&str]) -> Result<u64> {
        let text = self.metrics().await?;
        let counted = text.lines().filter_map(|line| line.rsplit_once(' '));
        counted.filter(|(name, _)| series.contains(name)).map(|(_, count)| Ok(count.parse::<u64>()?)).sum()
    }

    /// The metrics in their text format.
    pub(crate) async fn metrics(&self) -> Result<String> {
        Ok(self.keyraft.http().get(&self.metrics).send().await?.text().await?)
    }

    async fn commands(&self) -> Result<u64> {
        self.sum(&["keyraft_session_commands_total", "keyraft_change_commands_total"]).await
    }

    /// Runs a step and checks that it writes exactly that many commands.
    pub(crate) async fn writes<T>(
        &self,
        commands: u64,
        what: &str,
        step: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let before = self.commands().await?;
        let came = step.await?;
        assert_eq!(self.commands().await? - before, commands, "{what}");
        Ok(came)
    }
}

#[crate::ci_test]
async fn each_step_is_one_command_and_a_protected_login_two() -> Result<()> {
    let server = Counted::start().await?;
    for (name, is_protected, login) in [("plain", false, 1), ("protected", true, 2)] {
        let settings = json!({ "bruteForceProtected": is_protected, "revokeRefreshToken": true });
        let realm = server.keyraft.realm(name, settings).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        for scope in ["openid", "openid offline_access"] {
            let mut agent = Agent::new(&server.keyraft);
            let request = shop.authorize(&[("scope", scope)])?;
            let form = [
                ("grant_type", "password"),
                ("username", "alice"),
                ("password", &alice.password),
                ("scope", scope),
            ];

            let back = server.writes(login, "login", agent.sign_in(&request, &alice)).await?;
            let tokens = server.writes(1, "code", shop.redeem(&parameter(&back, "code")?)).await?;
            let tokens = server.writes(1, "refresh", shop.refresh(tokens.text("refresh_token")?)).await?;
            assert!(server.writes(0, "introspection", shop.is_active(tokens.text("access_token")?)).await?);
            // A login for offline access leaves the browser without a session.
            let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
            server.writes(1, "single sign-on", shop.code(&mut agent, &alice)).await?;
            let out = format!("{}?id_token_hint={}", realm.endpoint("logout"), tokens.text("id_token")?);
            server.writes(1, "logout", agent.open(&out)).await?;
            let direct = server.writes(login, "password grant", shop.token(&form)).await?;
            assert_eq!(shop.refresh(direct.text("refresh_token")?).await?.status, 200);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn sign_in_command_clears_earlier_failures() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("slip", json!({ "bruteForceProtected": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let count = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    let mut agent = Agent::new(&server.keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = server.writes(2, "wrong", try_password(&mut agent, &page, "alice", "slip")).await?;
    assert_eq!(server.keyraft.read(&count).await?["numFailures"], 1);

    server.writes(2, "right", try_password(&mut agent, &page, "alice", &alice.password)).await?;

    assert_eq!(server.keyraft.read(&count).await?["numFailures"], 0);
    Ok(())
}

#[tokio::test]
async fn a_right_password_that_starts_no_session_leaves_no_attempt_in_flight() -> Result<()> {
    let server = Counted::start().await?;
    // One attempt at a time: a leaked reservation would block the next one and then lock the user out.
    let realm =
        server.keyraft.realm("one", json!({ "bruteForceProtected": true, "failureFactor": 1 })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person_with("bob", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    let mut agent = Agent::new(&server.keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;

    let page =
        server.writes(2, "first factor", try_password(&mut agent, &page, "alice", &alice.password)).await?;
    let code = code_now(&alice.otp_secret);
    let both =
        [("grant_type", "password"), ("username", "alice"), ("password", &alice.password), ("totp", &code)];
    let not_set_up = [("grant_type", "password"), ("username", "bob"), ("password", &bob.password)];
    let refused = server.writes(2, "refused afterwards", shop.token(&not_set_up)).await?;

    assert!(page.form()?.has("otp"), "{}", page.body);
    assert_eq!(shop.token(&both).await?.status, 200);
    assert_eq!(refused.text("error_description")?, "Account is not fully set up");
    Ok(())
}

#[crate::ci_test]
async fn unauthenticated_requests_write_no_command() -> Result<()> {
    let server = Counted::start().await?;
    let realm = server.keyraft.realm("strange", json!({ "bruteForceProtected": true })).await?;
    let public = json!({ "publicClient": true, "serviceAccountsEnabled": false });
    let kiosk = Shop::open_with(&realm, "kiosk", public).await?;
    let alice = realm.person("alice").await?;
    let mut made_up = kiosk.code(&mut Agent::new(&server.keyraft), &alice).await?;
    made_up.replace_range(..8, "00000000");
    let mut agent = Agent::new(&server.keyraft);

    let page = server.writes(0, "login page", agent.open(&kiosk.authorize(&[])?)).await?;
    server.writes(0, "unknown name", try_password(&mut agent, &page, "nobody", "guess")).await?;
    let refused = server.writes(0, "made-up code", kiosk.redeem(&made_up)).await?;

    assert_eq!(refused.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[crate::ci_test]
async fn totp_needs_no_extra_command() -> Result<()> {
    let server = Counted::start().await?;
    for (name, is_protected, login) in [("plain", false, 1), ("protected", true, 2)] {
        let realm = server.keyraft.realm(name, json!({ "bruteForceProtected": is_protected })).await?;
        for (name, asks) in [("alice", false), ("bob", true)] {
            let shop = Shop::open_with(&realm, name, json!({ "consentRequired": asks })).await?;
            let person = realm.person_with_otp(name).await?;
            let mut agent = Agent::new(&server.keyraft);
            let page = agent.open(&shop.authorize(&[])?).await?;
            let mut form = try_password(&mut agent, &page, name, &person.password).await?.form()?;
            form.fill("otp", &code_now(&person.otp_secret));

            let next = server.writes(login, "second factor", agent.send(&form)).await?;

            assert!(if asks { !next.form()?.has("otp") } else { parameter(&next.url, "code").is_ok() });
        }
        let shop = Shop::open(&realm, "shop").await?;
        let carol = realm.person_with_otp("carol").await?;
        let code = code_now(&carol.otp_secret);
        let both = [
            ("grant_type", "password"),
            ("username", "carol"),
            ("password", &carol.password),
            ("totp", &code),
        ];
        assert_eq!(server.writes(login, "both factors", shop.token(&both)).await?.status, 200);
        assert_eq!(shop.token(&both).await?.refusal(), (400, "invalid_grant"));
    }
    Ok(())
}

#[crate::ci_test]
async fn hotp_needs_no_extra_command_and_stays_spent() -> Result<()> {
    let server = Counted::start().await?;
    for (name, is_protected, login) in [("plain", false, 1), ("protected", true, 2)] {
        let realm = server.keyraft.realm(name, json!({ "bruteForceProtected": is_protected })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = with_counter(&realm).await?;
        let mut agent = Agent::new(&server.keyraft);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let mut form = try_password(&mut agent, &page, "alice", &alice.password).await?.form()?;
        form.fill("otp", &code_of(0));

        parameter(&server.writes(login, "second factor", agent.send(&form)).await?.url, "code")?;
        for count in [1, 2, 4] {
            assert_eq!(server.writes(login, "both factors", by_count(&shop, &alice, count)).await?, 200);
        }

        server.keyraft.crash().await?;
        assert_eq!([by_count(&shop, &alice, 4).await?, by_count(&shop, &alice, 5).await?], [400, 200]);
    }
    Ok(())
}
