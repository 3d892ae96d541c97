//! Brute-force detection: counts each login attempt before its credential is checked.
//!
//! Verification takes milliseconds, so counting afterwards would admit all parallel attempts (CVE-2024-4629). An
//! attempt is therefore reserved first; if none is left, later ones wait for those in flight. Realms without
//! brute-force detection reserve nothing, and an unknown username only spends the same time.

use std::{collections::BTreeSet, time::Duration};

use keyraft_cluster::{
    ClusterView,
    command::{
        AfterStep, AttemptOutcome, AttemptPolicy, AttemptReservation, Command, CommandOutcome, Lockout,
        LoginFailures, OnceKey, SessionStep, SignIn, TakeStep,
    },
};
use keyraft_crypto::random;
use keyraft_macros::boxed_future;
use keyraft_model::{DurationMs, Realm, RealmId, UserId};
use tokio::time::Instant;

use crate::{Error, auth::sessions::Sessions};

/// The longest that an attempt waits for those in flight before it is rejected with 503.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// The first retry delay. It grows with each retry, so that many waiting attempts do not flood the Raft log.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(20);
/// The longest retry delay.
const MAX_RETRY_DELAY: Duration = Duration::from_millis(200);

/// A reserved attempt, which must be settled.
#[derive(Debug)]
#[must_use = "an attempt that is not settled counts as failed"]
pub struct Reservation(ReservedFor, ReleaseOnDrop);

impl Reservation {
    /// From now on, the attempt is released if its request is dropped, as when the client stops waiting.
    ///
    /// Prevents free guesses only if [`Self::count_if_abandoned`] follows before a delay can reveal a wrong credential.
    pub(super) fn release_if_abandoned(&mut self, sessions: &Sessions) {
        if let ReservedFor::User { realm, user, attempt, policy } = &self.0 {
            let release = Command::SettleAttempt {
                realm: realm.clone(),
                user: user.clone(),
                attempt: *attempt,
                outcome: AttemptOutcome::Released,
                policy: *policy,
                ip_address: String::new(),
            };
            self.1.0 = Some(Box::new((sessions.clone(), release)));
        }
    }

    /// Restores the default: the attempt counts as failed unless it is settled.
    pub(super) fn count_if_abandoned(&mut self) {
        self.1.0 = None;
    }
}

/// The command that releases an abandoned attempt, if it may be released.
#[derive(Debug)]
struct ReleaseOnDrop(Option<Box<(Sessions, Command)>>);

impl Drop for ReleaseOnDrop {
    fn drop(&mut self) {
        if let Some(release) = self.0.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let (sessions, command) = *release;
            runtime.spawn(async move {
                if let Err(error) = sessions.write(command).await {
                    tracing::debug!(%error, "failed to release an abandoned login attempt");
                }
            });
        }
    }
}

#[derive(Debug)]
enum ReservedFor {
    UnknownUser,
    User { realm: RealmId, user: UserId, attempt: u64, policy: AttemptPolicy },
}

/// A successful attempt that is not yet recorded in the Raft log. The default value holds no attempt.
///
/// The command that starts the session settles it ([`Sessions::sign_in`]). A request that does not get that far settles
/// it before it responds, and before it makes another attempt, which might have to wait for this one. An OTP counts as
/// verified only once either has succeeded.
#[derive(Debug, Default)]
#[must_use = "an attempt that is not settled counts as failed, and its OTP is not consumed"]
pub struct SuccessfulAttempt {
    pub(crate) reservation: Option<Reservation>,
    pub(crate) step: Option<Box<OtpStep>>,
    /// Whether a directory accepted the password only so that it can be changed.
    pub must_change_password: bool,
}

/// The time step of an OTP, and how long that OTP could be accepted.
pub(crate) type OtpStep = (OnceKey, DurationMs);

impl SuccessfulAttempt {
    /// An attempt that consumes no OTP.
    pub(crate) fn of(reservation: Option<Reservation>) -> Self {
        Self { reservation, ..Self::default() }
    }

    /// Forgets an attempt that another command has settled.
    pub(super) fn mark_settled(&mut self) {
        if let Some(mut reservation) = std::mem::take(self).reservation {
            reservation.count_if_abandoned();
        }
    }

    /// Whether the attempt has verified an OTP.
    pub const fn has_otp(&self) -> bool {
        self.step.is_some()
    }

    /// Settles the attempt if it is still pending. Earlier failures are kept: a password alone must not reset OTP
    /// failures.
    ///
    /// # Errors
    /// [`Error::CodeUsed`]; as [`settle`].
    pub async fn settle(&mut self, sessions: &Sessions) -> Result<(), Error> {
        if self.reservation.is_none() && self.step.is_none() {
            return Ok(());
        }
        std::mem::take(self).write(sessions).await
    }

    #[boxed_future]
    async fn write(self, sessions: &Sessions) -> Result<(), Error> {
        let taken = match self.take_step() {
            None => Ok(()),
            Some(command) => match sessions.write(command).await {
                Ok(CommandOutcome::Taken(true) | CommandOutcome::Settled(_)) => return Ok(()),
                Ok(_) => Err(Error::CodeUsed),
                Err(error) => Err(error),
            },
        };
        settle(sessions, self.reservation, AttemptOutcome::Success { clears: false }, "").await?;
        taken
    }

    /// Returns the command that consumes the OTP and settles the attempt if it was reserved.
    fn take_step(&self) -> Option<Command> {
        let (key, lifespan) = self.step.as_deref()?.clone();
        let Some(Reservation(ReservedFor::User { user, attempt, policy, .. }, _)) = &self.reservation else {
            return Some(Command::TakeOnce { key, lifespan });
        };
        let then = AfterStep::Settle(user.clone(), *attempt, *policy);
        Some(Command::TakeStep(Box::new(TakeStep { key, lifespan, then })))
    }

    /// Returns the command that settles the attempt and starts the session.
    pub(crate) fn sign_in(&self, realm: &Realm, session: SessionStep) -> Command {
        let attempt = match self.reservation {
            Some(Reservation(ReservedFor::User { attempt, .. }, _)) => Some(attempt),
            Some(Reservation(ReservedFor::UnknownUser, _)) | None => None,
        };
        let sign_in = SignIn { session, attempt, is_counted: policy(realm).is_some() };
        let Some((key, lifespan)) = self.step.as_deref().cloned() else { return Command::SignIn(sign_in) };
        Command::TakeStep(Box::new(TakeStep { key, lifespan, then: AfterStep::SignIn(Box::new(sign_in)) }))
    }

    /// Admits the same user's next credential in this request. A correct password used up no attempt, so its
    /// reservation is reused.
    pub(crate) async fn admit_next(
        mut self,
        sessions: &Sessions,
        realm: &Realm,
        user: &UserId,
    ) -> Result<Admission, Error> {
        if let Some(reservation) = &mut self.reservation
            && self.step.is_none()
        {
            reservation.count_if_abandoned();
            return Ok(Admission::Allowed(self.reservation));
        }
        self.settle(sessions).await?;
        reserve(sessions, realm, Some(user)).await
    }
}

/// Whether a credential may be checked.
#[derive(Debug)]
pub enum Admission {
    /// It may be checked. The reservation is `None` if the realm has no brute-force detection.
    Allowed(Option<Reservation>),
    /// The user is locked out.
    Locked,
}

/// Returns the realm's brute-force settings, or `None` if detection is off.
pub fn policy(realm: &Realm) -> Option<AttemptPolicy> {
    let count = |number: i64| u32::try_from(number.max(0)).unwrap_or(u32::MAX);
    realm.brute_force_protected.then(|| AttemptPolicy {
        failure_factor: count(realm.failure_factor),
        linear: realm.brute_force_strategy == "LINEAR",
        wait_increment: DurationMs::from_secs(realm.wait_increment_seconds),
        max_failure_wait: DurationMs::from_secs(realm.max_failure_wait_seconds),
        quick_login_check: DurationMs(realm.quick_login_check_milli_seconds.max(0)),
        minimum_quick_login_wait: DurationMs::from_secs(realm.minimum_quick_login_wait_seconds),
        max_delta: DurationMs::from_secs(realm.max_delta_time_seconds),
        permanent: realm.permanent_lockout,
        max_temporary_lockouts: count(realm.max_temporary_lockouts),
        max_secondary_failures: count(realm.max_secondary_auth_failures),
    })
}

/// Reserves one attempt for a user, and waits while all remaining ones are in flight. For `None`, an unknown username,
/// it takes equally long and writes nothing.
///
/// # Errors
/// [`Error::Busy`] after ten seconds of waiting; [`Error::Unavailable`].
pub async fn reserve(sessions: &Sessions, realm: &Realm, user: Option<&UserId>) -> Result<Admission, Error> {
    let Some(policy) = policy(realm) else { return Ok(Admission::Allowed(None)) };
    let Some(user) = user else {
        simulate_command(sessions).await?;
        return Ok(Admission::Allowed(Some(Reservation(ReservedFor::UnknownUser, ReleaseOnDrop(None)))));
    };
    if realm.migrated_lockout(user, sessions.local_now()).is_some() {
        // As long as the two commands of any other attempt.
        simulate_command(sessions).await?;
        simulate_command(sessions).await?;
        return Ok(Admission::Locked);
    }
    let attempt = u64::from_be_bytes(random::bytes());
    let whose = ReservedFor::User { realm: realm.id.clone(), user: user.clone(), attempt, policy };
    let mut reservation = Reservation(whose, ReleaseOnDrop(None));
    let deadline = Instant::now() + MAX_WAIT;
    let mut pause = FIRST_RETRY_DELAY;
    loop {
        let command =
            Command::ReserveAttempt { realm: realm.id.clone(), user: user.clone(), attempt, policy };
        reservation.release_if_abandoned(sessions);
        let outcome = timed(sessions, command).await;
        reservation.count_if_abandoned();
        match outcome? {
            CommandOutcome::Attempt(AttemptReservation::Reserved) => {
                return Ok(Admission::Allowed(Some(reservation)));
            }
            CommandOutcome::Attempt(AttemptReservation::Locked { .. }) => {
                // There is nothing to settle, and timing must not reveal that either.
                simulate_command(sessions).await?;
                return Ok(Admission::Locked);
            }
            CommandOutcome::Attempt(AttemptReservation::Wait) if Instant::now() < deadline => {
                tokio::time::sleep(pause).await;
                pause = (pause * 3 / 2).min(MAX_RETRY_DELAY);
            }
            CommandOutcome::Attempt(AttemptReservation::Wait) => return Err(Error::Busy),
            _ => return Err(Error::Internal("unexpected outcome of reserving a login attempt".into())),
        }
    }
}

/// Records the outcome of an attempt and returns its consequence.
///
/// # Errors
/// [`Error::Unavailable`]; the attempt then counts as failed automatically.
#[boxed_future]
pub async fn settle(
    sessions: &Sessions,
    reservation: Option<Reservation>,
    outcome: AttemptOutcome,
    ip_address: &str,
) -> Result<Lockout, Error> {
    let Some(mut reservation) = reservation else { return Ok(Lockout::None) };
    reservation.count_if_abandoned();
    let ReservedFor::User { realm, user, attempt, policy } = reservation.0 else {
        simulate_command(sessions).await?;
        return Ok(Lockout::None);
    };
    let command =
        Command::SettleAttempt { realm, user, attempt, outcome, policy, ip_address: ip_address.to_owned() };
    match timed(sessions, command).await? {
        CommandOutcome::Settled(lockout) => Ok(lockout),
        _ => Err(Error::Internal("unexpected outcome of settling a login attempt".into())),
    }
}

/// Whether a user has recently failed at a second factor. A login without one must then clear no failures, or the
/// password would buy unlimited guesses.
pub async fn has_failed_second_factor(
    sessions: &Sessions,
    realm: &Realm,
    user: &UserId,
) -> Result<bool, Error> {
    Ok(realm.brute_force_protected
        && sessions
            .view()
            .await?
            .failures(&realm.id, user)
            .is_some_and(|failures| failures.secondary_failures > 0))
}

/// Returns a user's login failures, with the lockout that they had on Keycloak.
pub fn failures(view: &ClusterView, realm: &Realm, user: &UserId) -> Option<LoginFailures> {
    let counted = view.failures(&realm.id, user);
    let Some(lockout) = realm.migrated_lockout(user, view.now()) else { return counted };
    let counted = counted.unwrap_or_default();
    Some(LoginFailures {
        not_before: counted.not_before.max(lockout.until),
        last_failure: counted.last_failure.max(lockout.last_failure),
        ..counted
    })
}

/// Returns the users for whom [`failures`] finds something.
pub fn users_with_failures(view: &ClusterView, realm: &Realm) -> BTreeSet<UserId> {
    let migrated = realm.migrated_lockouts(view.now()).into_iter().map(|(user, _)| user);
    view.users_with_failures(&realm.id).into_iter().chain(migrated).collect()
}

/// Clears the counted login failures of one user, or of all users of a realm.
pub async fn clear(sessions: &Sessions, realm: &RealmId, user: Option<&UserId>) -> Result<(), Error> {
    let command = Command::ClearFailures { realm: realm.clone(), user: user.cloned() };
    sessions.write(command).await.map(|_| ())
}

/// Runs a command and records its duration.
pub(super) async fn timed(sessions: &Sessions, command: Command) -> Result<CommandOutcome, Error> {
    let begun = Instant::now();
    let outcome = sessions.write(command).await?;
    sessions.timing.note(begun.elapsed());
    Ok(outcome)
}

/// Waits as long as a command takes, without counting an attempt.
pub(super) async fn simulate_command(sessions: &Sessions) -> Result<(), Error> {
    let no_op = Command::ClearFailures { realm: RealmId::default(), user: Some(UserId::default()) };
    sessions.timing.spend(async { timed(sessions, no_op).await.map(|_| ()) }).await
}

#[cfg(test)]
mod tests {
    use keyraft_cluster::{Cluster, ClusterSettings};

    use super::*;

    #[tokio::test]
    async fn unknown_username_takes_the_time_of_two_commands_and_counts_nothing() {
        let folder = std::env::temp_dir().join(format!("keyraft-attempts-{}", random::uuid()));
        let sessions = Sessions::new(Cluster::open(ClusterSettings::new(&folder)).await.expect("opens"));
        let realm = Realm { id: "shop".into(), brute_force_protected: true, ..Realm::default() };
        let command = Duration::from_millis(150);
        (0..100).for_each(|_| sessions.timing.note(command));

        let begun = Instant::now();
        let Ok(Admission::Allowed(Some(attempt))) = reserve(&sessions, &realm, None).await else {
            panic!("an unknown user is never locked out")
        };
        let wrong = AttemptOutcome::Failure { secondary: false };
        let lockout = settle(&sessions, Some(attempt), wrong, "192.0.2.7").await.expect("is settled");
        let lasted = begun.elapsed();

        assert_eq!(lockout, Lockout::None);
        // Allow for the overshoot of the first wait.
        assert!(lasted >= (2 * command).saturating_sub(Duration::from_millis(1)), "{lasted:?}");
        let plain = Realm { brute_force_protected: false, ..realm };
        assert!(matches!(reserve(&sessions, &plain, None).await, Ok(Admission::Allowed(None))));
        let _ = std::fs::remove_dir_all(&folder);
    }
}
