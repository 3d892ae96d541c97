//! Changes to directory users in each edit mode.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent, Answer, Mailbox,
    ldap::{OpenLdap, mapper},
};
use serde_json::{Value, json};

use super::{CHEAP_HASH, admin, configure, grant, log_in, provider, read, realm, start, subject, submit};
use crate::{
    console::Console,
    support::shop::{Shop, reply},
};

fn new_password(password: &str) -> [(&str, &str); 1] {
    [("password-new", password)]
}

/// Opens a link of the login page and submits its form.
async fn follow(shop: &Shop<'_>, link: &str, values: &[(&str, &str)]) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&page.link(link)?).await?;
    let page = submit(&mut agent, &page, values).await?;
    Ok((agent, page))
}

#[crate::ci_test]
async fn directory_read_only_refuses_changes_and_unsynced_keeps_them_here() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let realm = realm(&keyraft, "ldap-read-only", json!({})).await?;
    let link = provider(&realm, &ldap, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let path = format!("/users/{}", subject(&shop, "alice").await?);
    let dn = OpenLdap::person_dn("alice");
    let put =
        async |rest: &str, body: Value| admin(&realm, Method::PUT, &format!("{path}{rest}"), body).await;
    let password = json!({ "type": "password", "value": "only here" });

    for (rest, body, status) in [
        ("", json!({ "email": "other@example.test" }), 400),
        ("", json!({ "credentials": [password] }), 400),
        ("/reset-password", password.clone(), 400),
        ("/execute-actions-email", json!(["UPDATE_PASSWORD"]), 400),
        ("", read(&realm, &path).await?, 204),
        ("", json!({ "enabled": false }), 204),
    ] {
        assert_eq!(put(rest, body.clone()).await?.status, status, "{rest} {body}");
    }
    assert_eq!(
        grant(&shop, "alice", OpenLdap::PASSWORD).await?.text("error_description")?,
        "Account disabled"
    );
    assert_eq!(
        admin(&realm, Method::DELETE, &path, Value::Null).await?.status,
        400,
        "it would lift the block"
    );
    put("", json!({ "enabled": true })).await?;
    let (mut agent, page) = log_in(&shop, "alice", &[("kc_action", "UPDATE_PASSWORD")]).await?;
    assert!(submit(&mut agent, &page, &new_password("mine")).await?.body.contains("cannot be changed here"));
    let mut console = Console::of(&realm).await?;
    let shown = console.open(&format!("{}/credentials", &path[1..])).await?.text();
    assert!(shown.contains("alice can sign in.") && shown.contains("Checked by the directory"), "{shown}");
    assert!(!shown.contains("a link to choose a password"), "{shown}");

    configure(&realm, &link, "editMode", "UNSYNCED").await?;
    assert_eq!(put("", json!({ "email": "other@example.test" })).await?.status, 204);
    assert_eq!(put("/reset-password", password).await?.status, 204);
    assert_eq!(grant(&shop, "other@example.test", "only here").await?.status, 200);
    assert_eq!(grant(&shop, "alice", OpenLdap::PASSWORD).await?.status, 400);
    configure(&realm, &link, "editMode", "READ_ONLY").await?;
    assert!(console.open(&path[1..]).await?.text().contains("a password that is stored here"));
    assert_eq!(admin(&realm, Method::DELETE, &path, Value::Null).await?.status, 204);
    assert_eq!(ldap.values(&dn, "mail")?, ["alice@example.test"]);
    assert_eq!(grant(&shop, "alice", OpenLdap::PASSWORD).await?.status, 200, "a deleted user comes back");
    Ok(())
}

#[crate::ci_test]
async fn directory_writable_takes_profiles_passwords_registrations_and_deletions() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "passwordPolicy": format!("{CHEAP_HASH} and length(8)"), "smtpServer": mailbox.settings(),
        "resetPasswordAllowed": true, "registrationAllowed": true, "editUsernameAllowed": true,
    });
    let realm = realm(&keyraft, "ldap-writable", settings).await?;
    let link =
        provider(&realm, &ldap, json!({ "editMode": "WRITABLE", "syncRegistrations": "true" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let dn = OpenLdap::person_dn("alice");

    let (mut agent, page) = log_in(&shop, "alice", &[("kc_action", "UPDATE_PROFILE")]).await?;
    assert_eq!(submit(&mut agent, &page, &[("lastName", "Married")]).await?.status, 0);
    assert_eq!(ldap.values(&dn, "sn")?, ["Married"]);

    let (mut agent, _) = follow(&shop, "reset-credentials", &[("username", "alice")]).await?;
    let page = agent.open(&mailbox.get(0).await?.link()?).await?;
    submit(&mut agent, &page, &new_password("short")).await?;
    assert!(ldap.accepts(&dn, "short")?, "the realm's policy does not apply");

    let bob =
        json!({ "username": "bob", "enabled": true, "credentials": [{ "value": "a password of bob" }] });
    let path = format!("/users/{}", realm.create("/users", bob).await?);
    assert!(ldap.accepts(&OpenLdap::person_dn("bob"), "a password of bob")?);
    assert_eq!(read(&realm, &format!("{path}/credentials")).await?[0]["federationLink"], link);
    configure(&realm, &link, "validatePasswordPolicy", "true").await?;
    let short =
        admin(&realm, Method::PUT, &format!("{path}/reset-password"), json!({ "value": "short" })).await?;
    assert_eq!(short.refusal(), (400, "invalidPasswordMinLengthMessage"));
    let change = json!({ "username": "robert", "credentials": [{ "value": "another password" }] });
    assert_eq!(admin(&realm, Method::PUT, &path, change).await?.status, 204);
    assert!(ldap.accepts(&OpenLdap::person_dn("robert"), "another password")?);
    admin(&realm, Method::DELETE, &path, Value::Null).await?;
    assert!(ldap.entry(&OpenLdap::person_dn("robert"))?.is_none());

    let form = [
        ("username", "carol"),
        ("email", "carol@example.test"),
        ("firstName", "Carol"),
        ("lastName", "New"),
        ("password", "a password of carol"),
    ];
    assert_eq!(follow(&shop, "registration", &form).await?.1.status, 0);
    assert!(ldap.accepts(&OpenLdap::person_dn("carol"), "a password of carol")?);
    admin(&realm, Method::DELETE, &format!("/components/{link}"), Value::Null).await?;
    assert!(ldap.entry(&dn)?.is_some(), "deleting a provider deletes no entry");
    Ok(())
}

#[crate::ci_test]
async fn directory_forces_a_password_change_and_its_refusal_is_no_replay() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let dn = OpenLdap::person_dn("alice");
    let policy = format!("cn=policy,{}", OpenLdap::SUFFIX);
    ldap.apply(&format!(
        "dn: {policy}\nobjectClass: device\nobjectClass: pwdPolicy\npwdAttribute: userPassword\n\
         pwdMustChange: TRUE\npwdCheckQuality: 2\npwdMinLength: 12\n"
    ))?;
    ldap.replace(&dn, "pwdPolicySubentry", &[&policy])?;
    ldap.replace(&dn, "pwdReset", &["TRUE"])?;
    let realm = realm(&keyraft, "ldap-forced", json!({})).await?;
    let link = provider(&realm, &ldap, json!({ "enableLdapPasswordPolicy": "true" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let refusal = async || anyhow::Ok(grant(&shop, "alice", OpenLdap::PASSWORD).await?.body);

    assert_eq!(refusal().await?["error_description"], "Invalid user credentials");
    configure(&realm, &link, "editMode", "WRITABLE").await?;
    assert_eq!(refusal().await?["error_description"], "Account is not fully set up");
    let (mut agent, mut page) = log_in(&shop, "alice", &[]).await?;
    for _ in 0..2 {
        page = submit(&mut agent, &page, &new_password("short")).await?;
        assert!(page.form()?.has("password-new"), "{}", page.body);
    }
    assert_eq!(submit(&mut agent, &page, &new_password("long enough for it")).await?.status, 0);
    assert!(ldap.accepts(&dn, "long enough for it")?);
    Ok(())
}

#[tokio::test]
async fn directory_attributes_are_not_unmanaged_ones_that_their_user_may_edit() -> Result<()> {
    let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
    let dn = OpenLdap::person_dn("alice");
    ldap.replace(&dn, "title", &["clerk"])?;
    let realm = realm(&keyraft, "ldap-unmanaged", json!({})).await?;
    let mut profile = read(&realm, "/users/profile").await?;
    profile["unmanagedAttributePolicy"] = json!("ENABLED");
    assert_eq!(admin(&realm, Method::PUT, "/users/profile", profile).await?.status, 200);
    let link = provider(&realm, &ldap, json!({ "editMode": "WRITABLE" })).await?;
    let title = json!({ "user.model.attribute": "title", "ldap.attribute": "title" });
    realm.create("/components", mapper(&link, "title", "user-attribute-ldap-mapper", &title)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let tokens = grant(&shop, "alice", OpenLdap::PASSWORD).await?;
    let url = format!("{}/account", realm.issuer());
    let token = tokens.text("access_token")?;

    let request = keyraft.http().get(&url).bearer_auth(token).header("accept", "application/json");
    let shown = reply(request).await?.body;
    assert_eq!(json!([shown["username"], shown["attributes"]["title"]]), json!(["alice", null]));
    let change = json!({
        "email": "alice@example.test", "firstName": "First", "lastName": "Married", "attributes": { "title": ["boss"] },
    });
    assert_eq!(reply(keyraft.http().post(&url).bearer_auth(token).json(&change)).await?.status, 204);
    assert_eq!([ldap.values(&dn, "sn")?, ldap.values(&dn, "title")?], [["Married"], ["clerk"]]);

    let path = format!("/users/{}", subject(&shop, "alice").await?);
    assert_eq!(admin(&realm, Method::PUT, &path, change).await?.status, 204);
    assert_eq!(ldap.values(&dn, "title")?, ["boss"]);
    Ok(())
}

#[crate::ci_test]
async fn directory_password_of_a_user_who_typed_their_address_does_not_survive_a_handover() -> Result<()> {
    for mode in ["WRITABLE", "UNSYNCED"] {
        let Some((keyraft, ldap)) = start(&["alice"]).await? else { return Ok(()) };
        let mailbox = Mailbox::start().await?;
        let realm =
            realm(&keyraft, &format!("ldap-handover-{mode}"), json!({ "smtpServer": mailbox.settings() }))
                .await?;
        provider(&realm, &ldap, json!({ "editMode": mode })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let path = format!("/users/{}/execute-actions-email", subject(&shop, "alice").await?);
        let (mut holder, page) = log_in(&shop, "alice", &[("kc_action", "UPDATE_PROFILE")]).await?;
        assert_eq!(submit(&mut holder, &page, &[("email", "owner@example.test")]).await?.status, 0);
        admin(&realm, Method::PUT, &path, json!(["CONFIGURE_RECOVERY_AUTHN_CODES"])).await?;

        let mut owner = Agent::new(&keyraft);
        let page = owner.open(&mailbox.get(0).await?.link()?).await?;
        if mode == "UNSYNCED" {
            assert_eq!(page.status, 400, "the directory's password cannot be changed");
            continue;
        }
        let page = owner.open(&page.link("action-token")?).await?;
        let mut form = page.form()?;
        form.fields.push(("kcRecoveryCodesConfirmationCheck".to_owned(), "on".to_owned()));

        assert!(owner.send(&form).await?.form()?.has("password-new"));
        assert!(!ldap.accepts(&OpenLdap::person_dn("alice"), OpenLdap::PASSWORD)?);
    }
    Ok(())
}
