//! `acr-condition`: the authorization request asks for an `acr` value.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{
    client_policies::{Context, Event},
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "acr-condition",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("acr-property", Support::Run)],
    build: |config| Ok(Box::new(Acr(config.text("acr-property")?))),
};

#[derive(Debug)]
struct Acr(Option<String>);

impl Condition for Acr {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let Event::Authorization(request) = cx.event else { return Vote::Abstain };
        Some(self.0.as_ref().is_some_and(|acr| request.acr_values.contains(acr))).into()
    }
}
