//! The state of the links between nodes: cut, slow or lossy.
//!
//! A lost packet is modelled as a delay of it and all that follows, which is how loss appears to a TCP reader.

use std::collections::BTreeSet;
use std::time::Duration;

/// The state of all links.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// From, to.
    pub(crate) cut: BTreeSet<(usize, usize)>,
    /// The minimum and maximum delay.
    pub(crate) delay: Option<(Duration, Duration)>,
    /// The percentage of lost packets.
    pub(crate) lost: u8,
}

/// The first retransmission timeout, which doubles each time. This is Linux's minimum.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// Bytes of a packet.
const PACKET: usize = 1_448;

impl Links {
    /// Returns the time until `bytes` have arrived, including retransmissions.
    pub(crate) fn takes(&self, bytes: usize) -> Duration {
        let under_way = self.delay.map_or(Duration::ZERO, |(least, most)| between(least, most));
        let late = (0..bytes.div_ceil(PACKET)).map(|_| self.sent_again(RETRANSMISSION_TIMEOUT)).max();
        under_way + late.unwrap_or_default()
    }

    fn sent_again(&self, after: Duration) -> Duration {
        let is_lost = self.lost > 0 && share() < f64::from(self.lost) / 100.0;
        if is_lost { after + self.sent_again(2 * after) } else { Duration::ZERO }
    }
}

/// A span between the two, at random.
fn between(least: Duration, most: Duration) -> Duration {
    least + most.saturating_sub(least).mul_f64(share())
}

/// A number from 0 to 1, at random.
fn share() -> f64 {
    let low = u16::try_from(uuid::Uuid::new_v4().as_u128() & 0xffff).unwrap_or(0);
    f64::from(low) / f64::from(u16::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packet_loss_delays_delivery_and_rarely_repeats() {
        let whole = Links::default();
        let lossy = Links { lost: 10, ..Links::default() };
        let late: Vec<_> = (0..10_000).map(|_| lossy.takes(PACKET)).filter(|took| !took.is_zero()).collect();

        assert_eq!(whole.takes(1 << 20), Duration::ZERO);
        assert!((700..1_300).contains(&late.len()), "{} of 10,000", late.len());
        assert!(late.iter().all(|took| *took >= RETRANSMISSION_TIMEOUT));
        let twice = late.iter().filter(|took| **took >= 3 * RETRANSMISSION_TIMEOUT).count();
        assert!((30..300).contains(&twice), "{twice} of {}", late.len());
    }
}
