//! Events of requests that no login stands behind, in Keycloak's words.

use keyraft_model::{Attributes, Client, Event, EventType};
use keyraft_wire::oauth::Params;

use crate::asked::Asked;
use crate::{Oidc, client_auth};

/// An event about a request: what it was, where it came from, and which client it names.
pub(crate) fn event(asked: &Asked, kind: EventType, client_id: Option<&str>) -> Event {
    Event {
        kind: kind.to_string(),
        realm_id: asked.realm.realm.id.clone(),
        client_id: client_id.map(str::to_owned),
        ip_address: Some(asked.ip()),
        ..Event::default()
    }
}

/// The details of an event.
pub(crate) fn details<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Attributes {
    pairs.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
}

/// How a client that was recognised proved itself. Keycloak says `client-secret` of a public one too.
pub(crate) fn client_auth_method(client: &Client) -> (&'static str, &str) {
    let by = match client.client_authenticator_type.as_str() {
        by if !client.public_client && !by.is_empty() => by,
        _ => "client-secret",
    };
    ("client_auth_method", by)
}

/// A request that was refused.
pub(crate) struct Refused<'a> {
    /// The event's type.
    pub(crate) kind: EventType,
    /// The client, once it was recognised.
    pub(crate) client: Option<&'a Client>,
    /// The event's word for the error.
    pub(crate) word: String,
    /// What else it says of it.
    pub(crate) reason: Option<String>,
}

impl Refused<'_> {
    /// Leaves its event. A client that was not recognised is called what it called itself.
    pub(crate) fn tell(self, oidc: &Oidc, asked: &Asked, params: &Params) {
        let mut event = event(asked, self.kind, None);
        event.client_id = match self.client {
            Some(client) => Some(client.client_id.clone()),
            None => client_auth::named(asked, params),
        };
        event.error = Some(self.word);
        event.details = details(self.client.map(client_auth_method));
        event.details.extend(self.reason.map(|reason| ("reason".to_owned(), reason)));
        oidc.core.events.emit(&event);
    }
}
