//! Links an identity provider to an organization together with the domain that it serves, in one transaction.

use keyraft_core::{
    Error, RealmView,
    broker::organizations::DOMAIN,
    identity::{
        actor::{Actor, AdminResource},
        audit::Audit,
    },
};
use keyraft_model::{
    Conflict, EntityKind, IdentityProvider, OperationType, Organization, ProviderEntries,
    setting::broker_config::ORG_BROKER_REDIRECT_MODE_EMAIL_MATCHES as REDIRECT,
};
use keyraft_realm::{
    admin_roles::Permission,
    representation::{input::Input as _, merge::invalid, organization::OrganizationRepresentation},
};

use super::check_new;
use crate::{
    Administration,
    identity_providers::{self, IdentityProviderInput},
    roles::taken,
};

/// The users of an organization whom its provider serves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Routing<'a> {
    /// One of the organization's domains, or [`keyraft_core::broker::organizations::ANY`].
    pub domain: Option<&'a str>,
    /// Whether an email address in that domain leads straight to the provider.
    pub redirects: bool,
}

/// The identity provider of a new organization.
#[derive(Clone, Copy, Debug)]
pub enum HomeProvider<'a> {
    /// A provider to create.
    New(&'a IdentityProviderInput),
    /// The alias of a provider that belongs to no organization.
    Stored(&'a str),
}

impl Routing<'_> {
    /// Returns a provider as it is once linked.
    fn linked(
        self,
        organization: &Organization,
        provider: &IdentityProvider,
    ) -> Result<IdentityProvider, Error> {
        if provider.organization_id.is_some() {
            return Err(invalid("", "The identity provider belongs to an organization already."));
        }
        identity_providers::check_domain(organization, self.domain)?;
        let mut config = provider.config.clone().unwrap_or_default();
        config.retain(|key, _| key != DOMAIN && key != REDIRECT.key);
        if let Some(domain) = self.domain {
            config.insert(DOMAIN.to_owned(), domain.to_owned());
            config.insert(REDIRECT.key.to_owned(), self.redirects.to_string());
        }
        Ok(IdentityProvider {
            organization_id: Some(organization.id.clone()),
            config: Some(config),
            ..provider.clone()
        })
    }

    /// Links the provider as the transaction has read it, so that concurrent changes to it are kept.
    fn apply(self, organization: &Organization, entries: &mut ProviderEntries) -> Result<(), Error> {
        let stored = entries.providers.iter().next().ok_or(Error::NotFound(EntityKind::IdentityProvider))?;
        let linked = self.linked(organization, stored)?;
        entries.providers.replace(|_| true, &linked);
        Ok(())
    }
}

impl Administration<'_> {
    /// Links a provider to an organization, and replaces its domain and redirect switch.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`]; [`Error::Invalid`] if it is linked already, or for a foreign domain.
    pub async fn route_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        organization: &Organization,
        alias: &str,
        routing: Routing<'_>,
    ) -> Result<(), Error> {
        require_linking(actor, view, organization)?;
        let audit = Box::pin(self.check_routing(actor, view, organization, alias, routing)).await?;
        let link = &|entries: &mut ProviderEntries| routing.apply(organization, entries);
        self.change_provider_of(Some(&organization.id), &audit, view, alias, link).await
    }

    /// Creates an organization and links its provider. After an error, nothing has changed.
    ///
    /// # Errors
    /// Those of [`Self::create_organization`], [`Self::create_identity_provider`] and [`Self::route_organization`].
    pub async fn set_up_organization(
        &self,
        actor: &Actor,
        view: &RealmView,
        input: &OrganizationRepresentation,
        provider: HomeProvider<'_>,
        routing: Routing<'_>,
    ) -> Result<Organization, Error> {
        let (organization, audit) = check_new(actor, view, input)?;
        require_linking(actor, view, &organization)?;
        let (alias, new, of_provider) = match provider {
            HomeProvider::New(input) => {
                let new = Box::pin(self.check_new_provider(actor, view, input)).await?;
                let recorded = masked(&routing.linked(&organization, &new)?)?;
                let audit = identity_providers::audit_creation(actor, view, &new.alias, &recorded);
                (new.alias.clone(), Some(new), audit)
            }
            HomeProvider::Stored(alias) => {
                let audit = Box::pin(self.check_routing(actor, view, &organization, alias, routing)).await?;
                (alias.to_owned(), None, audit)
            }
        };
        let realm = &view.id;
        let stored = &organization;
        let alias = &alias;
        let link = &|entries: &mut ProviderEntries| {
            if let Some(new) = &new {
                identity_providers::insert(entries, new)?;
            }
            routing.apply(stored, entries)
        };
        let audit = audit.and(of_provider);
        let written = self.write_audited(&audit, async |tx| {
            keyraft_store::organizations::insert(&tx, realm, stored).await?;
            let is_found = keyraft_store::identity_providers::change(&tx, realm, alias, link).await?;
            if is_found { Ok(()) } else { Err(Error::NotFound(EntityKind::Realm)) }
        });
        match written.await {
            Err(row @ Error::Conflict { what: Conflict::Row, .. }) => {
                Err(taken(row, Conflict::Organization, &stored.name))
            }
            written => written.map(|()| organization),
        }
    }

    /// Applies the checks of linking a stored provider and, if its configuration changes, those of updating it.
    async fn check_routing(
        &self,
        actor: &Actor,
        view: &RealmView,
        organization: &Organization,
        alias: &str,
        routing: Routing<'_>,
    ) -> Result<Audit, Error> {
        let before = view.identity_provider(alias).ok_or(Error::NotFound(EntityKind::IdentityProvider))?;
        let after = routing.linked(organization, &before)?;
        // Prevents locking out a more privileged user: a provider signs nobody in while its organization is disabled.
        self.require_control_of_linked_users(actor, view, alias).await?;
        if [DOMAIN, REDIRECT.key].into_iter().all(|key| before.config(key) == after.config(key)) {
            return Ok(Audit::default());
        }
        actor.require(view, Permission::ManageIdentityProviders, AdminResource::Realm)?;
        self.require_control_of_logins(actor, view, &after).await?;
        Ok(identity_providers::audit(actor, view, OperationType::Update, alias).input(&masked(&after)?))
    }
}

fn require_linking(actor: &Actor, view: &RealmView, organization: &Organization) -> Result<(), Error> {
    actor.require(
        view,
        Permission::ManageOrganizationIdentityProviders,
        AdminResource::Organization(&organization.id),
    )
}

/// The representation of a provider for its admin event.
fn masked(provider: &IdentityProvider) -> Result<IdentityProviderInput, Error> {
    IdentityProviderInput::from_object(identity_providers::shown(provider, false))
}
