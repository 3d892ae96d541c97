//! Routes users to the identity providers of their organizations.

pub mod joining;

use keyraft_macros::boxed_future;
use keyraft_model::{
    IdentityProvider, Organization, User,
    organization::{event::OrganizationEventType, specificity},
};
use keyraft_realm::organization_index::identity_providers_of;

use crate::{Core, RealmView, identity::audit::Audit};

/// Returns the enabled organizations of a provider; none while the realm has organizations disabled.
pub fn of_provider<'a>(realm: &'a RealmView, provider: &IdentityProvider) -> Vec<&'a Organization> {
    let all = provider.organizations().filter_map(|id| realm.organizations.find(id));
    all.filter(|organization| organization.enabled && realm.organizations_enabled()).collect()
}

/// Returns the organization in which a login takes place: the provider's that has the address's domain, or its only one.
fn of_login<'a>(
    realm: &'a RealmView,
    provider: &IdentityProvider,
    email: Option<&str>,
) -> Option<&'a Organization> {
    let all = of_provider(realm, provider);
    let ranked = all.iter().filter_map(|own| Some((own.domain_of(email?).map(specificity)?, *own)));
    let by_domain = ranked.max_by_key(|(rank, _)| *rank).map(|(_, own)| own);
    by_domain.or_else(|| all.first().copied().filter(|_| provider.organizations().count() == 1))
}

/// Whether a provider that serves some domains of an organization may create a user with this address.
pub fn fits_organization(realm: &RealmView, provider: &IdentityProvider, email: Option<&str>) -> bool {
    let Some(own) = of_login(realm, provider, email).filter(|own| !own.domains.is_empty()) else {
        return true;
    };
    let routes = provider.routes(own);
    let domain = email.and_then(|email| own.domain_of(email));
    (routes.is_empty() && provider.configured_domain(&own.id).is_none())
        || routes.iter().any(|route| Some(route.domain.as_str()) == domain)
}

/// Returns the enabled organization with the most specific domain for an address.
pub fn of_email<'a>(realm: &'a RealmView, email: &str) -> Option<&'a Organization> {
    realm.organizations.find_by_email(email)
}

/// Returns the provider at which a user signs in who has no credential here, or who has no account yet.
///
/// That is the only provider that a managed member is linked to in their organization, or else the provider that the
/// domain of the typed or the stored address redirects to. `requested` limits both to one organization.
pub fn home_provider(
    realm: &RealmView,
    user: Option<&User>,
    typed: &str,
    requested: Option<&Organization>,
) -> Option<IdentityProvider> {
    let usable = |organization: &Organization| {
        let is_allowed =
            organization.enabled && requested.is_none_or(|requested| requested.id == organization.id);
        let all = identity_providers_of(realm, &organization.id);
        all.filter(|provider| is_allowed && provider.is_enabled() && provider.link_only != Some(true))
            .collect::<Vec<_>>()
    };
    if let Some(user) = user {
        let managing = user.organizations.iter().filter(|membership| membership.managed);
        let providers =
            managing.filter_map(|membership| realm.organizations.find(&membership.id)).flat_map(usable);
        let mut linked: Vec<_> = providers
            .filter(|provider| {
                user.federated_identities().any(|link| link.identity_provider == provider.alias)
            })
            .collect();
        if linked.len() == 1 {
            return linked.pop();
        }
    }
    let email = if typed.contains('@') { typed } else { user?.email.as_deref()? };
    let organization = requested.or_else(|| of_email(realm, email))?;
    usable(organization).into_iter().find(|provider| redirects(organization, provider, email))
}

/// Whether a provider redirects the users with this address. Only the most specific domain counts.
fn redirects(organization: &Organization, provider: &IdentityProvider, email: &str) -> bool {
    let domain = organization.domain_of(email);
    let routes = provider.routes(organization);
    routes.iter().any(|route| route.redirects && Some(route.domain.as_str()) == domain)
        && !provider.excludes(email)
}

impl Core {
    /// Records a login through a provider for the user's organizations that it belongs to. A failure stops no login.
    #[boxed_future]
    pub async fn record_member_login(&self, realm: &RealmView, provider: &IdentityProvider, user: &User) {
        let own = user.organizations.iter().filter(|membership| provider.belongs_to(&membership.id));
        let audit = own.fold(Audit::default(), |audit, membership| {
            audit.by_member(realm, &membership.id, OrganizationEventType::MemberSignedIn, user)
        });
        if let Err(error) = self.write_audit(&audit).await {
            tracing::warn!(%error, provider = provider.alias, "failed to record a login for an organization");
        }
    }
}
