//! The rehearsal of `keyraft migrate check`, and its findings about secrets and the claims of moved sessions.

use std::{io::ErrorKind, net::TcpListener};

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{Ended, PASSWORD, check::remedy, command, exported};
use crate::{
    in_process, operations::start_and_stop::Folder, support::shop::Shop, tokens::script_providers::Scripts,
};

/// Checks an export of these realms, with the temporary files in the folder `tmp`.
async fn check(folder: &Folder, realms: &Value, options: &str) -> Result<Ended> {
    let temporary = folder.path().join("tmp");
    std::fs::create_dir_all(&temporary)?;
    std::fs::write(folder.path().join("all.json"), realms.to_string())?;
    let variables = [("TMPDIR", "tmp"), ("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.0/8")];

    let ended =
        command(folder, &format!("migrate check --export all.json --format json {options}"), &variables)
            .await?;

    assert_eq!(std::fs::read_dir(temporary)?.count(), 0, "the temporary database was left behind");
    Ok(ended)
}

fn assert_listed(findings: &Value, list: &str, part: &str) {
    let mut lines = findings[list].as_array().into_iter().flatten().filter_map(Value::as_str);
    assert!(lines.any(|line| line.contains(part)), "{list} lacks {part}: {findings:#}");
}

#[crate::ci_test]
async fn rehearsal_hashes_a_password_under_each_realms_policy() -> Result<()> {
    let folder = Folder::new()?;
    let [mut older, mut costly] = ["a", "b"].map(exported);
    older["passwordPolicy"] = json!("length(8) and hashIterations(27500)");
    costly["passwordPolicy"] = json!("hashAlgorithm(pbkdf2-sha256) and hashIterations(6000000)");

    let ended = check(&folder, &json!([older, costly]), "").await?;

    let report = ended.report(3)?;
    assert_eq!(report["realms"][0]["ready"], true, "{report:#}");
    assert_listed(&report["realms"][0], "works", "a new password was hashed with argon2");
    assert!(remedy(&report["realms"][1], "no new password can be set")?.contains("hashIterations"));
    assert!(!ended.stderr.contains("keyraft_store"), "the temporary database is logged: {ended:#?}");
    Ok(())
}

#[crate::ci_test]
async fn rehearsal_names_the_clients_that_get_no_token_or_assertion() -> Result<()> {
    let folder = Folder::new()?;
    let team = "user.getFirstAttribute('team').toUpperCase()";
    Scripts::new()
        .mapper("team.js", team)
        .saml_mapper("saml.js", team)
        .write(&folder.path().join("providers"))?;
    let mapper = |protocol: &str, script: &str| {
        let config = json!({"claim.name": "team", "access.token.claim": "true", "attribute.name": "team"});
        json!([{"name": script, "protocol": protocol, "protocolMapper": format!("script-{script}"), "config": config}])
    };
    let encrypted = json!({"id.token.encrypted.response.alg": "RSA-OAEP"});
    let realm = |name: &str, users: Value| {
        let mut realm = exported(name);
        realm["users"] = users;
        realm["clients"] = json!([
            {"clientId": "scripted", "publicClient": true, "protocolMappers": mapper("openid-connect", "team.js")},
            {"clientId": "wiki", "protocol": "saml", "protocolMappers": mapper("saml", "saml.js")},
            {"clientId": "off", "enabled": false, "attributes": encrypted},
        ]);
        realm
    };
    let fine = realm("a", json!([{"username": "ann", "enabled": true, "attributes": {"team": ["red"]}}]));
    let mut failing = realm("b", json!([{"username": "bob", "enabled": true}]));
    failing["clients"][2]["enabled"] = json!(true);
    let without_users = realm("c", json!([]));

    let options = "--features=scripts --providers-dir=providers";
    let report = check(&folder, &json!([fine, failing, without_users]), options).await?.report(3)?;

    let realms = &report["realms"];
    assert_eq!(
        [&realms[0]["ready"], &realms[1]["ready"], &realms[2]["ready"]],
        [true, false, true],
        "{report:#}"
    );
    assert_listed(&realms[0], "works", r#"to the user "ann""#);
    assert!(remedy(&realms[1], r#"\"scripted\": the mapper \"team.js\" failed"#)?.contains("script"));
    assert!(remedy(&realms[1], r#"\"wiki\": the mapper \"saml.js\" failed"#)?.contains("script"));
    assert!(remedy(&realms[1], r#"\"off\": The client's JWK Set"#)?.contains("key"));
    assert_listed(&realms[2], "untried", r#""scripted": check an export with users"#);
    Ok(())
}

#[crate::ci_test]
async fn rehearsal_connects_to_no_other_system_and_says_so() -> Result<()> {
    let folder = Folder::new()?;
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let address = listener.local_addr()?;
    let url = format!("http://{address}/");
    // Keyraft would ask the directory for a user with such an id.
    let lookup = "keycloakSession.users().getUserById(realm, 'f:directory:ann'); 'found'";
    Scripts::new().mapper("lookup.js", lookup).write(&folder.path().join("providers"))?;
    let mut realm = exported("shop");
    realm["smtpServer"] =
        json!({"host": "127.0.0.1", "port": address.port().to_string(), "from": "sso@example.test"});
    realm["components"]["org.keycloak.storage.UserStorageProvider"] = json!([{
        "id": "directory", "name": "directory", "providerId": "ldap",
        "config": {"connectionUrl": [format!("ldap://{address}")], "usersDn": ["dc=test"], "editMode": ["READ_ONLY"],
                   "usernameLDAPAttribute": ["uid"], "rdnLDAPAttribute": ["uid"], "uuidLDAPAttribute": ["entryUUID"],
                   "userObjectClasses": ["person"], "authType": ["none"], "importEnabled": ["false"]},
    }]);
    realm["clients"] = json!([
        {"clientId": "encrypted", "publicClient": true,
         "attributes": {"id.token.encrypted.response.alg": "RSA-OAEP", "use.jwks.url": "true", "jwks.url": url}},
        {"clientId": "wiki", "protocol": "saml",
         "attributes": {"saml.encrypt": "true", "saml.useMetadataDescriptorUrl": "true", "saml.metadataDescriptorUrl": url}},
        {"clientId": "curious", "publicClient": true, "protocolMappers": [{
            "name": "lookup", "protocol": "openid-connect", "protocolMapper": "script-lookup.js",
            "config": {"claim.name": "found", "access.token.claim": "true"}}]},
    ]);

    let report = check(&folder, &realm, "--features=scripts --providers-dir=providers").await?.report(0)?;

    assert_eq!(listener.accept().err().map(|error| error.kind()), Some(ErrorKind::WouldBlock));
    let findings = &report["realms"][0];
    assert_listed(findings, "untried", r#""encrypted", "wiki": signing works"#);
    assert_listed(findings, "untried", "the mail server, user federation");
    Ok(())
}

#[crate::ci_test]
async fn check_names_unrendered_secrets_without_their_values() -> Result<()> {
    let folder = Folder::new()?;
    let mut realm = exported("shop");
    realm["clients"] = json!([
        {"clientId": "web", "secret": "$(env:HUNTER_TWO)"},
        {"clientId": "real", "secret": "k3J9xQ2mB7vL5nR8"},
    ]);
    realm["smtpServer"] =
        json!({"host": "mail.test", "from": "sso@example.test", "password": "{{ HUNTER_TWO }}"});

    let ended = check(&folder, &realm, "").await?;

    let report = ended.report(0)?;
    let differs = report["realms"][0]["differs"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let named: Vec<_> = differs.filter(|line| line.contains("never replaced")).collect();
    assert!(
        named.len() == 2 && named[0].contains("of the realm") && named[1].contains("of the client web"),
        "{named:?}"
    );
    assert!(!format!("{ended:?}").contains("HUNTER_TWO"), "{ended:#?}");
    Ok(())
}

#[tokio::test]
async fn check_counts_the_sessions_that_would_lose_their_organization() -> Result<()> {
    let folder = Folder::new()?;
    let keycloak = in_process(&[]).await?;
    let realm = keycloak.realm("shop", json!({"organizationsEnabled": true})).await?;
    let config = json!({"user.session.note": "identity_provider", "claim.name": "idp"});
    let mapper = json!({"name": "idp", "protocol": "openid-connect", "protocolMapper": "oidc-usersessionmodel-note-mapper", "config": config});
    let shop = Shop::open_with(&realm, "shop", json!({"protocolMappers": [mapper]})).await?;
    let blog = Shop::open_with(&realm, "blog", json!({"optionalClientScopes": ["phone"]})).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    for (name, members) in [("acme", &[&alice, &bob][..]), ("zenith", &[&alice])] {
        let id = realm.create("/organizations", json!({"name": name})).await?;
        for member in members {
            let path = realm.path(&format!("/organizations/{id}/members"));
            keycloak.admin(Method::POST, &path, Some(json!(member.id))).await?;
        }
    }
    for (client, name, person, scope) in [
        (&shop, "alice", &alice, "openid"),
        (&shop, "alice", &alice, "offline_access"),
        (&blog, "alice", &alice, "openid"),
        (&shop, "bob", &bob, "openid"),
    ] {
        let form = [
            ("grant_type", "password"),
            ("username", name),
            ("password", &person.password),
            ("scope", scope),
        ];
        assert_eq!(client.token(&form).await?.status, 200);
    }
    let line =
        format!("migrate check --keycloak-url {} --realm {} --format json", keycloak.url(), realm.name());

    let report = command(&folder, &line, &[PASSWORD]).await?.report(0)?;

    assert_listed(&report["realms"][0], "differs", "several organizations may have chosen one: 2.");
    assert_listed(&report["realms"][0], "differs", r#"add nothing until the next login: "idp""#);
    Ok(())
}
