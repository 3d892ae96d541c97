//! Samba's Active Directory and 389 DS. These tests run only with `KEYRAFT_TEST_FULL`.

use anyhow::Result;
use keyraft_harness::{
    eventually,
    ldap::{Ds389, OpenLdap, Samba},
    ready_if,
};
use keyraft_model::{User, action_id::UPDATE_PASSWORD};
use serde_json::json;

use super::{Loopback, attribute, imported, named, person, typed, users_on};
use crate::ldap::{
    LdapError, SearchFilter,
    users::{BindOutcome, LdapUsers},
};

const NEW_PASSWORD: &str = "Nëw-\"password\"-2";

#[tokio::test]
async fn active_directory_signs_in_disables_forces_changes_and_registers() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let mappers = [
        attribute("username", "sAMAccountName", &[]),
        attribute("username", "cn", &[]),
        attribute("guid", "objectGUID", &["is.binary.attribute", "always.read.value.from.ldap", "read.only"]),
        typed("msad-user-account-control-mapper", &json!({"always.read.enabled.value.from.ldap": "true"})),
    ];
    let users =
        users_on(Loopback::trusting(Some(&samba.authority()))?, samba.provider(&json!({})), &mappers)?;
    object_guid_identifies_the_user(&samba, &users).await?;
    account_state_is_read_and_written(&samba, &users).await?;
    new_account_gets_a_password_and_another_name(&samba, &users).await
}

async fn object_guid_identifies_the_user(samba: &Samba, users: &LdapUsers) -> Result<()> {
    let dn = samba.person("ada")?;
    // A search from the root of the domain also returns referrals.
    let ada = named(users, "ADA").await?;
    assert_eq!(samba.entry(&format!("<GUID={}>", ada.id))?.unwrap()["dn"], [dn]);
    assert_eq!(users.by_id(&ada.id).await?.as_ref(), Some(&ada));
    assert_eq!(imported(users, &ada).attribute("guid"), Some(ada.id.as_str()));
    assert_eq!(users.by_id("00000000-0000-0000-0000-000000000001").await?, None);
    assert_eq!(
        users.find(Some(SearchFilter::equal("sAMAccountName", &format!("<GUID={}>", ada.id))), 1).await?,
        []
    );
    let changed = users.pages(Some(keyraft_model::UnixMs(0))).next().await?.unwrap();
    assert!(changed.iter().any(|entry| entry.dn == ada.entry.dn));
    for (password, expected) in
        [(Samba::PASSWORD, BindOutcome::Valid), ("wrong", BindOutcome::Invalid), ("", BindOutcome::Invalid)]
    {
        assert_eq!(users.authenticate(&ada, &password.into()).await?, expected);
    }
    Ok(())
}

async fn account_state_is_read_and_written(samba: &Samba, users: &LdapUsers) -> Result<()> {
    let dn = samba.person("bob")?;
    let bob = named(users, "bob").await?;
    let enabled = imported(users, &bob);
    assert!(enabled.enabled && enabled.required_actions.is_empty());

    let forced = User { required_actions: vec![UPDATE_PASSWORD.into()], ..enabled.clone() };
    assert_eq!(
        imported(users, &users.update(&bob, &enabled, &forced).await?).required_actions,
        [UPDATE_PASSWORD]
    );
    assert_eq!(users.authenticate(&bob, &Samba::PASSWORD.into()).await?, BindOutcome::MustChange);
    assert_eq!(users.authenticate(&bob, &"wrong".into()).await?, BindOutcome::Invalid);

    let disabled = User { enabled: false, ..forced.clone() };
    assert!(!imported(users, &users.update(&bob, &forced, &disabled).await?).enabled);
    assert_eq!(users.authenticate(&bob, &Samba::PASSWORD.into()).await?, BindOutcome::Invalid);

    assert!(matches!(users.set_password(&bob, &"weak".into()).await, Err(LdapError::PasswordRefused(_))));
    users.set_password(&bob, &NEW_PASSWORD.into()).await?;
    assert_eq!(samba.values(&dn, "userAccountControl")?, ["514"], "a new password enables nobody");
    assert_eq!(imported(users, &users.update(&bob, &disabled, &enabled).await?), enabled);
    assert_eq!(users.authenticate(&bob, &NEW_PASSWORD.into()).await?, BindOutcome::Valid);
    assert_eq!(users.authenticate(&bob, &Samba::PASSWORD.into()).await?, BindOutcome::Invalid);
    Ok(())
}

async fn new_account_gets_a_password_and_another_name(samba: &Samba, users: &LdapUsers) -> Result<()> {
    let user = person("eve", "Eve", "Adams");
    let eve = users.create(&user).await?;
    users.reset_password(&eve, &NEW_PASSWORD.into()).await?;
    let renamed = users.update(&eve, &user, &person("evelyn", "Eve", "Adams")).await?;

    assert_eq!((&renamed.id, renamed.username.as_str()), (&eve.id, "evelyn"));
    assert_eq!(samba.values(&format!("CN=evelyn,{}", Samba::PEOPLE), "userAccountControl")?, ["512"]);
    assert_eq!(users.authenticate(&renamed, &NEW_PASSWORD.into()).await?, BindOutcome::Valid);
    Ok(())
}

#[tokio::test]
async fn ds389_pages_signs_in_changes_passwords_and_refuses_locked_accounts() -> Result<()> {
    let Some(ds) = Ds389::start().await? else { return Ok(()) };
    ds.apply(&["ada", "bob", "eve"].map(OpenLdap::person_ldif).concat())?;
    let dn = OpenLdap::person_dn("ada");
    let settings = json!({"batchSizeForSync": "2", "enableLdapPasswordPolicy": "true"});
    let users = users_on(Loopback::trusting(None)?, ds.provider(&settings), &[])?;
    assert_eq!(users.find(None, 1_000).await?.len(), 3);
    let ada = named(&users, "ada").await?;
    assert_eq!(ds.values(&dn, "nsUniqueId")?, [ada.id.as_str()]);
    assert!(users.by_id(&ada.id).await?.is_some());
    assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::Valid);

    users.set_password(&ada, &NEW_PASSWORD.into()).await?;
    assert_eq!(users.authenticate(&ada, &NEW_PASSWORD.into()).await?, BindOutcome::Valid);
    ds.replace("cn=config", "passwordMustChange", &["on"])?;
    users.reset_password(&ada, &OpenLdap::PASSWORD.into()).await?;
    // The server marks the password as reset only after it has answered.
    eventually(async || ready_if!(!ds.values(&dn, "passwordExpirationTime")?.is_empty(), "not marked"))
        .await?;
    assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::MustChange);
    ds.replace(&dn, "nsAccountLock", &["true"])?;
    assert_eq!(users.authenticate(&ada, &OpenLdap::PASSWORD.into()).await?, BindOutcome::Invalid);
    Ok(())
}
