//! Executors that refuse nothing and change which tokens are issued.

use super::{Executor, Row};
use crate::client_policies::{PolicyContext, PolicyEffects, PolicyEvent, violation::Verdict};

pub(super) const LIGHTWEIGHT: Row =
    Row::with("use-lightweight-access-token", |_| Ok(Box::new(TokenOption::Lightweight)))
        .help("Issues lightweight access tokens.");

pub(super) const KEEP_REFRESH_TOKEN: Row =
    Row::with("suppress-refresh-token-rotation", |_| Ok(Box::new(TokenOption::KeepRefreshToken)))
        .help("Issues no new refresh token on a refresh.");

pub(super) const KEEP_REGISTRATION_TOKEN: Row =
    Row::with("registration-access-token-rotation-disabled", |_| {
        Ok(Box::new(TokenOption::KeepRegistrationToken))
    })
    .help("Keeps the registration access token when a client is updated.");

#[derive(Debug)]
enum TokenOption {
    Lightweight,
    KeepRefreshToken,
    KeepRegistrationToken,
}

impl Executor for TokenOption {
    fn on_event(&self, cx: &PolicyContext<'_>, effects: &mut PolicyEffects) -> Verdict {
        match (self, cx.event) {
            (
                Self::Lightweight,
                PolicyEvent::CodeGrant
                | PolicyEvent::Refresh
                | PolicyEvent::PasswordGrant
                | PolicyEvent::ClientCredentialsGrant
                | PolicyEvent::BackchannelGrant
                | PolicyEvent::DeviceGrant,
            ) => effects.lightweight_access_token = true,
            (Self::KeepRefreshToken, PolicyEvent::RefreshResponse) => effects.omit_refresh_token = true,
            (Self::KeepRegistrationToken, PolicyEvent::Update(_)) => effects.keep_registration_token = true,
            _ => {}
        }
        Ok(())
    }
}
