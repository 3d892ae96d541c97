//! Answers a running script's queries from its own realm.

use keyraft_model::{
    Group, UserId,
    script::{Lookup, Pending, Query},
};
use keyraft_store::users;
use serde_json::Value;

use super::entities;
use crate::{Core, Error, RealmView, storage::read::is_unstorable};

pub(super) struct RealmLookup<'a> {
    pub(super) core: &'a Core,
    pub(super) realm: &'a RealmView,
}

impl Lookup for RealmLookup<'_> {
    fn answer(&self, query: Query) -> Pending<'_, Result<Value, String>> {
        Box::pin(async move { self.read(query).await.map_err(|error| error.to_string()) })
    }
}

impl RealmLookup<'_> {
    async fn read(&self, query: Query) -> Result<Value, Error> {
        let (core, realm) = (self.core, self.realm);
        let group = |group: &Group| entities::group(realm, group);
        Ok(match query {
            Query::Roles(ids) => {
                ids.iter().filter_map(|id| realm.roles.find(id)).map(entities::role).collect()
            }
            Query::RolesOf(client) => realm.roles.of(client.as_ref()).map(entities::role).collect(),
            Query::RoleByName(client, name) => {
                realm.roles.find_by_name(client.as_ref(), &name).map(entities::role).into()
            }
            Query::EffectiveRoles(roles, groups) => {
                let groups = groups.iter().flat_map(|id| realm.groups.with_ancestors(id));
                let held = realm.roles.effective(roles.iter().chain(groups.flat_map(|group| &group.roles)));
                held.into_iter().map(|role| role.id.as_str()).collect()
            }
            Query::Groups(ids) => ids.iter().filter_map(|id| realm.groups.find(id)).map(group).collect(),
            Query::Subgroups(parent) => {
                realm.groups.children(parent.as_ref()).into_iter().map(group).collect()
            }
            Query::GroupByPath(path) => realm.groups.find_by_path(&path).map(group).into(),
            Query::Client(id) => {
                core.client_by_id(realm, &id).await?.map(|view| entities::client(&view.client)).into()
            }
            Query::ClientByClientId(id) => {
                core.client(realm, &id).await?.map(|view| entities::client(&view.client)).into()
            }
            Query::User(id) => self.user(Some(id)).await?,
            Query::UserByUsername(name) | Query::UserByEmail(name) if is_unstorable(&name) => Value::Null,
            Query::UserByUsername(name) => {
                let found = users::find_by_username(&core.store, &realm.id, &name).await?;
                self.user(found.map(|found| found.value.id)).await?
            }
            Query::UserByEmail(email) => {
                let found = users::find_by_email(&core.store, &realm.id, &email).await?;
                self.user(found.map(|found| found.value.id)).await?
            }
            Query::ServiceAccount(client) => {
                let found = users::find_service_account(&core.store, &realm.id, &client).await?;
                self.user(found.map(|found| found.value.id)).await?
            }
            Query::FederatedIdentities(id) => {
                core.user(realm, &id).await?.as_deref().map(entities::federated_identities).into()
            }
        })
    }

    async fn user(&self, id: Option<UserId>) -> Result<Value, Error> {
        let Some(id) = id else { return Ok(Value::Null) };
        Ok(self.core.user(self.realm, &id).await?.as_deref().map(entities::user).into())
    }
}
