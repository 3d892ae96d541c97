#![expect(clippy::disallowed_methods, reason = "tests write their files directly")]

use serde_json::json;

use super::*;

/// Reads files from a folder of their own, with the variables `LIFE`, `ON`, `URIS` and `QUOTE` set.
fn read_all(files: &[(&str, &[u8])]) -> Result<Value, String> {
    let folder = std::env::temp_dir().join(format!("keyraft-files-{}", keyraft_crypto::random::uuid()));
    fs::create_dir(&folder).expect("makes a folder");
    for (name, bytes) in files {
        fs::write(folder.join(name), bytes).expect("writes");
    }
    let set = [("LIFE", "90"), ("ON", "true"), ("URIS", r#"["a"]"#), ("QUOTE", "a\"b")];
    let variables = set.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
    let found = read(&folder, Some(&Placeholders::of(variables, HashSet::new())));
    fs::remove_dir_all(&folder).expect("removes the folder");
    let prefix = format!("{}/", folder.display());
    found.map(|realms| json!(realms)).map_err(|error| error.to_string().replace(&prefix, ""))
}

const JSON: &str = r#"// a "comment" [
{ "users": [ /* ] */ {"username": "zoë 😀", "enabled": ${ON}, "email": null}, null, ], # }
  "realm": "r", "accessTokenLifespan": ${LIFE}, "ssoSessionIdleTimeout": 2592000.0, "displayName": "${QUOTE}",
  "defaultGroups": ${URIS}, "supportedLocales": ["no", null], "browserFlow": null,
  "attributes": {"pin": "007", "version": 1.10, "big": "12e456", "hex": "0x1F"},
}"#;

const YAML: &str = "\
users:
  - {username: zoë 😀, enabled: yes, email: ~}
realm: r
accessTokenLifespan: ${LIFE}
ssoSessionIdleTimeout: 2592000.0
displayName: ${QUOTE}
defaultGroups: [a]
supportedLocales: [no]
browserFlow:
attributes:
  <<: {pin: 007}
  version: &v 1.10
  big: 12e456
  hex: 0x1F
";

fn resource() -> String {
    let realm = YAML.replace('\n', "\n    ");
    format!(
        "apiVersion: v1\nkind: Service\n---\napiVersion: k8s.keycloak.org/v2alpha1\nkind: KeycloakRealmImport\nspec:\n  realm:\n    {realm}\n---\n"
    )
}

#[test]
fn placeholders_of_other_tools_are_replaced_or_refused_unless_escaped() {
    let read = |fields: &str| read_all(&[("r.json", format!(r#"{{"realm": "r", {fields}}}"#).as_bytes())]);

    let unquoted = read(r#""accessTokenLifespan": $(env:LIFE)"#).expect("is read");
    assert_eq!(unquoted[0]["accessTokenLifespan"], 90);

    let escaped = read(r#""displayName": "\u0024{LIFE} $(env:LIFE)""#).expect("is read");
    assert_eq!(escaped[0]["displayName"], "${LIFE} $(env:LIFE)");

    for (fields, path) in [
        (r#""clients": [{"clientId": "a", "secret": "\u003c%= secret %\u003e"}]"#, "$.clients[0].secret"),
        (r#""attributes": {"keyraft.webhook.crm.secret": "${UNSET}"}"#, "webhook.crm.secret"),
        (
            r#""users": [{"username": "a", "credentials": [{"value": "$ANN_PASSWORD"}]}]"#,
            "credentials[0].value",
        ),
    ] {
        let error = read(fields).expect_err(fields);
        assert!(error.contains(path) && error.contains("become the secret"), "{error}");
    }
}

#[test]
fn every_spelling_gives_the_same_realm() {
    let wanted = json!([{
        "realm": "r", "users": [{"username": "zoë 😀", "enabled": true}], "accessTokenLifespan": 90,
        "ssoSessionIdleTimeout": 2_592_000, "displayName": "a\"b", "defaultGroups": ["a"], "supportedLocales": ["no"],
        "attributes": {"pin": "007", "version": "1.10", "big": "12e456", "hex": "0x1F"},
    }]);
    let texts =
        [("r.json", JSON), ("r.json", &format!("[{JSON},]")), ("r.YML", YAML), ("r.yaml", &resource())];
    for (name, text) in texts {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), windows.as_bytes(), &utf16] {
            assert_eq!(read_all(&[(name, bytes)]).as_ref(), Ok(&wanted), "{text}");
        }
    }
}

#[test]
fn an_error_names_file_line_path_and_cause_but_no_value() {
    let users = "{\"realm\": \"r\", \"users\": [\n{\"username\": \"a\"},\n";
    let cases = [
        (
            "a.json",
            "{\n\"enabled\": \"hush\"}".to_owned(),
            "a.json, line 2: $.enabled: expected true or false",
        ),
        (
            "a.json",
            "[{},\n{\"clients\": [{\"secret\": hush}]}]".into(),
            "line 2: $[1].clients[0].secret: expected a value",
        ),
        ("a.json", "{\"realm\": \"r\"\n\"a\": 1}".into(), "line 2: $: expected `,` or `}`"),
        (
            "a.json",
            format!("{users}{{}}],\n\"notBefore\": 3000000000}}"),
            "line 4: $.notBefore: expected a whole number",
        ),
        (
            "a.json",
            format!("{users}{{\"username\": \"b\",\n\"groups\": 1}}]}}"),
            "line 4: $.users[1].groups (user \"b\"): expected a list",
        ),
        ("a.json", format!("{users}{{}}\n{{}}]}}"), "line 4: $.users[1]: expected `,`"),
        (
            "a.json",
            format!("{users}{{\"email\": \"hush"),
            "line 3: $.users[1].email: expected a closing quote",
        ),
        ("a.json", users.to_owned(), "line 3: $.users[1]: expected a value, but the file ends"),
        ("a.json", "{\"notBefore\": ${NOPE}}".into(), "the variable NOPE was not substituted"),
        ("a.json", "{} {}".into(), "expected the end of the file"),
        ("a.json", "[".repeat(5000), "levels of nesting"),
        ("a.json", String::new(), "line 1: $: expected a value, but the file ends"),
        (
            "a.yaml",
            "realm: r\n---\nrealm: s\nusers:\n  - username: a\n    enabled: hush\n".into(),
            "a.yaml, line 6: $.users[0].enabled",
        ),
        ("a.yaml", "realm: r\nrealm: hush\n".into(), "a.yaml, line 2: invalid YAML"),
        ("a.yaml", "realm: r\ndisplayName: !secret hush\n".into(), "a.yaml, line 2: invalid YAML"),
        (
            "a.yaml",
            resource().replace("2592000.0", "hush"),
            "line 12: $.spec.realm.ssoSessionIdleTimeout: expected",
        ),
    ];
    let wrong: Vec<_> = cases
        .iter()
        .map(|(name, text, part)| (part, read_all(&[(name, text.as_bytes())])))
        .filter(|(part, read)| !read.as_ref().is_err_and(|why| why.contains(*part) && !why.contains("hush")))
        .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn placeholders_of_a_resource_come_from_the_secrets_beside_it() {
    let import = br"
apiVersion: v1
kind: List
items:
  - apiVersion: k8s.keycloak.org/v2alpha1
    kind: KeycloakRealmImport
    spec:
      placeholders:
        PLAIN: {secret: {name: s, key: a}}
        ENCODED: {secret: {name: s, key: b}}
        LIFE: {secret: {name: elsewhere, key: c}}
      realm: {realm: r, displayName: '${PLAIN} ${ENCODED} ${LIFE}'}
";
    let secret =
        b"{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: one}, data: {b: dHdv}}";

    let read = read_all(&[("a.yaml", import), ("secret.yaml", secret), ("compose.yml", b"services: {}")]);

    assert_eq!(read, Ok(json!([{"realm": "r", "displayName": "one two 90"}])));
    assert!(
        read_all(&[("a.yaml", import)])
            .is_err_and(|why| why.contains("PLAIN is declared in spec.placeholders"))
    );
}

#[test]
fn users_files_name_their_realm() {
    assert_eq!(users_of("my-realm-users-0"), Some("my-realm"));
    assert_eq!(users_of("my-federated-users-12"), Some("my"));
    assert_eq!(users_of("my-realm"), None);
    assert_eq!(users_of("my-users-x"), None);
}

const UUID: &str = "6b0a34a1-d8b7-4c75-b6b1-6e6a5563c4b2";

/// A realm with `typed` wherever a user or a self-registered client can write, and `edited` in the operator's places.
fn authored(typed: &str, edited: &str) -> Value {
    let password = json!([{"type": "password", "value": edited}]);
    json!({
        "realm": "r", "displayName": edited,
        "users": [
            {"username": typed, "attributes": {typed: [typed], "secret": [typed], "groups": [typed]},
             "credentials": [{"userLabel": typed, "secretData": typed}], "realmRoles": [edited]},
            {"lastName": typed, "credentials": password, "createdTimestamp": 1},
            {"username": edited, "credentials": password},
            {"username": edited, "serviceAccountClientId": edited},
        ],
        "federatedUsers": [{"attributes": {"a": [typed]}}],
        "organizations": [{"name": edited, "members": [{"username": typed}]}],
        "clients": [
            {"name": typed, "id": UUID, "clientId": UUID},
            {"name": typed, "attributes": {"cimd.cache.expiry.time.in.sec": "1"}},
            {"secret": edited, "authorizationSettings": {
                "resources": [{"name": typed, "owner": {"name": typed}}, {"name": edited}],
                "policies": [{"name": edited, "config": {"users": typed}}],
            }},
        ],
    })
}

#[test]
fn only_an_export_keeps_what_users_and_registered_clients_wrote() {
    let typed = "${LIFE} ${X:y}";
    let mut given = authored(typed, "${LIFE}");
    let mut wanted = authored(typed, "90");
    assert_eq!(read_all(&[("r.json", given.to_string().as_bytes())]), Ok(json!([authored("90 y", "90")])));

    for realm in [&mut given, &mut wanted] {
        realm["keycloakVersion"] = json!("26.7.3");
    }
    let wanted = Ok(json!([wanted]));
    let resource = json!({"apiVersion": "v1", "kind": "KeycloakRealmImport", "spec": {"realm": given}});
    for (name, file) in [("r.json", &given), ("r.yaml", &given), ("resource.json", &resource)] {
        assert_eq!(read_all(&[(name, file.to_string().as_bytes())]), wanted, "{name}");
    }
    let [users, federated] =
        ["users", "federatedUsers"].map(|list| json!({list: given[list].take()}).to_string());
    let found = read_all(&[
        ("r-realm.json", given.to_string().as_bytes()),
        ("r-users-0.json", users.as_bytes()),
        ("r-federated-users-0.json", federated.as_bytes()),
    ]);
    assert_eq!(found, wanted);
}

#[test]
fn unquoted_placeholders_leave_the_users_of_an_export_protected() {
    let export = |edited, on: Value| {
        let mut realm = authored("${LIFE}", edited);
        (realm["keycloakVersion"], realm["enabled"]) = (json!("26.7.3"), on.clone());
        realm["users"][0]["enabled"] = on;
        realm
    };
    let given = export("${LIFE}", json!("unquoted")).to_string().replace(r#""unquoted""#, "${ON}");

    assert_eq!(read_all(&[("r.json", given.as_bytes())]), Ok(json!([export("90", json!(true))])));
}

#[test]
fn a_placeholder_never_becomes_the_secret_of_a_registered_client() {
    let clients = json!([{"id": UUID, "clientId": UUID, "secret": "${LIFE}"}]);
    let given = json!({"realm": "r", "clients": clients, "keycloakVersion": "26.7.3"}).to_string();

    let error = read_all(&[("r.json", given.as_bytes())]).expect_err("is refused");

    assert!(error.contains("$.clients[0].secret") && error.contains("registered itself"), "{error}");
}
