//! What is true of the person in this login, as the flow asks for it.

use std::{cell::Cell, collections::BTreeMap};

use keyraft_core::{policies::password::PasswordPolicy, required_actions::Action};
use keyraft_model::{AuthenticatorConfig, UnixMs};

use super::Journey;
use crate::{
    auth_session::Door,
    authenticator::{Authenticator, Condition},
    conditions::Circumstances,
    flow::{
        Facts, Flows, Progress, Refusal,
        levels::{self, Levels},
    },
    identity::Identity,
};

/// Keycloak's default of a required action's `max_auth_age`.
const MAX_AUTH_AGE_SECS: i64 = 300;

/// Facts of one journey. Notes when credentials were asked for and not read yet.
pub(super) struct PersonFacts<'a> {
    journey: &'a Journey,
    levels: Levels,
    missed: Cell<bool>,
    /// Whether a name that nobody has is led on as if it had codes.
    feigns_codes: bool,
}

impl<'a> PersonFacts<'a> {
    pub(super) fn new(journey: &'a Journey) -> Self {
        let counts = journey.continued().filter(|_| !journey.needs_fresh_proof());
        let levels = Levels {
            asked: journey.request.level,
            reached: counts.map(reached_in).unwrap_or_default(),
            now_secs: journey.now.secs(),
        };
        let mut facts = Self { journey, levels, missed: Cell::new(false), feigns_codes: false };
        facts.levels.asked = facts.levels.asked.max(facts.level_of_action());
        facts
    }

    pub(super) fn feigning_codes(journey: &'a Journey) -> Self {
        Self { feigns_codes: true, ..Self::new(journey) }
    }

    /// The level that the action needs which the application asks for.
    fn level_of_action(&self) -> Option<i64> {
        let Journey { request, tab, browser, .. } = self.journey;
        // Afterwards it stays for whoever climbed to it; a first set-up is no reason to climb.
        let counts = tab.action_status.is_none() || tab.proven.values().any(|kind| kind == "otp");
        if request.action.as_deref() != Some(Action::ConfigureTotp.alias()) || !counts {
            return None;
        }
        let flows = Flows::new(&browser.realm.flows, &browser.realm.configs);
        levels::to_set_up(flows, &self.journey.flow_alias(), "otp", self)
    }

    pub(super) fn missed_credentials(&self) -> bool {
        self.missed.get()
    }

    /// Whether the browser's live session is proof enough for this request.
    fn is_session_enough(&self) -> bool {
        let journey = self.journey;
        let is_enabled = journey.user.as_ref().is_some_and(|user| user.user.enabled);
        let realm = &journey.browser.realm;
        let flows = Flows::new(&realm.flows, &realm.configs);
        is_enabled
            && journey.tab.user.is_none()
            && journey.continued().is_some()
            && !journey.needs_fresh_proof()
            && levels::is_session_enough(flows, &journey.flow_alias(), &self.levels)
    }
}

impl Journey {
    /// The live session that this login goes on with: of the person who signs in, as far as that is known.
    pub(crate) fn continued(&self) -> Option<&Identity> {
        let user = self.user.as_ref()?;
        self.identity.as_ref().filter(|identity| identity.session.user == user.user.id)
    }

    /// Whether nothing counts that the live session's person proved before: the application wants it so, or it is
    /// too long ago.
    pub(crate) fn needs_fresh_proof(&self) -> bool {
        let age = self.now.secs().saturating_sub(auth_time(self).secs());
        let mut limits = self.request.max_age_secs.into_iter().chain(self.max_age_of_action());
        self.request.force_login || limits.any(|max_age| age > max_age)
    }

    /// How old a proof may be, in seconds, for the action that the application asks for: whoever finds a browser
    /// signed in must not take the account over. For a new password the password policy comes first, as in Keycloak.
    fn max_age_of_action(&self) -> Option<i64> {
        let (realm, alias) = (&self.browser.realm, self.request.action.as_deref()?);
        if self.identity.as_ref().is_some_and(|found| self.tab.recent.as_ref() == Some(&found.session.sid)) {
            return None;
        }
        let action = realm.required_actions.iter().find(|known| known.enabled && known.alias == alias)?;
        let policy =
            realm.realm.password_policy.as_deref().filter(|_| alias == Action::UpdatePassword.alias());
        let configured = action.config.get("max_auth_age").and_then(|secs| secs.parse().ok());
        Some(PasswordPolicy::of(policy).max_auth_age_secs().or(configured).unwrap_or(MAX_AUTH_AGE_SECS))
    }
}

impl Facts for PersonFacts<'_> {
    fn is_user_known(&self) -> bool {
        // A typed name counts as known even where nobody has it: the flow must not show the difference.
        let is_signed_in = self.journey.tab.door == Door::SignIn && self.journey.continued().is_some();
        is_signed_in || !self.journey.tab.proven.is_empty()
    }

    fn has_credential(&self, kind: &str) -> bool {
        if let Some(credentials) = &self.journey.credentials {
            return credentials.iter().any(|credential| credential.kind == kind);
        }
        self.missed.set(self.journey.user.is_some());
        self.feigns_codes && kind == "otp"
    }

    fn is_passively_proven(&self, authenticator: Authenticator) -> bool {
        authenticator == Authenticator::Cookie && self.is_session_enough()
    }

    fn sets_up(&self, authenticator: Authenticator) -> Option<Action> {
        let action = (authenticator == Authenticator::OtpForm).then_some(Action::ConfigureTotp)?;
        if self.journey.user.is_none() {
            // The way to a reset's mail is walked for nobody; the code is asked for behind the link.
            return (self.journey.tab.door == Door::ResetCredentials).then_some(action);
        }
        let known = &self.journey.browser.realm.required_actions;
        known.iter().any(|known| known.enabled && known.alias == action.alias()).then_some(action)
    }

    fn levels(&self) -> &Levels {
        &self.levels
    }

    fn holds(
        &self,
        condition: Condition,
        config: Option<&AuthenticatorConfig>,
        progress: &Progress,
    ) -> Result<bool, Refusal> {
        let (journey, realm) = (self.journey, &self.journey.browser.realm);
        let scopes: Vec<&str> =
            realm.scopes_of(&journey.request.scopes).map(|scope| scope.name.as_str()).collect();
        let (roles, user) = (&journey.roles, journey.user.as_deref());
        Circumstances { realm, roles, user, scopes: &scopes }.hold(condition, config, progress)
    }
}

/// When the person of the live session last proved who he is.
pub(super) fn auth_time(journey: &Journey) -> UnixMs {
    let Some(identity) = &journey.identity else { return journey.now };
    let noted = identity.session.notes.get("AUTH_TIME").and_then(|secs| secs.parse().ok());
    // In an impersonated session he never did: its start must not let an administrator set his password.
    UnixMs::from_secs(noted.unwrap_or(0))
}

/// The levels that a live session has reached, and when, in seconds since 1970.
pub(super) fn reached_in(identity: &Identity) -> BTreeMap<i64, i64> {
    levels::reached_in(&identity.session)
}
