//! Switches a login between the realm's flow bindings, and checks which of them are available.

use keyraft_core::flows::providers::Authenticator;

use super::Journey;
use crate::{
    auth_session::{self, Door, Tab},
    flow::{self, Facts, Progress, Step},
};

impl Journey {
    /// Switches this tab to another flow and discards its progress, even if a user is signed in.
    pub(crate) fn enter(&mut self, door: Door) {
        self.tab = Tab { door, ..Tab::default() };
        self.user = None;
        self.credentials = None;
    }

    /// Continues in a new tab, which invalidates the forms of this one.
    pub(crate) fn enter_new_tab(&mut self, door: Door) {
        self.forget_tab();
        self.tab_id = auth_session::new_tab_id();
        self.enter(door);
    }

    /// Whether the realm allows the current flow. A flow that is already under way may continue.
    pub(crate) fn is_open(&self) -> bool {
        let realm = &self.browser.realm.realm;
        match self.tab.door {
            Door::SignIn | Door::Link => true,
            Door::ResetCredentials => realm.reset_password_allowed || !self.tab.proven.is_empty(),
            // An invited user can register only while the invitation is valid.
            Door::Registration if self.request.invitation.is_some() => {
                self.invited.is_some() || !self.tab.proven.is_empty()
            }
            Door::Registration => realm.registration_allowed || !self.tab.proven.is_empty(),
        }
    }

    /// Whether to link to another flow: the realm allows it, and it can be started here.
    pub(crate) fn offers(&self, door: Door) -> bool {
        let realm = &self.browser.realm;
        let (is_open, alias, first) = match door {
            Door::ResetCredentials => (
                realm.realm.reset_password_allowed,
                &realm.realm.reset_credentials_flow,
                Authenticator::ChooseUser,
            ),
            Door::Registration => (
                realm.realm.registration_allowed || self.invited.is_some(),
                &realm.realm.registration_flow,
                Authenticator::RegistrationForm,
            ),
            Door::SignIn | Door::Link => return false,
        };
        let step = || flow::next(alias, &Progress::default(), &Facts::anonymous(realm));
        is_open && matches!(step(), Ok(Step::Ask(prompt)) if prompt.authenticator == first)
    }
}
