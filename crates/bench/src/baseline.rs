//! Measures the baseline cost of signatures and password hashes on one core.

use std::hint::black_box;

use anyhow::Result;
use keyraft_crypto::{
    Secret,
    keys::{Algorithm, Curve, KeyMaterial, RsaBits, SigningKey},
    password::{Argon2Memory, HashParameters, PasswordHash},
};
use rustix::time::{ClockId, clock_gettime};

/// Batches per measurement. The cheapest counts, because other load on the machine only adds to the cost.
const BATCHES: usize = 9;

/// The CPU time of one operation of each kind, in µs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Baseline {
    pub(crate) rs256: f64,
    pub(crate) es256: f64,
    pub(crate) eddsa: f64,
    /// Argon2id with Keycloak's defaults: 7 MiB, 5 passes.
    pub(crate) hash: f64,
}

/// The keys and the hash that the measured operations use, created once.
pub(crate) struct Workload {
    rsa: SigningKey,
    ec: SigningKey,
    ed: SigningKey,
    password: Secret,
    hash: PasswordHash,
}

impl Workload {
    /// Generates the keys and a hash.
    pub(crate) fn new() -> Result<Self> {
        let password = Secret::new("swordfish");
        let hash = PasswordHash::create(HashParameters::default(), &password, &mut Argon2Memory::default())?;
        Ok(Self {
            rsa: KeyMaterial::generate_rsa(RsaBits::B2048, "bench", 0)?.signing_key(Algorithm::RS256)?,
            ec: KeyMaterial::generate_ec(Curve::P256)?.signing_key(Algorithm::ES256)?,
            ed: KeyMaterial::generate_ed25519()?.signing_key(Algorithm::EdDSA)?,
            password,
            hash,
        })
    }

    /// Measures each operation on the current thread.
    pub(crate) fn measure(&self) -> Baseline {
        let mut memory = Argon2Memory::default();
        (0..BATCHES).map(|_| self.batch(&mut memory)).reduce(Baseline::min).unwrap_or_default()
    }

    fn batch(&self, memory: &mut Argon2Memory) -> Baseline {
        Baseline {
            rs256: signature(&self.rsa, 8),
            es256: signature(&self.ec, 100),
            eddsa: signature(&self.ed, 100),
            hash: micros_per_call(1, || self.hash.verify(&self.password, memory).is_ok()),
        }
    }
}

impl Baseline {
    /// Returns the lower cost of each operation.
    fn min(self, other: Self) -> Self {
        Self {
            rs256: self.rs256.min(other.rs256),
            es256: self.es256.min(other.es256),
            eddsa: self.eddsa.min(other.eddsa),
            hash: self.hash.min(other.hash),
        }
    }

    /// Returns names and costs as table rows.
    pub(crate) fn rows(&self) -> [(&'static str, f64); 4] {
        [
            ("RS256 signature, 2048 bits", self.rs256),
            ("ES256 signature", self.es256),
            ("EdDSA signature", self.eddsa),
            ("password hash, Argon2id with 7 MiB and 5 passes", self.hash),
        ]
    }
}

fn signature(key: &SigningKey, times: u32) -> f64 {
    // About the length of an access token's signing input.
    let message = [b'x'; 900];
    micros_per_call(times, || key.sign(&message).is_ok())
}

fn micros_per_call(times: u32, mut operation: impl FnMut() -> bool) -> f64 {
    let began = thread_micros();
    for _ in 0..times {
        black_box(operation());
    }
    (thread_micros() - began) / f64::from(times)
}

/// Returns this thread's CPU time, which excludes time spent waiting for a core.
fn thread_micros() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_operation_has_a_measured_cost() {
        let baseline = Workload::new().expect("keys").measure();

        assert!(baseline.rows().iter().all(|(_, micros)| *micros > 0.0), "{baseline:?}");
    }
}
