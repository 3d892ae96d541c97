//! `secure-session`: against CSRF, an OpenID Connect request needs `nonce` and a plain OAuth request needs `state`.

use super::{Executor, Row};
use crate::client_policies::{
    PolicyContext, PolicyEffects, PolicyEvent, PolicyViolation, violation::Verdict,
};

pub(super) const PROVIDER: Row = Row::with("secure-session", |_| Ok(Box::new(SecureSession)))
    .help("Requires the nonce or state parameter.");

#[derive(Debug)]
struct SecureSession;

impl Executor for SecureSession {
    fn on_event(&self, cx: &PolicyContext<'_>, _: &mut PolicyEffects) -> Verdict {
        let PolicyEvent::Authorization(request) = cx.event else { return Ok(()) };
        let is_openid = cx.scope.unwrap_or_default().split_whitespace().any(|word| word == "openid");
        let name = if is_openid { "nonce" } else { "state" };
        match request.effective.get(name) {
            Some(_) => Ok(()),
            None => Err(PolicyViolation::request(format!("Missing parameter: {name}"))),
        }
    }
}
