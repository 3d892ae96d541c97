//! Prevents changing a credential that one client's flow requires through another client that requires only a
//! password.

use std::collections::BTreeMap;

use keyraft_cluster::session::UserSession;
use keyraft_core::{
    Core, Error, RealmView,
    admin::flows::providers::{self, EMAIL_FACTOR},
    auth::email_challenge::Recipient,
    realm::client_policies,
};
use keyraft_model::{Flow, Requirement, UnixMs, credential_type};

use crate::{
    auth_context::AuthContext,
    flow::{Flows, Progress, levels},
};

/// The credential types that a password alone must not be enough to change.
pub const GUARDED: [&str; 5] = [
    credential_type::OTP,
    credential_type::WEBAUTHN,
    credential_type::WEBAUTHN_PASSWORDLESS,
    credential_type::RECOVERY_CODES,
    EMAIL_FACTOR,
];

/// The note of a session in which a credential of this type was verified. A flow without levels leaves no other record
/// of that.
fn note_name(kind: &str) -> String {
    format!("{kind}-given")
}

/// Whether a login with this progress verified a credential of this type.
pub(crate) fn is_verified(progress: &Progress, kind: &str) -> bool {
    progress.passed.values().any(|verified| verified == kind)
}

/// Whether the user has a credential of this type. The credentials must be loaded.
///
/// A verified address counts as one in a realm with an email step, although it is no stored credential.
pub(crate) fn holds(cx: &AuthContext, kind: &str) -> bool {
    if kind != EMAIL_FACTOR {
        return cx.credentials.iter().flatten().any(|held| held.kind == kind);
    }
    let realm = &cx.browser.realm;
    let steps = realm.flows.iter().flat_map(|flow| &flow.executions);
    let mut enabled = steps
        .filter(|step| step.requirement != Requirement::Disabled)
        .filter_map(|step| providers::find(step.authenticator.as_deref()?));
    Recipient::of(realm, cx.user.as_deref()).is_ok()
        && enabled.any(|provider| provider.verifies == Some(EMAIL_FACTOR))
}

/// Returns the session notes for a login with this progress.
pub fn notes(progress: &Progress) -> impl Iterator<Item = (String, String)> + use<> {
    let verified = GUARDED.map(|kind| is_verified(progress, kind).then_some(kind));
    verified.into_iter().flatten().map(|kind| (note_name(kind), "true".to_owned()))
}

/// Notes that a credential was verified while it was set up, which proves possession just as a login does.
pub(crate) async fn note_set_up(core: &Core, session: &UserSession, kind: &str) -> Result<(), Error> {
    core.sessions.note(session, note_name(kind), "true".to_owned()).await
}

/// Whether a flow in use requires a credential of this type for a level, and the session has neither that level nor
/// verified such a credential.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn needs_step_up(
    core: &Core,
    realm: &RealmView,
    session: Option<&UserSession>,
    kind: &str,
    now: UnixMs,
) -> Result<bool, Error> {
    lacks_proof(core, realm, session, kind, &levels::ages(session, now)).await
}

/// Like [`needs_step_up`] for a login whose flow has succeeded. Its credentials and levels count, although its session
/// has not noted them yet: a user who has lost one second factor steps up with another.
pub(crate) async fn login_needs_step_up(cx: &AuthContext, kind: &str) -> Result<bool, Error> {
    if is_verified(&cx.auth_session.progress(), kind) {
        return Ok(false);
    }
    let session = cx.continued().map(|identity| &*identity.session);
    let mut ages = levels::ages(session, cx.now);
    // A level that awaits an enrolment is not reached yet.
    if cx.completion.enrolments.is_empty() {
        ages.extend(cx.completion.new_levels.iter().map(|level| (*level, 0)));
    }
    lacks_proof(cx.core(), &cx.browser.realm, session, kind, &ages).await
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

/// Whether the session has not verified a credential of this type, and a flow in use requires one for a level that is
/// not among `ages`.
async fn lacks_proof(
    core: &Core,
    realm: &RealmView,
    session: Option<&UserSession>,
    kind: &str,
    ages: &BTreeMap<i64, i64>,
) -> Result<bool, Error> {
    if !GUARDED.contains(&kind) || session.and_then(|session| session.notes.get(&note_name(kind))).is_some() {
        return Ok(false);
    }
    let flows = Flows::of(realm);
    let time_to_act = realm.access_code_lifespan_user_action;
    let higher: Vec<&Flow> = realm
        .flows
        .iter()
        .filter(|flow| !levels::may_remove(flows, &flow.alias, kind, ages, time_to_act))
        .collect();
    if higher.is_empty() {
        return Ok(false);
    }
    let bound = core.flows_of_clients(&realm.id).await?;
    let mut usual = client_policies::selected_flows(&realm.settings);
    usual.extend([realm.browser_flow.clone(), realm.direct_grant_flow.clone()]);
    Ok(higher.iter().any(|flow| usual.contains(&flow.alias) || bound.iter().any(|id| id == flow.id.as_str())))
}
