//! Imported bcrypt and scrypt hashes. The values come from the Python packages `bcrypt` and `hashlib`.

use anyhow::Result;
use http::Method;
use keyraft_harness::{eventually, ready_if};
use serde_json::{Value, json};

use crate::{keyraft, support::shop::Shop};

/// Hashes of `walks`, and of 72 times `x`.
const BCRYPT: &str = "$2y$04$wZFYxWpUGkK7dhVSg3.y7eV9KgjyrfTGIqLiuLVePAGBF9dYGoBXm";
const SCRYPT: &str =
    "$scrypt$ln=8,r=4,p=2$8PHy8/T19vf4+fr7/P3+/w$ucaNgwr7CS6AZPZkpe9QtODxKEOiiHHXMnX+wEW7h8c";
const LONG: &str = "$2b$04$dOfimgBEQWyMEEAKzmggX.Djmt9XcvoZ027oUo/mN9rn1zj.pQSxO";

fn user(name: &str, algorithm: &str, value: &str) -> Value {
    let data = json!({ "hashIterations": -1, "algorithm": algorithm, "additionalParameters": {} });
    let secret = json!({ "value": value, "salt": "", "additionalParameters": {} });
    json!({
        "id": name, "username": name, "enabled": true, "email": format!("{name}@example.com"), "firstName": "A",
        "lastName": "B",
        "credentials": [{ "type": "password", "credentialData": data.to_string(), "secretData": secret.to_string() }],
    })
}

#[tokio::test]
async fn bcrypt_and_scrypt_hashes_sign_in_count_as_history_and_are_rehashed() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let users = [user("long", "bcrypt", LONG), user("bea", "bcrypt", BCRYPT), user("sam", "scrypt", SCRYPT)];
    let policy = "hashAlgorithm(bcrypt) and hashIterations(27500) and scryptr(8) and passwordHistory(2)";
    let realm = keyraft.realm("imported-hashes", json!({ "users": users, "passwordPolicy": policy })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let signs_in = async |name: &str, password: &str| {
        let form = [("grant_type", "password"), ("username", name), ("password", password)];
        anyhow::Ok(shop.token(&form).await?.status == 200)
    };
    let has_argon2 = async |name: &str| {
        let credentials = keyraft.read(&realm.path(&format!("/users/{name}/credentials"))).await?;
        anyhow::Ok(credentials.to_string().contains("argon2"))
    };
    let set = async |name: &str, password: &str| {
        let body = json!({ "type": "password", "value": password });
        keyraft.admin(Method::PUT, &realm.path(&format!("/users/{name}/reset-password")), Some(body)).await
    };

    assert!(signs_in("long", &"x".repeat(80)).await? && !signs_in("long", &"x".repeat(71)).await?);
    for name in ["bea", "sam"] {
        assert!(set(name, "walks").await.is_err_and(|error| error.to_string().contains("last 2 passwords")));
        assert!(!signs_in(name, "runs").await? && signs_in(name, "walks").await?, "{name}");
        eventually(async || ready_if!(has_argon2(name).await?, "{name} keeps the old hash")).await?;
        assert!(signs_in(name, "walks").await?, "{name} by the new hash");
    }
    assert!(!has_argon2("long").await?, "the end of this password was not verified");
    set("long", "short").await?;
    assert!(has_argon2("long").await? && signs_in("long", "short").await?);
    Ok(())
}

#[crate::ci_test]
async fn policy_with_the_former_pbkdf2_iterations_takes_new_passwords() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "passwordPolicy": "length(8) and hashIterations(27500)" });
    let realm = keyraft.realm("former-iterations", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let signs_in = async |password: &str| {
        let form = [("grant_type", "password"), ("username", "alice"), ("password", password)];
        anyhow::Ok(shop.token(&form).await?.status == 200)
    };

    let temporary = json!({ "type": "password", "value": "from the administrator", "temporary": true });
    keyraft
        .admin(Method::PUT, &realm.path(&format!("/users/{}/reset-password", alice.id)), Some(temporary))
        .await?;
    let mut agent = keyraft_harness::Agent::new(&keyraft);
    let mut login = agent.open(&shop.authorize(&[])?).await?.form()?;
    login.fill("username", "alice");
    login.fill("password", "from the administrator");
    let mut update = agent.send(&login).await?.form()?;
    update.fill("password-new", "chosen by alice");
    update.fill("password-confirm", "chosen by alice");
    agent.send(&update).await?;

    assert!(signs_in("chosen by alice").await?);
    assert!(!signs_in("from the administrator").await? && !signs_in(&alice.password).await?);
    Ok(())
}

#[crate::ci_test]
async fn hash_that_cannot_be_verified_is_refused_whatever_it_looks_like() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("unverifiable", json!({})).await?;
    for (algorithm, value) in [
        ("md5", "5f4dcc3b5aa765d61d8327deb882cf99"),
        ("bcrypt", "bm90IGEgYmNyeXB0IGhhc2g="),
        ("phpass", "$P$short"),
    ] {
        let refused = realm.create("/users", user("ann", algorithm, value)).await;

        assert!(
            refused.is_err_and(|error| error.to_string().contains("unsupported, damaged or too costly")),
            "{algorithm}"
        );
        let parts = json!({"users": [user(algorithm, algorithm, value)]});
        let response = keyraft.admin(http::Method::POST, &realm.path("/partialImport"), Some(parts)).await?;
        let imported: serde_json::Value = response.json().await?;
        assert!(
            imported["results"][0]["warning"].as_str().is_some_and(|text| text.contains("hash")),
            "{imported}"
        );
    }
    Ok(())
}
