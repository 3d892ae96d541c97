//! The rules for users' names, email addresses and attributes.

use anyhow::Result;
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use super::{column, read, send, write};
use crate::{federation::brokering::Broker, in_process, login::flow_engine::submit};

#[crate::ci_test]
async fn shared_email_address_stays_with_its_users_and_is_taken_for_others() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let email = "bo@example.test";
    let ids = ["one", "two", "three"];
    let users = ids.map(|id| json!({"id": id, "username": id, "email": email, "enabled": true}));
    let realm = keyraft.realm("shared", json!({"duplicateEmailsAllowed": true, "users": users})).await?;
    realm.change(json!({"duplicateEmailsAllowed": false, "loginWithEmailAllowed": true})).await?;
    let other = format!("/users/{}", realm.create("/users", json!({"username": "other"})).await?);
    let new = json!({"username": "new", "email": email});

    for (method, path, body, status) in [
        (Method::POST, "/users", new.clone(), 409),
        (Method::POST, "/users", json!({"username": email}), 409),
        (Method::PUT, other.as_str(), json!({"email": email}), 409),
        (Method::POST, "/partialImport", json!({"ifResourceExists": "OVERWRITE", "users": [new]}), 400),
    ] {
        let refused = send(&realm, method, path, &body).await?;
        assert_eq!(refused.status, status, "{body}");
        if status == 409 {
            assert_eq!(refused.body["errorMessage"], "User exists with same username or email", "{body}");
        }
    }
    for id in ids {
        write(&realm, Method::PUT, &format!("/users/{id}"), json!({"enabled": false})).await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn every_valid_address_can_be_the_username_on_every_path() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft
        .realm("mail", json!({"registrationEmailAsUsername": true, "registrationAllowed": true}))
        .await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let names = ["a!#$%&'*/=?^`{|}~@example.test", "d'arcy@example.test", "o'neil@example.test"];

    let id = realm.create("/users", json!({"email": "o'hara@example.test"})).await?;
    write(&realm, Method::PUT, &format!("/users/{id}"), json!({"email": names[0]})).await?;
    broker.provider.sign_in_as(json!({"sub": "1", "email": names[1], "given_name": "B", "family_name": "B"}));
    broker.sign_in(&mut broker.agent(), &[]).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&broker.shop.authorize(&[("prompt", "create")])?).await?;
    let fields = ["firstName", "lastName", "password", "password-confirm"].map(|name| (name, "registered"));
    submit(&mut agent, &page, &[&fields[..], &[("email", names[2])]].concat()).await?;

    assert_eq!(column(&realm, "/users", "username").await?, json!(names));
    for (by_email, name) in [(true, "\u{430}lice@example.test"), (false, "o'hara@example.test")] {
        realm.change(json!({"registrationEmailAsUsername": by_email})).await?;
        let refused = send(&realm, Method::POST, "/users", &json!({"username": name, "email": name})).await?;
        assert_eq!(refused.body["errorMessage"], "error-username-invalid-character", "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn user_profile_is_reset_by_an_empty_body() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("reset", json!({})).await?;
    let standard = read(&realm, "/users/profile").await?;

    for body in [None, Some(Value::Null)] {
        write(&realm, Method::PUT, "/users/profile", json!({})).await?;
        keyraft.admin(Method::PUT, &realm.path("/users/profile"), body).await?;
        assert_eq!(read(&realm, "/users/profile").await?, standard);
    }
    Ok(())
}

#[tokio::test]
async fn declared_ldap_id_is_read_only_and_a_null_attribute_is_not_imported() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let ann = json!({"id": "ann", "username": "ann", "attributes": {"LDAP_ID": ["1"], "note": [null]}});
    let realm = keyraft.realm("declared", json!({"users": [ann]})).await?;
    let attributes = ["username", "email", "LDAP_ID", "note"]
        .map(|name| json!({"name": name, "permissions": {"edit": ["admin"]}}));
    write(&realm, Method::PUT, "/users/profile", json!({"attributes": attributes})).await?;
    let mut ann = read(&realm, "/users/ann").await?;
    assert_eq!(ann["attributes"], json!({"LDAP_ID": ["1"]}));

    write(&realm, Method::PUT, "/users/ann", ann.clone()).await?;
    ann["attributes"] = json!({});
    write(&realm, Method::PUT, "/users/ann", ann.clone()).await?;
    assert_eq!(read(&realm, "/users/ann").await?["attributes"], json!({"LDAP_ID": ["1"]}));
    ann["attributes"]["LDAP_ID"] = json!(["2"]);
    let refused = send(&realm, Method::PUT, "/users/ann", &ann).await?;
    assert_eq!(refused.body["errorMessage"], "updateReadOnlyAttributesRejectedMessage");
    Ok(())
}
