//! A realm and Keycloak's rows, for the tests of the conversion and of whole runs.

mod conversion;
mod runs;

use std::{path::PathBuf, sync::Mutex};

use keyraft_core::{RealmView, storage::seal};
use keyraft_crypto::{
    random,
    seal::{DataKeys, MasterKeys},
};
use keyraft_model::{Client, UnixMs, User};
use keyraft_store::{
    Db, DbSettings, RealmParts,
    keycloak::sessions::{ClientSession, KeycloakSession, KeycloakSessionData},
    realms, users,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::MigrationContext;
use crate::migrate::MigrationProgress;

const NOW: i64 = 1_800_000_000;
const ISSUER: &str = "https://sso.example.test/realms/shop";

/// A database with the realm `shop`, its user `alice`, and `bob`, who was just signed out.
struct Fixture {
    db: Db,
    keys: DataKeys,
    progress: MigrationProgress,
    folder: PathBuf,
}

impl Fixture {
    async fn new() -> Self {
        let folder = std::env::temp_dir().join(format!("keyraft-sessions-{}", random::uuid()));
        std::fs::create_dir_all(&folder).unwrap();
        let settings = DbSettings::new(format!("sqlite:{}", folder.join("k.db").display()));
        let masters = MasterKeys::parse(["a passphrase of more than 32 characters"]).unwrap();
        let (db, keys) = seal::open_store(&settings, &masters, "test").await.unwrap();
        let realm = &parts().realm;
        db.write(async |tx| realms::insert(&tx, realm).await).await.unwrap();
        for (name, not_before) in [("alice", 0), ("bob", NOW)] {
            let user = &User { id: name.into(), username: name.into(), not_before, ..User::default() };
            db.write(async |tx| users::insert(&tx, &realm.id, user, true).await).await.unwrap();
        }
        Self { db, keys, progress: MigrationProgress::default(), folder }
    }

    fn cx(&self) -> MigrationContext<'_> {
        let clients: Vec<Client> = parse(json!([
            {"id": "app", "clientId": "the-app"},
            {"id": "bank", "attributes": {"acr.loa.map": r#"{"silver":1,"gold":2,"high":2}"#}},
            {"id": "brief", "attributes": {"client.session.idle.timeout": "30", "client.offline.session.idle.timeout": "900"}},
            {"id": "revoked", "notBefore": NOW},
            {"id": "sp", "protocol": "saml"},
        ]));
        MigrationContext {
            db: &self.db,
            keys: &self.keys,
            snapshot: None,
            realm: RealmView::of(parts()),
            clients: clients.into_iter().map(|client| (client.id.clone(), client)).collect(),
            issuer: Some(ISSUER.to_owned()),
            is_final: false,
            now: ago(0),
            progress: &self.progress,
            notes: Mutex::default(),
        }
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}

fn parts() -> RealmParts {
    RealmParts {
        realm: parse(json!({
            "id": "shop", "realm": "shop", "notBefore": NOW - 1_000, "revokeRefreshToken": true,
            "ssoSessionIdleTimeout": 1_800, "ssoSessionMaxLifespan": 36_000, "offlineSessionIdleTimeout": 86_400,
            "rememberMe": true, "ssoSessionIdleTimeoutRememberMe": 7_200, "organizationsEnabled": true,
            "identityProviders": [{"alias": "corp.eu", "providerId": "oidc"}, {"alias": "adfs", "providerId": "saml"}],
        })),
        flows: parse(json!([{"alias": "forms", "executions": [
            {"id": "own-otp", "authenticator": "auth-otp-form", "priority": 10, "config": "amr"},
        ]}])),
        configs: parse(json!([{"id": "amr", "config": {"default.reference.value": "otp"}}])),
        components: parse(json!([
            {"id": "dir", "providerId": "ldap", "providerType": "org.keycloak.storage.UserStorageProvider"},
        ])),
        client_scopes: parse(json!([{
            "id": "org", "name": "organization",
            "protocolMappers": [{"protocolMapper": "oidc-organization-membership-mapper"}],
        }])),
        organizations: parse(json!([{"id": "o-1", "name": "Acme", "alias": "acme", "enabled": true}])),
        ..RealmParts::default()
    }
}

fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn ago(secs: i64) -> UnixMs {
    UnixMs::from_secs(NOW - secs)
}

/// An online session of alice at the client `app`.
fn session(id: &str, data: &Value) -> KeycloakSession {
    KeycloakSession {
        id: id.to_owned(),
        offline: false,
        user: "alice".into(),
        started: ago(5_000),
        last_use: ago(50),
        data: KeycloakSessionData(data.to_string()),
        clients: vec![client("app", &json!({}))],
    }
}

fn client(id: &str, data: &Value) -> ClientSession {
    ClientSession { client: id.into(), last_use: ago(60), data: KeycloakSessionData(data.to_string()) }
}

fn report(cx: &MigrationContext<'_>) -> String {
    cx.notes.lock().unwrap().join("\n")
}
