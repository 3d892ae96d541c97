//! Read leases: what a request costs on a follower, and that no node accepts a session after its logout was answered.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Nodes, ProxiedBrowser, Setup, Silence, Wait, ready_if, skip_without_proc};
use serde_json::json;

use super::{
    is_healthy, ran, reports,
    shop::{Reply, Shop},
    signed_in, skipped,
};

/// The number of times that a request is repeated to count its cost. Background jobs add a few reads and commands.
const REPEATS: u64 = 40;

/// The time for which a session is presented after its logout, which outlasts any lease.
const PRESENTED: Duration = Duration::from_secs(2);

async fn start(setup: Setup) -> Result<Option<Nodes>> {
    if skip_without_proc() {
        return Ok(None);
    }
    let nodes = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await?;
    if nodes.is_none() {
        skipped();
    }
    Ok(nodes)
}

async fn start_with_links() -> Result<Option<Nodes>> {
    start(Setup { edges: true, silence: Silence::Usual, ..Setup::three() }).await
}

/// The confirmations and commands of one request. Each confirmation and each command costs a follower two round trips.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Cost {
    pub(crate) confirmations: u64,
    commands: u64,
}

const FREE: Cost = Cost { confirmations: 0, commands: 0 };

async fn counter(nodes: &Nodes, place: usize, name: &str) -> Result<u64> {
    let metrics = nodes.metrics(place).await?;
    Ok(reports::gauge(&metrics, name).unwrap_or("0").parse()?)
}

async fn totals(nodes: &Nodes, place: usize) -> Result<Cost> {
    Ok(Cost {
        confirmations: counter(nodes, place, "keyraft_cluster_confirmed_reads_total").await?,
        commands: counter(nodes, place, "keyraft_session_commands_total").await?,
    })
}

/// Returns the cost of a request, in whole numbers.
async fn cost(nodes: &Nodes, place: usize, mut request: impl AsyncFnMut() -> Result<()>) -> Result<Cost> {
    // The first request fills the caches.
    request().await?;

    let before = totals(nodes, place).await?;
    for _ in 0..REPEATS {
        request().await?;
    }
    let after = totals(nodes, place).await?;

    Ok(Cost {
        confirmations: (after.confirmations - before.confirmations) / REPEATS,
        commands: (after.commands - before.commands) / REPEATS,
    })
}

fn accepted(reply: Reply) -> Result<Reply> {
    ensure!(reply.status == 200 && reply.body["active"] != false, "{reply:?}");
    Ok(reply)
}

/// Returns the cost of a refresh without rotation.
pub(crate) async fn refresh_cost(nodes: &Nodes, shop: &Shop, place: usize, token: &str) -> Result<Cost> {
    cost(nodes, place, async || accepted(shop.refresh(place, token).await?).map(drop)).await
}

/// Waits until a node refreshes a session without asking the leader.
pub(crate) async fn until_leased(nodes: &Nodes, shop: &Shop, place: usize, token: &str) -> Result<()> {
    let is_leased = async || {
        let cost = refresh_cost(nodes, shop, place, token).await;
        ready_if!(cost.as_ref().is_ok_and(|cost| *cost == FREE), "a refresh at node {place} costs {cost:?}")
    };
    Wait::timeouts(1).until(is_leased).await
}

/// Presents an ended session to a node for longer than a lease lasts.
async fn is_never_accepted(shop: &Shop, place: usize, token: &str) -> Result<()> {
    let began = Instant::now();
    while began.elapsed() < PRESENTED {
        let reply = shop.refresh(place, token).await?;
        ensure!(matches!(reply.status, 400 | 503), "node {place} accepted an ended session: {reply:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_checks_a_session_without_the_leader() -> Result<()> {
    let Some(nodes) = start(Setup::three()).await? else { return Ok(()) };
    let follower = (nodes.leader().await? + 1) % 3;
    let server = nodes.server(follower)?;
    let realm = server.realm("leased", json!({})).await?;
    let attributes = json!({ "allow.token.introspection.without.audience.check": "true" });
    let shop = Shop::open(&nodes, &realm, "shop", attributes).await?;
    let attributes = json!({ "keyraft.forward-auth.enabled": "true" });
    realm
        .client("wiki", json!({ "redirectUris": ["https://wiki.example/*"], "attributes": attributes }))
        .await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(follower, &alice, "openid").await?;
    let access = tokens.text("access_token")?;
    let mut refresh = tokens.text("refresh_token")?.to_owned();

    until_leased(&nodes, &shop, follower, &refresh).await?;

    let userinfo = format!("{}/realms/{}/protocol/openid-connect/userinfo", server.url(), realm.name());
    let ask = async || {
        Ok(server.http().get(&userinfo).bearer_auth(access).send().await?.error_for_status().map(drop)?)
    };
    assert_eq!(cost(&nodes, follower, ask).await?, FREE, "userinfo");

    let ask =
        async || accepted(shop.post(follower, "token/introspect", &[("token", access)]).await?).map(drop);
    assert_eq!(cost(&nodes, follower, ask).await?, FREE, "introspection");

    let page = shop.request(server.url())?;
    let ask = async || Ok(server.http().get(page.clone()).send().await?.error_for_status().map(drop)?);
    assert_eq!(cost(&nodes, follower, ask).await?, FREE, "the login page");

    let mut proxied = ProxiedBrowser::new(&server, realm.name(), "wiki", "https://wiki.example");
    proxied.sign_in("/", &alice).await?;
    let ask = async || {
        ensure!(proxied.status().await? == 200);
        Ok(())
    };
    assert_eq!(cost(&nodes, follower, ask).await?, FREE, "forward authentication");

    let sign_in = async || {
        let code = shop.code(follower, &mut Agent::new(&server), &alice).await?;
        accepted(shop.redeem(follower, &code).await?).map(drop)
    };
    assert_eq!(
        cost(&nodes, follower, sign_in).await?,
        Cost { confirmations: 0, commands: 2 },
        "a browser login"
    );

    server.admin(Method::PUT, &realm.path(""), Some(json!({ "revokeRefreshToken": true }))).await?;
    let rotate = async || {
        refresh = accepted(shop.refresh(follower, &refresh).await?)?.text("refresh_token")?.to_owned();
        Ok(())
    };
    assert_eq!(cost(&nodes, follower, rotate).await?, Cost { confirmations: 0, commands: 1 }, "a rotation");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn node_without_leases_confirms_once_per_request() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_CLUSTER_READ_LEASES", "false");
    let Some(nodes) = start(setup).await? else { return Ok(()) };
    let follower = (nodes.leader().await? + 1) % 3;
    let server = nodes.server(follower)?;
    let realm = server.realm("confirmed", json!({ "revokeRefreshToken": true })).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut refresh = shop.sign_in(follower, &alice, "openid").await?.text("refresh_token")?.to_owned();

    let rotate = async || {
        refresh = accepted(shop.refresh(follower, &refresh).await?)?.text("refresh_token")?.to_owned();
        Ok(())
    };
    assert_eq!(cost(&nodes, follower, rotate).await?, Cost { confirmations: 1, commands: 1 }, "a rotation");

    let sign_in = async || {
        let code = shop.code(follower, &mut Agent::new(&server), &alice).await?;
        accepted(shop.redeem(follower, &code).await?).map(drop)
    };
    assert_eq!(
        cost(&nodes, follower, sign_in).await?,
        Cost { confirmations: 3, commands: 2 },
        "a browser login"
    );

    let sessions = realm.path(&format!("/users/{}/sessions", alice.id));
    let list = async || server.read(&sessions).await.map(drop);
    assert_eq!(
        cost(&nodes, follower, list).await?,
        Cost { confirmations: 1, commands: 0 },
        "a list of sessions"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn use_is_recorded_after_the_response_unless_the_session_is_near_its_end() -> Result<()> {
    const BACKGROUND: &str = "keyraft_session_background_touches_total";
    let Some(nodes) = start(Setup::three()).await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let follower = (leader + 1) % 3;
    let server = nodes.server(leader)?;
    let mut sessions = Vec::new();
    for (name, idle) in [("near", 60), ("far", 100)] {
        let realm = server.realm(name, json!({ "ssoSessionIdleTimeout": idle })).await?;
        let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
        let alice = realm.person("alice").await?;
        let tokens = shop.sign_in(follower, &alice, "openid").await?;
        sessions.push((shop, tokens, realm.path(&format!("/users/{}/sessions", alice.id))));
    }

    // A use is recorded once a quarter of the idle timeout has passed.
    tokio::time::sleep(Duration::from_secs(26)).await;

    for (expected, (shop, tokens, path)) in (0..).zip(&sessions) {
        accepted(shop.refresh(follower, tokens.text("refresh_token")?).await?)?;
        assert_eq!(counter(&nodes, follower, BACKGROUND).await?, expected, "{path}");

        let is_recorded = async || {
            let session = server.read(path).await?[0].clone();
            let used_after =
                session["lastAccess"].as_i64().unwrap_or(0) - session["start"].as_i64().unwrap_or(0);
            ready_if!(used_after >= 25_000, "{session}")
        };
        Wait::timeouts(1).until(is_recorded).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn logout_waits_for_the_lease_of_a_node_that_is_cut_off() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = start_with_links().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let realm = server.realm("cut", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;

    for fault in ["a follower", "the way to a follower", "the leader"] {
        let leader = nodes.leader().await?;
        let holder = if fault == "the leader" { leader } else { (leader + 1) % 3 };
        let other = (leader + 2) % 3;
        let token = shop.sign_in(other, &alice, "openid").await?.text("refresh_token")?.to_owned();
        until_leased(&nodes, &shop, holder, &token).await?;

        if fault == "the way to a follower" {
            nodes.edges().cut(leader, holder);
        } else {
            nodes.edges().cut_off(holder);
        }
        let log_out = async || {
            let reply = shop.post(other, "logout", &[("refresh_token", &token)]).await?;
            ready_if!(reply.status != 503, "{fault}: {reply:?}")
        };
        Wait::timeouts(1).until(log_out).await?;

        is_never_accepted(&shop, holder, &token).await?;
        reports::show_impaired(&nodes, &[holder]).await?;
        nodes.edges().heal();
        nodes.ready(holder).await?;
        nodes.until(other, "all are well again", is_healthy).await?;
    }

    reports::show_stopped_nodes(&nodes).await?;
    ran("logout while a lease holder is cut off", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_logout_waits_for_the_first() -> Result<()> {
    let Some(mut nodes) = start_with_links().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let realm = server.realm("twice", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;

    for endpoint in ["logout", "revoke"] {
        let leader = nodes.leader().await?;
        let holder = (leader + 1) % 3;
        let other = (leader + 2) % 3;
        let token = shop.sign_in(other, &alice, "openid").await?.text("refresh_token")?.to_owned();
        until_leased(&nodes, &shop, holder, &token).await?;
        let form = [("refresh_token", token.as_str()), ("token", token.as_str())];

        nodes.edges().cut_off(holder);
        let first = shop.post(leader, endpoint, &form);
        let second = async {
            // The first is committed by now, and waits for the lease.
            tokio::time::sleep(Duration::from_millis(200)).await;
            let reply = shop.post(other, endpoint, &form).await?;
            ensure!(reply.status != 503, "{endpoint}: {reply:?}");
            is_never_accepted(&shop, holder, &token).await
        };
        let (first, second) = tokio::join!(first, second);
        ensure!(matches!(first?.status, 200 | 204));
        second?;

        nodes.edges().heal();
        nodes.ready(holder).await?;
        nodes.until(other, "all are well again", is_healthy).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_replay_of_a_refresh_token_waits_for_the_first() -> Result<()> {
    let Some(nodes) = start_with_links().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let holder = (leader + 1) % 3;
    let other = (leader + 2) % 3;
    let server = nodes.server(leader)?;
    let realm = server.realm("replayed", json!({ "revokeRefreshToken": true })).await?;
    let attributes = json!({ "allow.token.introspection.without.audience.check": "true" });
    let shop = Shop::open(&nodes, &realm, "shop", attributes).await?;
    let alice = realm.person("alice").await?;
    let used = shop.sign_in(other, &alice, "openid").await?.text("refresh_token")?.to_owned();
    let current = accepted(shop.refresh(other, &used).await?)?;
    let form = [("token", current.text("access_token")?)];
    let introspect = async || accepted(shop.post(holder, "token/introspect", &form).await?).map(drop);
    let is_leased = async || ready_if!(cost(&nodes, holder, introspect).await? == FREE, "no lease");
    Wait::timeouts(1).until(is_leased).await?;

    nodes.edges().cut_off(holder);
    let first = shop.refresh(leader, &used);
    let second = async {
        // The first has ended the client's session by now, and waits for the lease.
        tokio::time::sleep(Duration::from_millis(200)).await;
        let reply = shop.refresh(other, &used).await?;
        ensure!(reply.status == 400, "{reply:?}");
        ensure!(introspect().await.is_err(), "the holder accepts a token of the ended session");
        Ok(())
    };
    let (first, second) = tokio::join!(first, second);
    ensure!(first?.status == 400);
    second
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_missed_a_step_up_does_not_call_its_token_inactive() -> Result<()> {
    let Some(nodes) = start_with_links().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let holder = (leader + 1) % 3;
    let server = nodes.server(leader)?;
    let realm = server.realm("stepped", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let attributes = json!({
        "keyraft.second-factor.required": "everybody", "allow.token.introspection.without.audience.check": "true",
    });
    let bank = Shop::open(&nodes, &realm, "bank", attributes).await?;

    // The holder knows the session with one factor, and has the bank and the user in memory.
    let mut alice = realm.person("alice").await?;
    let mut browser = Agent::new(&server);
    let tokens = shop.redeem(leader, &shop.code(leader, &mut browser, &alice).await?).await?;
    realm.add_otp(&mut alice).await?;
    bank.post(holder, "token/introspect", &[("token", tokens.text("access_token")?)]).await?;
    until_leased(&nodes, &shop, holder, tokens.text("refresh_token")?).await?;

    nodes.edges().cut_off(holder);
    let stepped_up = bank.redeem(leader, &bank.code(leader, &mut browser, &alice).await?).await?;
    let form = [("token", stepped_up.text("access_token")?)];

    let reply = bank.post(holder, "token/introspect", &form).await?;
    ensure!(reply.status == 503 || reply.body["active"] == true, "{reply:?}");
    accepted(bank.post(leader, "token/introspect", &form).await?).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_deletion_waits_for_the_first() -> Result<()> {
    let Some(nodes) = start_with_links().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let holder = (leader + 1) % 3;
    let admins = [nodes.server(leader)?, nodes.server((leader + 2) % 3)?];
    let realm = admins[0].realm("deleted", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let token = shop.sign_in(leader, &alice, "openid").await?.text("refresh_token")?.to_owned();
    let client = realm.path(&format!("/clients/{}", shop.uuid));
    admins[1].read(&client).await?;
    until_leased(&nodes, &shop, holder, &token).await?;

    nodes.edges().cut_off(holder);
    let first = admins[0].admin(Method::DELETE, &client, None);
    let second = async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        let repeated = admins[1].admin(Method::DELETE, &client, None).await;
        ensure!(repeated.as_ref().is_err_and(|error| error.to_string().contains(": 404")), "{repeated:?}");
        is_never_accepted(&shop, holder, &token).await
    };
    let (first, second) = tokio::join!(first, second);
    first.and(second)
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_follower_does_not_use_its_old_lease() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = start_with_links().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let holder = (leader + 1) % 3;
    let server = nodes.server(leader)?;
    let realm = server.realm("paused", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let token = shop.sign_in(leader, &alice, "openid").await?.text("refresh_token")?.to_owned();
    until_leased(&nodes, &shop, holder, &token).await?;

    // Cut off as well, so that it cannot catch up when it resumes.
    nodes.freeze(holder, true)?;
    nodes.edges().cut_off(holder);
    let reply = shop.post(leader, "logout", &[("refresh_token", &token)]).await?;
    ensure!(reply.status == 204, "{reply:?}");
    nodes.freeze(holder, false)?;
    is_never_accepted(&shop, holder, &token).await?;

    // Only the first logout waits for that node.
    let waits = counter(&nodes, leader, "keyraft_cluster_lease_expiry_waits_total").await?;
    let token = shop.sign_in(leader, &alice, "openid").await?.text("refresh_token")?.to_owned();
    ensure!(shop.post(leader, "logout", &[("refresh_token", &token)]).await?.status == 204);
    assert_eq!((waits, counter(&nodes, leader, "keyraft_cluster_lease_expiry_waits_total").await?), (1, 1));

    reports::show_impaired(&nodes, &[holder]).await?;
    nodes.edges().heal();
    signed_in(&nodes, holder).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("logout while a lease holder is paused", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_lacks_a_new_session_does_not_refuse_it() -> Result<()> {
    let Some(nodes) = start_with_links().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let holder = (leader + 1) % 3;
    let server = nodes.server(leader)?;
    let realm = server.realm("fresh", json!({})).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let known = shop.sign_in(leader, &alice, "openid").await?.text("refresh_token")?.to_owned();
    until_leased(&nodes, &shop, holder, &known).await?;

    nodes.edges().cut_off(holder);
    let unknown = shop.sign_in(leader, &alice, "openid").await?;

    let reply = shop.refresh(holder, unknown.text("refresh_token")?).await?;
    ensure!(reply.status == 503, "{reply:?}");
    Ok(())
}
