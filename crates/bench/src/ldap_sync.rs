//! Measures a full LDAP sync through the admin API, against a `slapd` that it starts on loopback.

#![expect(clippy::disallowed_methods, reason = "the benchmark may wait for files and processes")]

use std::{
    fs::File,
    io::{BufWriter, Write as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use hyper::Method;
use serde_json::{Value, json};
use url::Url;

use crate::{
    http::{Http, HttpRequest, HttpResponse},
    peer::Peer,
    ports::free_port,
    print_line, process,
    server::Server,
    setup, user_search,
};

const SUFFIX: &str = "dc=bench,dc=test";
const PASSWORD: &str = "bench-password";
const REALM: &str = "bench-ldap";

#[derive(Args, Debug)]
pub(crate) struct Options {
    /// Keyraft's binary, which is started, measured first, and stopped.
    #[arg(long)]
    server: Option<PathBuf>,
    /// `NAME=URL,PID`: a running server with Keycloak's admin API. Its realm `bench-ldap` is replaced.
    #[arg(long = "peer")]
    peers: Vec<Peer>,
    /// Number of users in the directory.
    #[arg(long, default_value_t = 100_000)]
    users: usize,
    /// Number of groups, among which the users are divided. With any, a group mapper imports the memberships.
    #[arg(long, default_value_t = 0)]
    groups: usize,
    /// Admin username.
    #[arg(long, default_value = "admin")]
    admin: String,
    /// Admin password.
    #[arg(long, default_value = "admin")]
    password: String,
}

/// A running `slapd`. It is stopped and its folder is deleted on drop.
struct Directory {
    process: Child,
    folder: PathBuf,
    port: u16,
}

impl Drop for Directory {
    fn drop(&mut self) {
        process::end(&mut self.process);
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

impl Directory {
    async fn start(options: &Options) -> Result<Self> {
        let folder = std::env::temp_dir().join(format!("keyraft-ldap-{}", std::process::id()));
        std::fs::create_dir_all(&folder)?;
        let config = folder.join("slapd.conf");
        let entries = folder.join("entries.ldif");
        let schemas = ["core", "cosine", "inetorgperson"]
            .map(|name| format!("include /etc/ldap/schema/{name}.schema\n"));
        let database = format!(
            "modulepath /usr/lib/ldap\nmoduleload back_mdb\ndatabase mdb\nmaxsize 8589934592\nsuffix {SUFFIX}\n\
             rootdn cn=admin,{SUFFIX}\nrootpw {PASSWORD}\ndirectory {}\nindex objectClass,uid,cn,member,entryUUID eq\n",
            folder.display()
        );
        std::fs::write(&config, schemas.concat() + &database)?;
        write_entries(&entries, options)?;
        let mut fill = Command::new("slapadd");
        let filled = fill
            .args(["-q", "-f"])
            .arg(&config)
            .arg("-l")
            .arg(&entries)
            .output()
            .context("cannot run slapadd")?;
        ensure!(filled.status.success(), "slapadd failed: {}", String::from_utf8_lossy(&filled.stderr));
        let port = free_port()?;
        let mut slapd = Command::new("slapd");
        slapd
            .args(["-d", "0", "-h", &format!("ldap://127.0.0.1:{port}"), "-f"])
            .arg(&config)
            .stdin(Stdio::null());
        let directory = Self { process: slapd.spawn().context("cannot run slapd")?, folder, port };
        let began = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            ensure!(began.elapsed() < Duration::from_secs(30), "slapd did not start");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(directory)
    }
}

fn write_entries(path: &Path, options: &Options) -> Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    let dn = |number: usize| format!("uid={},ou=people,{SUFFIX}", user_search::username(number));
    writeln!(file, "dn: {SUFFIX}\nobjectClass: domain\ndc: bench\n")?;
    for unit in ["people", "groups"] {
        writeln!(file, "dn: ou={unit},{SUFFIX}\nobjectClass: organizationalUnit\nou: {unit}\n")?;
    }
    for number in 0..options.users {
        let name = user_search::username(number);
        let (first, last) = user_search::names(number);
        writeln!(file, "dn: {}\nobjectClass: inetOrgPerson\nuid: {name}", dn(number))?;
        writeln!(file, "cn: {first}\nsn: {last}\nmail: {name}@bench.test\n")?;
    }
    for group in 0..options.groups.min(options.users) {
        writeln!(
            file,
            "dn: cn=group-{group},ou=groups,{SUFFIX}\nobjectClass: groupOfNames\ncn: group-{group}"
        )?;
        for number in (group..options.users).step_by(options.groups) {
            writeln!(file, "member: {}", dn(number))?;
        }
        writeln!(file)?;
    }
    Ok(file.flush()?)
}

/// Fills a directory, and syncs it twice to each server: into an empty realm, and again without changes.
pub(crate) async fn run(options: &Options) -> Result<()> {
    ensure!(
        options.server.is_some() || !options.peers.is_empty(),
        "nothing to measure: name a --server or a --peer"
    );
    print_line(&format!("{}; load {}", process::machine(), process::load()));
    let directory = Directory::start(options).await?;
    if let Some(binary) = &options.server {
        let (server, _) = Server::start(binary, (&options.admin, &options.password)).await?;
        measure(&server.peer(), &directory, options).await?;
    }
    for peer in &options.peers {
        measure(peer, &directory, options).await?;
    }
    Ok(())
}

/// Calls the admin API with a new token, because a sync can outlast one.
async fn call(
    peer: &Peer,
    options: &Options,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<HttpResponse> {
    let mut http = Http::default();
    let token = format!(
        "Bearer {}",
        setup::admin_token(&mut http, &peer.url, (&options.admin, &options.password)).await?
    );
    let request = if body.is_null() { HttpRequest::plain() } else { HttpRequest::json(body) };
    http.send(method, &Url::parse(&format!("{}/admin/realms{path}", peer.url))?, request.authorized(&token))
        .await
}

async fn measure(peer: &Peer, directory: &Directory, options: &Options) -> Result<()> {
    let post = async |path: &str, body: Value| call(peer, options, Method::POST, path, &body).await?.ok();
    let realm = format!("/{REALM}");
    let components = format!("/{REALM}/components");
    let id = keyraft_crypto::random::uuid();
    call(peer, options, Method::DELETE, &realm, &Value::Null).await?;
    post("", json!({"realm": REALM, "enabled": true})).await?;
    let provider = json!({
        "id": id, "name": "bench", "providerId": "ldap", "providerType": "org.keycloak.storage.UserStorageProvider",
        "config": {
            "vendor": ["other"], "editMode": ["READ_ONLY"], "connectionUrl": [format!("ldap://127.0.0.1:{}", directory.port)],
            "bindDn": [format!("cn=admin,{SUFFIX}")], "bindCredential": [PASSWORD], "connectionPooling": ["true"],
            "usersDn": [format!("ou=people,{SUFFIX}")], "userObjectClasses": ["inetOrgPerson"], "searchScope": ["1"],
            "usernameLDAPAttribute": ["uid"], "rdnLDAPAttribute": ["uid"], "uuidLDAPAttribute": ["entryUUID"],
            "pagination": ["true"], "batchSizeForSync": ["1000"],
        },
    });
    post(&components, provider).await?;
    if options.groups > 0 {
        // Only in this mode does Keycloak read memberships during a sync.
        let mapper = json!({
            "name": "groups", "parentId": id, "providerId": "group-ldap-mapper",
            "providerType": "org.keycloak.storage.ldap.mappers.LDAPStorageMapper",
            "config": {"groups.dn": [format!("ou=groups,{SUFFIX}")], "mode": ["IMPORT"]},
        });
        post(&components, mapper).await?;
    }
    let mebibytes = |bytes: f64| bytes / 1_048_576.0;
    print_line(&format!(
        "{}: {:.0} MiB resident before",
        peer.name,
        mebibytes(process::resident_bytes(peer.pid)?)
    ));
    for (name, counted) in [("first sync", "added"), ("second sync", "updated")] {
        let began = Instant::now();
        let cpu = process::cpu_seconds(peer.pid)?;
        let result = post(&format!("{realm}/user-storage/{id}/sync?action=triggerFullSync"), Value::Null)
            .await?
            .json()?;
        let seconds = began.elapsed().as_secs_f64();
        let cpu = process::cpu_seconds(peer.pid)? - cpu;
        ensure!(result[counted] == options.users, "{name} of {} users: {result}", options.users);
        print_line(&format!(
            "  {name}: {} entries in {seconds:.1} s, {:.0}/s; server CPU time {cpu:.1} s, peak resident memory {:.0} MiB",
            options.users,
            options.users as f64 / seconds,
            mebibytes(process::peak_resident_bytes(peer.pid)?)
        ));
    }
    Ok(())
}
