//! `client-type`: the client uses the given protocol. An update matches by the stored or the proposed protocol.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{
    client_policies::{Context, Event},
    support::Support,
};

const DEFAULT_PROTOCOL: &str = "openid-connect";

pub(super) const PROVIDER: Row = Row {
    id: "client-type",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("protocol", Support::Run)],
    build: |config| Ok(Box::new(Protocol(config.text("protocol")?))),
};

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
