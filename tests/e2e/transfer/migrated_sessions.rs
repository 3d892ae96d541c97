//! Sessions that were moved from Keycloak, with tokens and cookies in the forms of its releases.
//!
//! The tests write the rows and sign the tokens themselves. The `migration` suite uses those of a real Keycloak.

mod browsers;
mod lockouts;
mod tokens;

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use aws_lc_rs::hmac;
use keyraft_cluster::{
    row::{BackingRow, LogVersion},
    session::{ClientSession, SessionKind, SessionTimeouts, UserSession},
};
use keyraft_core::{
    auth::{
        cut_off::{ArrivalRoute, CutOff, Revocations},
        migrated,
    },
    storage::{migration, seal},
};
use keyraft_crypto::{encoding, random, seal::MasterKeys};
use keyraft_harness::{Keyraft, Person, Realm, eventually, not_yet, provider::overridden, ready_if};
use keyraft_model::{ClientUuid, MigratedLockout, RealmId, UnixMs, UserId};
use keyraft_store::{
    DbSettings, migrated_sessions, realms,
    sessions::{self, SessionRow},
};
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::Folder,
    support::{forge::mac, server::in_process_on},
};

/// A session id of today's Keycloak.
const SID: &str = "VWSJUbeUrWLQV301x1JXql12";
/// A session id of an older one.
const UUID: &str = "4c35eca0-3a2b-4914-9d46-a75ae136ad52";
const HMAC_KEY: [u8; 64] = [7; 64];
const AES_KEY: [u8; 16] = [9; 16];

/// A server whose database the test can write.
struct Server {
    keyraft: Keyraft,
    data: Folder,
}

impl Server {
    async fn start() -> Result<Self> {
        let data = Folder::new()?;
        Ok(Self { keyraft: in_process_on(data.path(), &[]).await?, data })
    }

    /// Creates a realm with known keys.
    async fn realm(&self, mut settings: Value) -> Result<Moved<'_>> {
        let key = |name: &str, provider: &str, secret: &[u8]| {
            let config =
                json!({ "kid": [name], "algorithm": [name], "secret": [encoding::base64url(secret)] });
            json!({ "name": name, "providerId": provider, "config": config })
        };
        settings["components"]["org.keycloak.keys.KeyProvider"] = json!([
            key("HS512", "hmac-generated", &HMAC_KEY),
            key("HS256", "hmac-generated", &HMAC_KEY),
            key("AES", "aes-generated", &AES_KEY),
            { "name": "rsa", "providerId": "rsa-generated", "config": {} },
        ]);
        let realm = self.keyraft.realm("moved", settings).await?;
        let id = self.keyraft.read(&realm.path("")).await?["id"].as_str().context("no id")?.into();
        let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?;
        Ok(Moved {
            alice: realm.person("alice").await?,
            realm,
            id,
            data: &self.data,
            then: now - 100,
            lockouts: Vec::new(),
        })
    }
}

/// A realm in which Alice had signed in to Keycloak.
struct Moved<'a> {
    realm: Realm<'a>,
    id: RealmId,
    alice: Person,
    data: &'a Folder,
    /// The time of her logins, in seconds.
    then: i64,
    /// The lockouts that the migration finds.
    lockouts: Vec<(UserId, MigratedLockout)>,
}

impl Moved<'_> {
    fn session(&self, sid: &str, kind: SessionKind, client: &str) -> UserSession {
        let started = UnixMs::from_secs(self.then);
        let expires = UnixMs::from_secs(self.then + 1_800);
        let held = ClientSession { started, last_use: started, expires, ..ClientSession::default() };
        let user = UserId::from(self.alice.id.as_str());
        let notes = [(migrated::SID_NOTE, sid.to_owned()), ("AUTH_TIME", self.then.to_string())];
        UserSession {
            sid: migrated::internal_sid(&self.id, &user, sid).into(),
            kind,
            realm: self.id.clone(),
            user,
            started,
            last_use: started,
            expires,
            limits: SessionTimeouts::default(),
            remember_me: false,
            ip_address: "192.0.2.1".to_owned(),
            notes: notes.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            clients: [(ClientUuid::from(client), held)].into_iter().collect(),
        }
    }

    /// Migrates the realm with these sessions. Only [`SID`] and [`UUID`] get a row in the lookup table.
    async fn migrate(&self, sessions: &[UserSession]) -> Result<()> {
        let settings = DbSettings::new(format!("sqlite:{}", self.data.path().join("keyraft.db").display()));
        let key = tokio::fs::read_to_string(self.data.path().join("master.key")).await?;
        let (db, _) = seal::open_store(&settings, &MasterKeys::parse([key.trim()])?, "run").await?;
        let run = migration::begin(&db, &self.id, self.realm.name(), false).await?;

        let mut realm = realms::find(&db, &self.id).await?.context("no realm")?;
        let at = UnixMs::from_secs(self.then + 50);
        CutOff { at, route: ArrivalRoute::Rehearsal, revocations: Revocations::Tokens }
            .store_in(&mut realm.value);
        realm.value.display_name = Some("Migrated".to_owned());
        realm.value.set_migrated_lockouts(&self.lockouts);
        let rows: Vec<_> = sessions.iter().map(row).collect();
        let mut ids: Vec<_> =
            sessions.iter().map(|one| (one.sid.expose(), migrated::public_sid(one).as_str())).collect();
        ids.retain(|(_, public)| [SID, UUID].contains(public));
        ids.dedup();
        db.write(async |tx| {
            migrated_sessions::rows::put(&tx, &rows).await?;
            migrated_sessions::put(&tx, &realm.value.id, &ids, UnixMs(i64::MAX)).await?;
            realms::update(&tx, &realm.value, realm.ver).await
        })
        .await?;
        migration::finish(&db, &run).await?;
        let keyraft = self.realm.keyraft();
        let path = self.realm.path("");
        eventually(async || {
            let realm = keyraft.read(&path).await.map_err(not_yet)?;
            ready_if!(realm["displayName"] == "Migrated", "the server has not noticed the migration")
        })
        .await
    }

    /// The claims of one of Alice's tokens for the client `shop`. `null` removes a claim.
    fn claims(&self, typ: &str, sid: &str, more: &Value) -> Value {
        let prefix = if typ == "Bearer" { "onrtac:" } else { "" };
        let claims = json!({
            "exp": self.then + 1_000, "iat": self.then, "jti": format!("{prefix}{}", random::uuid()),
            "iss": self.realm.issuer(), "sub": self.alice.id, "typ": typ, "azp": "shop", "sid": sid, "scope": "openid",
        });
        overridden(claims, more)
    }

    fn token(&self, typ: &str, sid: &str, more: &Value) -> String {
        hs512(&self.claims(typ, sid, more))
    }
}

fn row(session: &UserSession) -> SessionRow {
    let row = BackingRow::of_session(session, LogVersion::default(), session.started);
    SessionRow {
        sid: session.sid.expose().to_owned(),
        offline: session.kind == SessionKind::Offline,
        realm: row.realm,
        user: session.user.clone(),
        started: row.created,
        expires: row.expires,
        doc: Some(encoding::base64(&row.payload)),
        clients: row.clients,
        version: sessions::RowVersion::default(),
    }
}

fn hs512(claims: &Value) -> String {
    mac(hmac::HMAC_SHA512, &HMAC_KEY, r#"{"alg":"HS512","typ" : "JWT","kid" : "HS512"}"#, &claims.to_string())
}

/// Signs without a `kid`.
fn hs256(claims: &Value) -> String {
    mac(hmac::HMAC_SHA256, &HMAC_KEY, r#"{"alg":"HS256","typ" : "JWT"}"#, &claims.to_string())
}
