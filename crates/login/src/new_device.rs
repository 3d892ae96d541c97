//! Recognizes the browsers in which a user has signed in, for the email about a new one.
//!
//! The cookie proves nothing and grants nothing: it only spares the email. It is keyed, so that a stolen password is not
//! enough to forge it.

use keyraft_crypto::{digest, encoding, seal::KeyPurpose};
use keyraft_model::{DurationMs, HasSettings as _, User, realm_attribute::NEW_DEVICE_EMAIL};
use keyraft_web::{
    cookies::{Cookie, CookieLifetime, SameSite},
    device,
};

use crate::{auth_context::AuthContext, auth_session::FlowBinding};

/// The cookie with a mark for each user of this browser, the latest first.
const KNOWN: Cookie =
    Cookie { name: "keyraft-known-device", scripts: false, same_site: SameSite::None, keycloak: false };

/// The longest lifetime that browsers allow. Each sign-in renews it.
const LIFETIME: DurationMs = DurationMs::from_secs(400 * 86_400);

/// The most users that a browser remembers.
const MAX_USERS: usize = 10;

impl AuthContext {
    /// Marks this browser for a user who has just started a session, and reports it to them if it is new.
    pub(crate) fn note_device(&mut self, user: &User) {
        let realm = &self.browser.realm;
        if !realm.setting(NEW_DEVICE_EMAIL) {
            return;
        }
        let keys = self.core().keys.derive(KeyPurpose::KnownDevice, realm.id.as_str());
        let own = encoding::hex(&keys.keyed_hash(user.id.as_str().as_bytes())[..12]);
        let held = self.browser.cookies.get(KNOWN).unwrap_or_default().split('.');
        let (same, others): (Vec<_>, Vec<_>) =
            held.partition(|mark| digest::constant_time_eq(mark.as_bytes(), own.as_bytes()));
        if same.is_empty() && self.auth_session.binding != FlowBinding::Registration {
            let origin = &self.browser.origin;
            self.core().events.report_new_device(
                &realm.id,
                &user.id,
                origin.client_ip.to_string(),
                device::browser_name(origin.user_agent.as_ref()),
                &origin.issuer(&realm.settings),
            );
        }
        let is_mark =
            |mark: &&str| mark.len() == own.len() && mark.bytes().all(|byte| byte.is_ascii_hexdigit());
        let marks = std::iter::once(own.as_str()).chain(others.into_iter().filter(is_mark));
        let marks = marks.take(MAX_USERS).collect::<Vec<_>>().join(".");
        self.browser.cookies.set(KNOWN, &marks, CookieLifetime::For(LIFETIME));
    }
}
