//! Ends what was issued for a members-only client when the user's membership in an organization ends.
//!
//! The membership is a *source*: something without which a token or an API key would not have been issued.
//! The *admission* is the check that let the user in at that time.
//!
//! Whether a login needs a membership depends on the conditions of its flow, so the login notes the answer in
//! its client session. Where there is no note, as in what release 0.3.0 issued, a client counts as
//! members-only if its browser flow has a step that admits only members.

use keyraft_cluster::session::{SessionNotes, UserSession};
use keyraft_model::{
    Client, ClientUuid, HasSettings as _, Requirement, UnixMs, User,
    setting::flow_config::REQUIRES_USER_MEMBERSHIP, user::AgentAccess,
};
use keyraft_realm::flows::{providers::ExecutionConfig, walk::walk};

use super::{LostSource, end_of_second};
use crate::RealmView;

/// The note of a client session, an authorization code or an API key: [`REQUIRED`] or [`EXEMPT`], a space,
/// and the time in Unix milliseconds.
pub(in crate::auth) const NOTE: &str = "membership-given";
const REQUIRED: &str = "required";
const EXEMPT: &str = "exempt";

/// A login's note on whether its user had to be a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Noted {
    Required,
    Exempt,
    /// There is no note: the login needed none, or an earlier release issued the item.
    Nothing,
}

/// What is known about the membership that something was issued for.
#[derive(Clone, Copy, Debug)]
pub(in crate::auth) struct MembershipNeed {
    noted: Noted,
    /// The time of the admission. The membership must have lasted since then.
    since: UnixMs,
}

impl MembershipNeed {
    /// Reads a note. Without one, the admission is taken to have been at `started`.
    fn read(note: Option<&String>, started: UnixMs) -> Self {
        let Some((answer, time)) = note.and_then(|note| note.split_once(' ')) else {
            return Self { noted: Noted::Nothing, since: started };
        };
        Self {
            noted: if answer == EXEMPT { Noted::Exempt } else { Noted::Required },
            since: time.parse().map_or(started, UnixMs),
        }
    }

    pub(super) fn of_client_session(session: &UserSession, client: &ClientUuid, issued: UnixMs) -> Self {
        let need = match session.clients.get(client) {
            Some(client_session) => Self::read(client_session.notes.get(NOTE), client_session.started),
            None => Self::read(None, session.started),
        };

        // A later login renews the note of the client session. That must not revive a token from before the
        // membership ended, so the token's own time counts if it is earlier.
        Self { since: need.since.min(issued), ..need }
    }

    /// An authorization code has a copy of its client session's note. Without one it counts as exempt, and is
    /// refused only if its user has left an organization since it was issued.
    pub(super) fn of_code(notes: Option<&SessionNotes>, issued: UnixMs) -> Self {
        match notes.and_then(|notes| notes.get(NOTE)) {
            Some(note) => Self::read(Some(note), issued),
            None => Self { noted: Noted::Exempt, since: end_of_second(issued) },
        }
    }

    pub(super) fn of_agent_access(access: &AgentAccess) -> Self {
        match access.key() {
            Some(key) => Self::read(key.notes.get(NOTE), access.created),
            // This is a delegation. Each use also needs the client session in which it was offered, and that
            // session's own note is checked.
            None => Self { noted: Noted::Exempt, since: access.created },
        }
    }

    pub(in crate::auth) fn is_required(self) -> bool {
        self.noted == Noted::Required
    }

    /// Checks that the user has had a membership since the admission, if the item needs one.
    pub(super) fn check(self, realm: &RealmView, client: &Client, user: &User) -> Option<LostSource> {
        let times = user.source_times();

        // Without a noted requirement, a membership matters only if the user has lost one since the admission
        // and the client's flow admits only members.
        if !self.is_required() {
            // Deleting an organization records no time in its members. So without a note, the login may have
            // come before the deletion, and the membership counts as lost.
            let may_predate_deletion = self.noted == Noted::Nothing && has_deleted_organization(realm, user);
            let has_lost_membership = times.has_left_after(self.since) || may_predate_deletion;
            if !has_lost_membership || !has_membership_step(realm, client) {
                return None;
            }
        }

        // A membership that began after the admission does not count.
        let mut lasting = realm.organizations.of_user(user);
        lasting.retain(|organization| !times.has_joined_after(&organization.id, self.since));

        if lasting.is_empty() {
            return Some(LostSource::MembershipEnded);
        }
        if !lasting.iter().any(|organization| organization.enabled) {
            return Some(LostSource::OrganizationDisabled);
        }
        None
    }
}

/// Returns the value of [`NOTE`] for an admission.
///
/// Returns `None` if no membership was required and the user has never lost one, because
/// [`MembershipNeed::check`] then accepts the item without a note.
pub(in crate::auth) fn note(
    realm: &RealmView,
    user: &User,
    is_required: bool,
    now: UnixMs,
) -> Option<String> {
    if is_required {
        return Some(format!("{REQUIRED} {}", now.0));
    }

    let has_ever_lost_membership =
        user.source_times().has_left_after(UnixMs(0)) || has_deleted_organization(realm, user);
    has_ever_lost_membership.then(|| format!("{EXEMPT} {}", now.0))
}

/// Whether the user still lists a membership in an organization that was deleted.
fn has_deleted_organization(realm: &RealmView, user: &User) -> bool {
    user.organizations.iter().any(|membership| realm.organizations.find(&membership.id).is_none())
}

/// Whether the client's browser flow has a step that admits only members.
fn has_membership_step(realm: &RealmView, client: &Client) -> bool {
    let override_id = client.authentication_flow_binding_overrides.get("browser").filter(|id| !id.is_empty());
    let flow = match override_id {
        Some(id) => realm.flows.iter().find(|flow| flow.id.as_str() == id),
        None => realm.flow_by_alias(&realm.browser_flow),
    };
    let Some(flow) = flow else { return false };

    walk(realm, flow).iter().any(|step| {
        let config = realm.configs.iter().find(|config| Some(&config.id) == step.execution.config.as_ref());
        step.execution.requirement != Requirement::Disabled
            && ExecutionConfig(config).setting(REQUIRES_USER_MEMBERSHIP)
    })
}
