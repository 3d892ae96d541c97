//! Prevents changing an OTP device that one client's flow requires through another client that requires only a
//! password.

use keyraft_cluster::session::UserSession;
use keyraft_core::{Core, Error, RealmView, realm::client_policies};
use keyraft_model::{Flow, UnixMs, credential_type};

use crate::flow::{Flows, Progress, levels};

/// The note of a session in which an OTP was verified. A flow without levels leaves no other record of that.
const NOTE: &str = "otp-given";

/// Returns the session note for a login with this progress.
pub fn note(progress: &Progress) -> Option<(String, String)> {
    progress
        .passed
        .values()
        .any(|kind| kind == credential_type::OTP)
        .then(|| (NOTE.to_owned(), "true".to_owned()))
}

/// Notes that an OTP was verified while setting up a device, which proves possession just as a login does.
pub(crate) async fn note_set_up(core: &Core, session: &UserSession) -> Result<(), Error> {
    core.sessions.note(session, NOTE.to_owned(), "true".to_owned()).await
}

/// Whether a flow in use requires an OTP for a level, and the session has neither that level nor a verified OTP.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn needs_step_up(
    core: &Core,
    realm: &RealmView,
    session: Option<&UserSession>,
    now: UnixMs,
) -> Result<bool, Error> {
    if session.and_then(|session| session.notes.get(NOTE)).is_some() {
        return Ok(false);
    }
    let (flows, ages) = (Flows::of(realm), levels::ages(session, now));
    let time_to_act = realm.access_code_lifespan_user_action;
    let higher: Vec<&Flow> = realm
        .flows
        .iter()
        .filter(|flow| !levels::may_remove(flows, &flow.alias, credential_type::OTP, &ages, time_to_act))
        .collect();
    if higher.is_empty() {
        return Ok(false);
    }
    let bound = core.flows_of_clients(&realm.id).await?;
    let mut usual = client_policies::selected_flows(&realm.settings);
    usual.extend([realm.browser_flow.clone(), realm.direct_grant_flow.clone()]);
    Ok(higher.iter().any(|flow| usual.contains(&flow.alias) || bound.iter().any(|id| id == flow.id.as_str())))
}
