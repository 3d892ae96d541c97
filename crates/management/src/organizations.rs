//! Creates, updates and deletes organizations, and manages their members and identity providers.

mod check;
mod deletion;
mod invitations;
mod representation;
mod routing;

pub use invitations::InvitationInput;
use keyraft_core::{
    Error, RealmView,
    auth::removal::RemovalReason,
    identity::{
        actor::{Actor, AdminResource},
        audit::{Audit, IdPosition},
        memberships::join,
    },
};
use keyraft_model::{
    Conflict, EntityKind, IdentityProvider, OperationType, Organization, OrganizationId, ResourceType, User,
    UserId,
};
use keyraft_realm::{
    admin_roles::Permission,
    organization_index::groups_of,
    representation::{input::Input, merge::invalid, organization::OrganizationRepresentation},
};
use keyraft_store::{
    organizations::{self, MemberQuery},
    users::{self, search::SearchBase},
};

use super::{Administration, identity_providers, roles::taken};
pub use keyraft_store::{invitations::InvitationQuery as Invitations, organizations::MemberQuery as Members};
pub use representation::representation;
pub use routing::{HomeProvider, Routing};

impl Administration<'_> {
    /// Creates an organization.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Conflict`] if the name or alias is taken; [`Error::Invalid`], also if the realm has
    /// organizations disabled.
    pub async fn create_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        input: &OrganizationRepresentation,
    ) -> Result<Organization, Error> {
        let (organization, audit) = check_new(actor, view, input)?;
        let realm = &view.id;
        let stored = &organization;
        let inserted =
            self.write_audited(&audit, async |tx| organizations::insert(&tx, realm, stored).await).await;
        inserted.map_err(|error| taken(error, Conflict::Organization, &organization.name))?;
        Ok(organization)
    }

    /// Replaces an organization. Absent attributes are kept; every other absent field is reset.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the name is taken; [`Error::Invalid`]; [`Error::NotFound`]; [`Error::Denied`], also if it
    /// would enable or disable a managed member, or the provider of a user, who has permissions that the caller lacks.
    pub async fn update_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        organization: &Organization,
        input: &OrganizationRepresentation,
    ) -> Result<(), Error> {
        actor.require(
            view,
            Permission::ManageOrganizations,
            AdminResource::Organization(&organization.id),
        )?;
        let name = input.name.as_deref().unwrap_or_default();
        let is_free = view.organizations.find_by_name(name).is_none_or(|other| other.id == organization.id);
        if name.trim().is_empty() || !is_free {
            return Err(Error::Conflict { what: Conflict::Organization, name: name.to_owned() });
        }
        if input.alias.as_deref().is_some_and(|alias| alias != organization.alias) {
            return Err(invalid("alias", "Cannot change the alias"));
        }
        let renewed = check::filled(view, input, organization)?;
        if renewed.enabled != organization.enabled {
            self.require_managed_members(view, &organization.id, actor).await?;
            Box::pin(self.require_control_of_organization(actor, view, &organization.id)).await?;
        }
        let realm = &view.id;
        let id = &organization.id;
        let renewed = &renewed;
        let path = format!("organizations/{id}");
        let audit = actor.audit(view, OperationType::Update, ResourceType::Organization, path).input(input);
        let written = self
            .write_audited(&audit, async |tx| {
                let found = organizations::find(&tx, realm, id)
                    .await?
                    .ok_or(Error::NotFound(EntityKind::Organization))?;
                let mut renewed = renewed.clone();
                if input.attributes.is_none() {
                    renewed.attributes = found.value.attributes;
                }
                renewed.extra = found.value.extra;
                organizations::update(&tx, realm, &renewed, found.ver).await?;
                Ok::<_, Error>(())
            })
            .await;
        written.map_err(|error| taken(error, Conflict::Organization, name))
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
            let (managed, remaining) =
                organizations::managed_after(&self.store, &view.id, id, &after).await?;
            for member in &managed {
                if let Some(found) = users::load(&self.store, &view.id, member).await? {
                    actor.require_permissions_of_user(view, &found.value)?;
                }
            }
            next = remaining;
        }
        Ok(())
    }

    /// Adds a user to an organization as an unmanaged member.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::NotFound`] (`user`, `organization`); [`Error::Conflict`] if the user is a member.
    pub async fn join_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        organization: &Organization,
        user: &UserId,
    ) -> Result<(), Error> {
        let realm = &view.id;
        let id = &organization.id;
        actor.require(view, Permission::ManageMembers, AdminResource::Organization(id))?;
        self.require_user(actor, view, Permission::ManageUsers, user).await?;
        let audit = audit_membership(actor, view, OperationType::Create, organization, "members");
        self.write_audited(&audit, async |tx| {
            let found = users::find(&tx, realm, user).await?.ok_or(Error::NotFound(EntityKind::User))?;
            join(&tx, view, id, found, false).await
        })
        .await
    }

    /// Removes a member from an organization. A managed member is deleted.
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Denied`], also if a managed member has permissions that the caller lacks.
    pub async fn leave_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        organization: &Organization,
        user: &UserId,
    ) -> Result<(), Error> {
        let id = &organization.id;
        actor.require(view, Permission::ManageMembers, AdminResource::Organization(id))?;
        self.require_user(actor, view, Permission::ManageUsers, user).await?;
        let audit =
            audit_membership(actor, view, OperationType::Delete, organization, &format!("members/{user}"));
        let realm = &view.id;
        let unique_email = !view.duplicate_emails_allowed;
        let now = self.now().await?;
        let is_gone = self
            .write_audited(&audit, async |tx| {
                let found = users::find(&tx, realm, user).await?.ok_or(Error::NotFound(EntityKind::User))?;
                let membership = found.value.membership(id).ok_or(Error::NotFound(EntityKind::Member))?;
                if membership.managed {
                    let record =
                        users::load(&tx, realm, user).await?.ok_or(Error::NotFound(EntityKind::User))?;
                    actor.require_permissions_of_user(view, &record.value)?;
                    RemovalReason::Final.delete(&tx, view, user, now).await?;
                    return Ok(true);
                }
                let mut changed = found.value.clone();
                changed.organizations.retain(|other| other.id != *id);
                users::update(&tx, realm, &found, &changed, unique_email).await?;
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
            self.finish_removal(actor, view, std::slice::from_ref(user)).await?;
        }
        Ok(())
    }

    /// Lists a page of an organization's members whom the caller may view, by username.
    pub async fn list_organization_members(
        &self,
        actor: &Actor,
        view: &RealmView,
        id: &OrganizationId,
        query: &MemberQuery,
        first: i64,
        max: Option<i64>,
    ) -> Result<Vec<User>, Error> {
        actor.require(view, Permission::QueryMembers, AdminResource::Organization(id))?;
        if !actor.has(Permission::ViewUsers) {
            let among = SearchBase::Organization(id.clone(), query.clone());
            return self.list_visible(actor, view, among, first, max).await;
        }
        Ok(organizations::members(&self.store, &view.id, id, query, first, max.unwrap_or(i64::MAX)).await?)
    }

    /// Counts an organization's members whom the caller may view.
    pub async fn count_organization_members(
        &self,
        actor: &Actor,
        view: &RealmView,
        id: &OrganizationId,
    ) -> Result<i64, Error> {
        actor.require(view, Permission::QueryMembers, AdminResource::Organization(id))?;
        if !actor.has(Permission::ViewUsers) {
            return self
                .count_visible(actor, view, SearchBase::Organization(id.clone(), MemberQuery::default()))
                .await;
        }
        Ok(organizations::count_members(&self.store, &view.id, id).await?)
    }

    /// Links an identity provider, given by its alias or `internalId`, to an organization.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Conflict`] if it is linked to this organization already; [`Error::Invalid`] if it does
    /// not exist or is linked to another organization.
    pub async fn link_organization_identity_provider(
        &self,
        actor: &Actor,
        view: &RealmView,
        id: &OrganizationId,
        alias_or_id: &str,
    ) -> Result<(), Error> {
        actor.require(
            view,
            Permission::ManageOrganizationIdentityProviders,
            AdminResource::Organization(id),
        )?;
        let provider = identity_providers::find_by_alias_or_id(&view.settings, alias_or_id);
        let provider =
            provider.ok_or_else(|| invalid("alias", "Identity provider not found with the given alias"))?;
        require_unlinked(&provider, id)?;
        self.edit_link(actor, view, &provider.alias, Some(id), &|stored| require_unlinked(stored, id)).await
    }

    /// Unlinks an identity provider, given by its alias or `internalId`, from an organization.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::NotFound`] unless it is linked to this organization.
    pub async fn unlink_organization_identity_provider(
        &self,
        actor: &Actor,
        view: &RealmView,
        id: &OrganizationId,
        alias_or_id: &str,
    ) -> Result<(), Error> {
        actor.require(
            view,
            Permission::ManageOrganizationIdentityProviders,
            AdminResource::Organization(id),
        )?;
        let provider = identity_providers::find_by_alias_or_id(&view.settings, alias_or_id);
        let missing = || Error::NotFound(EntityKind::IdentityProvider);
        let provider = provider.filter(|provider| provider.belongs_to(id)).ok_or_else(missing)?;
        let is_own = &|stored: &IdentityProvider| stored.belongs_to(id).then_some(()).ok_or_else(missing);
        self.edit_link(actor, view, &provider.alias, None, is_own).await
    }

    /// Sets or removes an identity provider's organization, if the stored provider passes `check`. As in Keycloak, it causes no
    /// admin event.
    async fn edit_link(
        &self,
        actor: &Actor,
        view: &RealmView,
        alias: &str,
        organization: Option<&OrganizationId>,
        check: &(dyn Fn(&IdentityProvider) -> Result<(), Error> + Sync),
    ) -> Result<(), Error> {
        // Prevents locking out a more privileged user: a provider signs nobody in while its organization is disabled.
        Box::pin(self.require_control_of_linked_users(actor, view, alias)).await?;
        self.change_provider_of(organization, &Audit::default(), view, alias, &|entries| {
            check(entries.providers.iter().next().ok_or(Error::NotFound(EntityKind::IdentityProvider))?)?;
            entries.providers.edit(|idp| idp.organization_id = organization.cloned());
            Ok(())
        })
        .await
    }
}

/// Checks that a provider can be linked to the organization `id`.
fn require_unlinked(provider: &IdentityProvider, id: &OrganizationId) -> Result<(), Error> {
    match &provider.organization_id {
        None => Ok(()),
        Some(linked) if linked == id => Err(Error::Conflict {
            what: Conflict::OrganizationIdentityProvider,
            name: provider.alias.clone(),
        }),
        Some(_) => {
            Err(invalid("alias", "Identity provider already associated with a different organization"))
        }
    }
}

/// Checks the permission and the input for a new organization, and returns it with its admin event.
fn check_new(
    actor: &Actor,
    view: &RealmView,
    input: &OrganizationRepresentation,
) -> Result<(Organization, Audit), Error> {
    actor.require(view, Permission::ManageOrganizations, AdminResource::AllOrganizations)?;
    if !view.organizations_enabled() {
        return Err(invalid("organizationsEnabled", "Organizations not enabled for this realm."));
    }
    let organization = check::created(view, input)?;
    if view.organizations.find_by_name(&organization.name).is_some() {
        return Err(Error::Conflict { what: Conflict::Organization, name: organization.name });
    }
    if view.organizations.find_by_alias(&organization.alias).is_some() {
        return Err(Error::Conflict { what: Conflict::OrganizationAlias, name: organization.alias });
    }
    let audit = actor
        .audit(view, OperationType::Create, ResourceType::Organization, "organizations")
        .created(&organization.id)
        .input_with_id(input, &organization.id, IdPosition::First);
    Ok((organization, audit))
}

/// Describes a membership change. The event records the organization.
fn audit_membership(
    actor: &Actor,
    view: &RealmView,
    operation: OperationType,
    organization: &Organization,
    subpath: &str,
) -> Audit {
    let path = format!("organizations/{}/{subpath}", organization.id);
    actor
        .audit(view, operation, ResourceType::OrganizationMembership, path)
        .representation(OrganizationRepresentation::CLASS, || representation(organization, true))
}
