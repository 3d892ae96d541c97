//! Connection settings against a real PostgreSQL: CAs, client certificates, credentials, hosts and schemas.

mod idle;
mod postgres;
mod rotation;

use anyhow::{Result, ensure};
use keyraft_harness::{eventually, find_program, ready_if, skip};

use self::postgres::Postgres;
use crate::operations::start_and_stop::{Folder, binary, ended};

const APP: [(&str, &str); 2] = [("KC_DB_USERNAME", "app"), ("KC_DB_PASSWORD", "hunter2")];

/// Runs `keyraft db VERB`, and checks that it succeeds or fails with a message, and that it shows no secret.
fn check(verb: &str, settings: &[(&str, &str)], failure: Option<&str>) -> Result<()> {
    let folder = Folder::new()?;
    let mut command = binary();
    command.args(["db", verb, "--log-level=debug"]).current_dir(folder.path());
    command.env_remove("SSL_CERT_FILE").env_remove("SSL_CERT_DIR").envs(settings.iter().copied());
    let (code, output) = ended(&mut command)?;
    let is_expected = failure.map_or(code == Some(0), |message| code != Some(0) && output.contains(message));
    ensure!(is_expected && !output.contains("hunter2"), "{settings:?}: {code:?}\n{output}");
    Ok(())
}

#[crate::ci_test]
async fn a_named_database_ca_is_the_only_one_trusted() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let [ca, der, other] = ["ca.pem", "ca.der", "other-ca.pem"].map(|name| server.file(name));
    let unknown = Some("UnknownIssuer");
    let misnamed = Some("not valid for name");
    let system = ("SSL_CERT_FILE", ca.as_str());
    let verify = ("KC_DB_TLS_MODE", "verify-server");
    let paths = ("KC_TRUSTSTORE_PATHS", ca.as_str());

    for (host, query, settings, failure) in [
        ("127.0.0.1", format!("sslmode=verify-full&sslrootcert={ca}"), &[][..], None),
        ("localhost", format!("sslmode=verify-full&sslrootcert={ca}"), &[], misnamed),
        ("localhost", format!("sslmode=verify-ca&sslrootcert={der}"), &[], None),
        ("localhost", format!("sslmode=verify-ca&sslrootcert={other}"), &[system, verify, paths], unknown),
        ("localhost", format!("sslmode=require&sslrootcert={ca}"), &[], None),
        ("localhost", format!("sslmode=require&sslrootcert={other}"), &[], unknown),
        ("localhost", "sslmode=require&sslpassword=hunter2&unknown=hunter2".into(), &[], None),
        ("127.0.0.1", "sslmode=verify-full".into(), &[], unknown),
        ("127.0.0.1", "sslmode=verify-full".into(), &[system], None),
        ("127.0.0.1", "sslrootcert=system".into(), &[system], None),
        ("127.0.0.1", "sslrootcert=system".into(), &[("SSL_CERT_FILE", &other)], unknown),
        ("127.0.0.1", "ssl=false".into(), &[], None),
        ("127.0.0.1", "ssl=false".into(), &[verify], unknown),
        ("127.0.0.1", String::new(), &[verify, paths], None),
        ("127.0.0.1", String::new(), &[verify, ("KC_DB_TLS_TRUST_STORE_FILE", &ca)], None),
        ("127.0.0.1", String::new(), &[verify, paths, ("KC_DB_TLS_TRUST_STORE_FILE", &other)], unknown),
        ("127.0.0.1", "channel_binding=require".into(), &[], Some("cannot enforce")),
    ] {
        let url = format!("postgres://app:hunter2@{host}:{}/postgres?{query}", server.port);
        check("plan", &[&[("KC_DB_URL", url.as_str())], settings].concat(), failure)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn database_credentials_may_be_any_text_or_a_client_certificate() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let location = format!("127.0.0.1:{}/postgres", server.port);
    let jdbc = format!("jdbc:postgresql://{location}");
    let user = "ä b@c:d/e%41+";
    let password: String = (' '..='~').chain("%41%c3 ä€hunter2".chars()).collect();
    server.sql(&format!("CREATE USER \"{user}\" PASSWORD '{}'", password.replace('\'', "''")))?;
    let encode = |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let name = encode(user);
    let secret = encode(&password);

    for prefix in ["KC", "KEYRAFT"] {
        let names = ["URL", "USERNAME", "PASSWORD"].map(|name| format!("{prefix}_DB_{name}"));
        check("plan", &[(&names[0], &jdbc), (&names[1], user), (&names[2], &password)], None)?;
    }
    for url in [
        format!("{jdbc}?user={name}&password={secret}"),
        format!("postgres://{name}:{secret}@{location}").replace('+', "%20"),
    ] {
        check("plan", &[("KC_DB_URL", &url)], None)?;
    }
    // SASLprep changes the first, and rejects the others, which PostgreSQL then uses unchanged.
    for password in ["a\u{308}\u{a0}\u{ad}\u{fb01}", "a\tb", "\u{1f511}\u{fe0f}", "a\u{5d0}", " a "] {
        server.sql(&format!("ALTER USER app PASSWORD '{password}'"))?;
        check("plan", &[("KC_DB_URL", &jdbc), APP[0], ("KC_DB_PASSWORD", password)], None)?;
    }
    // Earlier releases trimmed the password, and advised writing `%` as `%25`.
    server.sql("ALTER USER app PASSWORD 'hunter2%41'")?;
    for (password, failure) in
        [("hunter2%41", None), ("hunter2%2541 ", None), ("hunter2", Some("authentication"))]
    {
        check("plan", &[("KC_DB_URL", &jdbc), APP[0], ("KC_DB_PASSWORD", password)], failure)?;
    }
    server.sql("ALTER USER app PASSWORD 'hunter2%25'")?;
    check("plan", &[("KC_DB_URL", &jdbc), APP[0], ("KC_DB_PASSWORD", "hunter2%25")], None)?;
    for (key, failure) in [("client.pk8", None), ("client.key", None), ("ca.der", Some("unencrypted key"))] {
        let certificate = server.file("client.pem");
        let key = server.file(key);
        let url = format!("{jdbc}?user=certified&sslcert={certificate}&sslkey={key}&sslpassword=hunter2");
        check("plan", &[("KC_DB_URL", &url)], failure)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn database_certificates_come_from_keystores_and_encrypted_keys() -> Result<()> {
    let Some(openssl) = find_program("openssl") else {
        skip("openssl is not installed");
        return Ok(());
    };
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    for line in [
        "pkcs12 -export -name user -in client.pem -inkey client.key -out client.p12",
        "pkcs12 -export -nokeys -in ca.pem -out ca.p12",
        "pkcs12 -export -nokeys -in other-ca.pem -out other.p12",
        "pkcs8 -topk8 -in client.key -out encrypted.pem",
    ] {
        let mut command = std::process::Command::new(&openssl);
        command.args(line.split(' ')).args(["-passout", "pass:hunter2&+"]).current_dir(server.file(""));
        let (code, output) = ended(&mut command)?;
        ensure!(code == Some(0), "{line}: {output}");
    }
    let [client, ca, other, certificate, key] =
        ["client.p12", "ca.p12", "other.p12", "client.pem", "encrypted.pem"].map(|name| server.file(name));
    let options =
        [("KC_DB_MTLS_KEY_STORE_FILE", client.as_str()), ("KC_DB_MTLS_KEY_STORE_PASSWORD", "hunter2&+")];

    for (query, settings, failure) in [
        (String::new(), &options[..], None),
        (format!("sslkey={client}&sslpassword=hunter2%26%2B"), &[], None),
        (format!("sslcert={certificate}&sslkey={key}"), &options, None),
        ("sslpassword=hunter2".into(), &options, Some("password is wrong")),
        ("sslcertmode=disable".into(), &options, Some("client certificate")),
        (format!("sslrootcert={other}"), &options, Some("UnknownIssuer")),
    ] {
        let url = format!("jdbc:postgresql://127.0.0.1:{}/postgres?user=certified&{query}", server.port);
        let common = [
            ("KC_DB_URL", url.as_str()),
            ("KC_DB_TLS_MODE", "verify-server"),
            ("KC_DB_TLS_TRUST_STORE_FILE", &ca),
            ("KC_DB_TLS_TRUST_STORE_PASSWORD", "hunter2&+"),
        ];
        check("plan", &[&common[..], settings].concat(), failure)?;
    }
    Ok(())
}

#[crate::ci_test]
async fn database_parts_name_ipv6_hosts_sockets_and_schemas_in_any_case() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let port = server.port.to_string();
    let with = |verb: &str, host: &str, setting: (&str, &str)| {
        let parts = [("KC_DB_URL_HOST", host), ("KC_DB_URL_PORT", &port), ("KC_DB_URL_DATABASE", "postgres")];
        check(verb, &[&parts[..], &APP, &[setting]].concat(), None)
    };
    server
        .sql(r#"CREATE SCHEMA "Sso"; CREATE SCHEMA "Both"; CREATE SCHEMA "both"; CREATE SCHEMA "My Id""#)?;

    with("migrate", "127.0.0.1", ("KC_DB_SCHEMA", "Sso"))?;
    with("migrate", "127.0.0.1", ("KC_DB_SCHEMA", "Both"))?;
    with("migrate", &server.file(""), ("KC_DB_URL_PROPERTIES", "?currentSchema=%22My+Id%22"))?;
    // Tables in the default schema stay in use, so none are created in `later`.
    server.sql("CREATE SCHEMA later")?;
    with("migrate", "127.0.0.1", ("KC_DB_URL_PROPERTIES", ""))?;
    with("migrate", "127.0.0.1", ("KC_DB_URL_PROPERTIES", "?currentSchema=later"))?;

    let schemas = server.sql("SELECT schemaname FROM pg_tables WHERE tablename = 'realm' ORDER BY 1")?;
    assert_eq!(schemas, "My Id\nSso\nboth\npublic");
    if std::net::TcpListener::bind("[::1]:0").is_err() {
        skip("this machine has no IPv6");
        return Ok(());
    }
    let verified = format!("?ssl=true&sslrootcert={}", server.file("ca.pem"));
    for host in ["::1", "[::1]", "::1,127.0.0.1"] {
        with("plan", host, ("KC_DB_URL_PROPERTIES", &verified))?;
    }
    check("plan", &[("KC_DB_URL", &format!("postgres://app:hunter2@[::1]:{port}/postgres"))], None)
}

#[crate::ci_test]
async fn migration_logs_its_wait_for_the_lease_and_its_steps() -> Result<()> {
    let Some(server) = Postgres::start().await? else { return Ok(()) };
    let folder = Folder::new()?;
    let log = folder.path().join("log");
    let migrate = || -> Result<_> {
        let output = std::fs::File::create(&log)?;
        let mut command = tokio::process::Command::from(binary());
        command.args(["db", "migrate"]).current_dir(folder.path()).kill_on_drop(true);
        command.env("KC_DB_URL", format!("postgres://127.0.0.1:{}/postgres", server.port)).envs(APP);
        Ok(command.stdout(output.try_clone()?).stderr(output).spawn()?)
    };
    let has_logged =
        |text: &str| ready_if!(std::fs::read_to_string(&log)?.contains(text), "{text:?} is not logged");
    ensure!(migrate()?.wait().await?.success());
    server.sql("DELETE FROM migration_step WHERE id = '0001/02'; UPDATE lease SET until_ms = 9e18")?;

    let mut waiting = migrate()?;
    eventually(async || has_logged("waiting for another node to migrate the database schema")).await?;
    server.sql("DELETE FROM lease")?;

    ensure!(waiting.wait().await?.success());
    has_logged("0001/02")?;
    has_logged("the database schema is up to date")
}
