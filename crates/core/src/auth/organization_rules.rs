//! The sign-in rules of a user's organizations, which [`admission`](super::admission) enforces whatever the flow or grant.

use keyraft_cluster::session::SessionNotes;
use keyraft_model::{Organization, organization::settings::EMERGENCY_ACCESS};
use keyraft_realm::organization_roles::of_member;

use crate::{
    Core, Error, RealmView, UserRecord,
    broker::{customer, sessions::PROVIDER_NOTE},
};

/// The note of a session that has met a requirement, with the provider's alias. It outlasts a later login at another one.
pub(super) const NOTE: &str = "required-provider-given";

/// The evidence of a login at an identity provider.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LoginProvider<'a> {
    /// There is none.
    #[default]
    Missing,
    /// This login or its session has passed through the provider with this alias.
    Alias(&'a str),
    /// The token has no session. It would not have been issued without the provider that was required.
    AsRequired,
}

impl<'a> LoginProvider<'a> {
    /// Reads the notes of a session.
    pub fn of_session(notes: &'a SessionNotes) -> Self {
        notes.get(NOTE).or_else(|| notes.get(PROVIDER_NOTE)).map_or(Self::Missing, |alias| Self::Alias(alias))
    }

    /// Whether it meets the requirement of this provider.
    pub fn meets(self, required: &str) -> bool {
        self == Self::AsRequired || self == LoginProvider::Alias(required)
    }
}

/// The enabled organizations of a user who signs in themselves.
fn binding<'a>(realm: &'a RealmView, record: &UserRecord) -> impl Iterator<Item = &'a Organization> {
    let user = &record.user;
    let applies = realm.organizations_enabled() && user.service_account_client.is_none();
    let all = user.organizations.iter().filter_map(|membership| realm.organizations.find(&membership.id));
    all.filter(move |own| applies && own.enabled)
}

fn has_emergency_access(realm: &RealmView, record: &UserRecord, organization: &Organization) -> bool {
    of_member(realm, record, &organization.id).contains(&EMERGENCY_ACCESS)
}

/// Returns the alias of the provider that an organization requires of a user.
///
/// A login passes through one provider. Of several organizations, that which manages the user decides, and then that which
/// has their address. Any other binds only a linked user, or it could lock a guest out of all organizations.
pub(super) fn provider_of<'a>(realm: &'a RealmView, record: &UserRecord) -> Option<&'a str> {
    let user = &record.user;
    let ranked = binding(realm, record).filter_map(|own| {
        let alias = own.sign_in_rules().provider?;
        let ties = [
            user.membership(&own.id).is_some_and(|membership| membership.managed),
            user.email.as_deref().is_some_and(|email| realm.organizations.owns_address(&own.id, email)),
            user.federated_identities().any(|link| link.identity_provider == alias),
        ];
        let rank = ties.iter().position(|is_tied| *is_tied)?;
        (!has_emergency_access(realm, record, own)).then_some((rank, alias))
    });
    ranked.min().map(|(_, alias)| alias)
}

/// Whether one of a user's organizations requires a second factor of them.
pub(super) fn requires_second_factor(realm: &RealmView, record: &UserRecord) -> bool {
    binding(realm, record).any(|own| {
        let rules = own.sign_in_rules();
        rules.second_factor || (rules.provider.is_some() && has_emergency_access(realm, record, own))
    })
}

impl Core {
    /// Returns the alias of the provider that a user must sign in through, unless `evidence` shows that they have.
    pub async fn missing_provider<'a>(
        &self,
        realm: &'a RealmView,
        record: &UserRecord,
        evidence: LoginProvider<'_>,
    ) -> Result<Option<&'a str>, Error> {
        let Some(alias) = provider_of(realm, record).filter(|alias| !evidence.meets(alias)) else {
            return Ok(None);
        };
        // A customer's provider signs in no administrator, so its requirement would let the customer lock one out.
        let is_exempt = customer::provider_named(realm, alias).is_some()
            && self.is_beyond_customers(realm, record).await?;
        Ok((!is_exempt).then_some(alias))
    }
}
