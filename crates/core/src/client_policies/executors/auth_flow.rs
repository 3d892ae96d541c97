//! `auth-flow-enforcer`: selects the browser flow of an authorization request.

use super::{Executor, Row};
use crate::{
    client_policies::{Context, Effects, Event, Violation, violation::Verdict},
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "auth-flow-enforcer",
    support: Support::Run,
    keys: &[("auth-flow-alias", Support::Run), ("auth-flow-loa", Support::Refuses)],
    build: |config| {
        let has_level = config.number("auth-flow-loa")?.is_some();
        Ok(Box::new(AuthFlow { alias: config.text("auth-flow-alias")?, has_level }))
    },
};

#[derive(Debug)]
struct AuthFlow {
    alias: Option<String>,
    has_level: bool,
}

impl Executor for AuthFlow {
    fn on_event(&self, cx: &Context<'_>, effects: &mut Effects) -> Verdict {
        if !matches!(cx.event, Event::Authorization(_)) {
            return Ok(());
        }
        if self.has_level {
            return Err(Violation::unsupported("auth-flow-loa of auth-flow-enforcer"));
        }
        let Some(alias) = &self.alias else { return Ok(()) };
        if !cx.realm.flows.iter().any(|flow| flow.alias == *alias) {
            return Err(Violation::request(format!(
                "The flow '{alias}' of auth-flow-enforcer does not exist"
            )));
        }
        effects.browser_flow = Some(alias.clone());
        Ok(())
    }
}
