//! Nodes crash and start while the database is unavailable.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Answer, Condition, Nodes, Person, Wait, code_now, not_yet, ready_if};
use serde_json::{Value, json};

use super::reports;
use super::{
    ran, retry,
    shop::{Reply, Shop},
    skipped,
};

/// The time within which a node must stop answering 503.
const LONG: Duration = Duration::from_mins(1);

/// Checks that all sessions can be refreshed at a node, retrying on 503.
async fn check_sessions_refresh(
    nodes: &Nodes,
    shop: &Shop,
    place: usize,
    kept: &[Reply],
    when: &str,
) -> Result<()> {
    let wait = Wait::within(LONG);
    for tokens in kept {
        let refreshed = wait.until(async || {
            let reply = shop.refresh(place, tokens.text("refresh_token")?).await.map_err(not_yet)?;
            ready_if!(reply.status != 503, "{reply:?}")?;
            ensure!(reply.status == 200, "{reply:?}");
            Ok(())
        });
        refreshed.await.with_context(|| format!("{when}, node {place}:\n{}", nodes.log(place)))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_survive_node_restarts_during_a_database_outage() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("dark", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut kept = Vec::new();
    for place in 0..3 {
        kept.push(shop.sign_in(place, &alice, "openid").await?);
    }
    let leader = nodes.leader().await?;

    // The database and the leader fail together.
    nodes.set_database_condition(Condition::Broken);
    nodes.kill(leader)?;
    for place in [(leader + 1) % 3, (leader + 2) % 3] {
        check_sessions_refresh(&nodes, &shop, place, &kept, "the leader died").await?;
    }
    reports::show_database_away(&nodes, (leader + 1) % 3).await?;
    reports::show_stopped_nodes(&nodes).await?;
    nodes.start_again(leader)?;
    nodes.ready(leader).await?;
    check_sessions_refresh(&nodes, &shop, leader, &kept, "started without a database").await?;
    // The disk cache holds no password hashes, so the password cannot be checked.
    let unsure = shop.sign_in(leader, &alice, "openid").await?;
    ensure!(unsure.status == 503, "what cannot be known is 503, never no: {unsure:?}");
    ran("the leader dies while the database is away", began);

    let began = Instant::now();
    for place in [(leader + 1) % 3, (leader + 2) % 3] {
        nodes.terminate(place).await?;
        nodes.start_again(place)?;
        nodes.ready(place).await?;
        check_sessions_refresh(&nodes, &shop, place, &kept, "started one after the other").await?;
    }
    let unknown = shop.sign_in(leader, &bob, "openid").await?;
    ensure!(unknown.status == 503, "what cannot be known is 503, never no: {unknown:?}");

    nodes.set_database_condition(Condition::Clear);
    let recovered = Wait::within(Duration::from_secs(10)).until(async || {
        let reply = shop.sign_in(leader, &bob, "openid").await?;
        ready_if!(reply.status == 200, "{reply:?}")
    });
    recovered.await.with_context(|| nodes.log(leader))?;
    ran("all nodes started one after the other while the database is away", began);
    Ok(())
}

/// Signs in with a browser at the first node, and returns the browser.
async fn browser_of(nodes: &Nodes, shop: &Shop, person: &Person) -> Result<Agent> {
    let mut browser = Agent::new(&nodes.server(0)?);
    shop.code(0, &mut browser, person).await?;
    Ok(browser)
}

/// Sends an authorization request with a browser's cookies to a node, again while that node has no leader.
async fn authorize(
    nodes: &Nodes,
    shop: &Shop,
    place: usize,
    browser: &Agent,
    more: &str,
) -> Result<(Agent, Answer)> {
    let server = nodes.server(place)?;
    let url = format!("{}{more}", shop.request(server.url())?);
    retry(async || {
        let mut moved = Agent::new(&server);
        for (name, value) in browser.cookies() {
            moved.plant("127.0.0.1", &name, &value);
        }
        let answer = moved.open(&url).await?;
        ensure!(answer.status != 503, "node {place}: 503\n{}", nodes.log(place));
        Ok((moved, answer))
    })
    .await
}

/// Sends a token request to a node, again while that node has no leader.
async fn token(shop: &Shop, place: usize, form: &[(&str, &str)]) -> Result<Reply> {
    retry(async || {
        let reply = shop.token(place, form).await?;
        ensure!(reply.status != 503, "node {place}: {reply:?}");
        Ok(reply)
    })
    .await
}

/// The claims of the access token that single sign-on gives at a node.
async fn single_sign_on(nodes: &Nodes, shop: &Shop, place: usize, browser: &Agent) -> Result<Value> {
    let (_, back) = authorize(nodes, shop, place, browser, "").await?;
    let code = back.url.query_pairs().find(|(name, _)| name == "code");
    let (_, code) = code.with_context(|| format!("node {place}: {} {}", back.url, back.body))?;
    shop.redeem(place, &code).await?.claims()
}

const CLIENT_CREDENTIALS: [(&str, &str); 1] = [("grant_type", "client_credentials")];

/// The time in which a node copies its own changes to its disk, with a margin for busy machines.
const CHANGES_ARE_COPIED: Duration = Duration::from_secs(1);

/// Counts the users in a node's disk cache.
pub(crate) fn cached_users(nodes: &Nodes, place: usize) -> Result<usize> {
    let folders = std::fs::read_dir(nodes.folder(place).join("data/copies"))?.flatten();
    let of_users = folders.filter(|folder| folder.file_name() != "realms");
    Ok(of_users.flat_map(|folder| std::fs::read_dir(folder.path()).into_iter().flatten()).count())
}

/// Waits until a node has finished its scan and has files of that many users.
pub(crate) async fn until_cached(nodes: &Nodes, place: usize, users: usize) -> Result<()> {
    retry(async || {
        let files = cached_users(nodes, place)?;
        ensure!(files >= users, "node {place} has {files} users");
        let metrics = nodes.metrics(place).await?;
        ensure!(metrics.contains("\nkeyraft_disk_cache_complete 1"), "node {place} is still scanning");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_serves_signed_in_users_and_unused_clients_without_the_database() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    // A node that starts later learns of these from its scan, and the others from the log.
    nodes.terminate(2).await?;
    let server = nodes.server(0)?;
    let realm = server.realm("used", json!({})).await?;
    let idle = server.realm("idle", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let mut unused = vec![
        Shop::open(&nodes, &realm, "blog", json!({})).await?,
        Shop::open(&nodes, &idle, "wiki", json!({})).await?,
    ];
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    let alices = browser_of(&nodes, &shop, &alice).await?;
    let bobs = browser_of(&nodes, &shop, &bob).await?;
    nodes.start_again(2)?;
    nodes.ready(2).await?;
    for place in [1, 2] {
        // With the administrator.
        until_cached(&nodes, place, 3).await?;
    }

    // The last changes before the outage, made at a node that stays.
    let other = nodes.server(1)?;
    let late = other.realm("late", json!({})).await?;
    unused.push(Shop::open(&nodes, &late, "chat", json!({})).await?);
    other.admin(Method::PUT, &realm.path(""), Some(json!({ "accessTokenLifespan": 777 }))).await?;
    let path = realm.path(&format!("/users/{}", bob.id));
    let renamed = json!({ "firstName": "Robert", "lastName": "Example", "email": "bob@example.com" });
    other.admin(Method::PUT, &path, Some(renamed)).await?;
    tokio::time::sleep(CHANGES_ARE_COPIED).await;
    nodes.set_database_condition(Condition::Broken);
    // The only node that any user or client has talked to.
    nodes.kill(0)?;

    for (place, restarts) in [(1, false), (2, false), (2, true), (0, true)] {
        if restarts {
            nodes.kill_if_running(place)?;
            nodes.start_again(place)?;
            nodes.ready(place).await?;
        }
        for client in &unused {
            let reply = token(client, place, &CLIENT_CREDENTIALS).await?;
            ensure!(reply.status == 200, "node {place}: {reply:?}");
        }
        let claims = single_sign_on(&nodes, &unused[0], place, &alices).await?;
        ensure!(claims["sub"] == alice.id.as_str(), "{claims}");
        let claims = single_sign_on(&nodes, &shop, place, &bobs).await?;
        let lifespan = claims["exp"].as_i64().zip(claims["iat"].as_i64()).map(|(exp, iat)| exp - iat);
        ensure!(claims["given_name"] == "Robert" && lifespan == Some(777), "{claims}");
    }
    ran("single sign-on and unused clients at every node while the database is away", began);
    Ok(())
}

/// A realm whose browser flow asks for a password at level 1, and at level 2 for an OTP if the user has one.
fn step_up() -> Value {
    let step = |id: &str| json!({ "authenticator": id, "requirement": "REQUIRED" });
    let level = |name: &str| json!({ "authenticator": "conditional-level-of-authentication", "requirement": "REQUIRED", "authenticatorConfig": name });
    let part = |alias: &str, requirement: &str| json!({ "flowAlias": alias, "authenticatorFlow": true, "requirement": requirement });
    let flow = |alias: &str, mut steps: Vec<Value>| {
        for (priority, step) in steps.iter_mut().enumerate() {
            step["priority"] = json!(priority);
        }
        json!({ "alias": alias, "providerId": "basic-flow", "topLevel": alias == "climb", "authenticationExecutions": steps })
    };
    let config = |alias: &str, level: &str| json!({ "alias": alias, "config": { "loa-condition-level": level, "loa-max-age": "3600" } });
    let cookie = json!({ "authenticator": "auth-cookie", "requirement": "ALTERNATIVE" });
    json!({
        "browserFlow": "climb",
        "authenticatorConfig": [config("one", "1"), config("two", "2")],
        "authenticationFlows": [
            flow("climb", vec![cookie, part("levels", "ALTERNATIVE")]),
            flow("levels", vec![part("first", "CONDITIONAL"), part("second", "CONDITIONAL")]),
            flow("first", vec![level("one"), step("auth-username-password-form")]),
            flow("second", vec![level("two"), step("conditional-user-configured"), step("auth-otp-form")]),
        ],
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_disk_cache_bypasses_no_check_during_a_database_outage() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = Nodes::start_behind_proxy(env!("CARGO_BIN_EXE_keyraft"), 3).await? else {
        skipped();
        return Ok(());
    };
    let server = nodes.server(0)?;
    let realm = server.realm("strict", step_up()).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let closed = Shop::open(&nodes, &realm, "closed", json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person("bob").await?;
    let carol = realm.person("carol").await?;
    let alices = browser_of(&nodes, &shop, &alice).await?;
    let bobs = browser_of(&nodes, &shop, &bob).await?;
    let carols = browser_of(&nodes, &shop, &carol).await?;
    let bobs_tokens = shop.sign_in(0, &bob, "openid").await?;
    ensure!(token(&closed, 2, &CLIENT_CREDENTIALS).await?.status == 200);
    until_cached(&nodes, 2, 4).await?;

    // The last node misses these changes, and keeps its files of before.
    nodes.terminate(2).await?;
    for (path, change) in [
        (format!("/users/{}", bob.id), json!({ "enabled": false })),
        (format!("/users/{}", carol.id), json!({ "requiredActions": ["UPDATE_PASSWORD"] })),
        (format!("/clients/{}", closed.uuid), json!({ "enabled": false })),
    ] {
        retry(async || server.admin(Method::PUT, &realm.path(&path), Some(change.clone())).await).await?;
    }
    tokio::time::sleep(CHANGES_ARE_COPIED).await;
    nodes.set_database_condition(Condition::Broken);
    nodes.start_again(2)?;
    nodes.ready(2).await?;

    for place in [2, 1] {
        single_sign_on(&nodes, &shop, place, &alices).await?;
        let reply = token(&closed, place, &CLIENT_CREDENTIALS).await?;
        ensure!(matches!(reply.status, 400 | 401), "a disabled client at node {place}: {reply:?}");
        let refresh =
            [("grant_type", "refresh_token"), ("refresh_token", bobs_tokens.text("refresh_token")?)];
        let reply = token(&shop, place, &refresh).await?;
        ensure!(reply.status == 400, "a disabled user at node {place}: {reply:?}");
        let (_, page) = authorize(&nodes, &shop, place, &bobs, "").await?;
        ensure!(page.status != 0, "a disabled user at node {place}: {}", page.url);
        let (_, page) = authorize(&nodes, &shop, place, &carols, "").await?;
        ensure!(page.form()?.has("password-new"), "a required action at node {place}: {}", page.body);

        // The node knows that Alice has an OTP device, but not its secret.
        let (mut browser, page) = authorize(&nodes, &shop, place, &alices, "&acr_values=2").await?;
        let mut form = page.form()?;
        ensure!(form.has("otp"), "a step-up at node {place}: {}", page.body);
        form.fill("otp", &code_now(&alice.otp_secret));
        let unchecked = browser.send(&form).await?;
        ensure!(unchecked.status == 503, "an OTP at node {place}: {} {}", unchecked.status, unchecked.url);
    }
    reports::show_database_away(&nodes, 2).await?;
    ran("a node with a stale disk cache starts while the database is away", began);
    Ok(())
}
