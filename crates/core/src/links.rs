//! Which accounts elsewhere users are linked with.
//!
//! A link is a way in: whoever signs in there is the user here. So linking asks for all the authority that the user
//! has, as a new password does.

use keyraft_model::{Rest, User, UserId};
use keyraft_store::users;
use serde_json::{Value, json};

use crate::{Core, Error, RealmView, UserRecord, actor::Actor, brokers};

/// Where a user keeps them.
pub(crate) const LINKS: &str = "federatedIdentities";

/// Users whose links are removed in one transaction.
const BATCH: i64 = 200;

/// The links of a user with providers that the realm has, by provider.
pub fn of_user<'a>(realm: &RealmView, user: &'a User) -> Vec<&'a Rest> {
    let mut links: Vec<&Rest> =
        all(user).filter(|link| brokers::find(&realm.realm, alias(link)).is_some()).collect();
    links.sort_by_key(|link| alias(link));
    links
}

fn all(user: &User) -> impl Iterator<Item = &Rest> {
    user.rest.get(LINKS).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object)
}

fn alias(link: &Rest) -> &str {
    link.get("identityProvider").and_then(Value::as_str).unwrap_or_default()
}

fn remove(user: &mut User, provider: &str) {
    let Some(links) = user.rest.get_mut(LINKS).and_then(Value::as_array_mut) else { return };
    links.retain(|link| link["identityProvider"] != provider);
    if links.is_empty() {
        user.rest.shift_remove(LINKS);
    }
}

/// Links that a new user's representation names, as he keeps them.
pub(crate) fn given(given: &Rest) -> Option<Value> {
    let links = crate::overlay::objects(given, LINKS).filter(|link| !alias(link).is_empty());
    let kept: Vec<Value> = links.map(|given| link(alias(given), given).into()).collect();
    (!kept.is_empty()).then(|| kept.into())
}

fn link(provider: &str, given: &Rest) -> Rest {
    let mut link = Rest::new();
    link.insert("identityProvider".into(), json!(provider));
    for name in ["userId", "userName"] {
        link.extend(given.get(name).filter(|value| value.is_string()).map(|v| (name.into(), v.clone())));
    }
    link
}

impl Core {
    /// Links a user with an account at a provider, as Keycloak's `FederatedIdentityRepresentation` says.
    ///
    /// # Errors
    /// [`Error::Conflict`] when he is linked there already; [`Error::Denied`] when he holds more authority than the
    /// caller.
    pub async fn link_user(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        provider: &str,
        given: &Rest,
        actor: &Actor,
    ) -> Result<(), Error> {
        if !actor.has_all_permissions_of_user(realm, record) {
            return Err(Error::Denied("the user has more authority than the caller"));
        }
        if all(&record.user).any(|link| alias(link) == provider) {
            return Err(Error::Conflict { what: "link", name: provider.to_owned() });
        }
        let link = link(provider, given);
        self.change_user(realm, &record.user.id, |user| {
            remove(user, provider);
            let links = user.rest.entry(LINKS).or_insert_with(|| json!([]));
            if let Some(links) = links.as_array_mut() {
                links.push(link.clone().into());
            }
        })
        .await
    }

    /// Ends a user's link with a provider.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn unlink_user(
        &self,
        realm: &RealmView,
        record: &UserRecord,
        provider: &str,
    ) -> Result<(), Error> {
        if !all(&record.user).any(|link| alias(link) == provider) {
            return Err(Error::NotFound("link"));
        }
        self.change_user(realm, &record.user.id, |user| remove(user, provider)).await
    }

    /// Users who are linked with a provider (empty: any), as who is `subject` there (empty: anybody).
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn linked_users(
        &self,
        realm: &RealmView,
        provider: &str,
        subject: &str,
        max: i64,
    ) -> Result<Vec<UserId>, Error> {
        Ok(users::links::linked(&self.store, &realm.realm.id, provider, subject, max).await?)
    }

    /// Ends every link with a provider.
    pub(crate) async fn unlink_all(&self, realm: &RealmView, provider: &str) -> Result<(), Error> {
        loop {
            let linked = self.linked_users(realm, provider, "", BATCH).await?;
            if linked.is_empty() {
                return Ok(());
            }
            for user in linked {
                self.change_user(realm, &user, |user| remove(user, provider)).await?;
            }
        }
    }
}
