//! The reference model of who may use what. It follows the manual and knows nothing of the server's code.
//!
//! A credential works while all its sources stand. Removing or revoking a source ends the credential for good, whatever
//! comes back later. Disabling a source only suspends it.

use std::collections::BTreeSet;

use super::steps::{
    self as steps,
    Client::{Bot, Club, Portal, Shop},
    Credential, Grant, Login,
    Provider::{Corporate, Social},
    Source::{self, Client, Link, Membership, Organization, Provider, Realm, User},
    Step,
    User::{Dora, Ivy, Max, Rex, Uma},
};

/// The users who can be members and have links.
pub(super) const STAFF: [steps::User; 2] = [Uma, Max];

/// Why a credential must be refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    Ended {
        source: Source,
        by: Step,
    },
    Suspended(Source),
    Missing(Source),
    /// An impersonator gets no key and cannot delegate.
    Impersonated,
    /// A customer's provider cannot get a key for a member whom the customer does not manage.
    Unmanaged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Works,
    Refused(Reason),
    /// The manual allows both.
    Unspecified,
}

/// A credential that was granted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Held {
    pub(super) grant: Grant,
    end: Option<Reason>,
    /// Whether something has happened that may end the credential, but need not.
    may_have_ended: bool,
}

impl Held {
    pub(super) fn has_ended(&self) -> bool {
        self.end.is_some()
    }
}

/// The state of a realm, as its differences from the first state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Model {
    removed: BTreeSet<Source>,
    disabled: BTreeSet<Source>,
    /// The sources that have a not-before time.
    revoked: BTreeSet<Source>,
    managed: BTreeSet<steps::User>,
    has_entry_vanished: bool,
    held: Vec<Held>,
}

/// Everything that a credential comes from.
fn sources(grant: Grant) -> Vec<Source> {
    let mut sources = vec![Realm, User(grant.user)];
    sources.extend(grant.credential.client().map(Client));
    if grant.credential.client() == Some(Club) {
        sources.push(Membership(grant.user));
    }
    if let Credential::Delegation(_) = grant.credential {
        sources.push(Client(Bot));
    }
    match grant.login {
        Login::Via(provider) => sources.push(Link(grant.user, provider)),
        Login::ImpersonatedBy(administrator) => sources.push(User(administrator)),
        Login::Password | Login::Email => {}
    }
    sources
}

impl Model {
    pub(super) fn new() -> Self {
        Self {
            removed: BTreeSet::from([Membership(Dora), Link(Dora, Social), Link(Dora, Corporate)]),
            disabled: BTreeSet::new(),
            revoked: BTreeSet::new(),
            managed: BTreeSet::from([Max]),
            has_entry_vanished: false,
            held: Vec::new(),
        }
    }

    /// The credentials, in the order in which they were granted.
    pub(super) fn held(&self) -> &[Held] {
        &self.held
    }

    pub(super) fn verdict(&self, held: &Held) -> Verdict {
        if let Some(end) = held.end {
            return Verdict::Refused(end);
        }
        if let Some(source) = sources(held.grant).into_iter().find(|source| self.suspends(*source)) {
            return Verdict::Refused(Reason::Suspended(source));
        }
        if held.may_have_ended { Verdict::Unspecified } else { Verdict::Works }
    }

    /// Why a new credential must be refused.
    pub(super) fn obstacle(&self, grant: Grant) -> Option<Reason> {
        if matches!(grant.login, Login::ImpersonatedBy(_)) && grant.credential.is_for_agent() {
            return Some(Reason::Impersonated);
        }
        let is_key = matches!(grant.credential, Credential::Key(_) | Credential::KeyToken(_));
        if is_key && grant.login == Login::Via(Corporate) && !self.managed.contains(&grant.user) {
            return Some(Reason::Unmanaged);
        }
        if grant.login == Login::Via(Social) && self.disabled.contains(&Provider(Social)) {
            return Some(Reason::Suspended(Provider(Social)));
        }
        for source in sources(grant) {
            if !self.exists(source) && !self.is_linked_by_login(source) {
                return Some(Reason::Missing(source));
            }
            if self.suspends(source) {
                return Some(Reason::Suspended(source));
            }
        }
        None
    }

    /// Whether what came from a source is refused for the time being.
    fn suspends(&self, source: Source) -> bool {
        let is_organization_disabled = self.disabled.contains(&Organization);
        match source {
            User(Dora) if self.has_entry_vanished => true,
            User(user) if self.managed.contains(&user) && is_organization_disabled => true,
            Membership(_) => is_organization_disabled,
            // The realm does not trust a customer, so disabling their provider also stops what it has started.
            Link(_, Corporate) => is_organization_disabled || self.disabled.contains(&Provider(Corporate)),
            // Disabling an administrator's provider stops only new logins.
            Link(_, Social) => false,
            _ => self.disabled.contains(&source),
        }
    }

    fn exists(&self, source: Source) -> bool {
        !self.removed.contains(&source)
    }

    fn is_active(&self, source: Source) -> bool {
        self.exists(source) && !self.suspends(source)
    }

    /// A customer's provider links a managed member at their next login.
    fn is_linked_by_login(&self, source: Source) -> bool {
        let Link(user, Corporate) = source else { return false };
        self.managed.contains(&user) && self.exists(Provider(Corporate))
    }

    /// Takes a step that the model [allows](Self::allows).
    pub(super) fn take(&mut self, step: Step) {
        match step {
            Step::Get(user, login, credential) => self.grant(Grant { user, login, credential }),
            Step::Disable(source) => self.disable(source, step),
            Step::Enable(source) => {
                self.disabled.remove(&source);
            }
            Step::Remove(source) => self.remove(source, step),
            Step::Restore(source) => {
                self.removed.remove(&source);
                if let Client(_) = source {
                    self.revoked.insert(source);
                }
            }
            // Overwriting a client counts as an update, and overwriting a user as a deletion.
            Step::Overwrite(source @ Client(_)) => self.reset(source),
            Step::Overwrite(source) => {
                self.remove(source, step);
                self.reset(source);
            }
            Step::RaiseNotBefore(source) => self.raise_not_before(source, step),
            Step::SignOutAll => self.raise_not_before(Realm, step),
            Step::LowerNotBefore(source) => {
                self.revoked.remove(&source);
            }
            Step::Offboard(user) => self.offboard(user, step),
            Step::SignOut(user) => {
                self.revoked.insert(User(user));
                self.end(User(user), step, |_| true);
            }
            Step::UnlinkSelf(user) => self.remove(Link(user, Social), step),
            Step::Deactivate(user) if self.managed.contains(&user) => self.offboard(user, step),
            Step::Expel(user) | Step::Deactivate(user) => self.remove(Membership(user), step),
            Step::Invite(user) => {
                self.removed.remove(&Membership(user));
            }
            Step::Disconnect => self.remove(Provider(Corporate), step),
            Step::ReplaceProvider => {
                for user in STAFF {
                    self.remove(Link(user, Corporate), step);
                }
            }
            Step::Vanish => {
                // The server may delete its copy of the user, or keep and refuse it. A block stays in either case.
                self.has_entry_vanished = true;
                self.may_end(User(Dora), |_| true);
            }
            Step::Reappear => self.has_entry_vanished = false,
            Step::Apply => self.apply(),
            Step::LookAway => {}
        }
    }

    fn grant(&mut self, grant: Grant) {
        if self.obstacle(grant).is_some() {
            return;
        }
        if let Login::Via(provider) = grant.login {
            self.removed.remove(&Link(grant.user, provider));
        }
        self.held.push(Held { grant, end: None, may_have_ended: false });
    }

    fn disable(&mut self, source: Source, step: Step) {
        self.disabled.insert(source);

        // The manual's exceptions: of a disabled user's access, only their own sessions come back.
        match source {
            User(Ivy | Rex) => self.end(source, step, |_| true),
            User(_) => {
                self.end(source, step, |credential| credential.is_for_agent() || credential.is_emailed());
            }
            _ => {}
        }

        // A browser's session also ends if it is presented while its user is refused. Whether it is depends on
        // `Step::LookAway`.
        for user in [Uma, Max, Dora] {
            if self.suspends(User(user)) {
                self.may_end(User(user), |credential| credential == Credential::Session);
            }
        }
    }

    fn offboard(&mut self, user: steps::User, step: Step) {
        self.disabled.insert(User(user));
        self.end(User(user), step, |_| true);
    }

    fn raise_not_before(&mut self, source: Source, step: Step) {
        self.revoked.insert(source);
        self.end_all_but_links(source, step);
    }

    /// An emailed link comes from its user alone. The client that it names is only where it leads.
    fn end_all_but_links(&mut self, source: Source, step: Step) {
        self.end(source, step, |credential| !credential.is_emailed());
        self.may_end(source, Credential::is_emailed);
    }

    /// Removes a source, and those that cannot exist without it.
    fn remove(&mut self, source: Source, step: Step) {
        if let Client(_) = source {
            self.end_all_but_links(source, step);
        } else {
            self.end(source, step, |_| true);
        }

        // Deleting a directory user discards only the copy, which the next login imports again.
        if source == User(Dora) || !self.removed.insert(source) {
            return;
        }
        // A deleted client is restored with its settings.
        if !matches!(source, Client(_)) {
            self.disabled.remove(&source);
            self.revoked.remove(&source);
        }

        let dependents = match source {
            User(user) => vec![Membership(user), Link(user, Social), Link(user, Corporate)],
            Provider(provider) => STAFF.map(|user| Link(user, provider)).to_vec(),
            Organization => vec![Membership(Uma), Membership(Max), Provider(Corporate)],
            Membership(user) if self.managed.contains(&user) => {
                self.managed.remove(&user);
                vec![User(user)]
            }
            Membership(user) => {
                // In a realm with a members-only application, leaving also ends the keys for other applications.
                // The manual does not say whether deleting the organization counts as leaving it.
                if step == Step::Remove(Organization) {
                    self.may_end(User(user), Credential::is_for_agent);
                } else {
                    self.end(User(user), step, Credential::is_for_agent);
                }
                vec![Link(user, Corporate)]
            }
            Realm | Client(_) | Link(..) => Vec::new(),
        };
        for dependent in dependents {
            self.remove(dependent, step);
        }
    }

    /// The file creates what is missing and resets the settings, but lifts no block that another party put on a user.
    fn apply(&mut self) {
        for user in [Uma, Max, Ivy] {
            self.removed.remove(&User(user));
        }
        for source in [Realm, Client(Shop), Client(Portal), Client(Club), Client(Bot), Provider(Social)] {
            self.reset(source);
        }
    }

    fn reset(&mut self, source: Source) {
        self.removed.remove(&source);
        self.disabled.remove(&source);
        self.revoked.remove(&source);
    }

    fn end(&mut self, source: Source, by: Step, is_affected: fn(Credential) -> bool) {
        for held in self.held_from(source, is_affected) {
            held.end.get_or_insert(Reason::Ended { source, by });
        }
    }

    fn may_end(&mut self, source: Source, is_affected: fn(Credential) -> bool) {
        for held in self.held_from(source, is_affected) {
            held.may_have_ended = true;
        }
    }

    fn held_from(
        &mut self,
        source: Source,
        is_affected: fn(Credential) -> bool,
    ) -> impl Iterator<Item = &mut Held> {
        let all = self.held.iter_mut();
        all.filter(move |held| is_affected(held.grant.credential) && sources(held.grant).contains(&source))
    }

    /// Whether a step can be taken in this state. The server must then accept it, except that it may refuse a grant.
    pub(super) fn allows(&self, step: Step) -> bool {
        match step {
            Step::Get(user, login, credential) => self.allows_attempt(Grant { user, login, credential }),
            // The next login would lift the block of a directory user whose copy is deleted.
            Step::Remove(User(Dora)) => self.is_active(User(Dora)),
            // These clients would lose their users' consents, which the model does not track.
            Step::Overwrite(Client(Portal | Club)) => false,
            Step::Remove(source) | Step::Overwrite(source) | Step::RaiseNotBefore(source) => {
                self.exists(source)
            }
            Step::Disable(source) => self.is_visible(source) && !self.disabled.contains(&source),
            Step::Enable(source) => self.is_visible(source) && self.disabled.contains(&source),
            Step::Restore(source) => !self.exists(source) && self.can_restore(source),
            Step::LowerNotBefore(source) => self.is_active(source) && self.revoked.contains(&source),
            Step::Offboard(user) | Step::SignOut(user) => self.is_visible(User(user)),
            Step::UnlinkSelf(user) => {
                self.is_active(User(user))
                    && self.exists(Link(user, Social))
                    && self.is_active(Provider(Social))
            }
            // A customer cannot delete a member whom an administrator has blocked.
            Step::Expel(user) | Step::Deactivate(user) => {
                self.is_active(Membership(user)) && self.is_active(User(user))
            }
            Step::Invite(user) => {
                self.is_active(Organization) && self.is_active(User(user)) && !self.exists(Membership(user))
            }
            Step::Disconnect | Step::ReplaceProvider => {
                self.is_active(Organization) && self.is_active(Provider(Corporate))
            }
            Step::Vanish => !self.has_entry_vanished,
            Step::Reappear => self.has_entry_vanished,
            Step::SignOutAll | Step::Apply | Step::LookAway => true,
        }
    }

    fn allows_attempt(&self, grant: Grant) -> bool {
        let is_refused = self.obstacle(grant).is_some();
        match grant.login {
            // A test cannot wait for an email that is not sent.
            Login::Email => !is_refused,
            // Without a link, this would be the first login of another account.
            Login::Via(provider) => self.exists(Link(grant.user, provider)) || !is_refused,
            Login::ImpersonatedBy(_) => self.is_visible(User(grant.user)),
            Login::Password => true,
        }
    }

    /// Whether an administrator can find it.
    fn is_visible(&self, source: Source) -> bool {
        if source == User(Dora) { !self.has_entry_vanished } else { self.exists(source) }
    }

    fn can_restore(&self, source: Source) -> bool {
        match source {
            Link(user, provider) => self.exists(User(user)) && self.exists(Provider(provider)),
            Membership(user) => self.exists(User(user)) && self.exists(Organization),
            Provider(Corporate) => self.is_active(Organization),
            _ => true,
        }
    }
}
