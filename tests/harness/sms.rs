//! An SMS hook that keeps its messages.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use crate::{hooks::MockHook, realm::Realm};

/// The required action that verifies a number.
pub const ACTION: &str = "keyraft-configure-sms";
/// A number from the range that the United Kingdom reserves for fiction.
pub const NUMBER: &str = "+447700900123";

/// The receiver of a realm's codes.
pub struct Gateway {
    /// Its hook.
    pub hook: MockHook,
}

impl Gateway {
    /// Sets a realm up to send codes to British mobile numbers, without a cooldown.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn start(realm: &Realm<'_>) -> Result<Self> {
        let hook = MockHook::start().await?;
        hook.register(realm, "gateway", "sms").await?;
        let path = realm.path("/authentication/register-required-action");
        realm.keyraft().admin(Method::POST, &path, Some(json!({ "providerId": ACTION }))).await?;
        configure(realm, &[]).await?;
        Ok(Self { hook })
    }

    /// A field of the newest message.
    ///
    /// # Errors
    /// There is none.
    pub fn last(&self, field: &str) -> Result<String> {
        let call = self.hook.calls().pop().context("no SMS was sent")?;
        Ok(call["data"][field].as_str().context("no such field")?.to_owned())
    }
}

/// Stores the settings of [`Gateway::start`] with these changes, whose names omit `keyraft.sms.`.
///
/// # Errors
/// The server refuses.
pub async fn configure(realm: &Realm<'_>, changes: &[(&str, &str)]) -> Result<()> {
    let usual = [
        ("hook", "gateway"),
        ("allowedPrefixes", "+447"),
        ("defaultCountryCode", "+44"),
        ("resendCooldown", "0"),
    ];
    let config: Value =
        usual.iter().chain(changes).map(|(name, value)| (format!("keyraft.sms.{name}"), *value)).collect();
    let path = realm.path(&format!("/authentication/required-actions/{ACTION}/config"));
    realm.keyraft().admin(Method::PUT, &path, Some(json!({ "config": config }))).await.map(drop)
}

/// The settings of a realm whose browser flow requires these steps.
pub fn requiring(steps: &[&str]) -> Value {
    let step =
        |(priority, id)| json!({ "authenticator": id, "requirement": "REQUIRED", "priority": priority });
    let steps: Value = steps.iter().enumerate().map(step).collect();
    let flow = json!({ "alias": "sms", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    json!({ "authenticationFlows": [flow], "browserFlow": "sms" })
}

/// Gives a user a phone number, as an administrator.
///
/// # Errors
/// The server refuses.
pub async fn add_number(realm: &Realm<'_>, user: &str, number: &str) -> Result<()> {
    let path = realm.path(&format!("/users/{user}"));
    let data = json!({ "mobileNumber": number });
    let mut user = realm.keyraft().read(&path).await?;
    user["credentials"] =
        json!([{ "type": "keyraft-sms", "secretData": "{}", "credentialData": data.to_string() }]);
    realm.keyraft().admin(Method::PUT, &path, Some(user)).await.map(drop)
}
