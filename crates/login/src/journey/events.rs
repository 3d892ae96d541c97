//! The events of a login, with Keycloak's types and details.

use keyraft_core::UserRecord;
use keyraft_model::{Attributes, Event, EventType};

use super::Journey;

impl Journey {
    /// Emits an event of this login.
    pub(crate) fn event(&self, kind: EventType, error: Option<&str>, details: &[(&str, &str)]) {
        self.event_about(self.user.as_deref(), kind, error, details);
    }

    /// Emits an event about a user who may not be authenticated yet.
    pub(crate) fn event_about(
        &self,
        user: Option<&UserRecord>,
        kind: EventType,
        error: Option<&str>,
        details: &[(&str, &str)],
    ) {
        self.core().events.emit(&self.made_event(user, kind, error, details));
    }

    /// Emits the two events of a credential change: the legacy one for its type, and `UPDATE_CREDENTIAL`.
    pub(crate) fn credential_event(&self, kind: EventType, error: Option<&str>, details: &[(&str, &str)]) {
        for kind in [kind, EventType::UpdateCredential] {
            self.event(if error.is_some() { kind.error() } else { kind }, error, details);
        }
    }

    /// Builds an event without emitting it.
    pub(crate) fn made_event(
        &self,
        user: Option<&UserRecord>,
        kind: EventType,
        error: Option<&str>,
        details: &[(&str, &str)],
    ) -> Event {
        let is_known = user.is_some();
        let mut told: Attributes = self
            .protocol()
            .event_details(&self.request)
            .into_iter()
            .filter(|(name, _)| is_told(name, kind, error, is_known))
            .map(|(name, text)| (name.to_owned(), text))
            .collect();
        if is_told("response_mode", kind, error, is_known) {
            told.insert("remember_me".into(), self.tab.remember_me.to_string());
        }
        // A non-secret id that correlates the events of this login.
        told.insert("code_id".into(), self.login_id().chars().take(24).collect());
        told.extend(details.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())));
        if !self.tab.attempted.is_empty() {
            told.insert("username".into(), self.tab.attempted.clone());
        }
        Event {
            kind: kind.to_string(),
            realm_id: self.browser.realm.realm.id.clone(),
            client_id: Some(self.request.client_id.clone()),
            user_id: user.map(|user| user.user.id.to_string()),
            session_id: self.identity.as_ref().map(|identity| identity.session.sid.clone()),
            ip_address: Some(self.browser.origin.client_ip.to_string()),
            error: error.map(str::to_owned),
            details: told,
            ..Event::default()
        }
    }
}

/// Whether an event includes this detail of the client's request. Later events include more.
fn is_told(name: &str, kind: EventType, error: Option<&str>, is_known: bool) -> bool {
    let is_at_the_door = matches!(
        kind.error(),
        EventType::RegisterError | EventType::ResetPasswordError | EventType::SendResetPasswordError
    );
    let is_signing_in = kind == EventType::LoginError && !(is_known && error == Some("rejected_by_user"));
    match name {
        "auth_type" => is_signing_in,
        "response_type" | "response_mode" => !is_at_the_door && !is_signing_in,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_say_more_of_the_request_the_further_a_login_has_come() {
        let includes = |kind, error, is_known| {
            ["redirect_uri", "auth_type", "response_mode"].map(|name| is_told(name, kind, error, is_known))
        };

        assert_eq!(told(EventType::RegisterError, Some("username_in_use"), false), [true, false, false]);
        assert_eq!(told(EventType::LoginError, Some("user_not_found"), false), [true, true, false]);
        assert_eq!(told(EventType::LoginError, Some("rejected_by_user"), true), [true, false, true]);
        assert_eq!(told(EventType::UpdateProfile, None, true), [true, false, true]);
    }
}
