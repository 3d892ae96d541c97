//! Single sign-on and single logout.

use anyhow::Result;
use http::Method;
use keyraft_harness::{App, Browser, Keyraft, Window, eventually, ready_if};
use serde_json::json;

use crate::KEYRAFT;

#[tokio::test]
async fn single_sign_on_shows_no_login_page_for_a_second_application() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("sso", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let bank = App::start(&realm, "bank", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };

    browser.go(&shop.sign_in()).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;

    browser.go(&bank.sign_in()).await?;
    assert_eq!(browser.text("#person").await?, "alice");
    assert!(browser.url().await?.starts_with(&bank.url));

    // `prompt=login` forces reauthentication.
    browser.go(&format!("{}?prompt=login", bank.sign_in())).await?;
    browser.find("#password").await?;
    Ok(())
}

#[tokio::test]
async fn login_page_whose_cookie_another_tab_replaced_accepts_the_first_password() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("racing-tabs", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    browser.go(&shop.sign_in()).await?;
    browser.driver().delete_cookie(&format!("keyraft-browser.{}", realm.name())).await?;
    let login = browser.url().await?;
    browser.another_tab().await?;
    browser.go(&login).await?;
    browser.tab(0).await?;

    browser.run("dispatchEvent(new Event('focusin'))").await?;

    eventually(async || ready_if!(browser.url().await?.contains("tab_id="), "the page did not reload"))
        .await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await
}

#[tokio::test]
async fn signing_out_of_one_application_signs_out_of_all() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("signout", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let bank = App::start(&realm, "bank", json!({})).await?;
    bank.enable_back_channel_logout(&realm).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    browser.go(&shop.sign_in()).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;
    browser.go(&bank.sign_in()).await?;
    browser.find("#person").await?;

    browser.go(&format!("{}/sign-out", shop.url)).await?;
    browser.find("#in").await?;
    assert!(browser.url().await?.starts_with(&shop.url), "comes back to the application");

    eventually(async || ready_if!(bank.told().len() == 1, "the bank was not notified once")).await?;
    browser.go(&format!("{}/refresh", bank.url)).await?;
    assert!(browser.text("#error").await?.starts_with("invalid_grant"));
    browser.go(&format!("{}?prompt=none", bank.sign_in())).await?;
    assert_eq!(browser.text("#error").await?, "login_required");
    Ok(())
}

#[tokio::test]
async fn logout_without_id_token_hint_needs_confirmation() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("asks", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    browser.go(&shop.sign_in()).await?;
    browser.sign_in(&alice).await?;
    browser.arrive(&shop.url).await?;

    browser.go(&realm.endpoint("logout")).await?;
    browser.find("#kc-logout").await?;
    browser.go(&format!("{}?prompt=none", shop.sign_in())).await?;
    assert_eq!(browser.text("#person").await?, "alice");

    browser.go(&realm.endpoint("logout")).await?;
    browser.press("#kc-logout").await?;
    browser.go(&format!("{}?prompt=none", shop.sign_in())).await?;
    assert_eq!(browser.text("#error").await?, "login_required");
    Ok(())
}

#[tokio::test]
async fn admin_logout_ends_all_sessions_of_a_user() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    let realm = keyraft.realm("everywhere", json!({})).await?;
    let alice = realm.person("alice").await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(desktop) = Browser::open(Window::default()).await? else { return Ok(()) };
    let Some(phone) = Browser::open(Window { size: (390, 800), ..Window::default() }).await? else {
        return Ok(());
    };
    for browser in [&desktop, &phone] {
        browser.go(&shop.sign_in()).await?;
        browser.sign_in(&alice).await?;
        browser.arrive(&shop.url).await?;
    }

    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;

    for browser in [&desktop, &phone] {
        browser.go(&format!("{}/refresh", shop.url)).await?;
        assert!(browser.text("#error").await?.starts_with("invalid_grant"));
        browser.go(&shop.sign_in()).await?;
        browser.find("#password").await?;
    }
    Ok(())
}
