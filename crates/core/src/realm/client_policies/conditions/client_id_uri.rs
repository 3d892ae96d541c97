//! `client-id-uri`: the `client_id` of an authorization request is a URL with one of the given schemes and domains.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{
    client_policies::{Context, Event, domains::TrustedDomains},
    support::Support,
};

const SCHEMES: &str = "client-id-uri-scheme";
const DOMAINS: &str = "client-id-uri-allow-permitted-domains";

pub(super) const PROVIDER: Row = Row {
    id: "client-id-uri",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, (SCHEMES, Support::Run), (DOMAINS, Support::Run)],
    build: |config| {
        let domains = TrustedDomains::new(config.list(DOMAINS)?);
        Ok(Box::new(ClientIdUri { schemes: config.list(SCHEMES)?, domains }))
    },
};

#[derive(Debug)]
struct ClientIdUri {
    schemes: Vec<String>,
    domains: TrustedDomains,
}

impl Condition for ClientIdUri {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        if !matches!(cx.event, Event::PreAuthorization(_)) {
            return Vote::Abstain;
        }
        let client_id = cx.parameters.get("client_id").unwrap_or_default();
        let has_scheme =
            client_id.split_once(':').is_some_and(|(scheme, _)| self.schemes.iter().any(|own| own == scheme));
        Some(has_scheme && self.domains.cover(&[client_id])).into()
    }
}
