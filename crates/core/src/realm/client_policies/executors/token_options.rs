//! Executors that refuse nothing and change which tokens are issued.

use super::{Executor, Row};
use crate::realm::{
    client_policies::{Context, Effects, Event, violation::Verdict},
    support::Support,
};

pub(super) const LIGHTWEIGHT: Row = Row {
    id: "use-lightweight-access-token",
    support: Support::Run,
    keys: &[],
    build: |_| Ok(Box::new(TokenOption::Lightweight)),
};

pub(super) const KEEP_REFRESH_TOKEN: Row = Row {
    id: "suppress-refresh-token-rotation",
    support: Support::Run,
    keys: &[],
    build: |_| Ok(Box::new(TokenOption::KeepRefreshToken)),
};

pub(super) const KEEP_REGISTRATION_TOKEN: Row = Row {
    id: "registration-access-token-rotation-disabled",
    support: Support::Run,
    keys: &[],
    build: |_| Ok(Box::new(TokenOption::KeepRegistrationToken)),
};

#[derive(Debug)]
enum TokenOption {
    Lightweight,
    KeepRefreshToken,
    KeepRegistrationToken,
}

impl Executor for TokenOption {
    fn on_event(&self, cx: &Context<'_>, effects: &mut Effects) -> Verdict {
        match (self, cx.event) {
            (
                Self::Lightweight,
                Event::CodeGrant
                | Event::Refresh
                | Event::PasswordGrant
                | Event::ClientCredentialsGrant
                | Event::BackchannelGrant
                | Event::DeviceGrant,
            ) => effects.lightweight_access_token = true,
            (Self::KeepRefreshToken, Event::RefreshResponse) => effects.omit_refresh_token = true,
            (Self::KeepRegistrationToken, Event::Update(_)) => effects.keep_registration_token = true,
            _ => {}
        }
        Ok(())
    }
}
