//! Fixtures shared by this crate's integration tests.

pub mod group;

use std::{
    fs,
    path::{Path, PathBuf},
};

use keyraft_cluster::{
    Cluster, ClusterSettings,
    command::{
        AttemptPolicy, Command, CommandOutcome, HandleHash, NewClientSession, NewCode, PkceChallenge,
        RedeemCode, StartSession,
    },
    handle,
    session::{SessionNotes, SessionTimeouts, UserSession},
};
use keyraft_model::{ClientUuid, DurationMs, RealmId, UserId};

/// A folder that is removed when the test ends.
pub struct Folder(PathBuf);

impl Folder {
    pub fn new() -> Self {
        let path = std::env::temp_dir().join(format!("keyraft-cluster-{:032x}", rand::random::<u128>()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub async fn open(&self) -> Cluster {
        Cluster::open(ClusterSettings::new(&self.0)).await.unwrap()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.0));
    }
}

pub fn lab() -> RealmId {
    "lab".into()
}

pub fn alice() -> UserId {
    "alice".into()
}

pub fn shop() -> ClientUuid {
    "shop".into()
}

pub const HOUR: DurationMs = DurationMs(3_600_000);
pub const CODE: HandleHash = [7; 32];
pub const VERIFIER: HandleHash = [8; 32];

pub fn hours(max: i64, idle: i64) -> SessionTimeouts {
    SessionTimeouts { max: Some(DurationMs(max * HOUR.0)), idle: Some(DurationMs(idle * HOUR.0)) }
}

/// Builds the command that signs a user in at the shop, optionally with a code.
pub fn start(user: &UserId, code: Option<HandleHash>) -> StartSession {
    StartSession {
        sid: handle::new_sid(&lab(), user),
        realm: lab(),
        user: user.clone(),
        limits: hours(10, 1),
        remember_me: false,
        ip_address: "192.0.2.1".into(),
        notes: SessionNotes::from([("AUTH_TIME".into(), "1".into())]),
        client: Some(at_shop()),
        code: code.map(new_code),
        login: None,
    }
}

pub fn at_shop() -> NewClientSession {
    NewClientSession {
        client: shop(),
        limits: SessionTimeouts::default(),
        scope: "openid profile".into(),
        redirect_uri: Some("https://shop.test/cb".into()),
        notes: SessionNotes::new(),
    }
}

pub fn new_code(hash: HandleHash) -> NewCode {
    NewCode {
        hash,
        lifespan: DurationMs(60_000),
        client: shop(),
        redirect_uri: Some("https://shop.test/cb".into()),
        challenge: Some(PkceChallenge(Some(VERIFIER))),
        notes: SessionNotes::from([("nonce".into(), "n".into())]),
    }
}

pub fn redeem(sid: &str, hash: HandleHash) -> Command {
    Command::RedeemCode(RedeemCode {
        hash,
        sid: sid.into(),
        client: shop(),
        redirect_uri: Some("https://shop.test/cb".into()),
        verifier: Some(VERIFIER),
    })
}

/// Returns Keycloak's default policy with a limit of five.
pub fn five_attempts() -> AttemptPolicy {
    AttemptPolicy {
        failure_factor: 5,
        wait_increment: DurationMs(60_000),
        max_failure_wait: DurationMs(900_000),
        quick_login_check: DurationMs(0),
        minimum_quick_login_wait: DurationMs(60_000),
        max_delta: DurationMs(43_200_000),
        ..AttemptPolicy::default()
    }
}

pub async fn sign_in(cluster: &Cluster, user: &UserId, code: Option<HandleHash>) -> UserSession {
    match group::start_session(cluster, user, code).await {
        CommandOutcome::Started { session, .. } => session,
        other => panic!("{other:?}"),
    }
}
