//! `any-client`: votes yes on every event.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{client_policies::Context, support::Support};

pub(super) const PROVIDER: Row = Row {
    id: "any-client",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC],
    build: |_| Ok(Box::new(AnyClient)),
};

#[derive(Debug)]
struct AnyClient;

impl Condition for AnyClient {
    fn vote(&self, _: &Context<'_>) -> Vote {
        Vote::Yes
    }
}
