//! `deny-access-authenticator`: ends the login, inside an alternative too.

use keyraft_core::flows::providers::Config;

use crate::flow::Refusal;

pub(super) fn authenticate(config: Config<'_>) -> Refusal {
    Refusal::Denied(config.filled("denyErrorMessage").map(str::to_owned))
}
