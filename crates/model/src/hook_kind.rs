//! The kinds of HTTP hooks.

use crate::names::named_enum;

named_enum! {
    /// The purpose of a hook. It receives no call of another kind, so a mapper cannot make it send an SMS.
    HookKind {
        Claims = "claims",
        Login = "login",
        UserStore = "user-store",
        Sms = "sms",
    }
}
