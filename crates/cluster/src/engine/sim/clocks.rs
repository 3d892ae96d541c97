//! The clocks of a simulation. Each node's boot clock runs at a rate of its own.

use std::cell::Cell;

use tokio::time::Instant;

use super::rng::SimRng;

/// The start of every simulation: 2026-01-01, 09:00 UTC, in microseconds since 1970.
const START_US: i64 = 1_767_258_000_000_000;

/// The rates in percent. The fastest is almost a quarter faster than the slowest, which is what read leases allow.
const RATES: [i64; 3] = [90, 100, 112];

/// The boot clocks of the nodes with the IDs 1 to 4.
const NODE_CLOCKS: [fn() -> i64; 4] = [node_us::<0>, node_us::<1>, node_us::<2>, node_us::<3>];

thread_local! {
    static BEGUN: Cell<Option<Instant>> = const { Cell::new(None) };
    static NODE_RATES: Cell<[i64; 4]> = const { Cell::new([100; 4]) };
}

/// Starts the clocks of this thread's simulation.
pub(super) fn start(rng: &SimRng) {
    BEGUN.set(Some(Instant::now()));
    NODE_RATES.set(std::array::from_fn(|_| rng.pick(&RATES).unwrap()));
}

/// Returns the true time since the start, by the runtime's clock.
pub(super) fn sim_us() -> i64 {
    let begun = BEGUN.get().unwrap_or_else(Instant::now);
    i64::try_from(begun.elapsed().as_micros()).unwrap_or(i64::MAX)
}

/// Returns the wall clock of every node, which is independent of the machine's so that seeds are reproducible.
pub(super) fn sim_wall_us() -> i64 {
    START_US + sim_us()
}

/// Returns the boot clock of a node.
pub(super) fn of_node(id: u64) -> fn() -> i64 {
    NODE_CLOCKS[usize::try_from(id - 1).unwrap()]
}

fn node_us<const INDEX: usize>() -> i64 {
    sim_us() * NODE_RATES.get()[INDEX] / 100
}
