//! Mappers of identity providers.

use keyraft_model::{Realm, Rest};
use serde_json::{Value, json};

use super::{config, list, list_mut};
use crate::{
    Core, Error, RealmView,
    actor::Actor,
    groups::may_join,
    overlay::{fits, text},
};

/// Where a realm keeps them.
pub(super) const MAPPERS: &str = "identityProviderMappers";

/// The mappers of a provider.
pub fn mappers_of<'a>(realm: &'a Realm, alias: &'a str) -> impl Iterator<Item = &'a Rest> {
    list(realm, MAPPERS).filter(move |mapper| text(mapper, "identityProviderAlias") == Some(alias))
}

/// The mapper of that id.
pub fn find_mapper<'a>(realm: &'a Realm, id: &str) -> Option<&'a Rest> {
    list(realm, MAPPERS).find(|mapper| text(mapper, "id") == Some(id))
}

/// Members of a mapper that a realm keeps.
pub(super) fn stored(given: &Rest, id: &str) -> Rest {
    let mut mapper = Rest::new();
    mapper.insert("id".into(), json!(id));
    for name in ["name", "identityProviderAlias", "identityProviderMapper"] {
        mapper.extend(given.get(name).filter(|value| value.is_string()).map(|v| (name.into(), v.clone())));
    }
    let mut config = config(given);
    config.retain(|_, value| value.as_str().is_some_and(|value| !value.is_empty()));
    mapper.insert("config".into(), config.into());
    mapper
}

impl Core {
    /// Adds a mapper from Keycloak's `IdentityProviderMapperRepresentation`, and returns its id.
    ///
    /// # Errors
    /// [`Error::Conflict`]: `broker mapper` when the name is taken, `row` when something is missing, as Keycloak's
    /// database says it; [`Error::Denied`] for a role or group that the caller may not give.
    pub async fn add_broker_mapper(
        &self,
        view: &RealmView,
        given: &Rest,
        actor: &Actor,
    ) -> Result<String, Error> {
        let needed = |name: &'static str| {
            text(given, name).ok_or_else(|| Error::Conflict { what: "row", name: name.to_owned() })
        };
        let (name, alias) = (needed("name")?, needed("identityProviderAlias")?);
        needed("identityProviderMapper")?;
        fits("name", name, 255)?;
        self.may_map_people(view, given, actor).await?;
        let id = text(given, "id").filter(|id| !id.is_empty()).map(str::to_owned);
        let id = id.unwrap_or_else(keyraft_crypto::random::uuid);
        fits("id", &id, 36)?;
        // TODO-AUDIT audit::made(&id);
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let is_taken = mappers_of(realm, alias).any(|other| text(other, "name") == Some(name))
                || find_mapper(realm, &id).is_some();
            if is_taken {
                return Err(Error::Conflict { what: "broker mapper", name: name.to_owned() });
            }
            list_mut(realm, MAPPERS)?.push(stored(given, &id).into());
            Ok(())
        })
        .await?;
        Ok(id)
    }

    /// Replaces a mapper.
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Denied`] as in [`Core::add_broker_mapper`].
    pub async fn update_broker_mapper(
        &self,
        view: &RealmView,
        id: &str,
        given: &Rest,
        actor: &Actor,
    ) -> Result<(), Error> {
        self.may_map_people(view, given, actor).await?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let found = list_mut(realm, MAPPERS)?.iter_mut().find(|mapper| mapper["id"] == id);
            *found.ok_or(Error::NotFound("mapper"))? = stored(given, id).into();
            Ok(())
        })
        .await
    }

    /// Removes a mapper.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn remove_broker_mapper(&self, view: &RealmView, id: &str) -> Result<(), Error> {
        find_mapper(&view.realm, id).ok_or(Error::NotFound("mapper"))?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            list_mut(realm, MAPPERS)?.retain(|mapper| mapper["id"] != id);
            Ok(())
        })
        .await
    }

    /// Refuses a mapper that brings people a role or a group which its maker may not give.
    pub(crate) async fn may_map_people(
        &self,
        view: &RealmView,
        given: &Rest,
        actor: &Actor,
    ) -> Result<(), Error> {
        let config = config(given);
        let named = |name: &str| config.get(name).and_then(Value::as_str).filter(|text| !text.is_empty());
        if let Some(name) = named("role")
            && let Some(role) = self.role_by_spelling(view, name).await?
            && !actor.may_grant(view, &role)
        {
            return Err(Error::Denied("a mapper gives a role with more authority than its maker has"));
        }
        if let Some(path) = named("group")
            && let Some(group) = view.groups.find_by_path(path)
            && !may_join(view, &group.id, actor)
        {
            return Err(Error::Denied("a mapper gives a group with more authority than its maker has"));
        }
        Ok(())
    }
}
