//! Commands of a future version are stored and replicated, never applied, and skipped only by name.

use super::kit::*;
use crate::{
    command::{Command, CommandOutcome},
    machine::{Body, Entry, State, entry::UnknownCommand, skips::Skips},
    shared::Shared,
};

/// Builds an entry as a later version would write it, with a command that this build does not know.
fn future_entry() -> (Entry, Vec<u8>) {
    let known = TestMachine::entry(0, 1, Body::Tick);
    let mut bytes = postcard::to_vec(&known).unwrap();
    // The body is the last field: its length, then the bytes.
    bytes.truncate(bytes.len() - 2);
    bytes.extend([3, 0, 120, 7]);
    (postcard::from_bytes(&bytes).unwrap(), bytes)
}

#[test]
fn unknown_command_round_trips_unchanged() {
    let (entry, bytes) = future_entry();

    assert_eq!(entry.body, Body::Unknown([0, 120, 7].into()));
    assert_eq!(postcard::to_vec(&entry).unwrap(), bytes);
}

#[test]
fn known_command_with_trailing_bytes_is_unknown() {
    let known = TestMachine::entry(0, 1, Body::Bound(5));
    let mut bytes = postcard::to_vec(&known).unwrap();
    let end = bytes.len();
    assert_eq!(bytes[end - 3..], [2, 2, 5]);
    bytes.truncate(end - 3);
    bytes.extend([3, 2, 5, 9]);

    let entry: Entry = postcard::from_bytes(&bytes).unwrap();

    assert_eq!(entry.body, Body::Unknown([2, 5, 9].into()));
}

#[test]
fn an_unknown_command_stops_the_node_and_changes_nothing() {
    let mut state = State::default();

    let refused = state.apply(7, &future_entry().0).unwrap_err();

    let name = refused.name().unwrap();
    assert!(name.starts_with("7-") && name.len() == 10, "{name}");
    assert!(refused.to_string().contains(&format!("keyraft cluster skip {name}")));
    assert_eq!((state.applied, state.clock.0), (0, 0));
    let shared = Shared::new(state, Skips::default());
    assert!(shared.apply(7, &future_entry().0).is_err());
}

#[test]
fn unsupported_cluster_version_stops_the_node_and_cannot_be_skipped() {
    let mut state = State::default();
    let next = crate::versions::supported() + 1;

    let refused = state.apply(7, &TestMachine::entry(0, 1, Body::Version(next))).unwrap_err();

    assert_eq!((refused.name(), state.cluster_version, state.applied), (None, 1, 0));
    assert!(refused.to_string().contains(&format!("the cluster has version {next}")), "{refused}");
    assert!(state.apply(7, &TestMachine::entry(0, 1, Body::Version(1))).is_ok());
}

#[test]
fn only_the_named_entry_is_skipped() {
    let dir = std::env::temp_dir().join(format!("keyraft-skip-{:032x}", rand::random::<u128>()));
    std::fs::create_dir_all(&dir).unwrap();
    let entry = future_entry().0;
    let name = UnknownCommand::new(7, &[0, 120, 7]).name().unwrap().to_owned();
    assert_eq!(Skips::load(&dir).unwrap(), Skips::default());
    for no_name in ["7", "x-00000000", "7-0000000", "7-0000000z", ""] {
        assert!(Skips::add(&dir, no_name).is_err(), "{no_name}");
    }
    Skips::add(&dir, &name).unwrap();

    let shared = Shared::new(State::default(), Skips::load(&dir).unwrap());

    assert_eq!(*shared.apply(7, &entry).unwrap(), CommandOutcome::Failed);
    assert_eq!(shared.read().applied, 7);
    assert!(shared.apply(8, &entry).is_err(), "another index");
    let next = TestMachine::entry(
        1,
        9,
        Body::Command(Box::new(Command::ClearFailures { realm: lab(), user: None })),
    );
    assert!(matches!(*shared.apply(9, &next).unwrap(), CommandOutcome::Done { .. }));
    std::fs::remove_dir_all(&dir).unwrap();
}
