//! Durability when the process is killed, and the detection of corrupt files.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command as Process, Stdio},
};

use keyraft_cluster::{
    Cluster, ClusterSettings, Error,
    command::{
        AttemptOutcome, AttemptReservation, Command, CommandOutcome, FenceScope, Lockout, OnceKey, OnceKind,
        RedemptionOutcome,
    },
    session::SessionKind,
};

use crate::common::{self, CODE, Folder, HOUR, alice, five_attempts, lab, redeem, sign_in};

/// The child process of the tests below, which writes until it is killed. It prints a line only after the write is
/// acknowledged.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "run by the tests of this file as a process of its own"]
async fn child() {
    let Ok(dir) = std::env::var("KEYRAFT_TEST_DIR") else { return };
    let cluster =
        Cluster::open(ClusterSettings { snapshot_after_bytes: 200_000, ..ClusterSettings::new(dir) })
            .await
            .unwrap();
    let session = sign_in(&cluster, &alice(), Some(CODE)).await;
    let redeemed = cluster.write(redeem(session.sid.expose(), CODE)).await.unwrap();
    assert!(
        matches!(redeemed, CommandOutcome::Redeemed(r) if matches!(*r, RedemptionOutcome::Redeemed { .. }))
    );
    fail(&cluster, 1).await;
    fail(&cluster, 2).await;
    cluster.write(take()).await.unwrap();
    let revoke = Command::Revoke { realm: lab(), jti: "token".into(), lifespan: HOUR };
    cluster.write(revoke).await.unwrap();
    sign_in(&cluster, &"bob".into(), None).await;
    let bobs = FenceScope::User(lab(), "bob".into());
    cluster.write(Command::EndBefore { scope: bobs, kinds: vec![SessionKind::Online] }).await.unwrap();
    say(session.sid.expose());
    while cluster.metrics().snapshot == 0 {
        sign_in(&cluster, &"carol".into(), None).await;
    }
    for number in 0.. {
        let start = common::start(&format!("user-{number}").as_str().into(), None);
        match cluster.write(Command::StartSession(start)).await {
            Ok(CommandOutcome::Started { session, .. }) => say(session.sid.expose()),
            Ok(other) => panic!("{other:?}"),
            Err(Error::Stopped) => break,
            Err(_) => {}
        }
    }
    // The disk is full. The node reports that it has stopped and serves nothing.
    for _ in 0..3 {
        assert!(matches!(cluster.write(take()).await, Err(Error::Stopped)));
        assert!(matches!(cluster.view().await, Err(Error::Stopped)));
    }
    assert!(!cluster.is_running() && cluster.unready().is_some());
    writeln!(std::io::stdout().lock(), "it has stopped").unwrap();
}

fn say(sid: &str) {
    let mut out = std::io::stdout().lock();
    writeln!(out, "sid {sid}").unwrap();
    out.flush().unwrap();
}

async fn fail(cluster: &Cluster, attempt: u64) {
    let realm = lab();
    let user = alice();
    let policy = five_attempts();
    let reserve = Command::ReserveAttempt { realm: realm.clone(), user: user.clone(), attempt, policy };
    assert_eq!(cluster.write(reserve).await.unwrap(), CommandOutcome::Attempt(AttemptReservation::Reserved));
    let settle = Command::SettleAttempt {
        realm,
        user,
        attempt,
        outcome: AttemptOutcome::Failure { secondary: false },
        policy,
        ip_address: "192.0.2.1".into(),
    };
    assert_eq!(cluster.write(settle).await.unwrap(), CommandOutcome::Settled(Lockout::None));
}

fn take() -> Command {
    let key = OnceKey { kind: OnceKind::OtpStep, realm: lab(), owner: "alice".into(), id: [3; 32] };
    Command::TakeOnce { key, lifespan: HOUR }
}

/// Parses the session ID from a line of the child's output.
fn sid_of(line: &str) -> Option<String> {
    line.split_once("sid ").map(|(_, sid)| sid.to_owned())
}

/// Starts the child in a folder, waits for `lines` acknowledged sign-ins, and kills it while it is writing.
fn killed_after(dir: &Path, lines: usize) -> Vec<String> {
    let mut child: Child = Process::new(std::env::current_exe().unwrap())
        .args(["--exact", "survival::child", "--ignored", "--nocapture"])
        .env("KEYRAFT_TEST_DIR", dir)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let out = BufReader::new(child.stdout.take().unwrap()).lines();
    let said = out.map_while(Result::ok).filter_map(|line| sid_of(&line)).take(lines).collect();
    child.kill().unwrap();
    child.wait().unwrap();
    said
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_sessions_survive_a_kill() {
    let folder = Folder::new();
    let sids = killed_after(folder.path(), 40);

    let cluster = folder.open().await;

    let view = cluster.view().await.unwrap();
    assert_eq!(sids.len(), 40);
    assert!(sids.iter().all(|sid| view.session(sid, SessionKind::Online).is_some()));
    assert!(view.count_of_client(&lab(), &common::shop(), SessionKind::Online) >= 40);
    assert_eq!(view.sessions_of_user(&lab(), &"bob".into(), SessionKind::Online).len(), 0, "a fence stands");
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disk_stops_the_node_and_loses_no_acknowledged_write() {
    // Limits the child's file size in blocks of 512 bytes, which has the same effect on writes as a full disk.
    const LIMITED: &str =
        "trap '' XFSZ; ulimit -f 800; exec \"$0\" --exact survival::child --ignored --nocapture";
    let folder = Folder::new();
    let ran = Process::new("sh")
        .args(["-c", LIMITED])
        .arg(std::env::current_exe().unwrap())
        .env("KEYRAFT_TEST_DIR", folder.path())
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&ran.stdout);
    let why = String::from_utf8_lossy(&ran.stderr);
    let sids: Vec<_> = said.lines().filter_map(sid_of).collect();
    assert!(sids.len() > 40 && said.contains("it has stopped"), "{said}\n{why}");

    let cluster = folder.open().await;

    let view = cluster.view().await.unwrap();
    assert!(sids.iter().all(|sid| view.session(sid, SessionKind::Online).is_some()));
    sign_in(&cluster, &alice(), None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn codes_counters_and_markers_survive_a_kill_and_a_snapshot() {
    let folder = Folder::new();
    let sids = killed_after(folder.path(), 40);

    let cluster = folder.open().await;

    assert!(cluster.metrics().snapshot > 0, "{:?}", cluster.metrics());
    let view = cluster.view().await.unwrap();
    assert!(sids.iter().all(|sid| view.session(sid, SessionKind::Online).is_some()));
    assert_eq!(view.failures(&lab(), &alice()).unwrap().failures, 2);
    assert!(view.is_revoked(&lab(), "token"));
    assert_eq!(cluster.write(take()).await.unwrap(), CommandOutcome::Taken(false));
    let again = cluster.write(redeem(&sids[0], CODE)).await.unwrap();
    assert!(matches!(again, CommandOutcome::Redeemed(r) if matches!(*r, RedemptionOutcome::Reused { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn one_folder_serves_one_process() {
    let folder = Folder::new();
    let first = folder.open().await;

    let second = Cluster::open(ClusterSettings::new(folder.path())).await;

    assert!(matches!(second, Err(Error::Storage(_))), "{second:?}");
    first.shutdown().await.unwrap();
    folder.open().await;
}

/// Writes until there is a snapshot, and stops.
async fn saved(folder: &Folder) {
    let settings = ClusterSettings { snapshot_after_bytes: 10_000, ..ClusterSettings::new(folder.path()) };
    let cluster = Cluster::open(settings).await.unwrap();
    while cluster.metrics().snapshot == 0 {
        sign_in(&cluster, &alice(), None).await;
    }
    cluster.shutdown().await.unwrap();
}

/// Returns the newest log file.
fn last_log_file(dir: &Path) -> PathBuf {
    let files = fs::read_dir(dir.join("log")).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|kind| kind == "wal")).max().unwrap()
}

/// Returns the contents of the newest log file without the trailing zeros.
fn log_bytes(dir: &Path) -> Vec<u8> {
    let mut bytes = fs::read(last_log_file(dir)).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    bytes.truncate(end + 1);
    bytes
}

#[tokio::test(flavor = "multi_thread")]
async fn torn_tail_is_truncated_and_earlier_entries_are_kept() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    let kept = sign_in(&cluster, &alice(), None).await;
    cluster.shutdown().await.unwrap();
    let cluster = folder.open().await;
    let path = last_log_file(folder.path());
    // A checksum may end with zeros; what follows is longer.
    let before = log_bytes(folder.path()).len() + 4;
    let torn = sign_in(&cluster, &alice(), None).await;
    cluster.shutdown().await.unwrap();
    let whole = log_bytes(folder.path());

    for length in (before..whole.len()).step_by(37) {
        fs::remove_dir_all(folder.path().join("log")).unwrap();
        fs::create_dir(folder.path().join("log")).unwrap();
        fs::write(&path, &whole[..length]).unwrap();

        let cluster = folder.open().await;

        let view = cluster.view().await.unwrap();
        assert!(view.session(kept.sid.expose(), SessionKind::Online).is_some(), "cut at {length}");
        assert!(view.session(torn.sid.expose(), SessionKind::Online).is_none(), "cut at {length}");
        cluster.shutdown().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_log_is_reported_and_nothing_is_served() {
    let folder = Folder::new();
    let cluster = folder.open().await;
    for _ in 0..5 {
        sign_in(&cluster, &alice(), None).await;
    }
    cluster.shutdown().await.unwrap();
    let path = last_log_file(folder.path());
    let whole = log_bytes(folder.path());

    for place in (0..whole.len()).step_by(97) {
        let mut flipped = whole.clone();
        flipped[place] ^= 0x10;
        fs::write(&path, flipped).unwrap();

        let opened = Cluster::open(ClusterSettings::new(folder.path())).await;

        assert!(matches!(opened, Err(Error::Damaged { .. })), "byte {place}: {opened:?}");
    }
    fs::write(&path, whole).unwrap();
    folder.open().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_snapshot_is_reported_and_nothing_is_served() {
    let folder = Folder::new();
    saved(&folder).await;
    let path = folder.path().join("snapshot/state.snapshot");
    let whole = fs::read(&path).unwrap();

    for place in (0..whole.len()).step_by(whole.len() / 40) {
        let mut flipped = whole.clone();
        flipped[place] ^= 0x10;
        fs::write(&path, flipped).unwrap();
        let opened = Cluster::open(ClusterSettings::new(folder.path())).await;
        assert!(matches!(opened, Err(Error::Damaged { .. })), "byte {place}: {opened:?}");
    }
    fs::remove_file(&path).unwrap();
    let opened = Cluster::open(ClusterSettings::new(folder.path())).await;
    assert!(matches!(opened, Err(Error::Damaged { .. })), "{opened:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn identity_without_its_log_is_rejected() {
    let folder = Folder::new();
    folder.open().await.shutdown().await.unwrap();
    fs::remove_dir_all(folder.path().join("log")).unwrap();

    let opened = Cluster::open(ClusterSettings::new(folder.path())).await;

    assert!(matches!(opened, Err(Error::Damaged { .. })), "{opened:?}");
}
