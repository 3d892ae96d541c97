//! Runs random sequences of grants and endings against a reference model and a server, and compares which credentials
//! work after every step.
//!
//! `KEYRAFT_SEEDS` sets the number of sequences, `KEYRAFT_MINUTES` a duration instead, and `KEYRAFT_FIRST_SEED` the first
//! seed. Each kind of failure is shrunk, and printed as a case for `regressions.rs`. The server is the binary, so
//! `KEYRAFT_TEST_BIN` can name another release.

mod credentials;
mod generator;
mod model;
mod realm_file;
mod regressions;
mod search;
mod steps;
mod world;

use std::{
    collections::BTreeSet,
    env,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};

use self::{generator::generate, model::Model, steps::Step};

/// The number of sequences that CI runs.
const SEEDS: u64 = 16;

fn number(variable: &str) -> Result<Option<u64>> {
    let Ok(text) = env::var(variable) else { return Ok(None) };
    text.parse().map(Some).with_context(|| format!("{variable} is not a number"))
}

#[crate::ci_test]
async fn random_sequences_agree_with_the_model() -> Result<()> {
    let first = number("KEYRAFT_FIRST_SEED")?.unwrap_or(0);
    let deadline = number("KEYRAFT_MINUTES")?.map(|minutes| Instant::now() + Duration::from_mins(minutes));
    let default_count = if deadline.is_some() { u64::MAX } else { SEEDS };
    let count = number("KEYRAFT_SEEDS")?.unwrap_or(default_count);

    let seeds = (first..first.saturating_add(count))
        .take_while(|_| deadline.is_none_or(|deadline| Instant::now() < deadline));
    search::check(seeds.map(|seed| (format!("seed {seed}"), generate(seed)))).await
}

#[crate::ci_test]
fn seeds_of_a_short_run_take_every_kind_of_step() {
    let taken: BTreeSet<_> = (0..SEEDS).flat_map(generate).map(Step::name).collect();

    let all = generator::endings().into_iter().chain(generator::comebacks()).map(Step::name);
    let missing: BTreeSet<_> = all.filter(|name| !taken.contains(name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn most_endings_of_a_short_run_hit_a_credential_and_are_undone() {
    let mut ended = 0;
    let mut tempted = 0;
    for seed in 0..SEEDS {
        let mut model = Model::new();
        let mut with_sources_back = BTreeSet::new();
        for step in generate(seed) {
            model.take(step);
            for (index, held) in model.held().iter().enumerate() {
                if held.has_ended() && model.obstacle(held.grant).is_none() {
                    with_sources_back.insert(index);
                }
            }
        }
        ended += model.held().iter().filter(|held| held.has_ended()).count();
        tempted += with_sources_back.len();
    }

    assert!(ended >= 50 && tempted * 3 >= ended * 2, "{ended} credentials ended, and {tempted} could return");
}
