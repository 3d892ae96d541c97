//! Passwords and certificates that are replaced under a running server.

use std::fs;

use anyhow::Result;
use keyraft_harness::{Condition, FaultProxy, Keyraft, Upstream, eventually, not_yet, ready_if};
use serde_json::json;

use super::postgres::Postgres;

async fn start(settings: &[(&str, &str)]) -> Result<Keyraft> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], settings).await?;
    keyraft.token().await?;
    Ok(keyraft)
}

/// Ends all of Keyraft's connections, and waits until they are gone.
fn disconnect(server: &Postgres) -> Result<()> {
    let all =
        "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE application_name = 'keyraft'";
    server.sql(all).map(drop)
}

/// Makes an admin write, which no cache can answer.
async fn write(keyraft: &Keyraft) -> Result<()> {
    let group = json!({"name": keyraft_crypto::random::uuid()});
    keyraft.admin(http::Method::POST, "/admin/realms/master/groups", Some(group)).await.map(drop)
}

async fn recovers(keyraft: &Keyraft) -> Result<()> {
    eventually(async || write(keyraft).await.map_err(|error| not_yet(error.to_string()))).await
}

#[crate::ci_test]
async fn rotated_database_password_is_read_without_a_restart() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let file = server.file("password");
    fs::write(&file, "hunter2\n")?;
    let url = format!("postgres://app@127.0.0.1:{}/postgres", server.port);
    let keyraft = start(&[("KEYRAFT_DB_URL", &url), ("KEYRAFT_DB_PASSWORD_FILE", &file)]).await?;

    // The file is ahead of the database, and then behind it.
    fs::write(&file, "hunter2-first\n")?;
    server.sql("ALTER USER app PASSWORD 'hunter2-first'")?;
    disconnect(&server)?;
    write(&keyraft).await?;

    server.sql("ALTER USER app PASSWORD 'hunter2-second'")?;
    // A connection that was authenticated just before is not listed yet, and so may survive one attempt.
    eventually(async || {
        disconnect(&server)?;
        ready_if!(write(&keyraft).await.is_err(), "a write succeeds with the old password")
    })
    .await?;
    fs::write(&file, "hunter2-second\n")?;
    recovers(&keyraft).await?;

    // This text has two readings, and the database has the one that is tried last.
    fs::write(&file, "hunter2%25")?;
    server.sql("ALTER USER app PASSWORD 'hunter2%25'")?;
    disconnect(&server)?;
    recovers(&keyraft).await?;

    let log = keyraft.whole_log();
    assert!(log.contains("read a changed secret of the database") && !log.contains("hunter2"), "{log}");
    Ok(())
}

#[crate::ci_test]
async fn rotated_database_password_is_used_to_select_another_host() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let upstream = Upstream::Tcp("127.0.0.1".into(), server.port);
    let file = server.file("password");
    fs::write(&file, "hunter2")?;
    // The proxy speaks no TLS.
    fs::write(server.file("hba.conf"), "local all all trust\nhost all all all scram-sha-256\n")?;
    server.reload().await?;
    let first = FaultProxy::start(upstream).await?;
    let url = format!(
        "postgres://app@127.0.0.1:{},127.0.0.1:{}/postgres?sslmode=disable",
        first.port(),
        server.port
    );
    let keyraft = start(&[("KEYRAFT_DB_URL", &url), ("KEYRAFT_DB_PASSWORD_FILE", &file)]).await?;

    fs::write(&file, "hunter2-first")?;
    server.sql("ALTER USER app PASSWORD 'hunter2-first'")?;
    first.set(Condition::Broken);

    recovers(&keyraft).await
}

#[crate::ci_test]
async fn rotated_database_ca_and_client_certificate_are_read_without_a_restart() -> Result<()> {
    for trust in ["KC_DB_TLS_TRUST_STORE_FILE", "KC_TRUSTSTORE_PATHS"] {
        let Some(server) = Postgres::start().await? else { return Ok(()) };
        let [ca, certificate, key] = ["ca.pem", "client.pem", "client.key"].map(|name| server.file(name));
        let url = format!(
            "postgres://certified@127.0.0.1:{}/postgres?sslcert={certificate}&sslkey={key}",
            server.port
        );
        let keyraft =
            start(&[("KEYRAFT_DB_URL", &url), ("KC_DB_TLS_MODE", "verify-server"), (trust, &ca)]).await?;

        server.replace_certificates().await?;
        disconnect(&server)?;

        recovers(&keyraft).await?;
    }
    Ok(())
}
