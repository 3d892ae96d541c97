//! The settings of provisioning: validation, permissions, transfer and console pages.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::{ALL, Sending, TARGET};
use crate::{
    admin::webhooks::call,
    apply::apply,
    console::Console,
    keyraft,
    security::advisories::token_of,
    support::shop::{Shop, reply},
};

#[crate::ci_test]
async fn provisioning_refuses_invalid_settings_and_keeps_its_secret_from_another_url() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::new(&keyraft).await?;
    it.put(TARGET, json!({"url": it.app.url, "secret": "s"})).await?;
    let stored = it.read("").await?;
    let other = format!("{}/other", it.app.url);

    for (input, message) in [
        (json!({"url": "scim"}), "http or https"),
        (json!({"url": format!("{other}?a"), "secret": "s"}), "query"),
        (json!({"url": other, "secret": stored["secret"]}), "given again when url changes"),
        (json!({"tokenUrl": other, "tokenClientId": "c"}), "given again when tokenUrl changes"),
        (json!({"tokenUrl": other, "secret": "s"}), "tokenClientId is required"),
        (json!({"enabled": true, "secret": ""}), "secret is required"),
        (json!({"secret": "a\r\nb"}), "control character"),
        (json!({"secret": "s".repeat(8_193)}), "longer"),
        (json!({"removalLimit": -1}), "between"),
    ] {
        for (method, below) in [(Method::PUT, ""), (Method::POST, "/test")] {
            let refused = call(&it.realm, method, &format!("{TARGET}{below}"), &input).await?;
            assert!(
                refused.status == 400 && refused.body.to_string().contains(message),
                "{message}: {refused:?}"
            );
        }
    }
    assert_eq!(it.read("").await?, stored);
    assert!(it.app.take_requests().is_empty());
    Ok(())
}

#[crate::ci_test]
async fn provisioning_requires_the_right_to_read_all_users_on_every_path() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::new(&keyraft).await?;
    let shop = Shop::open(&it.realm, "tool").await?;
    let status = async |token: &str, method: Method, path: &str, body: &Value| {
        let request = keyraft.http().request(method, format!("{}{}", keyraft.url(), it.realm.path(path)));
        reply(request.bearer_auth(token).json(body)).await.map(|reply| reply.status)
    };
    let blind = token_of(&shop, "blind", &["manage-clients", "manage-realm", "query-users"]).await?;
    let reader = token_of(&shop, "reader", &["view-clients", "view-users"]).await?;
    let both = token_of(&shop, "both", &["manage-clients", "view-users"]).await?;
    let settings = json!({"url": it.app.url, "secret": "s"});

    let attributes = json!({"attributes": {"keyraft.provisioning.my.app.url": it.app.url}});
    let component =
        json!({"name": "app", "providerId": "scim", "providerType": "keyraft.provisioning", "parentId": ""});
    assert_eq!(status(&blind, Method::PUT, "", &attributes).await?, 204);
    assert_eq!(status(&blind, Method::POST, "/components", &component).await?, 400);
    assert_eq!(status(&both, Method::GET, TARGET, &settings).await?, 404);

    for (token, expected) in [(&blind, 403), (&reader, 403), (&both, 204)] {
        assert_eq!(status(token, Method::PUT, TARGET, &settings).await?, expected);
    }
    for below in ["", "/preview", "/messages", "/reconciliation"] {
        for (token, expected) in [(&blind, 403), (&reader, 200)] {
            assert_eq!(status(token, Method::GET, &format!("{TARGET}{below}"), &settings).await?, expected);
        }
    }
    let wider = json!({"attributes": {"keyraft.access.realm-roles": "offline_access"}});
    assert_eq!(status(&blind, Method::PUT, "/clients/app", &json!({"name": "App"})).await?, 204);
    for (token, expected) in [(&blind, 403), (&both, 204)] {
        assert_eq!(status(token, Method::PUT, "/clients/app", &wider).await?, expected);
    }
    let named = json!({"secret": "${vault.smtp}"});
    assert_eq!(status(&both, Method::POST, &format!("{TARGET}/test"), &named).await?, 403);
    it.put(TARGET, named.clone()).await?;
    assert_eq!(status(&both, Method::PUT, TARGET, &named).await?, 204);
    let moved = json!({"secret": "${vault.smtp}", "url": format!("{}/other", it.app.url)});
    assert_eq!(status(&both, Method::PUT, TARGET, &moved).await?, 403);
    Ok(())
}

#[tokio::test]
async fn provisioning_is_applied_exported_and_imported_without_revealing_its_secret() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::new(&keyraft).await?;
    let file = json!({"realm": it.realm.name(), "clients": [{"clientId": "my.app"}], "attributes": {
        "keyraft.provisioning.my.app.url": it.app.url, "keyraft.provisioning.my.app.secret": it.app.token,
        "keyraft.provisioning.my.app.enabled": "true", "keyraft.provisioning.my.app.groups": "true",
    }});
    for expected in ["+ provisioning of my.app", "Nothing to change."] {
        let (said, good) = apply(&keyraft, &file, &[]).await?;
        assert!(good && said.contains(expected), "{said}");
    }
    it.settles_at(ALL).await?;

    let export =
        call(&it.realm, Method::POST, "/partial-export?exportClients=true", &Value::Null).await?.body;
    let mut shown = vec![export.clone()];
    for path in ["", TARGET, "/components", "/admin-events"] {
        shown.push(keyraft.read(&it.realm.path(path)).await?);
    }
    assert!(!json!(shown).to_string().contains(&it.app.token));
    assert!(
        !export["components"].to_string().contains("provisioning"),
        "Keycloak refuses unknown components"
    );

    let mut file = json!({"attributes": export["attributes"]});
    assert!(keyraft.realm("without-client", file.clone()).await.is_err());
    file["clients"] = json!([{"id": "app", "clientId": "my.app"}]);
    let copy = keyraft.realm("imported", file).await?;
    let mut expected = it.read("").await?;
    (expected["enabled"], expected["secret"]) = (json!(false), json!(""));
    assert_eq!(keyraft.read(&copy.path(TARGET)).await?, expected);
    Ok(())
}

#[crate::ci_test]
async fn provisioning_is_tested_previewed_enabled_and_removed_in_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let it = Sending::new(&keyraft).await?;
    let mut console = Console::of(&it.realm).await?;
    let page = &TARGET[1..];
    for (secret, expected) in [("wrong", "status 401"), (it.app.token.as_str(), "accepted the credentials")] {
        let tested = console
            .try_submit(page, &[("url", &it.app.url), ("secret", secret), ("_test", "Test connection")])
            .await?;
        assert!(tested.text().contains(expected), "{}", tested.text());
    }

    console.submit(page, &[("url", &it.app.url), ("secret", &it.app.token)]).await?;
    assert!(console.open(&format!("{page}/preview")).await?.text().contains("ann, bob"));
    it.settles_at("").await?;
    console.submit(page, &[("enabled", "true")]).await?;
    it.settles_at("ann bob").await?;
    assert!(console.open(&format!("{page}/messages")).await?.text().contains("create ann: status 201"));
    console.submit(&format!("{page}/messages/user.ann/resend"), &[]).await?;

    let moved = format!("{}/other", it.app.url);
    console.submit(page, &[("enabled", ""), ("url", &moved), ("secret", "s")]).await?;
    assert_eq!(it.read("/preview").await?["users"]["create"]["count"], 2, "no remote id is kept");
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert_eq!(call(&it.realm, Method::GET, TARGET, &Value::Null).await?.status, 404);
    Ok(())
}
