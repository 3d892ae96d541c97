//! Evicts idle sessions that the database holds.

use super::{MARKED, flush::Writer};
use crate::{
    Error,
    command::{Command, CommandOutcome},
};

impl Writer {
    /// Evicts until the memory pressure ends or nothing is evictable. More sessions may start between two batches of
    /// rows than one command evicts.
    pub(super) async fn evict(&mut self) -> Result<(), Error> {
        while self.view().is_under_memory_pressure() {
            let (keys, next) = self.view().evictable(self.evicted_to, MARKED);
            self.evicted_to = next;
            if keys.is_empty() {
                break;
            }
            match self.propose(Command::Evict { keys }).await? {
                CommandOutcome::Evicted(count) if count > 0 => {
                    metrics::counter!("keyraft_cluster_evicted_total").increment(count);
                }
                // All of them were used just now.
                _ => break,
            }
        }
        Ok(())
    }
}
