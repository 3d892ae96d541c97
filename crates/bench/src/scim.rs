//! Measures provisioning by SCIM, and the latency of lookups and of adding a member while the realm grows.

mod client;

use std::{
    ops::Range,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use futures::future::try_join_all;
use keyraft_crypto::{encoding, random};

use self::client::{Client, GROUP, external_id};
use crate::{
    lineup::{CONNECTIONS, Lineup},
    measure::{RunSettings, percentile},
    peer::Peer,
    print_line, process,
    setup::numbered_username,
    table::count,
};

/// A prime, whose multiples spread consecutive samples over the realm.
const STRIDE: u64 = 15_485_863;
const OPERATIONS: [&str; 3] = ["lookup by userName", "lookup by externalId", "adding one member"];

#[derive(Args, Debug)]
pub(crate) struct Options {
    #[command(flatten)]
    lineup: Lineup,
    /// An empty PostgreSQL or CockroachDB database for Keyraft, in place of the embedded one.
    #[arg(long, requires = "server")]
    database: Option<String>,
    /// The realm to replace.
    #[arg(long, default_value = "bench-scim")]
    realm: String,
    /// The number of users to create by SCIM.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    users: u64,
    /// Further numbers of users at which latency is measured. Users beyond `--users` are imported.
    #[arg(long, value_delimiter = ',', default_value = "1000", value_parser = clap::value_parser!(u64).range(1..))]
    sizes: Vec<u64>,
    /// Seconds of warm-up per size.
    #[arg(long, default_value_t = 30.0)]
    warm_up: f64,
}

/// Measures one server after the other.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let key = encoding::base64(&random::bytes::<32>());
    let mut variables = Vec::new();
    if let Some(url) = &options.database {
        variables.extend([("KEYRAFT_DB_URL", url.as_str()), ("KEYRAFT_MASTER_KEY", key.as_str())]);
    }
    let (_server, peers) = options.lineup.start(&variables).await?;
    for peer in &peers {
        print_line(&peer.name);
        measure(options, peer).await?;
    }
    Ok(())
}

async fn measure(options: &Options, peer: &Peer) -> Result<()> {
    let mut client = Client::in_new_realm(peer, options.lineup.admin(), &options.realm).await?;
    let mut sizes = [options.sizes.as_slice(), &[options.users]].concat();
    sizes.sort_unstable();
    sizes.dedup();
    let mut present = 0;
    let mut wall = 0.0;
    let mut cpu = 0.0;
    for size in sizes {
        if size <= options.users {
            let began = Instant::now();
            let spent = process::cpu_seconds(peer.pid)?;
            provision(&client, present..size).await?;
            wall += began.elapsed().as_secs_f64();
            cpu += process::cpu_seconds(peer.pid)? - spent;
            let users = count(size as f64);
            let rate = count(size as f64 / wall);
            print_line(&format!(
                "  {users} users: created in {wall:.1} s, {rate}/s, server CPU time {cpu:.1} s"
            ));
        } else {
            client.import(present..size).await?;
        }
        present = size;
        let total = client.count_users().await?;
        ensure!(total == size, "found {total} users, expected {size}");
        check_membership(&mut client).await?;
        print_latencies(&mut client, size, options.lineup.settings(1, options.warm_up)).await?;
    }
    print_line(&format!("  {} requests were repeated after a 503", client.retries.get()));
    Ok(())
}

async fn provision(client: &Client, numbers: Range<u64>) -> Result<()> {
    let connection = async |offset: usize| {
        let mut client = client.with_own_connection();
        for number in numbers.clone().skip(offset).step_by(CONNECTIONS) {
            client.create_user(number).await?;
        }
        anyhow::Ok(())
    };
    try_join_all((0..CONNECTIONS).map(connection)).await.map(drop)
}

/// Requires that both changes of a membership take effect, because a server may also accept one and ignore it.
async fn check_membership(client: &mut Client) -> Result<()> {
    let by_name = format!("userName eq \"{}\"", numbered_username(0));
    let id = client.find(&by_name).await?.context("the first user is missing")?;
    for is_member in [true, false] {
        client.set_member(&id, is_member).await?;
        let found = client.find(&format!("{by_name} and groups.value eq \"{GROUP}\"")).await?;
        ensure!(found.is_some() == is_member, "the membership did not change");
    }
    Ok(())
}

async fn print_latencies(client: &mut Client, size: u64, settings: RunSettings) -> Result<()> {
    let began = Instant::now();
    let mut turn = 0;
    let mut samples = Vec::new();
    let end = settings.warm_up + settings.round * u32::try_from(settings.rounds)?;
    while began.elapsed() < end || samples.is_empty() {
        turn += 1;
        let took = sample(client, size, turn).await?;
        if began.elapsed() >= settings.warm_up {
            samples.push(took);
        }
    }
    for (index, operation) in OPERATIONS.iter().enumerate() {
        let mut took: Vec<_> = samples.iter().map(|sample| sample[index]).collect();
        took.sort_unstable();
        let [p50, p99] = [50, 99].map(|percent| percentile(&took, percent).as_secs_f64() * 1e3);
        let users = count(size as f64);
        print_line(&format!(
            "  {users} users: {operation}: p50 {p50:.2} ms, p99 {p99:.2} ms of {}",
            took.len()
        ));
    }
    Ok(())
}

/// Times each of [`OPERATIONS`] once, and removes the member again.
async fn sample(client: &mut Client, size: u64, turn: u64) -> Result<[Duration; 3]> {
    let number = turn * STRIDE % size;
    // No user with an even number is a member.
    let by_name = format!("userName eq \"{}\"", numbered_username(number & !1));
    let by_external_id = format!("externalId eq \"{}\"", external_id(size - 1 - number));
    let (first, id) = timed(client.find(&by_name)).await?;
    let (second, other) = timed(client.find(&by_external_id)).await?;
    let id = other.and(id).with_context(|| format!("no user has {by_name}, or none has {by_external_id}"))?;
    let (third, ()) = timed(client.set_member(&id, true)).await?;
    client.set_member(&id, false).await?;
    Ok([first, second, third])
}

async fn timed<T>(request: impl Future<Output = Result<T>>) -> Result<(Duration, T)> {
    let began = Instant::now();
    let answer = request.await?;
    Ok((began.elapsed(), answer))
}
