//! Requests that find the password hashing queue full. The threads are paused, so no test needs load.

use std::time::Duration;

use anyhow::{Result, bail};
use futures::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use http::Method;
use keyraft_crypto::{
    Secret,
    password::{HashParameters, Hasher},
};
use keyraft_harness::{Agent, Answer, Mailbox, Realm, eventually, ldap::OpenLdap, ready_if};
use serde_json::{Value, json};

use crate::{
    account::reset_links::request_reset,
    support::{
        server::with_hasher,
        shop::{SECRET, Shop},
    },
};

const MESSAGE: &str = "There are many sign-ins right now.";

/// A realm in which one failed login or one registration reaches every limit.
fn strict() -> Value {
    json!({
        "bruteForceProtected": true, "failureFactor": 1, "registrationAllowed": true, "eventsEnabled": true,
        "attributes": {
            "keyraft.abuseLimits.exemptNetworks": "none", "keyraft.abuseLimits.sharedNetworks": "none",
            "keyraft.abuseLimits.failedLoginsPerAddress": "1/1h",
            "keyraft.abuseLimits.registrationsPerAddress": "1/1h",
        },
    })
}

/// Runs `requests` while the queue is full.
async fn overloaded<T>(hasher: &Hasher, requests: impl Future<Output = Result<T>>) -> Result<T> {
    hasher.limit_waiting(1);
    hasher.set_paused(true);
    let mut other = Box::pin(hasher.hash("another address", HashParameters::default(), Secret::new("x")));
    assert!((&mut other).now_or_never().is_none());
    let answer = requests.await;
    hasher.set_paused(false);
    other.await?;
    answer
}

async fn grant(realm: &Realm<'_>, username: &str, password: &str) -> Result<reqwest::Response> {
    let form = [("grant_type", "password"), ("username", username), ("password", password)];
    let request = realm.keyraft().http().post(realm.endpoint("token")).form(&form);
    Ok(request.basic_auth("shop", Some(SECRET)).send().await?)
}

async fn submit(agent: &mut Agent, page: &Answer, values: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    for (name, value) in values {
        form.fill(name, value);
    }
    agent.send(&form).await
}

#[crate::ci_test]
async fn shed_login_keeps_its_form_and_looks_the_same_for_an_unknown_user() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("shed", strict()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let mut page = agent.open(&shop.authorize(&[])?).await?;

    let mut texts = Vec::<String>::new();
    for name in ["nobody", "alice"] {
        page =
            overloaded(&hasher, submit(&mut agent, &page, &[("username", name), ("password", "x")])).await?;
        assert!(page.status == 503 && page.body.contains(MESSAGE), "{}", page.body);
        texts.push(page.body.split(['<', '>']).step_by(2).collect());
    }

    assert_eq!(texts[0], texts[1]);
    let end = submit(&mut agent, &page, &[("password", &alice.password)]).await?;
    assert!(end.url.as_str().contains("code=") && end.status == 0, "{}", end.body);
    Ok(())
}

#[crate::ci_test]
async fn shed_password_grant_has_retry_after_and_is_no_failed_login() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("shed", strict()).await?;
    Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    for (name, password) in [("alice", alice.password.as_str()), ("alice", "wrong"), ("nobody", "wrong")] {
        let answer = overloaded(&hasher, grant(&realm, name, password)).await?;
        assert_eq!((answer.status().as_u16(), answer.headers()["retry-after"].to_str()?), (503, "2"));
        assert!(!answer.headers().contains_key("connection"), "connections are not scarce");
        assert_eq!(answer.json::<Value>().await?["error"], "temporarily_unavailable");
    }

    assert_eq!(grant(&realm, "alice", &alice.password).await?.status(), 200);
    let logins = realm.path("/events?type=LOGIN");
    eventually(async || ready_if!(keyraft.read(&logins).await? != json!([]), "no LOGIN event")).await?;
    assert_eq!(keyraft.read(&realm.path("/events?type=LOGIN_ERROR")).await?, json!([]));
    assert!(!keyraft.whole_log().contains("internal error"), "{}", keyraft.log());
    Ok(())
}

#[tokio::test]
async fn login_after_an_overflow_is_shed_before_its_attempt_is_reserved() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("early", strict()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    // From now on, a login that gets as far as the abuse limit is answered with 429.
    grant(&realm, "nobody", "wrong").await?;

    overloaded(&hasher, async {
        assert_eq!(grant(&realm, "alice", &alice.password).await?.status(), 429);
        assert!(hasher.hash("overflow", HashParameters::default(), Secret::new("x")).await.is_err());

        assert_eq!(grant(&realm, "alice", &alice.password).await?.status(), 503);
        let page = submit(&mut agent, &page, &[("username", "alice"), ("password", "x")]).await?;
        assert!(page.status == 503 && page.body.contains(r#"value="alice""#), "{}", page.body);
        Ok(())
    })
    .await
}

#[crate::ci_test]
async fn login_whose_client_stops_waiting_is_no_failed_login() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("gone", strict()).await?;
    Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    hasher.set_paused(true);

    // Alice has one attempt, so the second login is queued only once the first has released it.
    for _ in 0..2 {
        let before = hasher.waiting();
        let queued = eventually(async || ready_if!(hasher.waiting() > before, "the login is not queued"));
        tokio::select! {
            answer = grant(&realm, "alice", &alice.password) => bail!("answered without a hash: {answer:?}"),
            result = queued => result?,
        }
    }
    hasher.set_paused(false);

    assert_eq!(grant(&realm, "alice", &alice.password).await?.status(), 200);
    Ok(())
}

#[crate::ci_test]
async fn waiting_and_shed_logins_leave_connections_for_refreshes() -> Result<()> {
    let places = std::thread::available_parallelism()?.get().max(4);
    let (keyraft, hasher) = with_hasher(&[&format!("--http-max-connections={}", 4 * places)]).await?;
    let realm = keyraft.realm("crowd", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;
    // Each client keeps its own connection open, as a browser does.
    let client = |_| reqwest::Client::builder().no_proxy().timeout(Duration::from_secs(30)).build();
    let clients = (0..=5 * places).map(client).collect::<Result<Vec<_>, _>>()?;
    let post = |client: &reqwest::Client, form: &[(&str, &str)]| {
        client.post(realm.endpoint("token")).basic_auth("shop", Some(SECRET)).form(form).send()
    };
    hasher.set_paused(true);

    let login = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let mut logins: FuturesUnordered<_> = clients[1..].iter().map(|client| post(client, &login)).collect();
    while logins.len() > places
        && let Some(answer) = logins.next().await
    {
        let answer = answer?;
        assert_eq!(answer.status(), 503);
        answer.bytes().await?;
    }

    let refresh = [("grant_type", "refresh_token"), ("refresh_token", tokens.text("refresh_token")?)];
    assert_eq!(post(&clients[0], &refresh).await?.status(), 200);
    hasher.set_paused(false);
    while let Some(answer) = logins.next().await {
        assert_eq!(answer?.status(), 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn shed_registration_keeps_its_values_and_does_not_count() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("shed", strict()).await?;
    let url = Shop::open(&realm, "shop").await?.authorize(&[("prompt", "create")])?;
    let password = ("password", "correct horse");
    let register = async |name: &str| {
        let mut agent = Agent::new(&keyraft);
        let email = format!("{name}@example.com");
        let page = agent.open(&url).await?;
        let values = [("username", name), ("email", &email), ("firstName", "A"), ("lastName", "B"), password];
        let page = overloaded(&hasher, submit(&mut agent, &page, &values)).await?;
        anyhow::Ok((agent, page))
    };

    let (mut agent, page) = register("alice").await?;

    assert!(page.status == 503 && page.body.contains(MESSAGE), "{}", page.body);
    assert_eq!(submit(&mut agent, &page, &[password]).await?.status, 0);
    assert_eq!(register("bob").await?.1.status, 429, "a registration beyond the limit needs no hash");
    Ok(())
}

#[crate::ci_test]
async fn shed_password_change_uses_up_neither_its_link_nor_its_form() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    // With a history, the comparison with the old password is the hash that is shed.
    for (name, policy) in [("plain", "length(1)"), ("history", "passwordHistory(2)")] {
        let mailbox = Mailbox::start().await?;
        let settings = json!({ "smtpServer": mailbox.settings(), "resetPasswordAllowed": true, "passwordPolicy": policy });
        let realm = keyraft.realm(name, settings).await?;
        let shop = Shop::open(&realm, "shop").await?;
        realm.person("alice").await?;
        let mut agent = Agent::new(&keyraft);
        let new = [("password-new", "another password")];
        request_reset(&mut agent, &shop, "alice").await?;
        let page = agent.open(&mailbox.get(0).await?.link()?).await?;

        let page = overloaded(&hasher, submit(&mut agent, &page, &new)).await?;

        assert!(page.status == 503 && page.body.contains(MESSAGE), "{}", page.body);
        submit(&mut agent, &page, &new).await?;
        assert_eq!(grant(&realm, "alice", "another password").await?.status(), 200);
    }
    Ok(())
}

#[crate::ci_test]
async fn shed_admin_request_has_retry_after_and_changes_nothing() -> Result<()> {
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("shed", json!({})).await?;
    let user = format!("/users/{}", realm.person("alice").await?.id);
    let before = keyraft.read(&realm.path("/users")).await?;
    let password = json!({ "type": "password", "value": "another password", "temporary": true });

    for (method, path, body) in [
        (Method::POST, "/users", json!({ "username": "bob", "credentials": [password] })),
        (Method::PUT, user.as_str(), json!({ "enabled": false, "credentials": [password] })),
        (Method::PUT, format!("{user}/reset-password").as_str(), password.clone()),
    ] {
        let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
        let request = request.bearer_auth(keyraft.token().await?).json(&body);
        let answer = overloaded(&hasher, async { Ok(request.send().await?) }).await?;
        assert_eq!(answer.status(), 503, "{path}");
        assert_eq!(answer.headers()["retry-after"], "2");
    }

    assert_eq!(keyraft.read(&realm.path("/users")).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn shed_directory_login_reveals_nothing_about_its_password() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&OpenLdap::person_ldif("alice"))?;
    let (keyraft, hasher) = with_hasher(&[]).await?;
    let realm = keyraft.realm("shed", strict()).await?;
    realm.create("/components", ldap.provider(&json!({}))).await?;
    Shop::open(&realm, "shop").await?;

    for password in [OpenLdap::PASSWORD, "wrong"] {
        assert_eq!(overloaded(&hasher, grant(&realm, "alice", password)).await?.status(), 503);
    }

    assert_eq!(grant(&realm, "alice", OpenLdap::PASSWORD).await?.status(), 200);
    Ok(())
}
