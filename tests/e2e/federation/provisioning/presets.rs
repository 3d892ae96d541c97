//! Provisioning keeps to each vendor's rules, and leaves alone what belongs to the application.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Keyraft, Realm, eventually, provider::overridden, ready_if};
use serde_json::{Value, json};

use super::{
    TARGET,
    vendor::{Vendor, VendorServer},
};
use crate::keyraft;

/// A realm whose client `app` provisions a vendor's server.
pub(super) struct Customer<'a> {
    pub(super) realm: Realm<'a>,
    pub(super) server: VendorServer,
}

pub(super) fn person(name: &str) -> Value {
    json!({
        "id": name, "username": name, "enabled": true, "firstName": "First", "lastName": "Last",
        "email": format!("{name}@corp.test"), "emailVerified": true,
    })
}

impl<'a> Customer<'a> {
    pub(super) async fn new(keyraft: &'a Keyraft, vendor: Vendor, users: &[Value]) -> Result<Self> {
        let contents = json!({"clients": [{"id": "app", "clientId": "app"}], "groups": [{"id": "staff", "name": "staff"}], "users": users});
        Ok(Self {
            realm: keyraft.realm("customer", contents).await?,
            server: VendorServer::start(vendor).await?,
        })
    }

    fn settings(&self, more: &Value) -> Value {
        overridden(json!({"enabled": true, "url": self.server.url, "secret": "token"}), more)
    }

    pub(super) async fn enable(&self, more: Value) -> Result<()> {
        self.send(Method::PUT, TARGET, self.settings(&more)).await
    }

    pub(super) async fn send(&self, method: Method, path: &str, body: Value) -> Result<()> {
        self.realm.keyraft().admin(method, &self.realm.path(path), Some(body)).await.map(drop)
    }

    pub(super) async fn read(&self, below: &str) -> Result<Value> {
        self.realm.keyraft().read(&self.realm.path(&format!("{TARGET}{below}"))).await
    }

    /// Returns the error of "Test connection", or an empty text.
    async fn test(&self, more: Value) -> Result<String> {
        let keyraft = self.realm.keyraft();
        let request =
            keyraft.http().post(format!("{}{}", keyraft.url(), self.realm.path(&format!("{TARGET}/test"))));
        let response = request.bearer_auth(keyraft.token().await?).json(&self.settings(&more)).send().await?;
        let attempt: Value = response.error_for_status()?.json().await?;
        Ok(attempt["error"].as_str().unwrap_or_default().to_owned())
    }

    /// Waits until nothing is pending, and the server has these contents.
    pub(super) async fn settles_at(&self, expected: &str) -> Result<()> {
        eventually(async || {
            let is_idle = self.read("/reconciliation").await?["running"] == false
                && self.read("/messages/count").await?["pending"] == 0;
            let found = self.server.contents();
            let violations = self.server.account().violations.clone();
            anyhow::ensure!(violations.is_empty(), "{violations:?}");
            ready_if!(is_idle && found == expected, "the application has {found:?}, not {expected:?}")
        })
        .await
    }

    fn user(&self, id: &str) -> Value {
        self.server.account().users.iter().find(|user| user["externalId"] == id).cloned().unwrap_or_default()
    }
}

async fn follows_a_life_cycle(vendor: Vendor, settings: Value, domain: &str) -> Result<()> {
    let keyraft = keyraft().await?;
    let phones = [r#"{"value":"1","display":"desk"}"#, r#"{"value":"2","primary":true}"#];
    let attributes = json!({
        "keyraft.scim.phoneNumbers": phones, "keyraft.scim.ims": [r#"{"value":"ann"}"#],
        "keyraft.scim.userType": ["Employee"], "keyraft.scim.department": ["Sales"],
    });
    let staff = json!({"groups": ["/staff"], "attributes": attributes});
    let it =
        Customer::new(&keyraft, vendor, &["ann", "bob"].map(|name| overridden(person(name), &staff))).await?;
    let mut settings = overridden(json!({"groups": true}), &settings);
    if settings["tokenClientId"].is_string() {
        (settings["tokenUrl"], settings["secret"]) =
            (format!("{}/token", it.server.url).into(), "secret".into());
    }
    let named = |contents: &str| contents.replace('@', domain);
    assert_eq!(it.test(settings.clone()).await?, "");
    it.enable(settings).await?;
    it.settles_at(&named("ann@ bob@ staff=ann@,bob@")).await?;
    let role = json!([{"value": "enterprise_owner"}]);
    for user in &mut it.server.account().users {
        user["roles"] = role.clone();
    }

    it.send(Method::PUT, "/users/ann", json!({"lastName": "Lee"})).await?;
    it.send(Method::PUT, "/users/bob", json!({"enabled": false})).await?;
    it.send(Method::PUT, "/groups/staff", json!({"name": "crew"})).await?;
    it.settles_at(&named("ann@ (bob@) crew=ann@")).await?;
    let ann = it.user("ann");
    assert_eq!((&ann["displayName"], &ann["roles"]), (&json!("First Lee"), &role));

    it.send(Method::PUT, "/users/bob", json!({"enabled": true, "firstName": ""})).await?;
    it.send(Method::DELETE, "/users/ann/groups/staff", json!({})).await?;
    it.settles_at(&named("ann@ bob@ crew=bob@")).await?;
    assert_eq!(it.user("bob")["roles"], role);
    Ok(())
}

#[crate::ci_test]
async fn provisioning_keeps_to_the_standard() -> Result<()> {
    follows_a_life_cycle(Vendor::Standard, json!({"userName": "email"}), "@corp.test").await
}

#[tokio::test]
async fn provisioning_keeps_to_the_rules_of_aws() -> Result<()> {
    follows_a_life_cycle(Vendor::Aws, json!({"preset": "aws"}), "").await
}

#[crate::ci_test]
async fn provisioning_keeps_to_the_rules_of_databricks() -> Result<()> {
    follows_a_life_cycle(
        Vendor::Databricks,
        json!({"preset": "databricks", "tokenClientId": "app"}),
        "@corp.test",
    )
    .await
}

#[crate::ci_test]
async fn provisioning_keeps_to_the_rules_of_github() -> Result<()> {
    follows_a_life_cycle(Vendor::GitHub, json!({"preset": "github"}), "").await
}

#[crate::ci_test]
async fn provisioning_keeps_to_the_rules_of_grafana() -> Result<()> {
    follows_a_life_cycle(Vendor::Grafana, json!({"preset": "grafana"}), "").await
}

#[crate::ci_test]
async fn provisioning_keeps_to_the_rules_of_zoom() -> Result<()> {
    let settings = json!({"preset": "zoom", "tokenClientId": "app", "tokenAccountId": "acme"});
    follows_a_life_cycle(Vendor::Zoom, settings, "@corp.test").await
}

#[crate::ci_test]
async fn provisioning_takes_over_no_account_through_an_unverified_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let eve = overridden(person("eve"), &json!({"email": "ceo@corp.test", "emailVerified": false}));
    let it = Customer::new(&keyraft, Vendor::Grafana, &[eve]).await?;
    let ceo = json!({"id": "1", "userName": "ceo", "active": true, "emails": [{"value": "ceo@corp.test"}]});
    it.server.account().users.push(ceo);

    for settings in [json!({"preset": "grafana"}), json!({"userName": "email"}), json!({})] {
        it.enable(overridden(json!({"preset": "", "userName": ""}), &settings)).await?;
        let expected = if settings == json!({}) { "is required" } else { "is not verified" };
        eventually(async || {
            let messages = it.read("/messages").await?;
            ready_if!(messages.to_string().contains(expected), "{messages}")
        })
        .await?;
        assert_eq!(it.server.contents(), "ceo");
    }
    Ok(())
}

#[crate::ci_test]
async fn provisioning_withholds_a_chosen_username_that_is_another_address() -> Result<()> {
    let keyraft = keyraft().await?;
    let eve = overridden(person("eve"), &json!({"username": "ceo@corp.test"}));
    let ann = overridden(person("ann"), &json!({"username": "ann@corp.test"}));
    let it = Customer::new(&keyraft, Vendor::Standard, &[ann, eve]).await?;
    assert_eq!(it.test(json!({})).await?, "");

    it.realm.change(json!({"registrationAllowed": true})).await?;

    assert!(it.test(json!({})).await?.starts_with("1 of 2 users cannot be created, such as ceo@corp.test"));
    assert_eq!(it.test(json!({"unverifiedEmails": true})).await?, "");
    Ok(())
}

#[crate::ci_test]
async fn provisioning_test_fails_when_a_creation_would() -> Result<()> {
    let keyraft = keyraft().await?;
    let bob = overridden(person("bob"), &json!({"lastName": null, "emailVerified": false}));
    let it = Customer::new(&keyraft, Vendor::Standard, &[person("ann"), bob]).await?;

    for (settings, expected) in [
        (json!({}), ""),
        (
            json!({"preset": "aws"}),
            "1 of 2 users cannot be created, such as bob: the application requires name.familyName, and the user has none",
        ),
        (json!({"preset": "github", "unverifiedEmails": true}), ""),
        (
            json!({"preset": "zoom", "userName": "username"}),
            "2 of 2 users cannot be created, such as ann: the application requires a userName that is an email address",
        ),
        (json!({"secret": "wrong"}), "the application refused the request"),
    ] {
        assert_eq!(it.test(settings).await?, expected);
    }
    it.server.account().required = vec!["userName", "title"];
    assert!(it.test(json!({})).await?.ends_with("the application requires title, which is not sent"));
    assert!(it.server.account().served.iter().all(|request| request.starts_with("GET")));
    for invalid in
        [json!({"preset": "other"}), json!({"userName": "hidden"}), json!({"tokenAccountId": "acme"})]
    {
        assert!(it.enable(invalid.clone()).await.is_err(), "{invalid}");
    }
    Ok(())
}
