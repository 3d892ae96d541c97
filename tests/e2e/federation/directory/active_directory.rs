//! Users of Samba's Active Directory. The tests run only with `KEYRAFT_TEST_FULL`.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, Keyraft,
    ldap::{Samba, mapper},
};
use serde_json::json;

use crate::{
    support::shop::Shop,
    tokens::eligibility::{admin, put},
};

const NEW_PASSWORD: &str = "Another-password-2";

#[crate::ci_test]
async fn active_directory_user_signs_in_changes_a_forced_password_and_is_disabled() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let ada = samba.person("ada")?;
    let bob = samba.person("bob")?;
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

#[crate::ci_test]
async fn active_directory_runs_keycloaks_settings_and_notices_expired_and_deleted_accounts() -> Result<()> {
    const LONG: &str = "maximiliane.mustermann.of.the.corp@ad.example.test";
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let ada = samba.person("ada")?;
    let bob = samba.person("bob")?;
    samba.person("eve")?;
    let staff = format!("CN=Staff\\, (EU),{}", Samba::PEOPLE);
    samba.apply(&format!("dn: {staff}\nobjectClass: group\nmember: {ada}\nmember: {bob}\n"))?;
    samba.replace(&ada, "userPrincipalName", &["ada@ad.example.test"])?;
    samba.replace(&bob, "userPrincipalName", &[LONG])?;
    let authority = samba.authority();
    let settings = [("KC_TRUSTSTORE_PATHS", authority.to_str().context("a path")?)];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let form = |name| [("grant_type", "password"), ("username", name), ("password", Samba::PASSWORD)];

    let realm = keyraft.realm("domain-root", json!({})).await?;
    let settings = json!({
        "connectionUrl": "ldaps://127.0.0.1/DC=example%2CDC=test", "usersDn": "DC=ad", "referral": "follow",
        "customUserSearchFilter": format!("(sn=Last)(memberOf={staff})"), "cachePolicy": "NO_CACHE",
    });
    let link = realm.create("/components", samba.provider(&settings)).await?;
    let groups = json!({ "groups.dn": "OU=People,DC=ad", "mode": "READ_ONLY" });
    realm.create("/components", mapper(&link, "groups", "group-ldap-mapper", &groups)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = shop.token(&form("ada")).await?;
    assert_eq!(shop.token(&form("eve")).await?.status, 400);
    let groups = keyraft.read(&realm.path("/groups")).await?;
    let members = format!("/groups/{}/members", groups[0]["id"].as_str().context("no group")?);
    assert_eq!(keyraft.read(&realm.path(&members)).await?[1]["username"], "bob");
    let refresh = [("grant_type", "refresh_token"), ("refresh_token", tokens.text("refresh_token")?)];
    // Never, in 2104, and in 2012.
    for (expires, status) in [("0", 200), ("159000000000000000", 200), ("130000000000000000", 400)] {
        samba.replace(&ada, "accountExpires", &[expires])?;
        assert_eq!(shop.token(&refresh).await?.status, status, "{expires}");
    }

    // The built-in accounts have no principal name.
    let realm = keyraft.realm("principals", json!({})).await?;
    let settings = json!({ "usernameLDAPAttribute": "userPrincipalName", "importEnabled": "false" });
    let link = realm.create("/components", samba.provider(&settings)).await?;
    assert_eq!(Shop::open(&realm, "shop").await?.token(&form(LONG)).await?.status, 200);
    samba.delete(&bob)?;
    assert_eq!(
        admin(&realm, Method::GET, &format!("/users/f:{link}:{LONG}"), json!(null)).await?.status,
        404
    );
    Ok(())
}
