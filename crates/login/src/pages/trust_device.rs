//! The page of `keyraft-trust-device`.

use askama::Template;
use keyraft_web::{Frame, Messages};

/// Asks whether this browser may skip the second factor.
#[derive(Debug, Template)]
#[template(path = "login/trust_device.html")]
pub struct TrustDevicePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The URL that the form is posted to.
    pub action: &'a str,
    /// The number of days for which it would be trusted.
    pub days: &'a str,
}
