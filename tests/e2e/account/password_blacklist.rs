//! The `passwordBlacklist` password policy.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft};
use serde_json::{Value, json};

use crate::support::shop::{Reply, Shop, reply};

const LISTED: (u16, &str) = (400, "invalidPasswordBlacklistedMessage");
const UNAVAILABLE: (u16, &str) = (400, "invalidPasswordBlacklistUnavailableMessage");

async fn admin(keyraft: &Keyraft, method: Method, path: &str, body: Value) -> Result<Reply> {
    let request = keyraft.http().request(method, format!("{}{path}", keyraft.url()));
    reply(request.bearer_auth(keyraft.token().await?).json(&body)).await
}

#[crate::ci_test]
async fn password_blacklist_rejects_listed_passwords_and_follows_its_file() -> Result<()> {
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &[]).await?;
    let (_, data) = keyraft.inside().context("a server of this test's own")?;
    let file = data.join("password-blacklists/common.txt");
    std::fs::create_dir_all(data.join("password-blacklists"))?;
    std::fs::write(&file, b"\xef\xbb\xbfFirst\r\nbroken\xff\n\xc3\x84pfel\npadded \nlast")?;
    let settings = json!({ "passwordPolicy": "passwordBlacklist(common.txt)", "registrationAllowed": true });
    let realm = keyraft.realm("blacklist", settings).await?;
    let reset = realm.path(&format!("/users/{}/reset-password", realm.person("alice").await?.id));
    let set = async |password: &str| {
        admin(&keyraft, Method::PUT, &reset, json!({ "type": "password", "value": password })).await
    };

    for password in ["first", "FIRST", "äpfel", "padded", "padded ", "last"] {
        assert_eq!(set(password).await?.refusal(), LISTED, "{password}");
    }
    assert_eq!(set("first and last").await?.status, 204);

    let bob = json!({ "username": "bob", "credentials": [{ "type": "password", "value": "last" }] });
    assert_eq!(admin(&keyraft, Method::POST, &realm.path("/users"), bob.clone()).await?.status, 400);
    let import =
        json!({ "realm": "other", "passwordPolicy": "passwordBlacklist(common.txt)", "users": [bob] });
    assert_eq!(admin(&keyraft, Method::POST, "/admin/realms", import).await?.status, 400);

    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[("prompt", "create")])?).await?.form()?;
    for name in ["username", "firstName", "lastName"] {
        form.fill(name, "carol");
    }
    form.fill("email", "carol@example.com");
    form.fill("password", "Last");
    let page = agent.send(&form).await?;
    assert!(page.body.contains("Invalid password: password is blacklisted."), "{}", page.body);

    std::fs::write(&file, "replaced\n")?;
    assert_eq!(set("replaced").await?.refusal(), LISTED);
    assert_eq!(set("last").await?.status, 204);

    std::fs::File::create(&file)?.set_len((256 << 20) + 1)?;
    assert_eq!(set("unlisted").await?.refusal(), UNAVAILABLE);
    std::fs::remove_file(&file)?;
    assert_eq!(set("unlisted").await?.refusal(), UNAVAILABLE);
    assert!(keyraft.whole_log().contains("is not in the password blacklists folder"));
    Ok(())
}

#[tokio::test]
async fn password_blacklist_policy_accepts_only_files_in_the_configured_folder() -> Result<()> {
    let arguments = ["start-dev", "--spi-password-policy--password-blacklist--blacklists-path=data/lists"];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &arguments, &[]).await?;
    let (_, data) = keyraft.inside().context("a server of this test's own")?;
    std::fs::create_dir_all(data.join("lists/folder"))?;
    std::fs::write(data.join("lists/inside.txt"), "a")?;
    std::fs::write(data.join("outside.txt"), "a")?;
    std::fs::write(data.join("lists/utf16.txt"), b"\xff\xfea\0")?;

    for (name, status) in [
        ("../outside.txt", 400),
        ("missing.txt", 400),
        ("folder", 400),
        ("utf16.txt", 400),
        ("inside.txt", 204),
    ] {
        let policy = json!({ "passwordPolicy": format!("passwordBlacklist({name})") });
        let answer = admin(&keyraft, Method::PUT, "/admin/realms/master", policy).await?;
        assert_eq!(answer.status, status, "{name}: {answer:?}");
    }
    Ok(())
}
