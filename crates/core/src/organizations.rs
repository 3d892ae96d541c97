//! Organizations: making, changing and deleting them, and who and which identity providers belong to them.

mod check;
mod deletion;
mod invitations;

use keyraft_model::{
    ClientScope, Group, GroupId, Membership, Organization, OrganizationId, Rest, User, UserId,
};
use keyraft_store::{
    Tx, Versioned,
    organizations::{self, MemberQuery},
    users,
};
use serde_json::{Value, json};

pub use invitations::Asking;
pub use keyraft_store::{invitations::InvitationQuery as Invitations, organizations::MemberQuery as Members};

use crate::{
    Core, Error, RealmView,
    actor::Actor,
    brokers,
    overlay::{flag, invalid, multi_attributes, text},
    roles::taken,
};

/// What a conflict of names is about.
const WHAT: &str = "organization";

impl Core {
    /// Creates an organization from Keycloak's `OrganizationRepresentation`; its name is its alias where none is given.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the name or alias is taken; [`Error::Invalid`] with Keycloak's sentence.
    pub async fn create_organization(&self, view: &RealmView, given: &Rest) -> Result<Organization, Error> {
        let organization = check::created(view, given)?;
        if view.organizations.find_by_name(&organization.name).is_some() {
            return Err(Error::Conflict { what: WHAT, name: organization.name });
        }
        if view.organizations.find_by_alias(&organization.alias).is_some() {
            return Err(Error::Conflict { what: "organization alias", name: organization.alias });
        }
        // TODO-AUDIT audit::made(organization.id.as_str());
        let (realm, stored) = (&view.realm.id, &organization);
        let inserted = self.write(async |tx| organizations::insert(&tx, realm, stored).await).await;
        inserted.map_err(|error| taken(error, WHAT, &organization.name))?;
        Ok(organization)
    }

    /// Replaces an organization; attributes that do not come are kept, everything else that does not is none.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the name is taken; [`Error::Invalid`] with Keycloak's sentence; [`Error::NotFound`];
    /// [`Error::Denied`] when it would enable or disable a managed member who has more authority than the caller.
    pub async fn update_organization(
        &self,
        view: &RealmView,
        organization: &Organization,
        given: &Rest,
        actor: &Actor,
    ) -> Result<(), Error> {
        let name = text(given, "name").unwrap_or_default();
        let is_free = view.organizations.find_by_name(name).is_none_or(|other| other.id == organization.id);
        if name.trim().is_empty() || !is_free {
            return Err(Error::Conflict { what: WHAT, name: name.to_owned() });
        }
        if text(given, "alias").is_some_and(|alias| alias != organization.alias) {
            return Err(invalid("alias", "Cannot change the alias"));
        }
        let renewed = check::filled(view, given, organization)?;
        if renewed.enabled != organization.enabled {
            self.require_managed_members(view, &organization.id, actor).await?;
        }
        let (realm, id, renewed) = (&view.realm.id, &organization.id, &renewed);
        let written = self
            .write(async |tx| {
                let found = organizations::find(&tx, realm, id).await?.ok_or(Error::NotFound(WHAT))?;
                let mut renewed = renewed.clone();
                if given.get("attributes").is_none_or(Value::is_null) {
                    renewed.attributes = found.value.attributes;
                }
                renewed.rest = found.value.rest;
                organizations::update(&tx, realm, &renewed, found.ver).await?;
                Ok::<_, Error>(())
            })
            .await;
        written.map_err(|error| taken(error, WHAT, name))
    }

    /// Refuses a caller who lacks a permission of a managed member: those are disabled and deleted with the organization.
    async fn require_managed_members(
        &self,
        view: &RealmView,
        id: &OrganizationId,
        actor: &Actor,
    ) -> Result<(), Error> {
        if actor.has_every_permission() {
            return Ok(());
        }
        let mut next = Some(String::new());
        while let Some(after) = next {
            let (managed, rest) =
                organizations::managed_after(&self.store, &view.realm.id, id, &after).await?;
            for member in &managed {
                if let Some(found) = users::load(&self.store, &view.realm.id, member).await? {
                    actor.require_permissions_of_user(view, &found.value)?;
                }
            }
            next = rest;
        }
        Ok(())
    }

    /// Makes a user a member.
    ///
    /// # Errors
    /// [`Error::NotFound`] (`user`, `organization`); [`Error::Conflict`] when he is one.
    pub async fn join_organization(
        &self,
        view: &RealmView,
        id: &OrganizationId,
        user: &UserId,
    ) -> Result<(), Error> {
        let realm = &view.realm.id;
        self.write(async |tx| {
            let found = users::find(&tx, realm, user).await?.ok_or(Error::NotFound("user"))?;
            join(&tx, view, id, found).await
        })
        .await
    }

    /// Takes a member out; one who is a user for its sake alone is deleted.
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Denied`] when a managed member has more authority than the caller.
    pub async fn leave_organization(
        &self,
        view: &RealmView,
        id: &OrganizationId,
        user: &UserId,
        actor: &Actor,
    ) -> Result<(), Error> {
        let (realm, unique_email) = (&view.realm.id, !view.realm.duplicate_emails_allowed);
        let is_gone = self
            .write(async |tx| {
                let mut found = users::find(&tx, realm, user).await?.ok_or(Error::NotFound("user"))?;
                let membership = found.value.membership(id).ok_or(Error::NotFound("member"))?;
                if membership.managed {
                    let record = users::load(&tx, realm, user).await?.ok_or(Error::NotFound("user"))?;
                    actor.require_permissions_of_user(view, &record.value)?;
                    users::delete(&tx, realm, user).await?;
                    return Ok(true);
                }
                found.value.organizations.retain(|other| other.id != *id);
                users::update(&tx, realm, &found.value, found.ver, unique_email).await?;
                for group in users::groups(&tx, realm, user).await? {
                    if groups_of(view, id).any(|own| own.id == group) {
                        users::leave_group(&tx, realm, user, &group).await?;
                    }
                }
                organizations::leave(&tx, realm, id, user).await?;
                Ok::<_, Error>(false)
            })
            .await?;
        if is_gone {
            self.sessions.end_of_user(realm, user).await?;
        }
        Ok(())
    }

    /// A page of the members of an organization, by user name.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_organization_members(
        &self,
        view: &RealmView,
        id: &OrganizationId,
        query: &MemberQuery,
        (first, max): (i64, Option<i64>),
    ) -> Result<Vec<User>, Error> {
        let page = (first, max.unwrap_or(i64::MAX));
        Ok(organizations::members(&self.store, &view.realm.id, id, query, page).await?)
    }

    /// How many members an organization has.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn count_organization_members(
        &self,
        view: &RealmView,
        id: &OrganizationId,
    ) -> Result<i64, Error> {
        Ok(organizations::count_members(&self.store, &view.realm.id, id).await?)
    }

    /// Has an identity provider be an organization's, or the realm's alone.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn set_broker_organization(
        &self,
        view: &RealmView,
        alias: &str,
        organization: Option<&OrganizationId>,
    ) -> Result<(), Error> {
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let found = brokers::find_mut(realm, alias)?.ok_or(Error::NotFound("identity provider"))?;
            match organization {
                Some(id) => drop(found.insert(OF_BROKER.into(), json!(id))),
                None => drop(found.shift_remove(OF_BROKER)),
            }
            Ok(())
        })
        .await
    }
}

/// Makes a user a member who is none, and who stays a user when the organization goes.
async fn join(
    tx: &Tx,
    view: &RealmView,
    id: &OrganizationId,
    mut found: Versioned<User>,
) -> Result<(), Error> {
    let (realm, unique_email) = (&view.realm.id, !view.realm.duplicate_emails_allowed);
    organizations::find(tx, realm, id).await?.ok_or(Error::NotFound(WHAT))?;
    if found.value.membership(id).is_some() {
        return Err(Error::Conflict { what: "member", name: found.value.username });
    }
    let membership = Membership { id: id.clone(), managed: false };
    organizations::join(tx, realm, &found.value.id, &membership).await?;
    found.value.organizations.push(membership);
    users::update(tx, realm, &found.value, found.ver, unique_email).await?;
    Ok(())
}

/// The member of an identity provider that names its organization.
pub(crate) const OF_BROKER: &str = "organizationId";

/// The id of the organization that an identity provider belongs to.
pub fn of_broker(broker: &Rest) -> Option<&str> {
    text(broker, OF_BROKER)
}

/// The identity providers of an organization, by alias.
pub fn brokers_of<'a>(view: &'a RealmView, id: &'a OrganizationId) -> impl Iterator<Item = &'a Rest> {
    brokers::all(&view.realm).into_iter().filter(move |broker| of_broker(broker) == Some(id.as_str()))
}

/// Every group that stands in an organization, at whatever depth.
pub fn groups_of<'a>(view: &'a RealmView, id: &'a OrganizationId) -> impl Iterator<Item = &'a Group> {
    view.organization_groups.iter().filter(move |group| of_group(view, &group.id) == Some(id.as_str()))
}

/// The id of the organization that a group stands in, at whatever depth.
pub fn of_group<'a>(view: &'a RealmView, group: &GroupId) -> Option<&'a str> {
    let top = view.organization_groups.with_ancestors(group).pop()?;
    top.parent.as_ref().map(GroupId::as_str)
}

/// Whether a client scope asks for organizations: it has the mapper that names them.
pub fn are_asked_by(scope: &ClientScope) -> bool {
    scope
        .protocol_mappers
        .iter()
        .any(|mapper| mapper.protocol_mapper == "oidc-organization-membership-mapper")
}

/// Whether a realm has them switched on.
pub fn are_on(view: &RealmView) -> bool {
    flag(&view.realm.rest, "organizationsEnabled").unwrap_or(false)
}

/// Attributes as they are given.
fn attributes(given: &Rest) -> keyraft_model::MultiAttributes {
    multi_attributes(given, "attributes").unwrap_or_default()
}
