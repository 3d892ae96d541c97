//! Validates a realm's representation without a database, for `keyraft apply`.
//!
//! A preview runs the checks of an import. It then tells whether the admin API, which is stricter than an import in a
//! few places, would accept a request for that realm.

use keyraft_crypto::{Secret, password::Hasher};
use keyraft_model::{Rest, UnixMs, User, component::KEY_PROVIDER};
use serde_json::{Value, json};

use super::{Progress, Report};
use crate::{
    Error, RealmView, brokers, clients, contents,
    realm_data::Representation,
    overlay::{invalid, objects, text},
    passwords,
    policies::password::PasswordPolicy,
};

/// The realm that an import would make of a representation, without its RSA keys and clear-text passwords.
pub struct Preview {
    /// The report that the import would print.
    pub report: Report,
    pub(crate) view: RealmView,
}

impl Preview {
    /// Builds the realm in memory. Clear-text passwords are left to [`check_passwords`].
    ///
    /// # Errors
    /// [`Error::Invalid`] with the JSON path of a value that an import refuses.
    pub async fn of(hasher: &Hasher, mut given: Representation, now: UnixMs) -> Result<Self, Error> {
        skip_costly_parts(&mut given);
        let (image, report) = Box::pin(super::image(hasher, given, now, &Progress::default())).await?;
        Ok(Self { report, view: RealmView::of(image.parts) })
    }

    /// Checks a complete client, except for its flow overrides.
    ///
    /// # Errors
    /// [`Error::Invalid`] with the admin API's message.
    pub fn check_client(&self, body: &Rest) -> Result<(), Error> {
        let mut body = body.clone();
        body.shift_remove("authenticationFlowBindingOverrides");
        let input = <clients::ClientInput as crate::input::Input>::from_object(body)?;
        clients::check(&clients::preview(&self.view, None, &input)?)
    }

    /// Checks a complete identity provider, except for its flows.
    ///
    /// # Errors
    /// [`Error::Invalid`] with the admin API's message.
    pub fn check_identity_provider(&self, body: &Rest) -> Result<(), Error> {
        let mut body = body.clone();
        body.retain(|name, _| !name.ends_with("FlowAlias"));
        brokers::imported(&self.view, body).map(drop)
    }
}

/// Checks the clear-text passwords of a user's representation. A blacklist is skipped, because it is a file on the server.
///
/// # Errors
/// [`Error::Invalid`] with the key of the violated policy.
pub async fn check_passwords(policy: &str, given: &Rest) -> Result<(), Error> {
    let rules: Vec<&str> = policy.split(" and ").filter(|rule| !rule.contains("passwordBlacklist")).collect();
    let policy = PasswordPolicy::of(Some(&rules.join(" and ")));
    let user = User {
        username: text(given, "username").unwrap_or_default().to_lowercase(),
        email: text(given, "email").map(str::to_lowercase),
        ..User::default()
    };
    let passwords = objects(given, "credentials").filter_map(|credential| text(credential, "value"));
    for password in passwords.filter(|password| !password.is_empty()) {
        passwords::check_new(&policy, &user, &Secret::new(password)).await.map_err(|violation| {
            invalid("credentials", format!("the realm's password policy refuses it ({})", violation.key))
        })?;
    }
    Ok(())
}

/// Removes the reasons to hash a password or to generate the default RSA keys.
fn skip_costly_parts(given: &mut Representation) {
    let users = given.get_mut("users").and_then(Value::as_array_mut).into_iter().flatten();
    for credentials in users.filter_map(|user| user.get_mut("credentials")?.as_array_mut()) {
        credentials.retain(|credential| credential["value"].as_str().is_none_or(str::is_empty));
    }
    if contents::lacks_keys(given)
        && !given.contains_key("privateKey")
        && let Value::Object(components) = given.entry("components").or_insert_with(|| json!({}))
    {
        components.insert(KEY_PROVIDER.into(), json!([{"name": "hmac", "providerId": "hmac-generated"}]));
    }
}
