//! Settings for event listeners.

use keyraft_core::services::events::notices;
use keyraft_model::EventType;

use super::{section::section, setting::Setting};

section! {
    /// The `email` event listener, in the realms that turn it on.
    pub Events in "events" {
        /// Event types that users get an email about, such as `login_error,update_password`.
        ///
        /// Default: failed logins and changes of credentials. Env `KEYRAFT_EVENTS_EMAIL_INCLUDE`, Keycloak's
        /// `KC_SPI_EVENTS_LISTENER__EMAIL__INCLUDE_EVENTS` and `KC_SPI_EVENTS_LISTENER_EMAIL_INCLUDE_EVENTS`.
        email_include: Vec<EventType> = "EVENTS_EMAIL_INCLUDE"
            / "KC_SPI_EVENTS_LISTENER__EMAIL__INCLUDE_EVENTS"
            / "KC_SPI_EVENTS_LISTENER_EMAIL_INCLUDE_EVENTS", "";

        /// Event types that users get no email about, even if they are included.
        ///
        /// Default: none. Env `KEYRAFT_EVENTS_EMAIL_EXCLUDE`, Keycloak's
        /// `KC_SPI_EVENTS_LISTENER__EMAIL__EXCLUDE_EVENTS` and `KC_SPI_EVENTS_LISTENER_EMAIL_EXCLUDE_EVENTS`.
        email_exclude: Vec<EventType> = "EVENTS_EMAIL_EXCLUDE"
            / "KC_SPI_EVENTS_LISTENER__EMAIL__EXCLUDE_EVENTS"
            / "KC_SPI_EVENTS_LISTENER_EMAIL_EXCLUDE_EVENTS", "";
    }
}

impl Events {
    /// Returns the types that are included and not excluded.
    pub(crate) fn mailed_types(&self) -> Vec<EventType> {
        let included: &[EventType] =
            if self.email_include.is_empty() { &notices::DEFAULT_TYPES } else { &self.email_include };
        included.iter().copied().filter(|kind| !self.email_exclude.contains(kind)).collect()
    }

    /// Returns a warning about included types for which nothing is sent.
    pub(super) fn warning(&self) -> Option<String> {
        let mut types = self.mailed_types();
        types.retain(|kind| !notices::has_email(*kind));
        (!types.is_empty()).then(|| format!("events.email_include: there is no email for {}", types.text()))
    }
}

impl Setting for EventType {
    const EXPECTS: &'static str = "an event type, such as login_error";

    fn parse(text: &str) -> Option<Self> {
        Self::from_name(&text.to_ascii_uppercase())
    }

    fn text(&self) -> String {
        self.as_str().to_ascii_lowercase()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_mail_options_refuse_unknown_types_and_warn_of_those_without_an_email() {
        let types = |text| <Vec<EventType> as Setting>::parse(text);
        let events = Events {
            email_include: types("LOGIN, logout,login_error").unwrap(),
            email_exclude: types("logout").unwrap(),
        };

        assert_eq!(events.warning().unwrap(), "events.email_include: there is no email for login");
        assert_eq!(types("login_eror"), None);
    }
}
