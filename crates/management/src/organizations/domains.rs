//! Applies the `identityProviderAlias` and `autoRedirect` of an organization's domains, which are stored with its providers.

use keyraft_core::{
    Error, RealmView,
    identity::actor::{Actor, AdminResource},
};
use keyraft_model::{ListKey, Organization, OrganizationId, RealmId, organization_links::DomainRoute};
use keyraft_realm::{
    admin_roles::Permission,
    organization_index::{RoutedDomain, routing_of},
    representation::{merge::invalid, organization::OrganizationRepresentation},
};
use keyraft_store::{Tx, identity_providers};

/// The domains that one provider is to serve.
pub(super) struct ProviderRoutes {
    alias: String,
    routes: Vec<DomainRoute>,
}

/// Returns the providers whose domains change when `input` makes the organization `renewed`.
///
/// # Errors
/// [`Error::Invalid`] for a provider that is not the organization's; [`Error::Denied`].
pub(super) fn rerouted(
    actor: &Actor,
    view: &RealmView,
    renewed: &Organization,
    input: &OrganizationRepresentation,
) -> Result<Vec<ProviderRoutes>, Error> {
    let id = &renewed.id;
    let current = routing_of(view, renewed);
    let wanted = wanted(view, renewed, input, &current)?;
    if wanted != current || changes_admission(view, renewed) {
        actor.require(
            view,
            Permission::ManageOrganizationIdentityProviders,
            AdminResource::Organization(id),
        )?;
    }
    let mut changes = Vec::new();
    for provider in view.identity_providers.with(ListKey::Organization, id.as_str()) {
        let served = provider.routes(renewed);
        let routes: Vec<_> = if wanted == current {
            served.clone()
        } else {
            wanted.iter().filter(|one| one.alias == provider.alias).map(|one| one.route.clone()).collect()
        };
        // The route of a removed domain must not return with that domain.
        let mut stored = provider.stated_link(id).into_iter().flat_map(|link| &link.routes);
        let is_outdated = stored.any(|route| renewed.domains.iter().all(|own| own.name != route.domain));
        if routes != served || is_outdated {
            changes.push(ProviderRoutes { alias: provider.alias.clone(), routes });
        }
    }
    Ok(changes)
}

/// Whether the new list of domains changes whom a provider with a link in the form of 26.8 serves or admits.
///
/// Prevents capturing another organization's users: on a shared provider, the most specific domain decides who joins.
fn changes_admission(view: &RealmView, renewed: &Organization) -> bool {
    let id = &renewed.id;
    let Some(stored) = view.organizations.find(id) else { return false };
    let has =
        |organization: &Organization, name: &str| organization.domains.iter().any(|own| own.name == name);
    let is_added = renewed.domains.iter().any(|domain| !has(stored, &domain.name));
    // Without domains, every user of the provider joins.
    let is_emptied = renewed.domains.is_empty() && !stored.domains.is_empty();
    view.identity_providers.with(ListKey::Organization, id.as_str()).any(|provider| {
        provider.stated_link(id).is_some()
            && (is_emptied
                || (is_added && provider.organizations().count() > 1)
                || provider.routes(stored).iter().any(|route| !has(renewed, &route.domain)))
    })
}

fn wanted(
    view: &RealmView,
    renewed: &Organization,
    input: &OrganizationRepresentation,
    current: &[RoutedDomain],
) -> Result<Vec<RoutedDomain>, Error> {
    let inputs = input.domains.as_deref().unwrap_or_default();
    let mut wanted = Vec::new();
    for domain in &renewed.domains {
        let own = inputs
            .iter()
            .find(|one| one.name.as_ref().is_some_and(|name| name.to_lowercase() == domain.name));
        let Some(stated) = own.filter(|own| own.states_routing()) else {
            wanted.extend(current.iter().find(|one| one.route.domain == domain.name).cloned());
            continue;
        };
        let Some(alias) = &stated.identity_provider_alias else { continue };
        let problem = match view.identity_providers.find(ListKey::Alias, alias) {
            None => format!("Identity provider with alias '{alias}' does not exist in realm {}", view.name),
            Some(provider) if !provider.belongs_to(&renewed.id) => {
                format!("Identity provider '{alias}' is not associated with organization {}", renewed.name)
            }
            Some(_) => {
                let redirects = stated.auto_redirect.unwrap_or(false);
                let route = DomainRoute { domain: domain.name.clone(), redirects };
                wanted.push(RoutedDomain { alias: alias.clone(), route });
                continue;
            }
        };
        return Err(invalid("domains", problem));
    }
    Ok(wanted)
}

/// Stores the result of [`rerouted`]. A provider that was unlinked in the meantime stays so.
pub(super) async fn write(
    tx: &Tx,
    realm: &RealmId,
    organization: &OrganizationId,
    changes: &[ProviderRoutes],
) -> Result<(), Error> {
    for ProviderRoutes { alias, routes } in changes {
        identity_providers::change::<Error>(tx, realm, alias, &|entries| {
            entries.providers.edit(|provider| {
                if provider.belongs_to(organization) {
                    provider.set_routes(organization, routes.clone());
                }
            });
            Ok(())
        })
        .await?;
    }
    Ok(())
}
