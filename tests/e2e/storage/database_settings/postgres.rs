//! A PostgreSQL of one test's own that requires TLS and checks passwords and client certificates.

use std::{
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Child, eventually, find_program, free_port, ready_if, skip};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::operations::start_and_stop::ended;

const HBA: &str = "local all all trust\nhostssl all certified all cert\nhostssl all all all scram-sha-256\n";

/// The server. Its certificate is for `127.0.0.1` and `::1`, but not for `localhost`.
pub(super) struct Postgres {
    child: Child,
    programs: PathBuf,
    pub(super) port: u16,
}

impl Postgres {
    /// Starts it with the users `app` (password `hunter2`) and `certified`; `None`, and skipped, without PostgreSQL.
    pub(super) async fn start() -> Result<Option<Self>> {
        let Some(programs) = programs() else {
            skip("PostgreSQL's initdb is missing");
            return Ok(None);
        };
        let folder = Child::folder("tls-postgres")?;
        let port = free_port()?;
        write_certificates(&folder)?;
        std::fs::write(folder.join("hba.conf"), HBA)?;
        let owner = unprivileged_user()?;
        for path in [&folder, &folder.join("server.key")] {
            std::os::unix::fs::chown(path, owner, None)?;
        }
        let program = |name: &str| {
            let mut command = Command::new(programs.join(name));
            command.args(["-D", "data"]).current_dir(&folder);
            owner.map(|owner| command.uid(owner));
            command
        };
        let (code, output) = ended(program("initdb").args([
            "--username=postgres",
            "--encoding=UTF8",
            "--locale=C",
            "--no-sync",
        ]))?;
        ensure!(code == Some(0), "initdb: {output}");
        let mut server = program("postgres");
        server.args([
            "--ssl=on",
            "--fsync=off",
            "--listen_addresses=127.0.0.1,::1",
            &format!("--port={port}"),
        ]);
        for (setting, file) in [
            ("unix_socket_directories", ""),
            ("hba_file", "hba.conf"),
            ("ssl_ca_file", "ca.pem"),
            ("ssl_cert_file", "server.pem"),
            ("ssl_key_file", "server.key"),
        ] {
            server.arg(format!("--{setting}={}", folder.join(file).display()));
        }
        let mut child = Child::start("postgres", folder.clone(), &mut server)?;
        let log = || std::fs::read_to_string(folder.join("log")).unwrap_or_default();
        child.wait_until(async || log().contains("ready to accept connections")).await?;
        let server = Self { child, programs, port };
        server.sql("CREATE USER app SUPERUSER PASSWORD 'hunter2'; CREATE USER certified SUPERUSER")?;
        Ok(Some(server))
    }

    /// The path of one of the files of [`write_certificates`]; of the Unix socket's folder for an empty name.
    pub(super) fn file(&self, name: &str) -> String {
        self.child.path().join(name).display().to_string()
    }

    /// Replaces the CA and every certificate, and makes the server use them for new connections.
    pub(super) async fn replace_certificates(&self) -> Result<()> {
        write_certificates(self.child.path())?;
        self.reload().await
    }

    /// Makes the server read its files again.
    pub(super) async fn reload(&self) -> Result<()> {
        let loaded = || self.sql("SELECT pg_conf_load_time()");
        let before = loaded()?;
        self.sql("SELECT pg_reload_conf()")?;
        eventually(async || ready_if!(loaded()? != before, "the server has not reloaded its files")).await
    }

    /// Runs statements in the database `postgres`, and returns their rows.
    pub(super) fn sql(&self, statements: &str) -> Result<String> {
        let mut psql = Command::new(self.programs.join("psql"));
        psql.args(["-XqAt", "-U", "postgres", "-h", &self.file(""), "-p", &self.port.to_string()]);
        let (code, output) = ended(psql.args(["-c", statements]).env("PGCLIENTENCODING", "UTF8"))?;
        ensure!(code == Some(0), "{statements}: {output}");
        Ok(output.trim().to_owned())
    }
}

fn programs() -> Option<PathBuf> {
    let debian = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let initdb = debian.map(|version| version.path().join("bin/initdb")).find(|path| path.is_file());
    Some(initdb.or_else(|| find_program("initdb"))?.parent()?.to_owned())
}

/// The user to run the server as, if the tests run as root, which PostgreSQL refuses.
fn unprivileged_user() -> Result<Option<u32>> {
    let id = |user: &[&str]| -> Result<u32> {
        ended(Command::new("id").arg("-u").args(user))?.1.trim().parse().context("a user id")
    };
    (id(&[])? == 0).then(|| id(&["nobody"])).transpose()
}

fn write_certificates(folder: &Path) -> Result<()> {
    let parameters = |common_name: &str, names: &[&str]| -> Result<_> {
        let mut parameters =
            CertificateParams::new(names.iter().map(ToString::to_string).collect::<Vec<_>>())?;
        parameters.distinguished_name.push(DnType::CommonName, common_name);
        Ok(parameters)
    };
    let authority = |name: &str| -> Result<_> {
        let mut parameters = parameters(name, &[])?;
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ok(CertifiedIssuer::self_signed(parameters, KeyPair::generate()?)?)
    };
    let ca = authority("CA")?;
    let server_key = KeyPair::generate()?;
    let client_key = KeyPair::generate()?;
    let server = parameters("server", &["127.0.0.1", "::1"])?.signed_by(&server_key, &ca)?;
    let client = parameters("certified", &["certified"])?.signed_by(&client_key, &ca)?;
    for (name, bytes) in [
        ("ca.pem", ca.pem().into_bytes()),
        ("ca.der", ca.der().to_vec()),
        ("other-ca.pem", authority("Other CA")?.pem().into_bytes()),
        ("server.pem", server.pem().into_bytes()),
        ("server.key", server_key.serialize_pem().into_bytes()),
        ("client.pem", client.pem().into_bytes()),
        ("client.key", client_key.serialize_pem().into_bytes()),
        ("client.pk8", client_key.serialize_der()),
    ] {
        std::fs::write(folder.join(name), bytes)?;
    }
    Ok(std::fs::set_permissions(folder.join("server.key"), std::fs::Permissions::from_mode(0o600))?)
}
