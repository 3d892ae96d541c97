//! Three nodes over a real PostgreSQL primary and its standby.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Nodes, Replication, Setup, Wait, not_yet, ready_if};
use serde_json::json;

use super::reports;
use super::{all_stay_signed_in, ran, retry, sign_in_everywhere, signed_in, skipped};

/// The time after a promotion within which every node must write again.
const RECOVERY: Duration = Duration::from_secs(10);

/// Takes the primary out of service, promotes the standby, and writes at every node.
async fn fail_over(url: fn(u16, u16) -> String, lose_primary: fn(&Replication) -> Result<()>) -> Result<()> {
    let began = Instant::now();
    let Some(servers) = Replication::start().await? else {
        skipped();
        return Ok(());
    };
    let (primary, standby) = servers.ports();
    let setup = Setup::three().with("KEYRAFT_DB_URL", &url(primary, standby));
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let admins = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let users = "/admin/realms/master/users";
    for (place, admin) in admins.iter().enumerate() {
        admin.admin(Method::POST, users, Some(json!({ "username": format!("before-{place}") }))).await?;
    }
    let tokens = sign_in_everywhere(&nodes).await?;

    lose_primary(&servers)?;
    servers.promote()?;

    let promoted = Instant::now();
    let recovery = Wait::within(RECOVERY);
    for (place, admin) in admins.iter().enumerate() {
        // A node that has written nothing since must not go on reading from the old primary.
        let read = recovery.until(async || {
            let count = admin.read(&format!("{users}/count")).await.map_err(not_yet)?;
            ready_if!(count == json!(4 + place), "it reads old data: {count} users")
        });
        read.await.with_context(|| format!("node {place}:\n{}", nodes.log(place)))?;
        let user = json!({ "username": format!("after-{place}") });
        let written =
            recovery.until(async || match admin.admin(Method::POST, users, Some(user.clone())).await {
                Err(error) if error.to_string().contains(": 503") => Err(not_yet(error)),
                result => result.map(drop),
            });
        written.await.with_context(|| format!("node {place}:\n{}", nodes.log(place)))?;
    }
    let took = promoted.elapsed();
    for (place, admin) in admins.iter().enumerate() {
        all_stay_signed_in(&nodes, place, &tokens).await?;
        ensure!(admin.read(&format!("{users}/count")).await? == 7, "node {place}");
    }
    reports::show_database_back(&nodes).await?;
    ran(&format!("the standby promoted; all nodes wrote after {} ms", took.as_millis()), began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_after_the_primary_crashes() -> Result<()> {
    let url = |primary, standby| {
        let hosts = format!("127.0.0.1:{standby},127.0.0.1:{primary}");
        format!("postgres://postgres@{hosts}/postgres?target_session_attrs=read-write")
    };
    fail_over(url, Replication::crash_primary).await
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_when_the_old_primary_stays_up_read_only() -> Result<()> {
    let url = |primary, standby| {
        let hosts = format!("127.0.0.1:{primary},127.0.0.1:{standby}");
        format!("jdbc:postgresql://{hosts}/postgres?user=postgres&targetServerType=primary")
    };
    fail_over(url, Replication::fence_primary).await
}

/// The procedure of `docs/operate/sites.md`.
#[tokio::test(flavor = "multi_thread")]
async fn standby_region_takes_over_with_the_sessions() -> Result<()> {
    const FIRST_REGION: std::ops::Range<usize> = 0..3;
    const STANDBY_REGION: std::ops::Range<usize> = 3..6;
    let began = Instant::now();
    let Some(servers) = Replication::start().await? else {
        skipped();
        return Ok(());
    };
    let (primary, standby) = servers.ports();
    let url = |port: u16| format!("postgres://postgres@127.0.0.1:{port}/postgres");
    let setup = Setup { spare: 3, ..Setup::three() }.with("KEYRAFT_DB_URL", &url(primary));
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let tokens = sign_in_everywhere(&nodes).await?;
    let ended = signed_in(&nodes, 0).await?;
    nodes.client().sign_out(0, &ended).await?;
    retry(async || {
        ensure!(servers.standby_has("SELECT 1 FROM user_session HAVING count(*) = 4 AND bool_or(ended)")?);
        Ok(())
    })
    .await?;

    for place in FIRST_REGION {
        nodes.kill(place)?;
    }
    servers.crash_primary()?;

    servers.promote()?;
    let promoted = Instant::now();
    for place in STANDBY_REGION {
        nodes.set(place, "KEYRAFT_DB_URL", &url(standby));
        nodes.start_again(place)?;
    }
    nodes.until_said(3, &["reform"]).await?;
    for place in STANDBY_REGION {
        nodes.ready(place).await?;
    }
    let took = promoted.elapsed();

    for place in STANDBY_REGION {
        all_stay_signed_in(&nodes, place, &tokens).await?;
        ensure!(nodes.refresh(place, &ended).await? == Err(400), "node {place}");
    }
    reports::show_database_back(&nodes).await?;

    // The first region returns with its disks, and must not serve beside its successor.
    for place in FIRST_REGION {
        nodes.set(place, "KEYRAFT_DB_URL", &url(standby));
        nodes.start_again(place)?;
    }
    let returned = Instant::now();
    while returned.elapsed() < Duration::from_secs(5) {
        for place in FIRST_REGION {
            let answer = nodes.refresh(place, &tokens[0]).await;
            ensure!(!matches!(answer, Ok(Ok(_))), "node {place} serves:\n{}", nodes.log(place));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    all_stay_signed_in(&nodes, 3, &tokens).await?;
    ran(&format!("the standby region was ready {} ms after the promotion", took.as_millis()), began);
    Ok(())
}
