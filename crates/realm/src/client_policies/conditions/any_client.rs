//! `any-client`: votes yes on every event.

use keyraft_model::settings;

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::client_policies::Context;

pub(super) const PROVIDER: Row = Row::with("any-client", |_| Ok(Box::new(AnyClient)))
    .help("Matches every client.")
    .settings(settings![NEGATIVE_LOGIC]);

#[derive(Debug)]
struct AnyClient;

impl Condition for AnyClient {
    fn vote(&self, _: &Context<'_>) -> Vote {
        Vote::Yes
    }
}
