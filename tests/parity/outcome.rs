//! Reduces the end of a chain of redirects to its outcome, for exchanges with `"follow": true`.
//!
//! The steps between a server's own pages, and their markup, are its own business. The recording keeps the status and
//! either the URL at which the browser leaves the server, or the thing that the page asks for.

use serde_json::{Value, json};

use crate::http::parameters;
use crate::responses::Read;

/// The fields that tell one page of a login from another. The first one that a page has names it.
pub(crate) const FIELDS: [&str; 7] =
    ["firstName", "submitAction", "kc.org", "password-new", "otp", "password", "username"];
/// The parameters whose values are new in every run.
const RANDOM: [&str; 5] = ["code", "session_state", "state", "nonce", "code_challenge"];

/// Returns the response without headers, and with its outcome as the body.
pub(crate) fn of(read: Read) -> Read {
    let body = if let Some(location) = read.header("location") {
        let value = |(name, value): (String, String)| {
            let value = if RANDOM.contains(&name.as_str()) { "*".to_owned() } else { value };
            (name, Value::String(value))
        };
        let parameters: serde_json::Map<_, _> = parameters(location).into_iter().map(value).collect();
        json!({ "leaves": location.split('?').next(), "parameters": parameters })
    } else if let Some(forms) = read.body["page"]["forms"].as_array() {
        let fields: Vec<_> = forms.iter().filter_map(|form| form["fields"].as_array()).flatten().collect();
        json!({ "asks": FIELDS.into_iter().find(|name| fields.iter().any(|field| field["name"] == *name)) })
    } else {
        read.body
    };
    Read { status: read.status, headers: Vec::new(), cookies: Vec::new(), body }
}
