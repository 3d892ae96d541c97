//! Routes users to the identity providers of their organizations.

use keyraft_model::{
    HasSettings as _, IdentityProvider, Membership, Organization, User, organization::is_in_domain,
    setting::broker_config,
};
use keyraft_realm::{organization_index::identity_providers_of, representation::merge::invalid};

use crate::{Error, RealmView};

/// The key of the organization's domain whose users a provider serves.
pub const DOMAIN: &str = "kc.org.domain";
/// The value of [`DOMAIN`] for all of the organization's domains.
pub const ANY: &str = "ANY";

/// Returns the organization of a provider, if it and organizations are enabled.
pub fn of_provider<'a>(realm: &'a RealmView, provider: &IdentityProvider) -> Option<&'a Organization> {
    let organization = realm.organizations.find(provider.organization_id.as_ref()?)?;
    (organization.enabled && realm.organizations_enabled()).then_some(organization)
}

/// Whether a provider that serves a domain of its organization may create a user with this address.
pub fn fits_organization(realm: &RealmView, provider: &IdentityProvider, email: Option<&str>) -> bool {
    let has_domain = provider.config(DOMAIN).is_some_and(|domain| !domain.is_empty());
    let organization = of_provider(realm, provider).filter(|own| has_domain && !own.domains.is_empty());
    organization.is_none_or(|own| email.is_some_and(|email| serves(own, provider, email)))
}

/// Makes a user who is created without a first login a managed member of the provider's organization, if it has one.
pub(super) fn manage_new_user(
    realm: &RealmView,
    provider: &IdentityProvider,
    user: &mut User,
) -> Result<(), Error> {
    // Prevents any account of a public provider, such as Google, from becoming a member.
    if !fits_organization(realm, provider, user.email.as_deref()) {
        return Err(invalid(
            "email",
            "the email address is not in the domain of the provider's organization",
        ));
    }
    let organization = of_provider(realm, provider);
    user.organizations.extend(organization.map(|own| Membership { id: own.id.clone(), managed: true }));
    Ok(())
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

/// Whether an address is in the domain that a provider serves.
fn serves(organization: &Organization, provider: &IdentityProvider, email: &str) -> bool {
    let served = provider.config(DOMAIN);
    organization.domain_of(email).is_some_and(|domain| served == Some(ANY) || served == Some(domain))
}

/// Whether a provider redirects the users with this address.
fn redirects(organization: &Organization, provider: &IdentityProvider, email: &str) -> bool {
    let mut excluded = provider.config("kc.org.excluded.domains").unwrap_or_default().split(',');
    provider.setting(broker_config::ORG_BROKER_REDIRECT_MODE_EMAIL_MATCHES)
        && serves(organization, provider, email)
        && !excluded.any(|domain| is_in_domain(email, domain.trim()))
}
