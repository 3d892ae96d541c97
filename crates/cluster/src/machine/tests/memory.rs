//! The memory cost of sessions, and the accuracy of the state's size accounting.
//!
//! The resident set is measured in a child process, because other tests run concurrently in this one.

#![expect(clippy::print_stdout, reason = "the test reports its measurements")]

use std::sync::Arc;

use keyraft_model::{ClientUuid, DurationMs, RealmId, UserId};

use super::kit::*;
use crate::{
    command::{AttachClient, Command, CommandOutcome, NewClientSession, StartSession},
    handle::new_sid,
    machine::{Body, slot::Slot, usage::Map},
    session::{SessionNotes, SessionTimeouts},
};

const SESSIONS: u64 = 100_000;
const CHILD: &str = "KEYRAFT_MEMORY_CHILD";
/// The documented cost of a live session with two clients, in resident bytes.
const PROMISED: u64 = 600;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "it reads /proc")]
fn a_session_with_two_clients_takes_600_bytes_and_is_accounted_for() {
    let name = "machine::tests::memory::measured_alone";
    let child = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", name, "--ignored", "--nocapture", "--test-threads=1"])
        .env(CHILD, "1")
        .output()
        .unwrap();

    let said = String::from_utf8_lossy(&child.stdout).into_owned();
    assert!(child.status.success(), "{said}\n{}", String::from_utf8_lossy(&child.stderr));
    let number = |name: &str| -> u64 {
        let rest = said.split_once(name).unwrap_or_else(|| panic!("{said}")).1;
        rest.split_whitespace().next().unwrap().parse().unwrap()
    };
    let resident = number("resident=");
    let accounted = number("accounted=");
    println!("a session with two clients: {resident} bytes resident, {accounted} accounted");
    assert!(resident <= PROMISED, "{resident} bytes a session");
    assert!(accounted.abs_diff(resident) * 4 <= resident, "{accounted} accounted, {resident} resident");
}

#[test]
fn saved_slot_is_not_copied_on_write() {
    let sample = SampleRealm::new();
    let mut machine = TestMachine::default();
    (0..5).for_each(|number| sample.sign_in(&mut machine, number));
    let is_shared = |slot: &&Arc<Slot>| !slot.sessions.is_empty() && Arc::strong_count(slot) > 1;
    let shared = |machine: &TestMachine| machine.state.slots.iter().filter(is_shared).count();

    let mut saving = machine.state.image().into_slots();

    let before = shared(&machine);
    assert!(before > 0 && saving.next().is_some());
    assert_eq!(shared(&machine), before - 1);
}

/// Does nothing unless the test above runs it in a child process, where nothing else allocates.
#[test]
#[ignore = "run by the tests of this file as a process of its own"]
fn measured_alone() {
    if std::env::var_os(CHILD).is_none() {
        return;
    }
    let sample = SampleRealm::new();
    let mut machine = TestMachine::default();
    // Warm up, to exclude one-time allocations.
    for number in 0..1_000 {
        sample.sign_in(&mut machine, number);
    }
    let before = resident();
    let accounted = machine.state.bytes();

    for number in 1_000..1_000 + SESSIONS {
        sample.sign_in(&mut machine, number);
    }

    assert_eq!(machine.state.tally(Map::Sessions).entries, 1_000 + SESSIONS);
    let per_session = |bytes: u64| bytes / SESSIONS;
    println!(
        "resident={} accounted={} ",
        per_session(resident().saturating_sub(before)),
        per_session(machine.state.bytes() - accounted)
    );
}

/// A typical realm: twenty clients, each with a redirect URI.
struct SampleRealm {
    realm: RealmId,
    clients: Vec<ClientUuid>,
}

impl SampleRealm {
    fn new() -> Self {
        Self { realm: RealmId::random(), clients: (0..20).map(|_| ClientUuid::random()).collect() }
    }

    /// Signs a user in at two clients, with the notes and IDs that the `login` and `oidc` crates produce.
    fn sign_in(&self, machine: &mut TestMachine, number: u64) {
        let user = UserId::random();
        let sid = new_sid(&self.realm, &user);
        let after = i64::try_from(number).unwrap();
        let devices = ["Firefox/Linux", "Chrome/Windows", "Safari/iPhone", "Samsung Internet/Android"];
        let place = usize::try_from(number).unwrap();
        let secs = (NOON.0 + after) / 1_000;
        let start = StartSession {
            sid: sid.clone(),
            realm: self.realm.clone(),
            user: user.clone(),
            limits: SessionTimeouts { max: Some(DurationMs(10 * HOUR)), idle: Some(DurationMs(HOUR / 2)) },
            remember_me: number.is_multiple_of(5),
            ip_address: format!("198.51.{}.{}", number / 256 % 256, number % 256),
            notes: SessionNotes::from([
                ("AUTH_TIME".into(), secs.to_string()),
                ("device".into(), devices[place % devices.len()].into()),
            ]),
            client: Some(self.part(place)),
            code: None,
            login: None,
        };
        let attach = AttachClient {
            sid: sid.into(),
            realm: self.realm.clone(),
            user,
            client: self.part(place + 1),
            code: None,
            login: None,
            notes: SessionNotes::new(),
        };
        for command in [Command::StartSession(start), Command::AttachClient(attach)] {
            let outcome = machine.apply(after, Body::Command(Box::new(command)));
            assert!(matches!(outcome, CommandOutcome::Started { .. }));
        }
    }

    fn part(&self, place: usize) -> NewClientSession {
        let client = place % self.clients.len();
        NewClientSession {
            client: self.clients[client].clone(),
            limits: SessionTimeouts::default(),
            scope: "openid profile email".into(),
            redirect_uri: Some(format!("https://app-{client}.example.test/oauth2/callback")),
            notes: SessionNotes::from([("acr".into(), "1".into())]),
        }
    }
}

/// Returns the resident set size of this process in bytes.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    line.split_whitespace().next().unwrap().parse::<u64>().unwrap() * 1_024
}
