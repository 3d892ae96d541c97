//! Leavers whose LDAP entry stays.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Person, Realm,
    agent_access::{API_KEYS, create_key},
    ldap::{OpenLdap, mapper},
};
use serde_json::{Value, json};

use super::{
    Listener, Sessions, admin, is_enabled, read, realm, server, set_enabled, signs_in,
    table::{run_job, start_workflow},
    user,
};
use crate::{console::Console, support::shop::Shop};

/// Adds a provider that reads `enabled` from `description`, with the entries ada and bob. Returns the path of its sync.
async fn add_provider(realm: &Realm<'_>, ldap: &OpenLdap, edit_mode: &str) -> Result<String> {
    for name in ["ada", "bob"] {
        ldap.replace(&ldap.person(name)?, "description", &["TRUE"])?;
    }
    let id = realm.create("/components", ldap.provider(&json!({"editMode": edit_mode}))).await?;
    let settings = json!({
        "user.model.attribute": "enabled", "ldap.attribute": "description",
        "read.only": (edit_mode != "WRITABLE").to_string(), "always.read.value.from.ldap": "true",
    });
    realm.create("/components", mapper(&id, "state", "user-attribute-ldap-mapper", &settings)).await?;
    Ok(format!("/user-storage/{id}/sync?action=triggerFullSync"))
}

/// Starts an online and an offline session, and returns the user's id.
async fn sign_in(listener: &Listener<'_>, name: &str) -> Result<String> {
    Sessions::start(&listener.shop, name, OpenLdap::PASSWORD).await?;
    let found = read(listener.shop.realm, &format!("/users?username={name}")).await?;
    Ok(found[0]["id"].as_str().context("no id")?.to_owned())
}

#[crate::ci_test]
async fn applications_get_a_logout_when_a_sync_or_a_login_finds_the_entry_disabled() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    let sync = add_provider(&realm, &ldap, "READ_ONLY").await?;
    let listener = Listener::start(&realm).await?;

    for (name, syncs) in [("ada", true), ("bob", false)] {
        let id = sign_in(&listener, name).await?;
        ldap.replace(&OpenLdap::person_dn(name), "description", &["FALSE"])?;

        if syncs {
            admin(&realm, Method::POST, &sync, Value::Null).await?;
        } else {
            assert!(!signs_in(&listener.shop, name, OpenLdap::PASSWORD).await?);
        }

        listener.until_notified(&id, 1).await?;
        assert!(!is_enabled(&realm, &id).await?, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn full_sync_refuses_the_user_of_a_deleted_entry_until_it_shows_again() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({"users": [user("local")]})).await?;
    let sync = add_provider(&realm, &ldap, "READ_ONLY").await?;
    let listener = Listener::start(&realm).await?;
    let ada = sign_in(&listener, "ada").await?;
    let bob = sign_in(&listener, "bob").await?;
    let dn = OpenLdap::person_dn("ada");
    let move_entry = |from: &str, parent: &str| {
        ldap.apply(&format!(
            "dn: {from}\nchangetype: modrdn\nnewrdn: uid=ada\ndeleteoldrdn: 0\nnewsuperior: {parent}\n"
        ))
    };
    let enabled = async || {
        admin(&realm, Method::POST, &sync, Value::Null).await?;
        let mut states = Vec::new();
        for id in [ada.as_str(), bob.as_str(), "local"] {
            states.push(is_enabled(&realm, id).await?);
        }
        anyhow::Ok(states)
    };

    move_entry(&dn, OpenLdap::GROUPS)?;
    assert_eq!(enabled().await?, [false, true, true]);
    listener.until_notified(&ada, 1).await?;

    move_entry(&format!("uid=ada,{}", OpenLdap::GROUPS), OpenLdap::PEOPLE)?;
    assert_eq!(enabled().await?, [true; 3]);

    ldap.delete(&dn)?;
    ldap.delete(&OpenLdap::person_dn("bob"))?;
    assert_eq!(enabled().await?, [true; 3], "a directory without any user counts as an outage");
    Ok(())
}

#[tokio::test]
async fn api_key_is_checked_in_the_directory_like_a_session() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    ldap.person("bob")?;
    let entry = ldap.person("ada")?;
    let provider = realm.create("/components", ldap.provider(&json!({}))).await?;
    let orders = Shop::open_with(&realm, "orders", json!({"attributes": {API_KEYS: "true"}})).await?;
    let ada = Person {
        id: String::new(),
        name: "ada".into(),
        password: OpenLdap::PASSWORD.into(),
        otp_secret: String::new(),
    };
    let key = create_key(&realm, &ada, "orders", &[]).await?;
    assert!(orders.is_active(&key).await?);

    ldap.delete(&entry)?;
    // A change of the provider expires the directory's last answer, as five minutes would.
    let path = format!("/components/{provider}");
    let mut changed = read(&realm, &path).await?;
    changed["name"] = json!("renamed");
    admin(&realm, Method::PUT, &path, changed).await?;

    assert!(!orders.is_active(&key).await?);
    Ok(())
}

#[crate::ci_test]
async fn deleting_job_keeps_a_read_only_user_out_and_the_console_warns_that_it_does_not() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({"users": [user("local")]})).await?;
    add_provider(&realm, &ldap, "READ_ONLY").await?;
    let listener = Listener::start(&realm).await?;
    let mut console = Console::of(&realm).await?;
    let ada = sign_in(&listener, "ada").await?;

    run_job(&realm, &ada, json!({"type": "delete"})).await?;

    listener.until_notified(&ada, 2).await?;
    assert!(!signs_in(&listener.shop, "ada", OpenLdap::PASSWORD).await?);
    for (id, warns) in [(ada.as_str(), true), ("local", false)] {
        let page = console.open(&format!("users/{id}/delete")).await?;
        assert_eq!(
            ["can sign in again", "disable the user"].map(|text| page.text().contains(text)),
            [warns; 2]
        );
    }
    let user = format!("/users/{ada}");
    let refusal = admin(&realm, Method::DELETE, &user, Value::Null).await.unwrap_err();
    assert!(refusal.to_string().contains("Keep them disabled."), "{refusal}");
    assert!(!signs_in(&listener.shop, "ada", OpenLdap::PASSWORD).await?);

    set_enabled(&realm, &ada, true).await?;
    admin(&realm, Method::DELETE, &user, Value::Null).await?;
    assert!(signs_in(&listener.shop, "ada", OpenLdap::PASSWORD).await?);
    Ok(())
}

#[crate::ci_test]
async fn deleting_step_keeps_a_writable_user_out_and_changes_the_entry_only_if_it_propagates() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    let sync = add_provider(&realm, &ldap, "WRITABLE").await?;
    let listener = Listener::start(&realm).await?;

    for (name, propagates) in [("ada", false), ("bob", true)] {
        let id = sign_in(&listener, name).await?;
        let step = json!({"uses": "delete-user", "with": {"propagate-to-provider": propagates}});

        start_workflow(&realm, &id, step).await?;

        listener.until_notified(&id, 2).await?;
        admin(&realm, Method::POST, &sync, Value::Null).await?;
        assert!(!signs_in(&listener.shop, name, OpenLdap::PASSWORD).await?, "{name}");
        let entries = ldap.search(OpenLdap::PEOPLE, &format!("(uid={name})"))?;
        assert_eq!(entries.is_empty(), propagates);
        if !propagates {
            assert_eq!(entries[0]["description"], ["TRUE"]);
            set_enabled(&realm, &id, true).await?;
            assert!(signs_in(&listener.shop, name, OpenLdap::PASSWORD).await?);
        }
    }
    Ok(())
}
