//! `keyraft migrate check`.

use anyhow::{Context as _, Result};
use keyraft_harness::KeycloakRecording;
use serde_json::{Value, json};

use super::{PASSWORD, command, exported};
use crate::{in_process, operations::start_and_stop::Folder, support::shop::reply};

/// Returns the remedy of the blocker that mentions `subject`.
pub(super) fn remedy<'a>(findings: &'a Value, subject: &str) -> Result<&'a str> {
    let mut blockers = findings["blocks"].as_array().into_iter().flatten();
    let found = blockers.find(|one| one["problem"].to_string().contains(subject));
    found.and_then(|one| one["remedy"].as_str()).with_context(|| format!("no {subject} in {findings:#}"))
}

#[tokio::test]
async fn a_real_export_is_ready_and_the_check_creates_no_file() -> Result<()> {
    let folder = Folder::new()?;
    let recording = KeycloakRecording::open("final")?;
    let line =
        format!("migrate check --export {} --realm strict --realm master", recording.export().display());

    let ended = command(&folder, &line, &[]).await?;

    assert_eq!(ended.code, Some(0), "{ended:#?}");
    let verdicts: Vec<_> = ended.stdout.lines().filter(|line| line.starts_with("realm")).collect();
    assert_eq!(verdicts, [r#"realm "master": ready"#, r#"realm "strict": ready"#]);
    assert_eq!(std::fs::read_dir(folder.path())?.count(), 0);
    command(&folder, &format!("{line} --realm typo"), &[]).await?.assert_refused(1, r#"no realm "typo""#);
    Ok(())
}

#[crate::ci_test]
async fn each_blocker_has_its_remedy_and_a_broken_realm_hides_no_other() -> Result<()> {
    let folder = Folder::new()?;
    let [mut custom, mut invalid, fine] = ["a", "b", "d"].map(exported);
    let policies = json!([{"name": "scripted", "type": "script-deny.js"},
                          {"name": "named", "type": "user", "config": {"users": "[\"u7\"]"}}]);
    custom["clients"] = json!([
        {"clientId": "registry", "protocol": "docker-v2"},
        {"clientId": "api", "secret": "${vault.api}", "serviceAccountsEnabled": true,
         "authorizationServicesEnabled": true, "authorizationSettings": {"policies": policies}},
    ]);
    custom["passwordPolicy"] = json!("pwned(1)");
    custom["components"]["org.keycloak.models.workflow.WorkflowProvider"] =
        json!([{"name": "offboarding", "providerId": "default"}]);
    // So many users are streamed.
    custom["users"] = (0..2_001).map(|n| json!({"username": format!("u{n}")})).collect();
    custom["users"][2_000]["credentials"] =
        json!([{"type": "sms", "secretData": "{}", "credentialData": "{}"}]);
    invalid["clients"] = json!([{"clientId": "twice"}, {"clientId": "twice"}]);
    let partial = json!({"id": "c", "realm": "c", "keycloakVersion": "26.7.3"});
    std::fs::write(folder.path().join("all.json"), json!([custom, invalid, partial, fine]).to_string())?;

    let report = command(&folder, "migrate check --export all.json --format json", &[]).await?.report(3)?;

    let realms = &report["realms"];
    for (index, subject, advice) in [
        (0, "docker-v2", "setting of the client"),
        (0, "scripted", "for a script"),
        (0, "vault", "--vault-dir"),
        (0, "pwned", "Remove the policy"),
        (0, "u2000", "an OTP or a passkey"),
        (1, "twice", "Correct that value"),
        (2, "keys are masked or missing", "kc.sh export"),
    ] {
        assert!(remedy(&realms[index], subject)?.contains(advice), "{subject}: {report:#}");
    }
    assert_eq!(realms[0]["blocks"].as_array().map(Vec::len), Some(5), "{report:#}");
    assert!(realms[0]["differs"].to_string().contains("offboarding"), "{report:#}");
    assert!(realms[0]["works"].to_string().contains("users in the export (2002)"), "{report:#}");
    assert_eq!([&report["ready"], &realms[0]["ready"], &realms[3]["ready"]], [false, false, true]);
    Ok(())
}

#[crate::ci_test]
async fn a_running_server_is_compared_with_the_settings_and_keeps_no_session() -> Result<()> {
    let folder = Folder::new()?;
    let keycloak = in_process(&["--features=token-exchange"]).await?;
    let realm = keycloak.realm("shop", json!({})).await?;
    realm.client("shop", json!({"secret": "masked-by-the-api"})).await?;
    std::fs::write(folder.path().join("password"), "admin\n")?;
    let url = keycloak.url();
    let stats = "/admin/realms/master/client-session-stats";
    let line = format!("migrate check --keycloak-url {url} --realm {} --format json", realm.name());
    let alike = [
        ("KEYRAFT_MIGRATE_PASSWORD_FILE", "password"),
        ("KC_HOSTNAME", url),
        ("KC_FEATURES", "token-exchange"),
    ];
    let token = keycloak.token().await?;
    let sessions = async || reply(keycloak.http().get(format!("{url}{stats}")).bearer_auth(&token)).await;
    let before = sessions().await?.body;

    let ready = command(&folder, &line, &alike).await?.report(0)?;

    assert_eq!(sessions().await?.body, before);
    assert_eq!(ready["server"]["persistentSessions"], true);
    assert_eq!(ready["realms"][0]["works"][1], format!("the issuer stays {}", realm.issuer()));
    assert_eq!(
        ready["realms"][0]["differs"],
        json!(["users and keys were not checked; add --export for them"])
    );

    let blocked = command(&folder, &format!("{line} --hostname {url}/auth"), &[PASSWORD]).await?.report(3)?;

    assert!(remedy(&blocked["server"], "TOKEN_EXCHANGE")?.contains("--features"));
    assert!(remedy(&blocked["realms"][0], "/auth/realms/")?.contains("KC_HOSTNAME"));
    command(&folder, &line, &[(PASSWORD.0, "wrong")]).await?.assert_refused(1, "admin cannot sign in");
    Ok(())
}

#[crate::ci_test]
async fn check_names_refused_addresses_secrets_in_use_and_unknown_fields() -> Result<()> {
    let folder = Folder::new()?;
    let mut realm = exported("shop");
    realm["keycloakVersion"] = json!("27.0.0");
    realm["clients"] = json!([
        {"clientId": "realm-management", "bearerOnly": true, "secret": "**********"},
        {"clientId": "web", "secret": "**********", "rootUrl": "http://127.0.0.1:9",
         "attributes": {"backchannel.logout.url": "/logout"}},
        {"clientId": "robot", "secret": "known", "serviceAccountsEnabled": true},
    ]);
    realm["users"] = json!([{"username": "service-account-robot", "serviceAccountClientId": "robot",
                             "clientRoles": {"realm-management": ["view-users"]}}]);
    realm["identityProviders"] = json!([{"alias": "corp", "providerId": "oidc", "enabled": true, "staffOnly": true,
                                         "config": {"clientId": "c", "authorizationUrl": "https://corp.test",
                                                    "tokenUrl": "http://[::1]:9/token"}}]);
    realm["groups"] = json!([{"name": "a/b"}, {"name": "a", "subGroups": [{"name": "b"}]}]);
    std::fs::write(folder.path().join("shop.json"), realm.to_string())?;
    let line = "migrate check --export shop.json --format json";

    let refusing = command(&folder, line, &[("KC_DB", "mariadb")]).await?.report(3)?;
    let allowing = command(&folder, line, &[("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.0/8,::1")])
        .await?
        .report(3)?;

    let findings = &refusing["realms"][0];
    for (subject, advice) in [
        ("backchannel.logout.url", "outbound.allowed_networks"),
        ("tokenUrl", "outbound.allowed_networks"),
        ("].secret", "Set a real secret"),
        ("robot", "kc-admin-api"),
    ] {
        assert!(remedy(findings, subject)?.contains(advice), "{subject}: {findings:#}");
    }
    let blockers = |report: &Value| report["realms"][0]["blocks"].as_array().map(Vec::len);
    assert_eq!((blockers(&refusing), blockers(&allowing)), (Some(4), Some(2)), "{findings:#}");
    for subject in ["staffOnly: unknown field", "keycloakVersion 27.0.0 is newer", "unused secret"] {
        assert!(findings["differs"].to_string().contains(subject), "{subject}: {findings:#}");
    }
    Ok(())
}
