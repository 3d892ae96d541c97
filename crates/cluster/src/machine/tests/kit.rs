//! Test fixtures: a state machine that applies commands at given times, and sample users, clients and commands.

use keyraft_model::{ClientUuid, DurationMs, RealmId, UnixMs, UserId};

use crate::{
    command::{
        AfterStep, AttachClient, AttemptPolicy, Command, CommandOutcome, HandleHash, NewClientSession,
        NewCode, OfflineGrant, OnceKey, OnceKind, PkceChallenge, RedeemCode, RedemptionOutcome,
        RotateRefresh, RotationOutcome, SessionStep, SignIn, StartSession, TakeStep, Touch,
    },
    handle::Sid,
    machine::{Body, Entry, State},
    maps::user_sessions,
    session::{SessionKind, SessionNotes, SessionTimeouts, UserSession},
};

pub(super) const NOON: UnixMs = UnixMs(1_764_000_000_000);
pub(super) const SECOND: i64 = 1_000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const CODE: HandleHash = [7; 32];
pub(super) const VERIFIER: HandleHash = [8; 32];

/// A state and a log of one origin.
#[derive(Debug, Default)]
pub(super) struct TestMachine {
    pub(super) state: State,
    sequence: u64,
}

impl TestMachine {
    /// Applies a command at `NOON + after` milliseconds.
    pub(super) fn at(&mut self, after: i64, command: Command) -> CommandOutcome {
        self.apply(after, Body::Command(Box::new(command)))
    }

    /// Advances the clock to `NOON + after`.
    pub(super) fn tick(&mut self, after: i64) {
        self.apply(after, Body::Tick);
    }

    pub(super) fn apply(&mut self, after: i64, body: Body) -> CommandOutcome {
        self.sequence += 1;
        let entry = Self::entry(after, self.sequence, body);
        CommandOutcome::clone(&self.state.apply(self.sequence, &entry).unwrap())
    }

    /// Continues from a state, with sequence numbers that it has not seen.
    pub(super) fn from(state: State, sequence: u64) -> Self {
        Self { state, sequence }
    }

    pub(super) fn entry(after: i64, sequence: u64, body: Body) -> Entry {
        Entry { time: UnixMs(NOON.0 + after), origin: 1, boot: 1, sequence, oldest: sequence, body }
    }

    /// Returns Alice's session if it is live at `NOON + after`.
    pub(super) fn alive(&self, after: i64, sid: &str, kind: SessionKind) -> Option<UserSession> {
        let now = UnixMs(NOON.0 + after).max(self.state.clock);
        user_sessions::live(&self.state, Sid::parse(sid)?, kind, now)
    }

    /// Signs Alice in at the shop and returns the session ID.
    pub(super) fn sign_in(&mut self, after: i64) -> String {
        let start = start(&alice());
        let sid = start.sid.clone();
        assert!(matches!(self.at(after, Command::StartSession(start)), CommandOutcome::Started { .. }));
        sid
    }

    /// Returns the counter of online sessions for a client in the realm `lab`.
    pub(super) fn count_of_client(&self, client: &ClientUuid) -> u64 {
        let find = |text| self.state.names.find(text);
        let numbers = find(lab().as_str()).zip(find(client.as_str()));
        numbers.map_or(0, |(realm, client)| self.state.counters.of_client(realm, client, SessionKind::Online))
    }

    pub(super) fn redeem(&mut self, after: i64, redeem: RedeemCode) -> RedemptionOutcome {
        match self.at(after, Command::RedeemCode(redeem)) {
            CommandOutcome::Redeemed(redemption) => *redemption,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn rotate(&mut self, after: i64, rotate: RotateRefresh) -> RotationOutcome {
        match self.at(after, Command::RotateRefresh(rotate)) {
            CommandOutcome::Rotated(rotation) => rotation,
            other => panic!("{other:?}"),
        }
    }
}

pub(super) fn lab() -> RealmId {
    "lab".into()
}

pub(super) fn alice() -> UserId {
    "alice".into()
}

pub(super) fn shop() -> ClientUuid {
    "shop".into()
}

pub(super) fn blog() -> ClientUuid {
    "blog".into()
}

/// Returns a maximum lifespan of ten hours and an idle timeout of one.
pub(super) fn limits() -> SessionTimeouts {
    SessionTimeouts { max: Some(DurationMs(10 * HOUR)), idle: Some(DurationMs(HOUR)) }
}

pub(super) fn start(user: &UserId) -> StartSession {
    StartSession {
        sid: crate::handle::new_sid(&lab(), user),
        realm: lab(),
        user: user.clone(),
        limits: limits(),
        remember_me: false,
        ip_address: "192.0.2.1".into(),
        notes: SessionNotes::from([("AUTH_TIME".into(), "1".into())]),
        client: Some(part(shop())),
        code: Some(code()),
        login: None,
    }
}

pub(super) fn part(client: ClientUuid) -> NewClientSession {
    NewClientSession {
        client,
        limits: SessionTimeouts::default(),
        scope: "openid".into(),
        redirect_uri: Some("https://shop.test/cb".into()),
        notes: SessionNotes::new(),
    }
}

pub(super) fn attach(sid: &str, client: ClientUuid) -> AttachClient {
    AttachClient {
        sid: sid.into(),
        realm: lab(),
        user: alice(),
        client: part(client),
        code: None,
        login: None,
        notes: SessionNotes::new(),
    }
}

pub(super) fn code() -> NewCode {
    NewCode {
        hash: CODE,
        lifespan: DurationMs(MINUTE),
        client: shop(),
        redirect_uri: Some("https://shop.test/cb".into()),
        challenge: Some(PkceChallenge(Some(VERIFIER))),
        notes: SessionNotes::from([("nonce".into(), "n".into())]),
    }
}

pub(super) fn redeem(sid: &str) -> RedeemCode {
    RedeemCode {
        hash: CODE,
        sid: sid.into(),
        client: shop(),
        redirect_uri: Some("https://shop.test/cb".into()),
        verifier: Some(VERIFIER),
    }
}

pub(super) fn offline() -> OfflineGrant {
    OfflineGrant {
        session_limits: SessionTimeouts { max: None, idle: Some(DurationMs(30 * 24 * HOUR)) },
        client_limits: SessionTimeouts::default(),
        scope: "openid offline_access".into(),
    }
}

pub(super) fn touch(sid: &str) -> Command {
    Command::Touch(Touch {
        sid: sid.into(),
        kind: SessionKind::Online,
        client: Some(shop()),
        limits: limits(),
        client_limits: SessionTimeouts::default(),
    })
}

/// Builds a rotation from the token `presented` to `next` in the chain "c".
pub(super) fn rotate(sid: &str, presented: &str, next: &str) -> RotateRefresh {
    RotateRefresh {
        sid: sid.into(),
        kind: SessionKind::Online,
        client: shop(),
        reuse_id: Some("c".into()),
        presented: presented.into(),
        next: next.into(),
        new_reuse_id: "fresh".into(),
        max_reuse: 0,
        lifespan: DurationMs(30 * MINUTE),
    }
}

/// Returns a policy with a limit of three and no quick-login check.
pub(super) fn three_attempts() -> AttemptPolicy {
    AttemptPolicy {
        failure_factor: 3,
        wait_increment: DurationMs(MINUTE),
        max_failure_wait: DurationMs(15 * MINUTE),
        quick_login_check: DurationMs(0),
        minimum_quick_login_wait: DurationMs(MINUTE),
        max_delta: DurationMs(12 * HOUR),
        ..AttemptPolicy::default()
    }
}

/// Returns a session ID that is the same in every run.
pub(super) fn fixed_sid(user: &UserId, number: u8) -> String {
    use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
    let mut bytes = [number; 18];
    let [high, low] = (crate::handle::slot_of_user(&lab(), user) << 6).to_be_bytes();
    (bytes[0], bytes[1]) = (high, low | (bytes[1] & 0x3f));
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Builds a sign-in with the OTP of this time step.
pub(super) fn sign_in_with_otp(step: u8, session: SessionStep) -> Command {
    let key = OnceKey { kind: OnceKind::OtpStep, realm: lab(), owner: "alice".into(), id: [step; 32] };
    let then = AfterStep::SignIn(Box::new(SignIn { session, attempt: None, is_counted: true }));
    Command::TakeStep(Box::new(TakeStep { key, lifespan: DurationMs(MINUTE), then }))
}
