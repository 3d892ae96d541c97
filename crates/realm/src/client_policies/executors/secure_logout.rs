//! `secure-logout`: forbids front-channel logout.

use keyraft_model::{EventError, Setting, client_attribute, settings};

use super::{Executor, Row};
use crate::client_policies::{
    PolicyContext, PolicyEffects, PolicyEvent,
    proposal::Proposal,
    violation::{Verdict, require},
};

const ALLOW_FRONT_CHANNEL_LOGOUT: Setting<bool> = Setting::flag("allow-front-channel-logout", "").trimmed();

pub(super) const PROVIDER: Row = Row::with("secure-logout", |config| {
    Ok(Box::new(SecureLogout { allows_front_channel: config.flag(ALLOW_FRONT_CHANNEL_LOGOUT)? }))
})
.help("Forbids front-channel logout.")
.settings(settings![ALLOW_FRONT_CHANNEL_LOGOUT]);

#[derive(Debug)]
struct SecureLogout {
    allows_front_channel: bool,
}

impl SecureLogout {
    fn check(&self, is_front_channel: bool) -> Verdict {
        require(
            self.allows_front_channel || !is_front_channel,
            EventError::InvalidRegistration,
            "Front-channel logout is not allowed for this client",
        )
    }
}

impl Executor for SecureLogout {
    fn on_proposal(&self, proposal: &mut Proposal<'_>) -> Verdict {
        let has_url = proposal
            .attribute(client_attribute::FRONTCHANNEL_LOGOUT_URL.key)
            .is_some_and(|url| !url.trim().is_empty());
        self.check(has_url || proposal.flag("frontchannelLogout") == Some(true))
    }

    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        self.check(matches!(cx.event, PolicyEvent::FrontChannelLogout))
    }
}
