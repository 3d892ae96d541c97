//! Decides whether a user is admitted to a session, a token or a page, as a pure function of the facts.
//!
//! The path of a request, such as a login or a refresh, selects the rules that are checked (`table.rs`).

use keyraft_model::RefusalReason;

use super::{AdmissionEvidence, AdmissionPath, Rule, SecondFactor, login_hook};
use crate::{
    ClientView, RealmView, UserRecord,
    auth::{
        account_setup,
        client_access::NotAdmitted,
        eligibility::{self, Ineligible},
        sources::{self, LostSource},
    },
    broker::links,
};

/// The reason why a user is not admitted. The texts are for events and administrators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages document the variants")]
pub enum AdmissionRefusal {
    #[error("the user does not exist")]
    NoUser,
    #[error(transparent)]
    Ineligible(#[from] Ineligible),
    #[error("the identity provider may not sign users in")]
    Provider,
    #[error("{}", RefusalReason::ProviderRequired)]
    RequiredProvider,
    #[error("{}", RefusalReason::LockedOut)]
    LockedOut,
    #[error("a required action is due")]
    RequiredAction,
    #[error(transparent)]
    ClientAccess(#[from] NotAdmitted),
    #[error("it was issued before the not-before time of the realm, the client or the user")]
    NotBefore,
    #[error(transparent)]
    Source(#[from] LostSource),
    #[error("{}", RefusalReason::LevelNotReached)]
    Level,
    #[error("{} and was not verified", RefusalReason::SecondFactorRequired)]
    SecondFactor,
    #[error("{}", RefusalReason::NotMember)]
    NotMember,
    /// Every other rule has passed, so the caller may ask the hook and try again.
    #[error("the realm's login hook has not allowed the login")]
    LoginHook,
}

/// The inputs of the decision.
#[expect(clippy::struct_excessive_bools, reason = "each is the fact of another rule")]
pub(super) struct Facts<'a> {
    pub(super) realm: &'a RealmView,
    pub(super) client: Option<&'a ClientView>,
    pub(super) user: &'a UserRecord,
    pub(super) evidence: AdmissionEvidence<'a>,
    pub(super) is_locked_out: bool,
    /// Whether the user was signed out everywhere, or of the client, after [`AdmissionEvidence::issued`].
    pub(super) is_signed_out: bool,
    /// The *source* of the presented item that has ended or is disabled, if any.
    ///
    /// A source is something without which the item would not have been issued: a link to an identity
    /// provider, a membership or an impersonator.
    pub(super) lost_source: Option<LostSource>,
    /// The result of the client's access rules for this user.
    pub(super) access: Result<(), NotAdmitted>,
    /// Whether the identity provider was set up by an organization's own administrator, and may not sign in
    /// this user.
    pub(super) is_beyond_provider: bool,
    /// Whether the user's organization requires a provider that the evidence does not show.
    pub(super) lacks_provider: bool,
    /// Whether a second factor is required. It is `false` if the evidence already has a verified one.
    pub(super) needs_second_factor: bool,
}

impl Facts<'_> {
    /// Checks the path's rules in order, and returns the first refusal.
    pub(super) fn decide(&self, path: AdmissionPath) -> Result<(), AdmissionRefusal> {
        for rule in Rule::ALL {
            if path.checks(rule) {
                self.check(rule)?;
            }
        }
        Ok(())
    }

    fn check(&self, rule: Rule) -> Result<(), AdmissionRefusal> {
        let Self { realm, user, evidence, .. } = *self;
        // This is a `Result`, which only the rules that need the client unwrap with `?`. They refuse a
        // request without a client as if the client were disabled.
        let client = self.client.ok_or(Ineligible::ClientDisabled);

        match rule {
            Rule::Realm => Ok(eligibility::check_realm(realm)?),
            Rule::Client => Ok(eligibility::check_client(realm, client?)?),
            Rule::User => require(user.account.enabled, Ineligible::UserDisabled.into()),
            Rule::Directory => Ok(eligibility::check_directory(realm, &user.account)?),
            Rule::Organization => Ok(eligibility::check_organization(realm, &user.account)?),
            Rule::Provider => require(self.may_provider_sign_in(), AdmissionRefusal::Provider),
            Rule::RequiredProvider => require(!self.lacks_provider, AdmissionRefusal::RequiredProvider),
            Rule::Lockout => require(!self.is_locked_out, AdmissionRefusal::LockedOut),
            Rule::RequiredActions => require(
                account_setup::due(realm, &user.account, evidence.login).is_empty(),
                AdmissionRefusal::RequiredAction,
            ),
            Rule::ClientAccess => Ok(self.access?),
            Rule::NotBefore => self.check_not_revoked(client?),
            Rule::Level => require(self.has_required_level(), AdmissionRefusal::Level),
            // `AsRequired` counts as a factor too: it marks a token without a session, which would not have
            // been issued without a required factor.
            Rule::SecondFactor => require(
                !self.needs_second_factor || evidence.second_factor != SecondFactor::Missing,
                AdmissionRefusal::SecondFactor,
            ),
            Rule::Membership => require(self.has_required_memberships(), AdmissionRefusal::NotMember),
            Rule::LoginHook => require(self.is_allowed_by_login_hook(), AdmissionRefusal::LoginHook),
        }
    }

    fn may_provider_sign_in(&self) -> bool {
        let Some(provider) = self.evidence.provider else { return false };
        links::may_sign_in(self.realm, provider) && !self.is_beyond_provider
    }

    /// Checks that the presented code, token, cookie or key was not revoked by a not-before time or a
    /// sign-out, and that it still has its sources.
    fn check_not_revoked(&self, client: &ClientView) -> Result<(), AdmissionRefusal> {
        let Self { realm, user, evidence, .. } = *self;

        // Without a time of issue, the item cannot be shown to be recent enough, and is refused.
        let earliest = not_before(realm, client, user);
        let is_recent_enough = evidence.issued.is_some_and(|issued| issued.secs() >= earliest);

        // Signing a user out sets their not-before time, and does not remove their offline sessions. Times
        // have whole seconds, so an offline token from the very second of the sign-out passes the check
        // above. It could then be refreshed or exchanged for ever later tokens. To stop that, the offline
        // session itself must not have started before the user's not-before time.
        let has_revoked_offline_session =
            evidence.offline_since.is_some_and(|started| started.secs() < user.account.not_before);

        if !is_recent_enough || has_revoked_offline_session || self.is_signed_out {
            return Err(AdmissionRefusal::NotBefore);
        }
        if let Some(lost) = self.lost_source {
            return Err(lost.into());
        }
        Ok(())
    }

    fn has_required_level(&self) -> bool {
        let Some(level) = self.evidence.level else { return false };
        level.required.is_none_or(|required| level.reached >= required)
    }

    /// If the flow admits only members, the user must belong to some enabled organization, and to each
    /// requested one.
    fn has_required_memberships(&self) -> bool {
        let Some(aliases) = self.evidence.required_memberships else { return true };

        let organizations = self.realm.organizations.of_user(&self.user.account);
        organizations.iter().any(|organization| organization.enabled)
            && missing_membership(self.realm, self.user, aliases).is_none()
    }

    fn is_allowed_by_login_hook(&self) -> bool {
        let Some(hook) = login_hook(self.realm) else { return true };
        self.evidence.allowed_by.iter().any(|name| name == hook)
    }
}

fn require(holds: bool, refusal: AdmissionRefusal) -> Result<(), AdmissionRefusal> {
    if holds { Ok(()) } else { Err(refusal) }
}

/// Returns the name of the first organization in `aliases` that is disabled or does not have the user as a
/// member. If no organization has that alias, the alias itself is returned.
pub fn missing_membership(realm: &RealmView, user: &UserRecord, aliases: &[String]) -> Option<String> {
    let joined = realm.organizations.of_user(&user.account);

    for alias in aliases {
        let is_member =
            joined.iter().any(|organization| organization.enabled && organization.alias == *alias);
        if !is_member {
            let organization = realm.organizations.find_by_alias(alias);
            let name = organization.map_or(alias, |organization| &organization.name);
            return Some(name.clone());
        }
    }
    None
}

/// Returns the latest not-before time of the realm, the client and the user, in Unix seconds.
pub fn not_before(realm: &RealmView, client: &ClientView, user: &UserRecord) -> i64 {
    let of_realm = sources::not_before::of_realm(realm);
    let of_client = sources::not_before::of_client(&client.settings);
    of_realm.max(of_client).max(user.account.not_before)
}

/// Returns the `not-before-policy` of a token response.
///
/// As in Keycloak, it follows the configured times, and goes down when an administrator lowers one. The
/// function [`not_before`], which decides whether a token is accepted, does not go down in that case, so that
/// revoked tokens stay revoked.
pub fn not_before_policy(realm: &RealmView, client: &ClientView, user: &UserRecord) -> i64 {
    realm.not_before.max(client.settings.not_before).max(user.account.not_before)
}

#[cfg(test)]
mod tests;
