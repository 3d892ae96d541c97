//! Membership: rolled-back disks, changed addresses, unauthorized peers, and scaling up and down.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Child, Nodes, Setup, skip_without_proc};
use serde_json::Value;

use super::reports;
use super::{all_stay_signed_in, is_healthy, ran, sign_in_everywhere, signed_in, skipped, three};

/// The time limit for a member's new address to be known.
const FOLLOWED: Duration = Duration::from_secs(5);

fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let place = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &place)?;
        } else {
            std::fs::copy(entry.path(), place)?;
        }
    }
    Ok(())
}

fn member<'a>(status: &'a Value, name: &str) -> Option<&'a Value> {
    status["nodes"].as_array().into_iter().flatten().find(|node| node["name"] == name)
}

#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_disk_is_fenced_and_rejoins() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let leader = nodes.leader().await?;
    let place = (leader + 1) % 3;
    let name = nodes.name((leader + 1) % 3).to_owned();
    let older = nodes.folder(place).join("older");
    nodes.kill(place)?;
    copy(&nodes.data(place), &older)?;
    nodes.start_again(place)?;
    nodes.ready(place).await?;
    let tokens = sign_in_everywhere(&nodes).await?;
    let before = nodes.until(leader, "all are well", is_healthy).await?;

    nodes.kill(place)?;
    nodes.wipe(place)?;
    copy(&older, &nodes.data(place))?;
    nodes.start_again(place)?;
    let said = nodes.until_ended(place).await?;

    ensure!(said.contains("rolled back") && said.contains("keyraft cluster join"), "{said}");
    all_stay_signed_in(&nodes, leader, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    nodes.command(place, &["join"])?;
    nodes.start_again(place)?;
    nodes.ready(place).await?;
    let after = nodes.until(leader, "the disk is a new one", is_healthy).await?;
    let id = |status: &Value| member(status, &name).and_then(|node| node["id"].as_u64());
    ensure!(id(&after) > id(&before), "an id is used again: {after:#}");
    all_stay_signed_in(&nodes, place, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("one disk rolled back", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_address_change_is_picked_up() -> Result<()> {
    let began = Instant::now();
    let Some(mut nodes) = three().await? else { return Ok(()) };
    let tokens = sign_in_everywhere(&nodes).await?;
    let leader = nodes.leader().await?;
    let place = (leader + 1) % 3;
    let name = nodes.name((leader + 1) % 3).to_owned();

    nodes.terminate(place).await?;
    let address = nodes.move_to_another_port(place)?;
    nodes.start_again(place)?;
    nodes.alive(place).await?;
    let alive = Instant::now();
    let is_there = |status: &Value| {
        is_healthy(status) && member(status, &name).is_some_and(|node| node["address"] == address.as_str())
    };
    nodes.until(leader, "the new address is known", is_there).await?;
    let followed = alive.elapsed();

    ensure!(followed < FOLLOWED, "followed after {followed:?}");
    nodes.ready(place).await?;
    all_stay_signed_in(&nodes, place, &tokens).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran(&format!("a new address for a node; followed in {} ms", followed.as_millis()), began);
    Ok(())
}

/// Memory that a process holds, in KiB.
fn memory(process: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let line =
        status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("a process holds memory")?;
    Ok(line.trim().trim_end_matches(" kB").trim().parse()?)
}

/// Sends bytes to a node's cluster port and waits until it hangs up; how long that took.
fn send_until_closed(port: u16, bytes: &[u8]) -> Result<Duration> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    let began = Instant::now();
    stream.set_read_timeout(Some(Duration::from_secs(30)))?;
    stream.set_write_timeout(Some(Duration::from_secs(30)))?;
    // It may hang up before it has heard all.
    let _ = stream.write_all(bytes);
    let mut heard = [0; 4_096];
    loop {
        match stream.read(&mut heard) {
            Ok(0) => return Ok(began.elapsed()),
            Ok(_) => {}
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return Err(error.into()),
            Err(_) => return Ok(began.elapsed()),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthorized_peers_are_rejected_with_bounded_memory() -> Result<()> {
    if skip_without_proc() {
        return Ok(());
    }
    let began = Instant::now();
    let setup = Setup { spare: 1, ..Setup::three() };
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let tokens = sign_in_everywhere(&nodes).await?;
    nodes.until(0, "all are well", is_healthy).await?;

    // One whose certificates come from another master key, and one of another cluster.
    for (setting, value) in [
        ("KEYRAFT_MASTER_KEY", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="),
        ("KEYRAFT_CLUSTER_NAME", "another"),
    ] {
        let own = nodes.setting(3, setting);
        nodes.set(3, setting, value);
        nodes.start_again(3)?;
        let until = Instant::now() + Duration::from_secs(6);
        while Instant::now() < until {
            ensure!(!nodes.is_ready(3).await, "{setting}: a stranger is ready");
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        nodes.kill_if_running(3)?;
        let status = nodes.until(0, "nobody was let in", is_healthy).await?;
        ensure!(status["nodes"].as_array().is_some_and(|nodes| nodes.len() == 3), "{status:#}");
        match own {
            Some(own) => nodes.set(3, setting, &own),
            None => nodes.unset(3, setting),
        }
    }
    reports::show_stopped_nodes(&nodes).await?;
    ran("a peer of another CA, and one of another cluster", began);

    let began = Instant::now();
    let port = nodes.cluster_port(0);
    let process = nodes.process(0)?;
    let before = memory(process)?;
    // Noise, the beginning of TLS that promises more than comes, a frame of four gigabytes, and HTTP.
    let noise: Vec<u8> =
        (0..4 << 20_u32).map(|n: u32| n.wrapping_mul(2_654_435_761).to_be_bytes()[0]).collect();
    let tls = [&[0x16, 0x03, 0x01, 0x3f, 0xff][..], &noise[..200]].concat();
    let frame = [&[0xff, 0xff, 0xff, 0xff, 1][..], &[0; 8], &noise[..64 << 10]].concat();
    for bytes in [&noise[..], &tls, &frame, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"] {
        let bytes = bytes.to_vec();
        let shouting: Vec<_> = (0..12)
            .map(|_| {
                let bytes = bytes.clone();
                tokio::task::spawn_blocking(move || send_until_closed(port, &bytes))
            })
            .collect();
        for shouted in shouting {
            let took = shouted.await??;
            ensure!(took < Duration::from_secs(12), "listened to for {took:?}");
        }
    }
    let after = memory(process)?;
    ensure!(after < before + (32 << 10), "from {before} to {after} KiB");
    all_stay_signed_in(&nodes, 0, &tokens).await?;
    nodes.until(1, "nobody noticed", is_healthy).await?;
    reports::show_stopped_nodes(&nodes).await?;
    ran("rogue clients: noise, broken TLS, oversized frames", began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn scaling_to_five_nodes_and_back_fails_no_login() -> Result<()> {
    /// The load must serve more requests than this. On a slow machine it runs on after the scaling until it has.
    const MIN_SERVED: u32 = 20;

    let began = Instant::now();
    let folder = Child::folder("replicas")?;
    let replicas = folder.join("replicas");
    std::fs::write(&replicas, "5")?;
    let setup = Setup { spare: 2, ..Setup::three() }
        .with("KEYRAFT_CLUSTER_REPLICAS_FILE", &replicas.to_string_lossy())
        .with("KEYRAFT_CLUSTER_REPLACE_AFTER", "6s");
    let Some(mut nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let token = signed_in(&nodes, 0).await?;
    let stop = Arc::new(AtomicBool::new(false));
    let load = {
        let client = nodes.client();
        let stop = Arc::clone(&stop);
        tokio::spawn(async move {
            let mut served = 0_u32;
            let mut again = 0_u32;
            let mut failed = Vec::new();
            while !stop.load(Ordering::Relaxed) || (served <= MIN_SERVED && failed.is_empty()) {
                for place in 0..3 {
                    for _ in 0..2 {
                        // A 503 is not a failure if an immediate retry succeeds: a busy machine may miss a heartbeat.
                        let mut refused = None;
                        let what = loop {
                            let asked = if served.is_multiple_of(2) {
                                client.sign_in(place).await
                            } else {
                                client.refresh(place, &token).await
                            };
                            match asked {
                                Ok(Err(503))
                                    if refused.get_or_insert_with(Instant::now).elapsed()
                                        < Duration::from_secs(2) =>
                                {
                                    again += 1;
                                    tokio::time::sleep(Duration::from_millis(50)).await;
                                }
                                what => break what,
                            }
                        };
                        match what {
                            Ok(Ok(_)) => served += 1,
                            other => failed.push(format!("node {place}: {other:?}")),
                        }
                    }
                }
            }
            (served, again, failed)
        })
    };

    for place in [3, 4] {
        nodes.start_again(place)?;
        nodes.ready(place).await?;
    }
    let is_five =
        |status: &Value| status["canLose"] == 2 && status["nodes"].as_array().is_some_and(|n| n.len() == 5);
    nodes.until(0, "five vote", is_five).await?;
    std::fs::write(&replicas, "3")?;
    for place in [4, 3] {
        nodes.terminate(place).await?;
    }
    nodes.until(0, "three are left", is_healthy).await?;
    stop.store(true, Ordering::Relaxed);

    let (served, again, failed) = load.await?;
    ensure!(failed.is_empty() && served > MIN_SERVED, "{served} served, failed: {failed:?}");
    let _ = std::fs::remove_dir_all(&folder);
    reports::show_stopped_nodes(&nodes).await?;
    ran(&format!("3 to 5 to 3 under load; {served} logins and refreshes, {again} had to ask again"), began);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_first_start_always_forms_one_cluster() -> Result<()> {
    let times = if std::env::var_os("KEYRAFT_LONG").is_some() { 100 } else { 5 };
    for _ in 0..times {
        let began = Instant::now();
        let Some(nodes) = three().await? else { return Ok(()) };
        let first = nodes.until(0, "all are well", is_healthy).await?;
        for place in 1..3 {
            let other = nodes.until(place, "all are well", is_healthy).await?;
            ensure!(
                other["leader"] == first["leader"] && other["epoch"] == first["epoch"],
                "{first:#} {other:#}"
            );
        }
        ensure!(nodes.database().rows("SELECT epoch FROM cluster_epoch")?.len() == 1, "one row was won");
        reports::show_stopped_nodes(&nodes).await?;
        ran("three nodes started at once", began);
    }
    Ok(())
}
