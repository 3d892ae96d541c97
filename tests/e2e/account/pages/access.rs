//! Links into the account pages, their roles, and the access of devices and applications.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{OUT_OF_DATE, Visitor, assert_page, own_keyraft, set_action, set_roles};
use crate::{account::rest_api::AccountClient, support::shop::Shop};

#[tokio::test]
async fn account_links_keep_a_registered_referrer_and_the_locale() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let settings = json!({ "internationalizationEnabled": true, "supportedLocales": ["en", "ar"] });
    let realm = keyraft.realm("referred", settings).await?;
    let urls = json!({ "redirectUris": ["https://shop.test/*"], "baseUrl": "https://shop.test/home" });
    realm.client("shop", urls).await?;
    let alice = realm.person("alice").await?;
    let mut visitor = Visitor::new(&realm)?;

    let link = format!(
        "{}/account-security/signing-in?referrer=shop&referrer_uri=https://shop.test/cart",
        visitor.home
    );
    let page = visitor.agent.sign_in_to(&link, &alice).await?;
    let back = "href=\"https://shop.test/cart\" id=\"referrer\">Back to Shop";
    assert_page(&page, 200, &[back, "<title>Security"], &[]);
    assert_page(&visitor.follow(&page, "/account/devices").await?, 200, &[back, "<title>Devices"], &[]);
    assert_page(&visitor.open("/?referrer=shop").await?, 200, &["https://shop.test/home"], &[]);
    let long = format!("shop&referrer_uri=https://shop.test/{}", "a".repeat(1024));
    for referrer in ["shop&referrer_uri=https://other.test/", "unknown", &long] {
        assert_page(&visitor.open(&format!("/?referrer={referrer}")).await?, 200, &[], &["referrer"]);
    }
    for (path, title) in [
        ("/account-security/device-activity", "Devices"),
        ("/applications", "Applications"),
        ("/personal-info", "Profile"),
    ] {
        assert_page(&visitor.open(path).await?, 200, &[&format!("<title>{title}")], &[]);
    }

    let change = visitor.agent.open(&format!("{}/.well-known/change-password", realm.issuer())).await?;
    assert!(change.form()?.has("password-new"), "{}", change.body);
    let unknown = format!("{}/realms/absent/.well-known/change-password", keyraft.url());
    assert_eq!(visitor.agent.open(&unknown).await?.status, 404);

    visitor.open("/?kc_locale=ar").await?;
    assert_page(&visitor.open("/activity").await?, 200, &["<html lang=\"ar\""], &[]);
    Ok(())
}

#[crate::ci_test]
async fn account_pages_sign_out_a_device_and_revoke_offline_access() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("revoking", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let online = shop.sign_in(&alice).await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let allowed = ["Shop", "Your organization allowed this", "Cannot be removed"];
    assert_page(&visitor.open("/applications").await?, 200, &allowed, &["<form"]);

    let mut page = visitor.open("/devices").await?;
    page.body = page.body.replacen("<form", "<div", 1); // skips "Sign out all others"
    assert_page(
        &visitor.submit(&page, &[("stateChecker", "")]).await?,
        200,
        &[OUT_OF_DATE, "2 devices"],
        &[],
    );
    assert_page(&visitor.submit(&page, &[]).await?, 200, &["The device is signed out.", "one device"], &[]);
    assert_eq!(shop.refresh(online.text("refresh_token")?).await?.status, 400);

    let who = [("username", "alice"), ("password", alice.password.as_str())];
    let offline =
        shop.token(&[who, [("grant_type", "password"), ("scope", "offline_access")]].concat()).await?;
    let page = visitor.open("/applications").await?;
    assert_page(&page, 200, &["It stays connected", "Email address"], &[]);
    for field in [("stateChecker", "0"), ("client", "unknown")] {
        assert_page(&visitor.submit(&page, &[field]).await?, 200, &[OUT_OF_DATE, "It stays connected"], &[]);
    }
    assert_page(&visitor.submit(&page, &[]).await?, 200, &["is removed"], &["It stays connected"]);
    assert_eq!(shop.refresh(offline.text("refresh_token")?).await?.status, 400);
    let events = keyraft.read(&realm.path("/events?client=account&type=REVOKE_GRANT")).await?;
    assert_eq!(events[0]["details"]["revoked_client"], "shop");
    Ok(())
}

#[crate::ci_test]
async fn account_roles_apply_alike_to_pages_and_api() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let realm = keyraft.realm("entitled", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let api = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let mut form = visitor.open("/").await?.form()?;
    form.fields.extend([("client".to_owned(), "account".to_owned()), ("label".to_owned(), "a".to_owned())]);

    for (role, reads, lists, revokes) in [
        ("view-profile", 200, 403, false),
        ("view-applications", 403, 200, false),
        ("view-applications manage-consent", 403, 200, true),
    ] {
        set_roles(&realm, &alice, &role.split(' ').collect::<Vec<_>>()).await?;
        for page in ["/", "/security", "/devices", "/activity", "/data"] {
            assert_page(
                &visitor.open(page).await?,
                reads,
                &[],
                &["kc_action", "name=\"others\"", "save-profile"],
            );
        }
        for path in ["/", "/credentials", "/sessions"] {
            assert_eq!(api.ask(Method::GET, path, None).await?.0, reads, "{role} {path}");
        }
        assert_eq!(visitor.open("/applications").await?.status, lists, "{role}");
        assert_eq!(api.ask(Method::GET, "/applications", None).await?.0, lists, "{role}");
        for (path, is_allowed) in
            [("/profile", false), ("/security", false), ("/devices", false), ("/revoke", revokes)]
        {
            form.action = format!("{}{path}", visitor.home).parse()?;
            assert_eq!(
                visitor.agent.send(&form).await?.status,
                if is_allowed { 200 } else { 403 },
                "{role} {path}"
            );
        }
        let revoked = api.ask(Method::DELETE, "/applications/account/consent", None).await?.0;
        assert_eq!(revoked, if revokes { 204 } else { 403 }, "{role}");
    }

    for (roles, is_enabled, is_offered) in [
        (["view-profile", "delete-account"], false, false),
        (["view-profile", "manage-account"], true, false),
        (["view-profile", "delete-account"], true, true),
    ] {
        set_roles(&realm, &alice, &roles).await?;
        set_action(&realm, "delete_account", is_enabled).await?;
        assert_eq!(
            visitor.open("/data").await?.link("kc_action=delete_account").is_ok(),
            is_offered,
            "{roles:?}"
        );
    }
    Ok(())
}
