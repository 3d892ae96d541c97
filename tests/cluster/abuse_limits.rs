//! Abuse limits hold for the cluster as a whole. The scenario of failed logins runs on the nodes of `races`.

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use keyraft_harness::{Mailbox, Nodes, Person};
use serde_json::json;

use super::{retry, shop::Shop, three};

const LIMIT: usize = 5;

/// Parallel guesses at different usernames over three nodes get no more answers than one node would give.
pub(crate) async fn failed_logins_are_counted_across_nodes(nodes: &Nodes) -> Result<()> {
    let attributes = json!({
        "keyraft.abuseLimits.failedLoginsPerAddress": format!("{LIMIT}/1h"),
        "keyraft.abuseLimits.exemptNetworks": "none",
        "keyraft.abuseLimits.sharedNetworks": "none",
    });
    let server = nodes.server(0)?;
    let realm = server.realm("spraying", json!({ "attributes": attributes })).await?;
    let shop = Shop::open(nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;
    let status = async |place: usize, person: &Person| {
        retry(async || {
            let reply = shop.sign_in(place, person, "openid").await?;
            ensure!(reply.status != 503, "{reply:?}");
            Ok(reply.status)
        })
        .await
    };

    let guesses: Vec<_> =
        (0..18).map(|number| Person { name: format!("user{number}"), ..alice.clone() }).collect();
    let statuses =
        try_join_all(guesses.iter().enumerate().map(|(number, who)| status(number % 3, who))).await?;

    // An attempt that ended in 503 may have been counted, so there can be fewer answers than the limit.
    let answered = statuses.iter().filter(|status| **status == 400).count();
    ensure!((1..=LIMIT).contains(&answered), "{statuses:?}");
    ensure!(statuses.iter().all(|status| matches!(status, 400 | 429)), "{statuses:?}");
    for place in 0..3 {
        ensure!(status(place, &alice).await? == 429, "node {place} does not apply the limit");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn event_mail_about_failed_logins_is_limited_across_nodes() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    let server = nodes.server(0)?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "eventsListeners": ["email"], "smtpServer": mailbox.settings() });
    let realm = server.realm("notices", settings).await?;
    let shop = Shop::open(&nodes, &realm, "shop", json!({})).await?;
    let alice = realm.person("alice").await?;

    // A node sends in order, so its email to the other user shows that it has decided about Alice's.
    for place in 0..3 {
        for person in [alice.clone(), realm.person(&format!("user{place}")).await?] {
            shop.sign_in(place, &Person { password: "wrong".into(), ..person }, "openid").await?;
        }
        mailbox.get(place + 1).await?;
    }

    let recipients: Vec<_> = mailbox.all().into_iter().flat_map(|mail| mail.to).collect();
    ensure!(
        recipients == ["alice", "user0", "user1", "user2"].map(|name| format!("{name}@example.com")),
        "{recipients:?}"
    );
    Ok(())
}
