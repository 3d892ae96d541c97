//! A mask, a null or the text of a hash never becomes a credential.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use crate::{
    admin::user_jobs::{Jobs, column},
    console::agent::Console,
    keyraft,
    operations::start_and_stop::{Folder, binary},
    support::shop::reply,
    transfer::import_export::site::Site,
};

const MASK: &str = "**********";
const PLACEHOLDERS: [&str; 5] = [MASK, "****", "NULL", r"\N", "<redacted>"];

/// Hashes of `walks`.
const BCRYPT: &str = "$2y$04$wZFYxWpUGkK7dhVSg3.y7eV9KgjyrfTGIqLiuLVePAGBF9dYGoBXm";
const DJANGO: &str = "pbkdf2_sha256$1000$somesalt$Tvtshlesx2qIDaTXzoNlzqEEGAp2cu6S5Jwn5MSdoms=";
const UNSUPPORTED: &str = "$6$saltsalt$1234567890abcdefghijklmnopqrs.";

/// Hashes of `****` and of the text of [`BCRYPT`], which release 0.2.0 made from a list.
const OF_MASK: &str = "pbkdf2_sha256$1000$somesalt$Btelog+d/ZmM/Z6Brhicyxcb5hIKUd7Nj4sN4fmAG9A=";
const OF_BCRYPT: &str = "pbkdf2_sha256$1000$somesalt$GB1tleVvRZtHmfX2e/hyDeGjxfYR5nUiEVaPgk2QgDE=";

fn user(name: &str, password: &str) -> Value {
    json!({
        "username": name, "enabled": true, "email": format!("{name}@example.com"), "firstName": "A", "lastName": "B",
        "credentials": [{"type": "password", "value": password}],
    })
}

fn user_with_otp(name: &str, secret: &str) -> Value {
    let data = json!({"subType": "totp", "digits": 6, "counter": 0, "period": 30, "algorithm": "HmacSHA1"});
    let otp = json!({"type": "otp", "credentialData": data.to_string(), "secretData": json!({"value": secret}).to_string()});
    let mut user = user(name, DJANGO);
    user["credentials"] = json!([user["credentials"][0], otp]);
    user
}

async fn signs_in(realm: &Realm<'_>, name: &str, password: &str) -> Result<bool> {
    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", name), ("password", password)];
    Ok(reply(realm.keyraft().http().post(realm.endpoint("token")).form(&form)).await?.status == 200)
}

async fn find(realm: &Realm<'_>, name: &str) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path(&format!("/users?username={name}&exact=true"))).await?[0].take())
}

async fn has_credential(realm: &Realm<'_>, name: &str) -> Result<bool> {
    let user = find(realm, name).await?;
    let path = format!("/users/{}/credentials", user["id"].as_str().context("no such user")?);
    Ok(realm.keyraft().read(&realm.path(&path)).await? != json!([]))
}

/// Returns the status of an administrator's request below the realm.
pub(crate) async fn status(realm: &Realm<'_>, method: Method, path: &str, body: &Value) -> Result<u16> {
    let keyraft = realm.keyraft();
    let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), realm.path(path)));
    Ok(request.bearer_auth(keyraft.token().await?).json(body).send().await?.status().as_u16())
}

/// Runs a command on a file, and returns its output.
async fn run(realm: &Realm<'_>, arguments: &[&str], name: &str, contents: &str) -> Result<String> {
    let folder = Folder::new()?;
    std::fs::write(folder.path().join(name), contents)?;
    let mut command = tokio::process::Command::from(binary());
    command.current_dir(folder.path()).env("PASSWORD", "admin").args(arguments);
    command.args(["--file", name, "--server", realm.keyraft().url(), "--password:env", "PASSWORD"]);
    let ended = command.output().await?;
    Ok(String::from_utf8([ended.stdout, ended.stderr].concat())?)
}

async fn import_list(realm: &Realm<'_>, file: &str, options: &[&str]) -> Result<String> {
    run(realm, &[&["import-users", "--realm", realm.name()][..], options].concat(), "users.csv", file).await
}

#[crate::ci_test]
async fn user_list_imports_hashes_and_counts_what_sets_no_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("list", json!({})).await?;
    let file = format!(
        "username,email,firstName,lastName,groups,password\nann,a@x.org,Ann,Null,,{BCRYPT}\nbob,b@x.org,Bob,Ray,,{DJANGO}\n\
         cyd,NULL,NULL,\\N,NULL,NULL\ndan,,,,,****\neve,,,,,!{}\nfay,,,,,-\ngus,,,,,{UNSUPPORTED}\n\
         hal,,,,,5f4dcc3b5aa765d61d8327deb882cf99\nida,,,,,$uper$ecret\n",
        "aB3d".repeat(10)
    );
    let counts = "Passwords: 1 in plain text, 2 hashed, 4 masked or null, 2 hashed in an unsupported way.";

    let output = import_list(&realm, &file, &[]).await?;

    assert!(
        output.contains(counts) && output.contains("9 created.") && !output.contains("equal"),
        "{output}"
    );
    assert!(output.contains("(gus): No password: the row has a hash that cannot be verified."), "{output}");
    for (name, hash) in [("ann", BCRYPT), ("bob", DJANGO)] {
        assert!(signs_in(&realm, name, "walks").await? && !signs_in(&realm, name, hash).await?, "{name}");
    }
    for name in ["cyd", "dan", "eve", "fay", "gus", "hal", "ida"] {
        assert_eq!(has_credential(&realm, name).await?, name == "ida", "{name}");
    }
    let cyd = find(&realm, "cyd").await?;
    assert!(["email", "firstName", "lastName"].iter().all(|field| cyd[field].is_null()), "{cyd}");
    assert_eq!(find(&realm, "ann").await?["lastName"], "Null");

    let id = column(&keyraft.read(&realm.path("/user-jobs")).await?, "/id").concat();
    let page = Console::of(&realm).await?.open(&format!("users/jobs/{id}")).await?.text();
    assert!(page.contains(counts) && page.contains("a hash that cannot be verified"), "{page}");
    let output =
        import_list(&realm, "username,password\njon,Welcome1\nkim,Welcome1\n", &["--dry-run"]).await?;
    assert!(output.contains("warning: All passwords are equal"), "{output}");
    Ok(())
}

#[crate::ci_test]
async fn stored_placeholder_password_is_refused_and_its_list_finds_and_corrects_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut users = [user("ann", OF_MASK), user("bob", OF_BCRYPT), user("cyd", DJANGO), user("dan", DJANGO)];
    users[0]["clientRoles"] = json!({"realm-management": ["realm-admin"]});
    users[3]["clientRoles"] = json!({"realm-management": ["manage-users"]});
    let realm = keyraft.realm("earlier", json!({"users": users})).await?;
    let file = format!("username,password\nann,****\nbob,{BCRYPT}\ncyd,****\n");
    assert!(!signs_in(&realm, "ann", "****\0").await?);
    assert!(!signs_in(&realm, "ann", "****").await? && !signs_in(&realm, "bob", BCRYPT).await?);

    let form =
        [("grant_type", "password"), ("client_id", "admin-cli"), ("username", "dan"), ("password", "walks")];
    let tokens = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
    let weaker = Jobs { realm: &realm, token: tokens.text("access_token")?.to_owned() };
    let rows = json!([{"user": user("ann", "****")}, {"user": user("bob", BCRYPT)}]);
    let job = weaker.start(&json!({"action": {"type": "import"}, "rows": rows})).await?;
    assert_eq!(weaker.outcomes(&job).await?, ["skipped", "failed"]);

    let output = import_list(&realm, &file, &["--dry-run"]).await?;
    for part in ["Row 2 (ann): password: An earlier import", "Row 3 (bob): ", "1 to skip, 2 invalid"] {
        assert!(output.contains(part), "{part}: {output}");
    }
    import_list(&realm, &file, &["--update", "--dry-run"]).await?;
    assert!(has_credential(&realm, "ann").await?);

    let output = import_list(&realm, &file, &["--update"]).await?;
    assert!(!has_credential(&realm, "ann").await?, "{output}");
    assert!(signs_in(&realm, "bob", "walks").await? && signs_in(&realm, "cyd", "walks").await?, "{output}");
    Ok(())
}

#[tokio::test]
async fn admin_api_takes_no_placeholder_or_hash_text_as_a_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("api", json!({})).await?;
    let ann = format!("/users/{}", realm.create("/users", user("ann", DJANGO)).await?);
    let reset = format!("{ann}/reset-password");

    for (number, text) in PLACEHOLDERS.into_iter().enumerate() {
        let name = format!("user{number}");
        assert_eq!(status(&realm, Method::POST, "/users", &user_with_otp(&name, text)).await?, 400, "{text}");
        realm.create("/users", user(&name, text)).await?;
        assert!(!has_credential(&realm, &name).await?, "{text}");
        assert_eq!(status(&realm, Method::PUT, &ann, &user("ann", text)).await?, 204, "{text}");
        assert_eq!(status(&realm, Method::PUT, &reset, &json!({"value": text})).await?, 400, "{text}");
    }
    assert_eq!(status(&realm, Method::PUT, &reset, &json!({"value": BCRYPT})).await?, 400);
    assert!(signs_in(&realm, "ann", "walks").await?);

    let mut bob = user("bob", UNSUPPORTED);
    assert_eq!(status(&realm, Method::POST, "/users", &bob).await?, 400);
    let secret = json!({"value": UNSUPPORTED}).to_string();
    bob["credentials"] = json!([{"credentialData": r#"{"algorithm":"bcrypt"}"#, "secretData": secret}]);
    assert_eq!(status(&realm, Method::POST, "/users", &bob).await?, 400);
    Ok(())
}

#[crate::ci_test]
async fn realm_file_partial_import_and_apply_follow_one_rule() -> Result<()> {
    let keyraft = keyraft().await?;
    let file = |way: &str| {
        let users = [("hash", BCRYPT), ("null", "NULL"), ("other", UNSUPPORTED)]
            .map(|(name, text)| user(&format!("{way}-{name}"), text));
        json!({"users": users, "clients": [{"clientId": way, "secret": "****"}]})
    };
    let realm = keyraft.realm("files", file("import")).await?;
    keyraft.admin(Method::POST, &realm.path("/partialImport"), Some(file("partial"))).await?;
    let mut applied = file("apply");
    (applied["realm"], applied["passwordPolicy"]) = (realm.name().into(), "length(8)".into());
    let output = run(&realm, &["apply"], "realm.json", &applied.to_string()).await?;
    assert!(output.contains("3 masked secrets are skipped"), "{output}");

    for way in ["import", "partial", "apply"] {
        assert!(signs_in(&realm, &format!("{way}-hash"), "walks").await?, "{way}: {output}");
        for name in ["null", "other"] {
            assert!(!has_credential(&realm, &format!("{way}-{name}")).await?, "{way} {name}");
        }
        let clients = keyraft.read(&realm.path(&format!("/clients?clientId={way}"))).await?;
        assert!(column(&clients, "/secret").concat().len() >= 32, "{clients}");
    }
    Ok(())
}

#[crate::ci_test]
async fn placeholder_gives_a_new_client_a_random_secret_and_keeps_a_stored_one() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("clients", json!({})).await?;
    let registration = format!("{}/realms/{}/clients-registrations/default", keyraft.url(), realm.name());
    let initial = keyraft
        .admin(Method::POST, &realm.path("/clients-initial-access"), Some(json!({"count": 9})))
        .await?;
    let initial: Value = initial.json().await?;
    for text in PLACEHOLDERS {
        let body = json!({"secret": text, "attributes": {"jwt.credential.private.key": text}});
        let path = realm.path(&format!("/clients/{}", realm.create("/clients", body.clone()).await?));
        let created = keyraft.read(&path).await?;
        assert!(created["secret"].as_str().is_some_and(|secret| secret.len() >= 32), "{created}");
        assert!(created["attributes"]["jwt.credential.private.key"].is_null(), "{created}");

        keyraft.admin(Method::PUT, &path, Some(body.clone())).await?;
        assert_eq!(keyraft.read(&path).await?["secret"], created["secret"], "{text}");

        let request =
            keyraft.http().post(&registration).bearer_auth(initial["token"].as_str().context("no token")?);
        assert!(reply(request.json(&body)).await?.text("secret")?.len() >= 32, "{text}");
    }
    Ok(())
}

#[crate::ci_test]
async fn placeholder_is_not_stored_as_the_secret_for_another_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("outgoing", json!({})).await?;
    for (name, text, expected) in
        [("mask", "****", None), ("null", "NULL", None), ("real", "s3cret", Some(MASK))]
    {
        let store = json!({"URI": ["http://127.0.0.1:9"], "API_TOKEN": [text], "enabled": ["false"]});
        for (collection, body, pointer) in [
            (
                "/identity-provider/instances",
                json!({"alias": name, "providerId": "github", "config": {"clientId": "c", "clientSecret": text}}),
                "/config/clientSecret",
            ),
            (
                "/authentication/config",
                json!({"alias": name, "config": {"secret.key": text}}),
                "/config/secret.key",
            ),
            (
                "/components",
                json!({
                    "name": name, "providerId": "User migration using a REST client", "config": store,
                    "providerType": "org.keycloak.storage.UserStorageProvider",
                }),
                "/config/API_TOKEN/0",
            ),
        ] {
            let id = realm.create(collection, body).await?;
            let stored = keyraft.read(&realm.path(&format!("{collection}/{id}"))).await?;
            assert_eq!(stored.pointer(pointer).and_then(Value::as_str), expected, "{stored}");
        }
        let smtp =
            json!({"host": "127.0.0.1", "from": "a@x.org", "auth": "true", "user": "u", "password": text});
        keyraft.admin(Method::PUT, &realm.path(""), Some(json!({"smtpServer": smtp}))).await?;
        assert_eq!(keyraft.read(&realm.path("")).await?["smtpServer"]["password"].as_str(), expected);
    }
    Ok(())
}

#[crate::ci_test]
fn import_keeps_a_masked_second_factor_with_a_random_secret() -> Result<()> {
    let site = Site::new()?;

    let report = site.import(&json!({"realm": "shop", "users": [user_with_otp("ann", MASK)]}))?;

    assert!(report.contains("a second factor was given a random secret"), "{report}");
    let credentials = site.export("shop")?["users"][0]["credentials"].take();
    assert_eq!(column(&credentials, "/type"), ["password", "otp"]);
    assert!(!credentials.to_string().contains(MASK), "{credentials}");
    Ok(())
}

#[crate::ci_test]
async fn texts_that_tools_print_for_a_value_are_no_passwords_in_a_list() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("tools", json!({})).await?;
    let file = format!(
        "username,password\nann,<NA>\nbob,[BLOB - 60 B]\ncyd,(blank)\ndan,System.Byte[]\neve,*LK*\nfay,b'{BCRYPT}'\n"
    );

    let output = import_list(&realm, &file, &["--dry-run"]).await?;

    assert!(output.contains("Passwords: 1 hashed, 5 masked or null."), "{output}");
    Ok(())
}

/// A development server stores the mask, as release 0.2.0 did in production too.
#[crate::ci_test]
async fn stored_mask_is_refused_in_production_and_reported() -> Result<()> {
    let site = Site::new()?;
    let clients = json!([{"clientId": "till", "secret": MASK}]);
    let file = json!({"realm": "shop", "enabled": true, "sslRequired": "none", "clients": clients, "users": [user("ann", MASK)]});
    site.write("data/import/shop.json", &file)?;
    let data = site.path("data").display().to_string();
    let settings = site.settings(&[]);
    let own = [
        ("KEYRAFT_DATA_DIR", data.as_str()),
        ("KC_HOSTNAME", "https://sso.example.com"),
        ("KC_HTTP_ENABLED", "true"),
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", "4fT0v9zLk2QmXw7R"),
    ];
    let settings = [&settings[..], &own[..]].concat();
    for (mode, works) in [("start-dev", true), ("start", false)] {
        let keyraft =
            Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &[mode, "--import-realm"], &settings).await?;
        let token = format!("{}/realms/shop/protocol/openid-connect/token", keyraft.url());
        let as_client = keyraft.http().post(format!("{token}/introspect")).basic_auth("till", Some(MASK));
        assert_eq!(reply(as_client.form(&[("token", "x")])).await?.status == 200, works, "{mode}");
        let form =
            [("grant_type", "password"), ("client_id", "admin-cli"), ("username", "ann"), ("password", MASK)];
        assert_eq!(reply(keyraft.http().post(&token).form(&form)).await?.status == 200, works, "{mode}");
    }

    let warning = "The secret of the client till is a placeholder";
    let report = String::from_utf8(binary().arg("doctor").envs(settings).output()?.stdout)?;
    assert!(report.contains(warning), "{report}");
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("home", json!({"clients": clients})).await?;
    assert!(Console::of(&realm).await?.open("").await?.text().contains(warning));
    Ok(())
}

#[crate::ci_test]
async fn unrendered_secret_is_imported_only_literally_and_doctor_finds_it() -> Result<()> {
    let site = Site::new()?;
    let clients = json!([{"clientId": "batch", "secret": "{{ .Values.batch }}"}, {"clientId": "web", "secret": "4fT0v9zLk2QmXw7R"}]);
    site.write(
        "shop.json",
        &json!({"realm": "shop", "clients": clients, "smtpServer": {"password": "%SMTP_PASSWORD%"}}),
    )?;
    let data = site.path("data").display().to_string();
    let file = site.path("shop.json").display().to_string();
    let own = [
        ("KEYRAFT_DATA_DIR", data.as_str()),
        ("KC_HOSTNAME", "https://sso.example.com"),
        ("KC_HTTP_ENABLED", "true"),
    ];
    let settings = [&site.settings(&[])[..], &own[..]].concat();
    let run = |arguments: &[&str]| binary().args(arguments).envs(settings.iter().copied()).output();

    let refused = run(&["import", "--file", &file])?;
    let error = String::from_utf8(refused.stderr)?;
    assert!(!refused.status.success() && error.contains("$.clients[0].secret"), "{error}");

    let imported = run(&["import", "--file", &file, "--import-literally=true"])?;
    assert!(imported.status.success(), "{imported:?}");

    let report = String::from_utf8(run(&["doctor"])?.stdout)?;
    assert_eq!(report.matches("a placeholder that was never replaced").count(), 2, "{report}");
    assert!(report.contains("of the client batch") && !report.contains(".Values"), "{report}");
    Ok(())
}
