//! Users who are linked to a user federation provider but have no `LDAP_ID`, so that no directory is asked.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox, Person};
use serde_json::{Value, json};

use super::{
    DIRECTORY, add_provider, admin, begin_action, password_grant, person, put, realm, request_reset, submit,
};
use crate::{
    keyraft,
    support::shop::{Shop, reply},
};

const NEW_PASSWORD: [(&str, &str); 2] = [("password-new", "a new one"), ("password-confirm", "a new one")];

#[crate::ci_test]
async fn eligibility_federated_users_get_no_password_by_email_until_they_are_unlinked() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let users = [
        ("linked", json!({ "federationLink": DIRECTORY, "credentials": [] })),
        ("orphan", json!({ "federationLink": "gone" })),
        ("local", json!({})),
    ];
    let realm = realm(&keyraft, "linked", &users, json!({ "smtpServer": mailbox.settings() })).await?;
    add_provider(&realm, DIRECTORY, "UNSYNCED").await?;
    let shop = Shop::open(&realm, "shop").await?;

    for (path, body) in
        [("reset-password-email", Value::Null), ("execute-actions-email", json!(["UPDATE_PASSWORD"]))]
    {
        assert_eq!(admin(&realm, Method::PUT, &format!("/users/id-linked/{path}"), body).await?.status, 400);
    }
    for name in ["linked", "orphan", "local"] {
        assert_eq!(request_reset(&shop, name).await?.status, 200, "the answer reveals nothing");
    }
    assert_eq!(mailbox.get(0).await?.to, ["local@example.com"]);

    // A link for another action must not set the password that is also due.
    put(&realm, "/users/id-linked", json!({ "requiredActions": ["UPDATE_PASSWORD"] })).await?;
    put(&realm, "/users/id-linked/execute-actions-email", json!(["UPDATE_PROFILE"])).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&mailbox.get(1).await?.link()?).await?;
    let page = agent.open(&page.link("action-token")?).await?;
    let page = submit(&mut agent, &page, &[]).await?;
    let page = submit(&mut agent, &page, &NEW_PASSWORD).await?;
    assert!(page.body.contains("cannot be changed here"), "{}", page.body);
    assert_eq!(keyraft.read(&realm.path("/users/id-linked/credentials")).await?, json!([]));

    admin(&realm, Method::POST, &format!("/user-storage/{DIRECTORY}/unlink-users"), Value::Null).await?;
    request_reset(&shop, "linked").await?;
    assert_eq!(mailbox.get(2).await?.to, ["linked@example.com"]);
    assert_eq!(password_grant(&shop, &person("orphan"), "openid").await?.status, 400);
    put(&realm, "/users/id-orphan", json!({ "federationLink": "" })).await?;
    assert_eq!(password_grant(&shop, &person("orphan"), "openid").await?.status, 200);
    Ok(())
}

#[tokio::test]
async fn eligibility_federated_users_change_nothing_that_a_read_only_provider_owns() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let users = [
        ("reader", json!({ "federationLink": "reader" })),
        ("editor", json!({ "federationLink": "editor" })),
        ("nameless", json!({ "federationLink": "reader", "lastName": null })),
        ("legacy", json!({ "federationLink": "legacy" })),
    ];
    let legacy = json!({ "userFederationProviders": [{ "id": "legacy", "providerName": "ldap" }] });
    let realm = realm(&keyraft, "read-only", &users, legacy).await?;
    add_provider(&realm, "reader", "READ_ONLY").await?;
    add_provider(&realm, "editor", "UNSYNCED").await?;
    let shop = Shop::open(&realm, "shop").await?;

    for (name, may) in [("reader", false), ("legacy", false), ("editor", true)] {
        let user = person(name);
        let tokens = password_grant(&shop, &user, "openid").await?;
        let update = async |email: String| {
            let profile = json!({ "email": email, "firstName": "First", "lastName": "Last" });
            let request = keyraft.http().post(format!("{}/account", realm.issuer())).json(&profile);
            reply(request.bearer_auth(tokens.text("access_token")?)).await
        };
        assert_eq!(update(format!("{name}@example.com")).await?.status, 204, "{name}: no change");
        assert_eq!(
            update(format!("{name}@example.org")).await?.status,
            if may { 204 } else { 400 },
            "{name}"
        );
        for (action, values) in
            [("UPDATE_PROFILE", &[("lastName", "Other")][..]), ("UPDATE_PASSWORD", &NEW_PASSWORD)]
        {
            let (mut agent, page) = begin_action(&shop, &user, action).await?;
            let answer = submit(&mut agent, &page, values).await?;
            assert_eq!(answer.status == 0, may, "{name}, {action}: {}", answer.body);
        }
    }

    // Neither a profile that the user cannot complete nor a temporary password blocks the login.
    assert_eq!(shop.sign_in(&person("nameless")).await?.status, 200);
    assert_eq!(password_grant(&shop, &person("nameless"), "openid").await?.status, 200);
    put(&realm, "/users/id-reader/reset-password", json!({ "value": "for now", "temporary": true })).await?;
    let reader = Person { password: "for now".into(), ..person("reader") };
    let (mut agent, page) = begin_action(&shop, &reader, "UPDATE_PASSWORD").await?;
    assert_eq!(submit(&mut agent, &page, &NEW_PASSWORD).await?.status, 0);
    Ok(())
}
