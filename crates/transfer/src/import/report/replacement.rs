//! Names the hook that can take the place of an unknown provider.

pub(super) const ACTION: &str = "a login hook (keyraft-login-hook) can refuse the users whom it would stop";
pub(super) const USER_STORAGE: &str = "a user store hook (keyraft-user-store) can replace it";

/// The replacement of a step in a flow of the type `flow_type`. Client authentication has none.
pub(super) fn of_step(id: &str, flow_type: &str) -> Option<&'static str> {
    let is_sms = ["sms", "mobile-number", "phone"].iter().any(|word| id.to_lowercase().contains(word));
    match flow_type {
        "client-flow" => None,
        "form-flow" => Some("a registration hook (keyraft-registration-hook) can make its checks"),
        _ if is_sms => Some(
            "keyraft-sms-code with an SMS hook can replace it, but convert its users' numbers first, or they lose \
             their second factor",
        ),
        _ => Some("a login hook (keyraft-login-hook) can replace it if it only allows or denies"),
    }
}

pub(super) fn of_listener(id: &str) -> &'static str {
    match id {
        "ext-event-webhook" => "its endpoints are in no export, so add each as a webhook",
        "metrics-listener" => "Keyraft has metrics of its own",
        _ => "a webhook can replace it",
    }
}
