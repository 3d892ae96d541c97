//! `secure-par-content`: authorization requests are pushed (RFC 9126), and the browser adds no parameter to them.

use keyraft_model::EventError;

use super::{Executor, Row};
use crate::client_policies::{
    Context, Effects, Event, Violation,
    violation::{Verdict, require},
};

pub(super) const PROVIDER: Row = Row::with("secure-par-content", |_| Ok(Box::new(ParContent)))
    .help("Checks the parameters of pushed authorization requests.");

#[derive(Debug)]
struct ParContent;

impl Executor for ParContent {
    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        match cx.event {
            Event::PushedAuthorization(request) => require(
                request.get("redirect_uri").is_some(),
                EventError::InvalidRequest,
                "PAR is required to have a 'redirect_uri' parameter",
            ),
            Event::PreAuthorization(None) => Err(Violation::request("PAR request_uri not included.")),
            Event::PreAuthorization(Some(pushed)) => require(
                cx.parameters.names().all(|name| name == "request_uri" || pushed.get(name).is_some()),
                EventError::InvalidRequestObject,
                "PAR request did not include query parameter",
            ),
            _ => Ok(()),
        }
    }
}
