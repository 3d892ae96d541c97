//! `client-type`: the client uses the given protocol. An update matches by the stored or the proposed protocol.

use keyraft_model::{Setting, setting::Kind, settings};

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::client_policies::{Context, Event};

const DEFAULT_PROTOCOL: &str = "openid-connect";

const PROTOCOL: Setting = Setting::text("protocol", "").kind(Kind::List).options(&["saml", "openid-connect"]);

pub(super) const PROVIDER: Row =
    Row::with("client-type", |config| Ok(Box::new(Protocol(config.text(PROTOCOL.key)?))))
        .help("Matches clients of a protocol.")
        .settings(settings![PROTOCOL, NEGATIVE_LOGIC]);

#[derive(Debug)]
struct Protocol(Option<String>);

impl Condition for Protocol {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let is = |protocol: Option<&str>| self.0.as_deref() == Some(protocol.unwrap_or(DEFAULT_PROTOCOL));
        match cx.event {
            Event::Register(change) => Some(is(change.protocol)).into(),
            Event::Update(change) if change.protocol.is_some() && is(change.protocol) => Vote::Yes,
            _ => cx.client_for_conditions().map(|client| is(client.protocol.as_deref())).into(),
        }
    }
}
