//! Users of Samba's Active Directory. The tests run only with `KEYRAFT_TEST_FULL`.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, ldap::Samba};
use serde_json::json;

use crate::{
    eligibility::{admin, put},
    shop::Shop,
};

const NEW_PASSWORD: &str = "Another-password-2";

#[tokio::test]
async fn active_directory_user_signs_in_changes_a_forced_password_and_is_disabled() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let (ada, bob) = (samba.person("ada")?, samba.person("bob")?);
    samba.replace(&bob, "pwdLastSet", &["0"])?;
    let authority = samba.authority();
    let settings = [("KC_TRUSTSTORE_PATHS", authority.to_str().context("a path")?)];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let realm = keyraft.realm("active-directory", json!({})).await?;
    realm.create("/components", samba.provider(&json!({}))).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let grant = async |name: &str, password: &str| {
        shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
    };

    assert_eq!(grant("ada", Samba::PASSWORD).await?.status, 200);
    samba.replace(&ada, "userAccountControl", &["514"])?;
    assert_eq!(grant("ada", Samba::PASSWORD).await?.refusal().1, "invalid_grant");

    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "bob");
    form.fill("password", Samba::PASSWORD);
    let mut page = agent.send(&form).await?;
    // The domain's policy refuses the first password.
    for password in ["weak", NEW_PASSWORD] {
        let mut form = page.form()?;
        assert!(form.has("password-new"));
        form.fields.retain(|(name, _)| name != "cancel-aia");
        form.fill("password-new", password);
        form.fill("password-confirm", password);
        page = agent.send(&form).await?;
    }
    assert!(samba.accepts(&bob, NEW_PASSWORD)?);
    assert_eq!(grant("bob", NEW_PASSWORD).await?.status, 200);
    Ok(())
}

#[tokio::test]
async fn active_directory_account_is_never_enabled_without_a_password() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let authority = samba.authority();
    let settings = [("KC_TRUSTSTORE_PATHS", authority.to_str().context("a path")?)];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let realm = keyraft.realm("accounts", json!({})).await?;
    realm.create("/components", samba.provider(&json!({ "syncRegistrations": "true" }))).await?;
    let user = |name: &str, enabled: bool| json!({ "username": name, "firstName": name, "lastName": "Last", "enabled": enabled });
    let entry = |name: &str| {
        samba.search(Samba::PEOPLE, &format!("(sAMAccountName={name})"))?.pop().context("no entry")
    };
    // The account's flags, and whether its password must be changed.
    let state = |name: &str| {
        let entry = entry(name)?;
        anyhow::Ok((entry["userAccountControl"][0].parse::<u32>()?, entry["pwdLastSet"] == ["0"]))
    };

    let ada = realm.create("/users", user("ada", true)).await?;
    assert_eq!(state("ada")?, (512, true));
    keyraft.admin(Method::POST, &realm.path("/clear-user-cache"), None).await?;
    let shown = keyraft.read(&realm.path(&format!("/users/{ada}"))).await?;
    assert_eq!(json!([shown["enabled"], shown["requiredActions"]]), json!([true, ["UPDATE_PASSWORD"]]));
    put(&realm, &format!("/users/{ada}/reset-password"), json!({ "value": NEW_PASSWORD })).await?;
    assert_eq!(state("ada")?, (512, false));

    let bob = realm.create("/users", user("bob", false)).await?;
    assert_eq!(state("bob")?, (546, true));
    put(&realm, &format!("/users/{bob}"), json!({ "enabled": true })).await?;
    assert_eq!(state("bob")?, (512, true));

    let mut eve = user("eve", true);
    for (password, status) in [("weak", 400), (NEW_PASSWORD, 201)] {
        eve["credentials"] = json!([{ "type": "password", "value": password }]);
        assert_eq!(admin(&realm, Method::POST, "/users", eve.clone()).await?.status, status);
    }
    assert_eq!(state("eve")?, (512, false));
    assert!(samba.accepts(&entry("eve")?["dn"][0], NEW_PASSWORD)?);

    // An account that requires no password, but has one, keeps it.
    let dn = samba.person("joe")?;
    samba.replace(&dn, "userAccountControl", &["546"])?;
    let joe = keyraft.read(&realm.path("/users?username=joe&exact=true")).await?;
    put(&realm, &format!("/users/{}", joe[0]["id"].as_str().context("no user")?), json!({ "enabled": true }))
        .await?;
    assert!(samba.accepts(&dn, Samba::PASSWORD)?);

    // Windows refuses every password without TLS. Samba does not, so a policy refuses the random one here.
    samba.replace(Samba::SUFFIX, "minPwdLength", &["200"])?;
    let path = format!("/users/{}", realm.create("/users", user("kim", true)).await?);
    assert_eq!(keyraft.read(&realm.path(&path)).await?["enabled"], false);
    let refused = admin(&realm, Method::PUT, &path, json!({ "enabled": true })).await?;
    assert!(refused.status == 400 && refused.body.to_string().contains("needs TLS"), "{refused:?}");
    assert_eq!(state("kim")?, (546, true));
    assert!(keyraft.whole_log().contains("account stays disabled"));
    Ok(())
}
