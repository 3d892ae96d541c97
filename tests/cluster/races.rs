//! Concurrent requests at all nodes: single-use items are used once, and revocations apply everywhere.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::future::{join_all, try_join_all};
use http::Method;
use keyraft_harness::{Agent, Nodes, Person, Realm};
use serde_json::json;

use super::reports;
use super::shop::{Reply, Shop};
use super::{abuse_limits, ran, retry, three};

/// The number of concurrent requests.
const CROWD: usize = 64;

/// The outcomes of concurrent requests.
struct Outcomes {
    good: Vec<Reply>,
    /// Requests without a definite answer: the node died or answered 503.
    unsure: usize,
}

/// Sends concurrent requests to all nodes, and kills `killed` meanwhile.
async fn crowd<F>(nodes: &mut Nodes, killed: Option<usize>, ask: impl Fn(usize) -> F) -> Result<Outcomes>
where
    F: Future<Output = Result<Reply>> + Send + 'static,
{
    let asked: Vec<_> = (0..CROWD).map(|number| tokio::spawn(ask(number % 3))).collect();
    if let Some(killed) = killed {
        tokio::time::sleep(Duration::from_millis(20)).await;
        nodes.kill(killed)?;
    }
    let mut outcomes = Outcomes { good: Vec::new(), unsure: 0 };
    for reply in join_all(asked).await {
        match reply? {
            Ok(reply) if reply.status == 200 => outcomes.good.push(reply),
            Ok(reply) if reply.status == 503 => outcomes.unsure += 1,
            Ok(reply) => ensure!(reply.status == 400, "{reply:?}"),
            Err(error) if killed.is_none() => return Err(error),
            Err(_) => outcomes.unsure += 1,
        }
    }
    Ok(outcomes)
}

/// Checks that at most one request succeeded, and none only if some outcome is unknown.
async fn once(
    outcomes: &Outcomes,
    again: impl AsyncFn(usize) -> Result<Reply>,
    living: &[usize],
) -> Result<()> {
    let good = outcomes.good.len();
    ensure!(
        good == 1 || (good == 0 && outcomes.unsure > 0),
        "{good} were served, {} know nothing",
        outcomes.unsure
    );
    let mut late = 0;
    for place in living {
        let reply = retry(async || {
            let reply = again(*place).await?;
            ensure!(reply.status != 503, "{reply:?}");
            Ok(reply)
        });
        late += usize::from(reply.await?.status == 200);
    }
    ensure!(good + late <= 1, "{good} were served, and {late} later");
    Ok(())
}

/// A refresh token where it may be used once, and a code.
async fn taken_once(nodes: &mut Nodes, kill: bool) -> Result<()> {
    let server = nodes.server(0)?;
    let settings = json!({ "revokeRefreshToken": true, "refreshTokenMaxReuse": 0 });
    let realm = server.realm("once", settings).await?;
    let shop = Arc::new(Shop::open(nodes, &realm, "shop", json!({})).await?);
    let alice = realm.person("alice").await?;
    for what in ["refreshes of one token", "redeems of one code"] {
        let began = Instant::now();
        let is_code = what.ends_with("code");
        let secret = if is_code {
            retry(async || shop.code(0, &mut Agent::new(&server), &alice).await).await?
        } else {
            let signed_in = retry(async || {
                let reply = shop.sign_in(0, &alice, "openid").await?;
                ensure!(reply.status == 200, "{reply:?}");
                Ok(reply)
            });
            signed_in.await?.text("refresh_token")?.to_owned()
        };
        let ask = |place| {
            let shop = Arc::clone(&shop);
            let secret = secret.clone();
            async move {
                if is_code { shop.redeem(place, &secret).await } else { shop.refresh(place, &secret).await }
            }
        };
        // Not the first: the administrator is there.
        let killed = if kill { Some(nodes.leader().await?) } else { None };
        let outcomes = crowd(nodes, killed, ask).await?;
        let living: Vec<_> = (0..3).filter(|place| Some(*place) != killed).collect();
        once(&outcomes, ask, &living).await?;
        if let Some(killed) = killed {
            reports::show_stopped_nodes(nodes).await?;
            nodes.start_again(killed)?;
            nodes.ready(killed).await?;
        } else {
            ensure!(outcomes.good.len() == 1 || outcomes.unsure > 0, "nobody was served");
        }
        let how = if kill { ", the leader killed" } else { "" };
        ran(&format!("{CROWD} parallel {what} over three nodes{how}"), began);
    }
    Ok(())
}

/// Browsers open one pushed request at all nodes, and then all finish with it.
async fn pushed_request_yields_one_code(nodes: &Nodes) -> Result<()> {
    let server = nodes.server(0)?;
    let realm = server.realm("pushed", json!({})).await?;
    let shop = Shop::open(nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let form = [("response_type", "code"), ("redirect_uri", "http://127.0.0.1:9/callback")];
    let pushed = shop.post(0, "ext/par/request", &form).await?;
    let mut logins = Vec::new();
    for place in 0..6 {
        let node = nodes.server(place % 3)?;
        let mut request = shop.request(node.url())?;
        request.query_pairs_mut().append_pair("request_uri", pushed.text("request_uri")?);
        let mut browser = Agent::new(&node);
        let mut form = browser.open(request.as_str()).await?.form()?;
        form.fill("username", &alice.name);
        form.fill("password", &alice.password);
        logins.push(async move { browser.send(&form).await });
    }

    let answers = try_join_all(logins).await?;

    let codes =
        answers.iter().filter(|answer| answer.url.query_pairs().any(|(name, _)| name == "code")).count();
    let is_unsure = answers.iter().any(|answer| answer.status == 503);
    ensure!(codes == 1 || (codes == 0 && is_unsure), "{codes} codes: {answers:?}");
    Ok(())
}

/// Guesses at a limit of five, and as many right passwords as one likes.
async fn guesses(nodes: &Nodes) -> Result<()> {
    let began = Instant::now();
    let server = nodes.server(0)?;
    let limit = json!({
        "bruteForceProtected": true, "failureFactor": 5, "waitIncrementSeconds": 600, "maxFailureWaitSeconds": 900,
        "quickLoginCheckMilliSeconds": 0,
    });
    let realm = server.realm("guesses", limit).await?;
    let shop = Shop::open(nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let guess = |number: usize| Person { password: format!("guess {number}"), ..alice.clone() };
    let guessed: Vec<Person> = (0..200).map(guess).collect();
    let asked = guessed.iter().enumerate().map(|(number, who)| shop.sign_in(number % 3, who, "openid"));
    let answers = try_join_all(asked).await?;
    ensure!(answers.iter().all(|answer| matches!(answer.status, 400 | 503)), "{answers:?}");
    ensure!(answers.iter().any(|answer| answer.status == 400), "some were looked at");
    let status = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.id));
    for place in 0..3 {
        let status = nodes.server(place)?.read(&status).await?;
        ensure!(status["numFailures"] == 5 && status["disabled"] == true, "node {place}: {status}");
        let locked = shop.sign_in(place, &alice, "openid").await?;
        ensure!(locked.status == 400, "the right one is not found either: {locked:?}");
    }
    ran("200 wrong passwords at a limit of 5 over three nodes", began);

    let began = Instant::now();
    let asked = (0..50).map(async |number| {
        retry(async || {
            let reply = shop.sign_in(number % 3, &bob, "openid").await?;
            ensure!(reply.status == 200, "{reply:?}");
            Ok(())
        })
        .await
    });
    try_join_all(asked).await?;
    ran("50 right passwords at a limit of 5 over three nodes", began);
    Ok(())
}

/// Uses a session from eight loops while it ends, and checks that no later request succeeds.
async fn used_until_over(
    shop: &Arc<Shop>,
    first: &Reply,
    end: impl Future<Output = Result<Reply>>,
) -> Result<()> {
    let is_over = Arc::new(AtomicBool::new(false));
    let access = first.text("access_token")?.to_owned();
    let refresh = first.text("refresh_token")?.to_owned();
    let loops: Vec<_> = (0..8_usize)
        .map(|number| {
            let shop = Arc::clone(shop);
            let is_over = Arc::clone(&is_over);
            let access = access.clone();
            let mut refresh = refresh.clone();
            tokio::spawn(async move {
                let mut good = Vec::new();
                for round in 0.. {
                    if is_over.load(Ordering::Relaxed) {
                        break;
                    }
                    let place = (number + round) % 3;
                    let asked = Instant::now();
                    let is_good = if number % 2 == 0 {
                        let reply = shop.post(place, "token/introspect", &[("token", &access)]).await?;
                        reply.body["active"] == true
                    } else {
                        let reply = shop.refresh(place, &refresh).await?;
                        if let Ok(fresh) = reply.text("refresh_token") {
                            fresh.clone_into(&mut refresh);
                        }
                        reply.status == 200
                    };
                    if is_good {
                        good.push(asked);
                    }
                }
                Ok::<_, anyhow::Error>((good, refresh))
            })
        })
        .collect();
    tokio::time::sleep(Duration::from_millis(300)).await;
    let ended = end.await?;
    let answered = Instant::now();
    ensure!(matches!(ended.status, 200 | 204), "{ended:?}");
    tokio::time::sleep(Duration::from_millis(500)).await;
    is_over.store(true, Ordering::Relaxed);
    let mut before = 0;
    for one in join_all(loops).await {
        let (good, refresh) = one??;
        let late = good.iter().filter(|asked| **asked > answered).count();
        ensure!(late == 0, "{late} questions of after the answer were answered well");
        before += good.len();
        for place in 0..3 {
            let reply = shop.refresh(place, &refresh).await?;
            ensure!(matches!(reply.status, 400 | 503), "node {place}: {reply:?}");
        }
    }
    ensure!(before > 0, "nothing was good before the end either");
    Ok(())
}

/// Checks that an acknowledged logout, revocation or disabling applies on all nodes.
async fn over_everywhere(nodes: &Nodes) -> Result<()> {
    let server = nodes.server(0)?;
    let realm = server.realm("over", json!({})).await?;
    let shop = Arc::new(Shop::open(nodes, &realm, "shop", json!({})).await?);
    let alice = realm.person("alice").await?;
    for (endpoint, field, row) in [
        ("logout", "refresh_token", "logout at one node while 8 loops introspect and refresh at all"),
        ("revoke", "token", "revocation at one node racing refreshes at all"),
    ] {
        let began = Instant::now();
        let first = shop.sign_in(0, &alice, "openid").await?;
        let token = first.text("refresh_token")?.to_owned();
        used_until_over(&shop, &first, shop.post(1, endpoint, &[(field, &token)])).await?;
        ran(row, began);
    }
    copied_cookies(nodes, &realm, &shop, &alice).await?;

    let began = Instant::now();
    for place in 0..3 {
        ensure!(shop.sign_in(place, &alice, "openid").await?.status == 200, "node {place} knows the realm");
    }
    retry(async || realm.change(json!({ "enabled": false })).await).await?;
    for place in [1, 2, 0] {
        let reply = retry(async || {
            let reply = shop.sign_in(place, &alice, "openid").await?;
            ensure!(reply.status != 503, "{reply:?}");
            Ok(reply)
        });
        let reply = reply.await?;
        ensure!(reply.status != 200, "node {place}: {reply:?}");
    }
    ran("a realm disabled at one node, used at the others", began);
    Ok(())
}

/// Checks that copied cookies stop working once the user is signed out everywhere.
async fn copied_cookies(nodes: &Nodes, realm: &Realm<'_>, shop: &Shop, alice: &Person) -> Result<()> {
    let began = Instant::now();
    let server = nodes.server(0)?;
    let mut browser = Agent::new(&server);
    shop.code(0, &mut browser, alice).await?;
    let is_sent_back = |answer: &keyraft_harness::Answer| {
        answer.status == 0 && answer.url.query_pairs().any(|(name, _)| name == "code")
    };
    let mut thief = browser.clone();
    let page = shop.request(server.url())?;
    ensure!(is_sent_back(&thief.open(page.as_str()).await?), "the copy is good until she signs out");

    let out = realm.path(&format!("/users/{}/logout", alice.id));
    nodes.server(1)?.admin(Method::POST, &out, None).await?;

    for place in [2, 0, 1] {
        let there = nodes.server(place)?;
        let mut thief = thief.clone();
        let answer = thief.open(shop.request(there.url())?.as_str()).await.context("the login page")?;
        ensure!(!is_sent_back(&answer), "node {place}: {answer:?}");
    }
    ran("a copied cookie jar after sign-out everywhere", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn single_use_and_revocation_hold_under_concurrency_across_nodes() -> Result<()> {
    let Some(mut nodes) = three().await? else { return Ok(()) };
    guesses(&nodes).await?;
    abuse_limits::failed_logins_are_counted_across_nodes(&nodes).await?;
    over_everywhere(&nodes).await?;
    pushed_request_yields_one_code(&nodes).await?;
    super::saml_names::first_logins_get_one_persistent_name(&nodes).await?;
    taken_once(&mut nodes, true).await
}

#[tokio::test(flavor = "multi_thread")]
async fn code_and_refresh_token_are_used_once_across_nodes() -> Result<()> {
    let Some(mut nodes) = three().await? else { return Ok(()) };
    taken_once(&mut nodes, false).await
}
