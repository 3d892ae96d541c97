//! Copies one real login into millions of stored sessions, and signs refresh tokens for them.
//!
//! A session's id and user follow from its number, so nothing is kept for each session. The realm gets an HMAC key whose
//! secret is known here. With it, the real login's refresh token is signed again for any copy.

use std::{fmt::Write as _, ops::Range, time::Duration};

use anyhow::{Context as _, Result};
use keyraft_cluster::{
    handle,
    row::{BackingRow, LogVersion, RowKey},
    session::{SessionKind, UserSession},
};
use keyraft_crypto::{
    digest, encoding,
    jose::{self, HeaderFields},
    keys::{Algorithm, SigningKey},
    random,
};
use keyraft_model::{DurationMs, UnixMs, UserId};
use serde_json::{Map, Value, json};
use url::Url;

use super::nodes::Nodes;
use crate::{
    database::{self, Database},
    http::{Http, HttpRequest, HttpResponse},
    print_line,
    servers::{ADMIN, PUBLIC},
    setup::{self, AdminClient, Client, ES256, USER},
};

pub(super) const REALM: &str = "bench-scale";
/// The client of every session.
pub(super) const CLIENT: Client = ES256;

const KID: &str = "bench-scale";
const USERS_PER_IMPORT: usize = 500;
const ROWS_PER_TRANSACTION: usize = 100_000;
/// The number of values in the column `bucket`.
const BUCKETS: u8 = 16;
/// The number of the first expired session, which no live session reaches.
const FIRST_EXPIRED: u64 = 1 << 40;

/// The stored sessions, numbered from 0.
pub(super) struct Stock {
    pub(super) database: Url,
    /// The session of the real login.
    original: UserSession,
    /// The claims of its refresh token.
    claims: Map<String, Value>,
    key: SigningKey,
    users: u64,
    size: u64,
}

impl Stock {
    /// Creates the realm and its users, signs one in, and stops the nodes.
    pub(super) async fn prepare(nodes: Nodes, database: &Database<'_>, users: u64) -> Result<Self> {
        let secret = random::bytes::<64>();
        create_realm(&nodes, &secret).await?;
        import_users(&nodes, users).await?;

        let tokens = sign_in(&mut nodes.connect(0), 0).await?.ok()?.json()?;
        let refresh_token = tokens["refresh_token"].as_str().context("no refresh token")?;
        let claims = jose::decode_unverified(refresh_token)?.claims;
        let sid = tokens["session_state"].as_str().context("no session")?;

        Ok(Self {
            database: database.url.clone(),
            original: stored_session(&database.url, sid).await?,
            claims,
            key: SigningKey::hmac(&secret, KID, Algorithm::HS512)?,
            users,
            size: 0,
        })
    }

    pub(super) fn size(&self) -> u64 {
        self.size
    }

    pub(super) fn users(&self) -> u64 {
        self.users
    }

    /// Returns the id by which the admin API knows [`CLIENT`].
    pub(super) fn client_id(&self) -> Result<&str> {
        Ok(self.original.clients.keys().next().context("the session has no client")?.as_str())
    }

    /// Stores further sessions, and then does what autovacuum would do later.
    pub(super) fn grow_to(&mut self, size: u64) -> Result<()> {
        print_line(&format!("storing {size} sessions"));
        for first in (self.size..size).step_by(ROWS_PER_TRANSACTION) {
            let end = size.min(first + ROWS_PER_TRANSACTION as u64);
            self.store(first..end, self.original.expires)?;
        }
        self.size = self.size.max(size);

        let script = "VACUUM ANALYZE user_session, user_session_client; CHECKPOINT;";
        database::psql(&self.database, &[], script.as_bytes())
    }

    /// Stores sessions whose rows are due for deletion, in one transaction.
    pub(super) fn store_expired(&self, number: u64) -> Result<()> {
        let long_ago = self.original.started.minus(DurationMs::from_secs(3_600));
        self.store(FIRST_EXPIRED..FIRST_EXPIRED + number, long_ago)
    }

    fn store(&self, numbers: Range<u64>, expires: UnixMs) -> Result<()> {
        let client = self.client_id()?;
        let mut session = self.original.clone();
        let mut sessions = String::new();
        let mut by_client = String::new();

        for number in numbers {
            session.user = self.user_of(number);
            session.sid = self.sid_of(number).into();
            let row = BackingRow::of_session(&session, LogVersion::default(), session.started);
            let doc = encoding::base64(&row.payload);

            let UserSession { sid, realm, user, started, .. } = &session;
            let sid = sid.expose();
            let bucket = sid.bytes().next_back().unwrap_or_default() % BUCKETS;
            writeln!(sessions, "{sid},f,{realm},{user},f,{},{},{bucket},{doc},0,1", started.0, expires.0)?;
            writeln!(by_client, "{realm},{client},f,{sid}")?;
        }

        let script = format!(
            "BEGIN;\n\
             COPY user_session (sid, offline, realm_id, user_id, ended, started_ms, expires_ms, bucket, doc, epoch, idx) \
              FROM STDIN (FORMAT csv);\n{sessions}\\.\n\
             COPY user_session_client (realm_id, client_id, offline, sid) FROM STDIN (FORMAT csv);\n{by_client}\\.\n\
             COMMIT;"
        );
        database::psql(&self.database, &[], script.as_bytes())
    }

    pub(super) fn user_of(&self, session_number: u64) -> UserId {
        user_id(session_number % self.users).into()
    }

    fn sid_of(&self, number: u64) -> String {
        let mut bytes = digest::sha256(&number.to_be_bytes());
        handle::put_slot(&mut bytes, handle::slot_of_user(&self.original.realm, &self.user_of(number)));
        let mut sid = encoding::base64url(&bytes);
        sid.truncate(handle::SID_LENGTH);
        sid
    }

    pub(super) fn refresh_token(&self, number: u64) -> Result<String> {
        let mut claims = self.claims.clone();
        claims.insert("sid".to_owned(), self.sid_of(number).into());
        claims.insert("sub".to_owned(), self.user_of(number).as_str().into());
        Ok(jose::sign(&self.key, HeaderFields::typ("JWT"), &claims)?)
    }
}

/// Sends a request to the token endpoint, as [`CLIENT`].
pub(super) async fn request_tokens(http: &mut Http, form: &[(&str, &str)]) -> Result<HttpResponse> {
    let url = Url::parse(&format!("{PUBLIC}/realms/{REALM}/protocol/openid-connect/token"))?;
    http.post(&url, HttpRequest::form(form).authorized(&CLIENT.basic())).await
}

pub(super) async fn sign_in(http: &mut Http, user_number: u64) -> Result<HttpResponse> {
    let username = setup::numbered_username(user_number);
    let form =
        [("grant_type", "password"), ("scope", "openid"), ("username", &username), ("password", USER.1)];
    request_tokens(http, &form).await
}

async fn create_realm(nodes: &Nodes, secret: &[u8]) -> Result<()> {
    // The password hash is the cheapest that a policy allows, because logins only serve to produce rows.
    let realm = json!({
        "realm": REALM, "enabled": true, "ssoSessionIdleTimeout": 36_000,
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
    });
    let key = json!({
        "name": KID, "providerId": "hmac-generated", "providerType": "org.keycloak.keys.KeyProvider",
        "config": {"priority": ["900"], "algorithm": ["HS512"], "kid": [KID], "secret": [encoding::base64url(secret)]},
    });

    let mut admin = AdminClient::open(&nodes.peers[0].url, ADMIN).await?;
    admin.create_realm(REALM, realm).await?;
    admin.post(&format!("realms/{REALM}/components"), key).await
}

async fn import_users(nodes: &Nodes, count: u64) -> Result<()> {
    for first in (0..count).step_by(USERS_PER_IMPORT) {
        let numbers = first..count.min(first + USERS_PER_IMPORT as u64);
        let import = json!({"ifResourceExists": "FAIL", "users": numbers.map(user).collect::<Vec<_>>()});

        // An admin token lasts only a minute.
        let mut admin = AdminClient::open(&nodes.peers[0].url, ADMIN).await?;
        admin.post(&format!("realms/{REALM}/partialImport"), import).await?;
    }
    Ok(())
}

fn user(number: u64) -> Value {
    let mut user = setup::user_representation(&setup::numbered_username(number));
    user["id"] = user_id(number).into();
    user["realmRoles"] = json!([format!("default-roles-{REALM}")]);
    user
}

fn user_id(number: u64) -> String {
    digest::name_uuid(&number.to_be_bytes())
}

/// Waits until the leader has written a session's row, and decodes it.
async fn stored_session(database: &Url, sid: &str) -> Result<UserSession> {
    let query = format!(
        "SELECT realm_id, user_id, started_ms, expires_ms, doc FROM user_session WHERE sid = '{sid}'"
    );

    for _ in 0..100 {
        if let Some([realm, user, started, expires, doc]) = database::first_row(database, &query)?.as_deref()
        {
            let row = BackingRow {
                key: RowKey::Session { sid: sid.to_owned(), kind: SessionKind::Online },
                realm: realm.as_str().into(),
                user: Some(user.as_str().into()),
                clients: Vec::new(),
                created: UnixMs(started.parse()?),
                expires: UnixMs(expires.parse()?),
                version: LogVersion::default(),
                ended: false,
                payload: encoding::from_base64(doc).context("the row's document is not base64")?,
            };
            return Ok(row.session()?);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    anyhow::bail!("the login's session was not written to the database")
}
