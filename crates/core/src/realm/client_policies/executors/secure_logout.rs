//! `secure-logout`: forbids front-channel logout.

use keyraft_model::client_attribute;

use super::{Executor, Row};
use crate::realm::{
    client_policies::{
        Context, Effects, Event,
        proposal::Proposal,
        violation::{Verdict, require},
    },
    support::Support,
};

pub(super) const PROVIDER: Row = Row {
    id: "secure-logout",
    support: Support::Run,
    keys: &[("allow-front-channel-logout", Support::Run)],
    build: |config| {
        Ok(Box::new(SecureLogout { allows_front_channel: config.flag("allow-front-channel-logout")? }))
    },
};

#[derive(Debug)]
struct SecureLogout {
    allows_front_channel: bool,
}

impl SecureLogout {
    fn check(&self, is_front_channel: bool) -> Verdict {
        require(
            self.allows_front_channel || !is_front_channel,
            "invalid_registration",
            "Front-channel logout is not allowed for this client",
        )
    }
}

impl Executor for SecureLogout {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let has_url = proposal
            .attribute(client_attribute::FRONTCHANNEL_LOGOUT_URL)
            .is_some_and(|url| !url.trim().is_empty());
        self.check(has_url || proposal.flag("frontchannelLogout") == Some(true))
    }

    fn on_event(&self, cx: &Context<'_>, _: &mut Effects) -> Verdict {
        self.check(matches!(cx.event, Event::FrontChannelLogout))
    }
}
