//! The command, variables and volumes of Compose files that were written for Keycloak.

use anyhow::{Context as _, Result};
use keyraft_harness::{Certificate, Database, Keyraft, skip};
use serde_json::json;
use url::Url;

use super::{BINARY, PRODUCTION, health, status};
use crate::operations::start_and_stop::{Folder, binary, ended};

#[tokio::test]
async fn keycloaks_folders_and_command_line_start_with_one_warning() -> Result<()> {
    let home = Folder::new()?;
    for (path, text) in [
        ("conf/keycloak.conf", "db=dev-mem\nhttp-relative-path=${PREFIX}\ncache=local\n"),
        ("conf/truststores/README", "No certificate."),
        ("data/import/shop-realm.json", r#"{"realm": "shop", "enabled": true}"#),
        ("providers/custom.jar", "jar"),
    ] {
        std::fs::create_dir_all(home.path().join(path).parent().context("a folder")?)?;
        std::fs::write(home.path().join(path), text)?;
    }
    Certificate::new()?.write_authority(&home.path().join("conf/truststores"))?;
    let line = "--verbose start-dev --import-realm --features token-exchange,docker --spi-theme-static-max-age -1 -Dx=y";
    let folder = home.path().to_str().context("a path")?;
    let settings = [
        ("KEYRAFT_KEYCLOAK_HOME", folder),
        ("TMPDIR", folder),
        ("PREFIX", "/"),
        ("KEYRAFT_DB_URL", ""),
        ("KC_HTTP_HOST", "localhost"),
        ("KC_HEALTH_ENABLED", "false"),
        ("KC_CACHE_REMOTE_PASSWORD", "hunter2"),
    ];
    let keyraft = Keyraft::start_with(BINARY, &line.split(' ').collect::<Vec<_>>(), &settings).await?;

    let log = keyraft.whole_log();
    let warnings: Vec<_> = log.lines().filter(|line| line.contains("ignored Keycloak options")).collect();
    assert!(warnings.len() == 1 && !log.contains("hunter2"), "{log}");
    for name in [
        "--features",
        "--spi-theme-static-max-age",
        "-Dx",
        "cache in",
        "KC_CACHE_REMOTE_PASSWORD",
        "providers",
    ] {
        assert!(warnings[0].contains(name), "{name}: {log}");
    }
    assert_eq!(health(&keyraft)?, Some(0));

    keyraft.realm("transient", json!({})).await?;
    keyraft.crash().await?;
    for (realm, expected) in [("shop", 200), ("transient", 404)] {
        assert_eq!(
            status(&keyraft, &format!("{}/realms/{realm}", keyraft.url())).await?,
            expected,
            "{realm}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn a_database_without_tls_needs_only_the_line_in_the_message() -> Result<()> {
    let Some(database) = Database::on_postgres()? else {
        skip("KEYRAFT_TEST_PG_URL is not set");
        return Ok(());
    };
    let url = Url::parse(&database.url())?;
    let folder = Folder::new()?;
    // In capitals the name does not count as local, so it stands for a Compose service.
    let jdbc = format!("jdbc:postgresql://LOCALHOST:{}{}", url.port().unwrap_or(5432), url.path());
    let mut settings = vec![
        ("KEYRAFT_DATA_DIR", folder.path().to_str().context("a path")?),
        ("KC_DB", "postgres"),
        ("KC_DB_URL", jdbc.as_str()),
        ("KC_DB_USERNAME", url.username()),
        ("KC_DB_PASSWORD", url.password().unwrap_or_default()),
        ("KC_HOSTNAME", "sso.test"),
        ("KC_HTTP_ENABLED", "true"),
        ("KC_PROXY_HEADERS", "xforwarded"),
        ("KEYRAFT_DB_URL", ""),
    ];
    settings.extend(PRODUCTION);
    let mut command = binary();
    command.args(["start", "--http-host=127.0.0.1", "--http-port=0", "--http-management-port=0"]);

    let (code, said) = ended(command.envs(settings.clone()))?;

    assert_eq!(code, Some(2), "{said}");
    drop(Keyraft::start_with(BINARY, &["start-dev"], &settings).await?);
    let line = said.lines().last().and_then(|line| line.split('#').next()?.trim().split_once(": "));
    settings.push(line.with_context(|| format!("no line to add: {said}"))?);
    let keyraft = Keyraft::start_with(BINARY, &["start", "--optimized"], &settings).await?;
    assert_eq!(keyraft.read("/admin/realms/master/users").await?[0]["username"], "admin");
    Ok(())
}
