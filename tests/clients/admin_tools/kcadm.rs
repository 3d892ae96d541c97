//! `kcadm.sh`, taken from Keycloak's distribution on Maven Central, and its comparison with `keyraft admin`.

use std::{
    path::PathBuf,
    process::{Command, Output, Stdio},
    sync::Mutex,
};

use anyhow::Result;
use keyraft_harness::{Child, Keyraft, find_program, skip};
use serde_json::{Value, json};

use super::{PASSWORD, check_claims, run, sign_in, tool_folder};
use crate::{CALLBACK, KEYRAFT, SECRET};

const VERSION: &str = "26.7.3";

/// Unpacks the distribution's `bin` folder, unless that was done before, and returns the script.
fn install() -> Result<PathBuf> {
    let folder = tool_folder("kcadm")?;
    let stamp = folder.join(format!("installed-{VERSION}"));
    if !stamp.exists() {
        let mut unpack = Command::new("mvn");
        unpack.args(["-q", "-B", "dependency:unpack", "-Dmdep.unpack.includes=*/bin/**"]);
        unpack.arg(format!("-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:zip"));
        unpack.args(["-DoutputDirectory=.", "-Dproject.basedir=."]);
        run(unpack.current_dir(&folder))?;
        std::fs::write(stamp, "")?;
    }
    Ok(folder.join(format!("keycloak-{VERSION}/bin/kcadm.sh")))
}

/// Returns the script, or reports why the test is skipped.
fn script() -> Result<Option<PathBuf>> {
    static INSTALLING: Mutex<()> = Mutex::new(());
    if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
        skip("slow; `cargo xtask test --full` runs it");
        return Ok(None);
    }
    if find_program("mvn").is_none() || find_program("java").is_none() {
        skip("Java and Maven are not installed");
        return Ok(None);
    }
    let _turn = INSTALLING.lock();
    install().map(Some)
}

#[tokio::test]
async fn keyraft_admin_prints_and_ends_like_kcadm() -> Result<()> {
    let Some(script) = script()? else { return Ok(()) };
    let lines = std::fs::read_to_string(keyraft_harness::folder().join("clients/admin_tools/kcadm.txt"))?;
    let lines: Vec<_> = lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let mut transcripts = Vec::new();
    // Messages name the tool as it was called.
    for tool in [format!("bash '{}'", script.display()), "./kcadm.sh".to_owned()] {
        let keyraft = Keyraft::start(KEYRAFT).await?;
        let folder = Child::folder("kcadm")?;
        std::os::unix::fs::symlink(KEYRAFT, folder.join("kcadm.sh"))?;
        let mut transcript = Vec::new();
        for line in &lines {
            let shell =
                format!(r#"kcadm() {{ {tool} "$@" --config config; }}; plain() {{ {tool} "$@"; }}; {line}"#);
            let mut command = Command::new("bash");
            command
                .args(["-c", &shell])
                .env("SERVER", keyraft.url())
                .env("KC_OPTS", "-XX:TieredStopAtLevel=1");
            let Output { status, stdout, stderr } =
                command.current_dir(&folder).stdin(Stdio::null()).output()?;
            // The two parsers describe a wrong command line in their own words.
            let stderr = if status.code() == Some(2) { Vec::new() } else { stderr };
            let texts = [stdout, stderr]
                .map(|bytes| String::from_utf8_lossy(&bytes).replace(keyraft.url(), "$SERVER"));
            transcript.push((status.code(), texts));
        }
        std::fs::remove_dir_all(folder)?;
        transcripts.push(transcript);
    }

    let pairs = lines.iter().zip(transcripts[0].iter().zip(&transcripts[1]));
    let different: Vec<_> = pairs.filter(|(_, (original, own))| original != own).collect();
    assert!(different.is_empty(), "{different:#?}");
    let successes = transcripts[0].iter().filter(|(code, _)| *code == Some(0)).count();
    assert!(successes > lines.len() / 2, "{:#?}", transcripts[0]);
    Ok(())
}

#[tokio::test]
async fn kcadm_builds_a_realm_in_which_a_user_signs_in() -> Result<()> {
    let Some(script) = script()? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm_to_be("kcadm");
    let name = realm.name();
    let url = keyraft.url();
    let config = tool_folder("kcadm")?.join("kcadm.config");
    // The words of a command, and further arguments that may contain spaces.
    let kcadm = |words: &str, more: &[&str]| {
        let mut command = Command::new("bash");
        command.arg(&script).args(words.split(' ')).args(more).arg("--config").arg(&config);
        run(command.env("KC_OPTS", "-XX:TieredStopAtLevel=1")).map(|output| output.trim().to_owned())
    };

    kcadm(&format!("config credentials --server {url} --realm master --user admin --password admin"), &[])?;
    kcadm(&format!("create realms -s realm={name} -s enabled=true"), &[])?;
    kcadm(&format!("update realms/{name} -s accessTokenLifespan=120"), &[])?;
    let secret = format!("secret={SECRET}");
    let redirects = format!("redirectUris={}", json!([CALLBACK]));
    let shop = kcadm(&format!("create clients -r {name} -i -s clientId=shop -s {redirects} -s"), &[&secret])?;
    let mapper = json!({
        "name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
        "config": {"claim.name": "groups", "full.path": "true", "access.token.claim": "true"},
    });
    kcadm(&format!("create clients/{shop}/protocol-mappers/models -r {name} -b {mapper}"), &[])?;
    kcadm(&format!("create roles -r {name} -s name=buyer"), &[])?;
    kcadm(&format!("create clients/{shop}/roles -r {name} -s name=refund"), &[])?;
    let staff = kcadm(&format!("create groups -r {name} -i -s name=staff"), &[])?;
    kcadm(&format!("add-roles -r {name} --gname staff --cclientid shop --rolename refund"), &[])?;
    let alice = kcadm(&format!("create users -r {name} -i -s username=alice -s enabled=true"), &[])?;
    kcadm(
        &format!("update users/{alice} -r {name} -s email=alice@example.com -s firstName=A -s lastName=E"),
        &[],
    )?;
    kcadm(&format!("set-password -r {name} --username alice --new-password"), &[PASSWORD])?;
    kcadm(&format!("add-roles -r {name} --uusername alice --rolename buyer"), &[])?;
    kcadm(&format!("update users/{alice}/groups/{staff} -r {name} -n"), &[])?;

    let claims = sign_in(&realm).await?;
    check_claims(&claims);
    assert_eq!(claims["exp"].as_i64(), claims["iat"].as_i64().map(|issued| issued + 120));
    let sessions: Value =
        serde_json::from_str(&kcadm(&format!("get users/{alice}/sessions -r {name}"), &[])?)?;
    assert_eq!(sessions[0]["id"], claims["sid"]);
    Ok(())
}
