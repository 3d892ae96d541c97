//! Decides which operations count as verified.
//!
//! A read counts if its response has content; an empty list, zero and `{}` do not.
//!
//! A write counts if a later response contains what was sent, if the same read differs before and after it with no
//! other write between, or if its email arrived. A few writes have their response as their only result.

use std::collections::BTreeSet;

use http::{Method, StatusCode};
use serde_json::Value;

use super::{Exchange, operations::Operations};

/// Fields that are sent but never returned, or returned masked.
const SECRET: [&str; 5] = ["credentials", "value", "temporary", "secret", "clientSecret"];

/// Operations whose only result is their response.
const ANSWERS: [&str; 12] = [
    "POST ~/client-description-converter",
    "POST ~/clients/{client-uuid}/authz/resource-server/permission/evaluate",
    "POST ~/clients/{client-uuid}/authz/resource-server/policy/evaluate",
    "POST ~/clients/{client-uuid}/certificates/{attr}/download",
    "POST ~/clients/{client-uuid}/certificates/{attr}/generate-and-download",
    "POST ~/clients/{client-uuid}/push-revocation",
    "POST ~/clients/{client-uuid}/registration-access-token",
    "POST ~/identity-provider/import-config",
    "POST ~/identity-provider/upload-certificate",
    "POST ~/partial-export",
    "POST ~/push-revocation",
    "POST ~/users/{user-id}/impersonation",
];

/// The names of the operations that `seen` shows to work.
pub(super) fn by<'a>(seen: &[Exchange], operations: &'a Operations) -> BTreeSet<&'a str> {
    let succeeded = seen.iter().enumerate().filter(|(_, exchange)| exchange.status.is_success());
    let shown = succeeded.filter_map(|(place, exchange)| {
        let path = exchange.target.split('?').next().unwrap_or_default();
        let name = operations.find(&exchange.method, path)?;
        let is_shown = if exchange.method == Method::GET || ANSWERS.contains(&name) {
            exchange.answer.as_ref().is_some_and(says_something)
        } else {
            exchange.mailed || is_read_back(exchange, &seen[place + 1..]) || changes_an_answer(seen, place)
        };
        is_shown.then_some(name)
    });
    shown.collect()
}

fn says_something(answer: &Value) -> bool {
    match answer {
        Value::Null | Value::Bool(false) => false,
        Value::Bool(true) => true,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => items.iter().any(says_something),
        Value::Object(members) => members.values().any(says_something),
    }
}

/// Whether a later response contains what was sent.
fn is_read_back(write: &Exchange, later: &[Exchange]) -> bool {
    let Some(sent) =
        write.sent.as_ref().filter(|sent| write.method != Method::DELETE && says_something(sent))
    else {
        return false;
    };
    let read = later.iter().filter(|one| one.method == Method::GET && one.status.is_success());
    read.filter_map(|one| one.answer.as_ref()).any(|answer| holds(answer, sent))
}

/// Whether `sent` is `answer` or somewhere in it.
fn holds(answer: &Value, sent: &Value) -> bool {
    covers(answer, sent)
        || match answer {
            Value::Array(items) => items.iter().any(|item| holds(item, sent)),
            Value::Object(members) => members.values().any(|member| holds(member, sent)),
            _ => false,
        }
}

/// Whether `answer` is a superset of `sent`.
fn covers(answer: &Value, sent: &Value) -> bool {
    match (answer, sent) {
        (Value::Object(answer), Value::Object(sent)) => {
            let sent = sent.iter().filter(|(_, value)| !value.is_null());
            sent.into_iter().all(|(name, value)| match answer.get(name) {
                Some(told) => covers(told, value) || SECRET.contains(&&**name),
                None => SECRET.contains(&&**name) || !says_something(value),
            })
        }
        (Value::Array(answer), Value::Array(sent)) => {
            sent.iter().all(|item| answer.iter().any(|told| covers(told, item)))
        }
        _ => answer == sent,
    }
}

/// Whether a read differs before and after the write at `place`, with no other write between.
fn changes_an_answer(seen: &[Exchange], place: usize) -> bool {
    let is_write = |one: &&Exchange| one.method != Method::GET && one.status.is_success();
    let before = seen[..place].iter().rev().take_while(|one| !is_write(one));
    let after: Vec<_> = seen[place + 1..].iter().take_while(|one| !is_write(one)).collect();
    let is_read = |one: &&Exchange| {
        one.method == Method::GET && (one.status.is_success() || one.status == StatusCode::NOT_FOUND)
    };
    before.filter(is_read).any(|old| {
        let again = after.iter().filter(|new| is_read(new) && new.target == old.target);
        again.into_iter().any(|new| (new.status, &new.answer) != (old.status, &old.answer))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn exchange(method: Method, path: &str, sent: Value, answer: Value) -> Exchange {
        let target = format!("/admin/realms/shop{path}");
        Exchange {
            method,
            target,
            sent: Some(sent),
            status: StatusCode::OK,
            answer: Some(answer),
            mailed: false,
        }
    }

    fn read(path: &str, answer: Value) -> Exchange {
        exchange(Method::GET, path, Value::Null, answer)
    }

    fn shown(seen: &[Exchange]) -> Vec<String> {
        let operation = |name: &str| json!({ "operationId": name });
        let operations = Operations::of(&json!({ "paths": {
            "/roles": { "get": operation("GET ~/roles"), "post": operation("POST ~/roles") },
            "/roles/{name}": { "delete": operation("DELETE ~/roles/{name}") },
            "/roles/all": { "delete": operation("DELETE ~/roles/all") },
        }}));
        by(seen, &operations).into_iter().map(str::to_owned).collect()
    }

    #[test]
    fn write_that_is_not_read_back_is_unverified() {
        let made = exchange(Method::POST, "/roles", json!({ "name": "clerk" }), Value::Null);
        assert!(shown(std::slice::from_ref(&made)).is_empty());
        assert!(shown(&[made.clone(), read("/roles", json!([]))]).is_empty());
        assert_eq!(shown(&[made.clone(), read("/roles", json!([{ "name": "boss" }]))]), ["GET ~/roles"]);
        let told = read("/roles", json!([{ "id": "1", "name": "clerk" }]));
        assert_eq!(shown(&[made, told]), ["GET ~/roles", "POST ~/roles"]);
    }

    #[test]
    fn deletion_is_verified_only_by_reads_directly_around_it() {
        let gone = |name: &str| exchange(Method::DELETE, &format!("/roles/{name}"), Value::Null, Value::Null);
        let before = read("/roles", json!([{ "name": "clerk" }]));
        let after = read("/roles", json!([]));
        assert_eq!(shown(&[after.clone(), gone("clerk"), after.clone()]), Vec::<String>::new());
        let seen = [before.clone(), gone("clerk"), after.clone()];
        assert_eq!(shown(&seen), ["DELETE ~/roles/{name}", "GET ~/roles"]);
        assert_eq!(shown(&[before, gone("clerk"), gone("all"), after]), ["GET ~/roles"]);
    }
}
