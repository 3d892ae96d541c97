//! Secrets that a partial export has replaced by `**********`.

use anyhow::Result;
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use crate::{operations::start_and_stop::client, support::shop::reply, transfer::import_export::site::Site};

const MASK: &str = "**********";

fn realm(name: &str, client_id: &str) -> Value {
    let clients = json!([{ "clientId": client_id, "secret": MASK, "serviceAccountsEnabled": true }]);
    json!({ "realm": name, "enabled": true, "sslRequired": "none", "clients": clients })
}

#[crate::ci_test]
fn the_import_command_replaces_and_reports_masked_secrets() -> Result<()> {
    let site = Site::new()?;
    let mut given = realm("shop", "till");
    given["smtpServer"] = json!({ "from": "a@x.org", "password": MASK });
    let key = json!([{ "name": "k", "providerId": "hmac-generated", "config": { "secret": [MASK] } }]);
    given["components"] = json!({ "org.keycloak.keys.KeyProvider": key });

    let report = site.import(&given)?;

    for part in
        [r#"$.clients["till"].secret: replaced"#, "$.smtpServer.password: replaced", "secret: left out"]
    {
        assert!(report.contains(part), "{part} is not in {report}");
    }
    assert!(
        !report.contains("cannot be read") && !site.export("shop")?.to_string().contains(MASK),
        "{report}"
    );
    Ok(())
}

#[tokio::test]
async fn a_mask_is_a_working_secret_under_start_dev_alone() -> Result<()> {
    for (mode, status, effect) in [("start-dev", 200, "kept"), ("start", 401, "replaced")] {
        let site = Site::new()?;
        site.write("data/import/file.json", &realm("file", "first"))?;
        let data = site.path("data").display().to_string();
        let settings = [
            ("KEYRAFT_DATA_DIR", data.as_str()),
            ("KC_HOSTNAME", "https://sso.example.com"),
            ("KC_HTTP_ENABLED", "true"),
            ("KEYRAFT_MASTER_KEY", "3q2+796tvu/erb7v3q2+796tvu/erb7v3q2+796tvu8="),
            ("KC_BOOTSTRAP_ADMIN_PASSWORD", "4fT0v9zLk2QmXw7R"),
        ];
        let keyraft =
            Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &[mode, "--import-realm"], &settings).await?;

        keyraft.admin(Method::POST, "/admin/realms", Some(realm("api", "second"))).await?;
        keyraft.admin(Method::POST, "/admin/realms/api/partialImport", Some(realm("api", "third"))).await?;

        let log = keyraft.whole_log();
        for (realm, client_id) in [("file", "first"), ("api", "second"), ("api", "third")] {
            let token = format!("{}/realms/{realm}/protocol/openid-connect/token", keyraft.url());
            let request = client()?.post(token).basic_auth(client_id, Some(MASK));
            let answer = reply(request.form(&[("grant_type", "client_credentials")])).await?;
            assert_eq!(answer.status, status, "{mode} {client_id}");
            let warns = |line: &str| ["WARN", client_id, effect].iter().all(|part| line.contains(part));
            assert!(log.lines().any(warns), "{mode} {client_id}: {log}");
        }
    }
    Ok(())
}
