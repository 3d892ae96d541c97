//! `${NAME}` that stayed: nobody replaced it, so it will be taken to the letter.
//!
//! In an address that is a client which does not work; in a secret it is one that everybody can read in the file.

use keyraft_model::{AuthenticatorConfig, Client, Component};
use serde_json::Value;

use super::{
    files::{LITERALLY, is_variable},
    shape::wrong,
};
use crate::{Error, image::Representation};

/// Members that hold a secret wherever they stand.
const SECRETS: [&str; 6] =
    ["secret", "clientSecret", "password", "authTokenClientSecret", "secretData", "registrationAccessToken"];

/// One step on the way to a text.
enum Step<'a> {
    Member(&'a str),
    Item(usize),
}

/// Refuses a file in which a placeholder would become somebody's secret.
///
/// # Errors
/// [`Error::Invalid`] with the path, and what to set.
pub(super) fn refuse_secrets(given: &Value) -> Result<(), Error> {
    let mut refused = Ok(());
    visit(given, &mut Vec::new(), &mut |way, text| {
        if let (true, Some(name)) = (refused.is_ok() && is_secret(way), placeholder(text)) {
            let rule = format!(
                "holds the placeholder ${{{name}}}, which would itself become the secret: set the variable {name} \
                 and list it in KEYRAFT_IMPORT_VARIABLES, or write the secret; {LITERALLY}"
            );
            refused = Err(wrong(&path(way), &rule));
        }
    });
    refused
}

/// Placeholders of variables that stayed in a realm, each with its path. Message keys such as `${client_account}`
/// are none.
pub(super) fn remaining(given: &Representation) -> Vec<String> {
    let mut found = Vec::new();
    for (name, value) in given {
        visit(value, &mut vec![Step::Member(name)], &mut |way, text| {
            if let Some(name) = placeholder(text).filter(|name| is_variable(name)) {
                found.push(format!("{}: ${{{name}}}", path(way)));
            }
        });
    }
    found
}

/// Each `${NAME:default}` of a file, as its path and the variable's name.
pub(super) fn with_defaults(given: &Value) -> Vec<(String, String)> {
    let mut found = Vec::new();
    visit(given, &mut Vec::new(), &mut |way, text| {
        let named = text.split("${").skip(1).filter_map(|rest| rest.split_once(':'));
        for (name, _) in named.filter(|(name, _)| is_variable(name) && text.contains('}')) {
            found.push((path(way), name.strip_prefix("env.").unwrap_or(name).to_owned()));
        }
    });
    found
}

fn visit<'a>(value: &'a Value, way: &mut Vec<Step<'a>>, seen: &mut dyn FnMut(&[Step<'a>], &'a str)) {
    match value {
        Value::String(text) if text.contains("${") => seen(way, text),
        Value::Array(items) => {
            for (place, item) in items.iter().enumerate() {
                way.push(Step::Item(place));
                visit(item, way, seen);
                way.pop();
            }
        }
        Value::Object(members) => {
            for (name, value) in members {
                way.push(Step::Member(name));
                visit(value, way, seen);
                way.pop();
            }
        }
        _ => {}
    }
}

/// The first `${…}` of a text that could be a variable's name.
fn placeholder(text: &str) -> Option<&str> {
    text.split("${").skip(1).find_map(|rest| {
        let name = rest.split_once('}')?.0.split(':').next()?;
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-');
        (!name.is_empty() && name.bytes().all(is_name)).then(|| name.strip_prefix("env.").unwrap_or(name))
    })
}

fn is_secret(way: &[Step<'_>]) -> bool {
    let mut names = way.iter().rev().filter_map(|step| match step {
        Step::Member(name) => Some(*name),
        Step::Item(_) => None,
    });
    let name = names.next().unwrap_or_default();
    SECRETS.contains(&name)
        || Component::is_secret_member(name)
        || AuthenticatorConfig::is_secret_member(name)
        || Client::is_secret_attribute(name)
        || name == "value" && names.next() == Some("credentials")
}

fn path(way: &[Step<'_>]) -> String {
    way.iter().fold("$".to_owned(), |path, step| match step {
        Step::Member(name) => format!("{path}.{name}"),
        Step::Item(place) => format!("{path}[{place}]"),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_placeholder_never_becomes_a_secret() {
        for (given, place) in [
            (json!({"clients": [{"secret": "${CLIENT_SECRET}"}]}), "$.clients[0].secret"),
            (json!({"clients": [{"secret": "${till.secret:changeme}"}]}), "$.clients[0].secret"),
            (json!({"smtpServer": {"password": "x${env.mail-pass}"}}), "$.smtpServer.password"),
            (json!({"users": [{"credentials": [{"value": "${PW}"}]}]}), "$.users[0].credentials[0].value"),
            (
                json!({"identityProviders": [{"config": {"clientSecret": "${vault.x}"}}]}),
                "$.identityProviders[0].config.clientSecret",
            ),
        ] {
            let refused = refuse_secrets(&given);
            assert!(matches!(&refused, Err(Error::Invalid { field, .. }) if field == place), "{refused:?}");
        }
        assert!(refuse_secrets(&json!({"clients": [{"secret": "a$b{c}", "name": "${client_x}"}]})).is_ok());
    }

    #[test]
    fn what_stayed_is_listed_by_path() {
        let given = json!({"clients": [{"name": "${client_account}", "rootUrl": "https://${APP_HOST}/"}]});

        let found = remaining(given.as_object().expect("an object"));

        assert_eq!(found, ["$.clients[0].rootUrl: ${APP_HOST}"]);
    }
}
