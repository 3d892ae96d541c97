//! Prevents changing a credential that one client requires through another client that requires only a password.

use std::collections::BTreeMap;

use keyraft_cluster::session::UserSession;
use keyraft_core::{
    Core, Error, RealmView, UserRecord,
    auth::{challenge::Recipient, second_factor::CREDENTIALS},
    realm::{client_policies, flows::providers::EMAIL_FACTOR},
};
use keyraft_model::{EntityKind, UnixMs};

use super::{GUARDED, SUBSTITUTES, holds, proofs_of};
use crate::{
    auth_context::AuthContext,
    broker,
    flow::{Facts, Flows, asked_factors::asked_factors, levels},
};

/// A user who wants to change a credential, and what they have verified.
struct Guard<'a> {
    core: &'a Core,
    realm: &'a RealmView,
    user: &'a UserRecord,
    /// The kinds of verified credentials.
    proofs: Vec<&'a str>,
    /// Whether the login began with a link to the user's current address.
    has_mailbox: bool,
    /// The age in seconds of each reached level.
    ages: BTreeMap<i64, i64>,
}

/// The reason why a change is refused.
#[derive(PartialEq, Eq)]
enum Missing {
    Level,
    Factor,
}

/// Whether a session is too weak to change its user's credential of this type.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn needs_step_up(
    core: &Core,
    realm: &RealmView,
    user: &UserRecord,
    session: Option<&UserSession>,
    kind: &str,
    now: UnixMs,
) -> Result<bool, Error> {
    let (proofs, ages) = (proofs_of(session), levels::ages(session, now));
    Guard { core, realm, user, proofs, has_mailbox: false, ages }.refuses(kind).await
}

/// Like [`needs_step_up`] for a login whose flow has succeeded. Its credentials and levels count, although its session
/// has not noted them yet: a user who has lost one second factor steps up with another.
pub(crate) async fn login_needs_step_up(cx: &AuthContext, kind: &str) -> Result<bool, Error> {
    Box::pin(Guard::of_login(cx)?.refuses(kind)).await
}

/// Whether verifying one of the user's factors is all that this login needs in order to change a credential of this type.
pub(super) async fn login_needs_factor(cx: &AuthContext, kind: &str) -> Result<bool, Error> {
    Ok(Box::pin(Guard::of_login(cx)?.missing_for(kind)).await? == Some(Missing::Factor))
}

/// Whether this login must step up before it adds a credential of type `kind`. The credentials must be loaded.
///
/// The first credential of a type is guarded by those of the other types: otherwise a password would be enough to
/// generate recovery codes and enter one in place of the user's OTP.
pub(crate) async fn needs_step_up_to_enrol(cx: &AuthContext, kind: &str) -> Result<bool, Error> {
    if !login_needs_step_up(cx, kind).await? {
        return Ok(false);
    }
    for guarded in GUARDED {
        if holds(cx, guarded) && login_needs_step_up(cx, guarded).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl<'a> Guard<'a> {
    fn of_login(cx: &'a AuthContext) -> Result<Self, Error> {
        let user = cx.user.as_ref().ok_or(Error::NotFound(EntityKind::User))?;
        let session = cx.continued().map(|identity| &*identity.session);
        let mut ages = levels::ages(session, cx.now);
        // A level that awaits an enrolment is not reached yet.
        if cx.completion.enrolments.is_empty() {
            ages.extend(cx.completion.new_levels.iter().map(|level| (*level, 0)));
        }
        let proofs = [cx.proofs(), proofs_of(session)].concat();
        let has_mailbox =
            cx.auth_session.link.as_ref().is_some_and(|link| user.user.email.as_ref() == Some(&link.email));
        Ok(Self { core: cx.core(), realm: &cx.browser.realm, user, proofs, has_mailbox, ages })
    }

    async fn refuses(&self, kind: &str) -> Result<bool, Error> {
        Ok(self.missing_for(kind).await?.is_some())
    }

    async fn missing_for(&self, kind: &str) -> Result<Option<Missing>, Error> {
        let Self { core, realm, user, .. } = *self;
        if !GUARDED.contains(&kind) || self.proofs.contains(&kind) {
            return Ok(None);
        }
        let (in_use, time_to_act) = (self.flows_in_use().await?, realm.access_code_lifespan_user_action);
        if in_use
            .iter()
            .any(|alias| !levels::may_remove(Flows::of(realm), alias, kind, &self.ages, time_to_act))
        {
            return Ok(Some(Missing::Level));
        }
        if kind == EMAIL_FACTOR && self.has_mailbox {
            return Ok(None);
        }
        let stored = core.credential_summaries(&realm.id, &user.user.id).await?;
        let held: Vec<&str> = stored.iter().map(|credential| credential.kind.as_str()).collect();
        let has_factor = |kinds: &[&str]| CREDENTIALS.iter().any(|kind| kinds.contains(kind));
        if has_factor(&held)
            && !has_factor(&self.proofs)
            && core.requires_second_factor_anywhere(realm, user).await?
        {
            return Ok(Some(Missing::Factor));
        }
        let asked = self.asked_factors(&in_use, &held).await?;
        // The address is at stake as a factor, or because a password reset signs its owner in.
        let is_at_stake = kind != EMAIL_FACTOR || asked.contains(&kind) || realm.reset_password_allowed;
        let mut accepted = asked.iter().chain(&SUBSTITUTES).chain(&CREDENTIALS).chain(&[broker::ANSWER]);
        let is_refused =
            !asked.is_empty() && is_at_stake && !accepted.any(|proof| self.proofs.contains(proof));
        Ok(is_refused.then_some(Missing::Factor))
    }

    /// Returns the aliases of the flows that the realm, a client or a client policy selects.
    async fn flows_in_use(&self) -> Result<Vec<String>, Error> {
        let realm = self.realm;
        let bound = self.core.admin().flows_of_clients(&realm.id).await?;
        let of_clients = realm.flows.iter().filter(|flow| bound.iter().any(|id| id == flow.id.as_str()));
        let mut aliases = client_policies::selected_flows(&realm.settings);
        aliases.extend([realm.browser_flow.clone(), realm.direct_grant_flow.clone()]);
        aliases.extend(of_clients.map(|flow| flow.alias.clone()));
        Ok(aliases)
    }

    /// Returns the user's factors that one of these flows asks for, with no client scope or with all of them.
    async fn asked_factors(&self, flows: &[String], held: &[&str]) -> Result<Vec<&'static str>, Error> {
        let (realm, user) = (self.realm, Some(self.user));
        let named = self.core.roles_of_conditions(realm).await?;
        let roles = named.held_by(realm, user);
        let all_scopes: Vec<&str> = realm.scopes.values().map(|scope| scope.name.as_str()).collect();
        // Every realm has the built-in direct grant flow, so its OTP step is no administrator's decision.
        let is_chosen = |alias: &&String| {
            **alias != realm.direct_grant_flow
                || realm.flow_by_alias(alias).is_some_and(|flow| !flow.built_in)
        };
        let mut asked = Vec::new();
        for (scopes, level) in [(&[][..], None), (&all_scopes, Some(i64::MAX))] {
            let facts =
                Facts { user, credentials: held, roles: &roles, scopes, level, ..Facts::anonymous(realm) };
            asked.extend(flows.iter().filter(is_chosen).flat_map(|alias| asked_factors(alias, &facts)));
        }
        let has_address = Recipient::of(realm, user).is_ok();
        asked.retain(|kind| held.contains(kind) || (*kind == EMAIL_FACTOR && has_address));
        Ok(asked)
    }
}
