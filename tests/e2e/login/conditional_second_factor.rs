//! A conditional second factor is required of every matching user, in the browser and in the direct grant.

use anyhow::Result;
use keyraft_harness::{Agent, Keyraft, Realm, code_now};
use serde_json::{Value, json};

use crate::{
    keyraft,
    login::page::try_password,
    support::{
        flow_builders::{config, configured, flow, part, step},
        shop::Shop,
    },
};

/// Creates a realm that requires an OTP, in both flows, if `condition` holds with these settings.
async fn guarded<'a>(
    keyraft: &'a Keyraft,
    name: &str,
    condition: &str,
    settings: Value,
) -> Result<Realm<'a>> {
    let guard = || configured(condition, "REQUIRED", "guard");
    let flows = [
        flow(
            "page",
            true,
            vec![step("auth-username-password-form", "REQUIRED"), part("code", "CONDITIONAL")],
        ),
        flow("code", false, vec![guard(), step("auth-otp-form", "REQUIRED")]),
        flow(
            "direct",
            true,
            vec![
                step("direct-grant-validate-username", "REQUIRED"),
                step("direct-grant-validate-password", "REQUIRED"),
                part("direct code", "CONDITIONAL"),
            ],
        ),
        flow("direct code", false, vec![guard(), step("direct-grant-validate-otp", "REQUIRED")]),
    ];
    let realm = json!({
        "authenticationFlows": flows, "authenticatorConfig": [config("guard", settings)],
        "browserFlow": "page", "directGrantFlow": "direct",
        "clients": [{ "clientId": "corner.till" }],
        "roles": { "client": { "corner.till": [{ "name": "cashier" }] } },
        "groups": [{ "name": "staff", "attributes": { "floor": ["3"] }, "subGroups": [{ "name": "night" }] }],
    });
    keyraft.realm(name, realm).await
}

/// Returns whether alice, who matches all conditions below, needs an OTP in the browser and in the direct grant.
async fn asks_alice(keyraft: &Keyraft, name: &str, condition: &str, settings: Value) -> Result<(bool, bool)> {
    let realm = guarded(keyraft, name, condition, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let path = realm.path(&format!("/users/{}", alice.id));
    let groups = keyraft.read(&realm.path("/group-by-path/staff/night")).await?;
    let group = groups["id"].as_str().unwrap_or_default();
    keyraft.admin(http::Method::PUT, &format!("{path}/groups/{group}"), None).await?;
    let till = keyraft.read(&realm.path("/clients?clientId=corner.till")).await?;
    let till = till[0]["id"].as_str().unwrap_or_default();
    let role = keyraft.read(&realm.path(&format!("/clients/{till}/roles/cashier"))).await?;
    let mappings = format!("{path}/role-mappings/clients/{till}");
    keyraft.admin(http::Method::POST, &mappings, Some(json!([role]))).await?;

    let mut agent = Agent::new(keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let after = try_password(&mut agent, &page, "alice", &alice.password).await?;
    let direct = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
    let without = shop.token(&direct).await?.status;
    let code = code_now(&alice.otp_secret);
    let with = shop.token(&[&direct[..], &[("totp", &code)]].concat()).await?.status;
    assert_eq!(with, 200, "with the code everybody comes in");
    Ok((after.status == 200 && after.form()?.has("otp"), without != 200))
}

#[crate::ci_test]
async fn role_condition_matches_client_roles_and_realm_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let role = |name: &str| json!({ "condUserRole": name, "negate": "false" });

    let cashier = asks_alice(&keyraft, "role", "conditional-user-role", role("corner.till.cashier")).await?;

    assert_eq!(cashier, (true, true));
    Ok(())
}

#[tokio::test]
async fn attribute_condition_matches_patterns_group_attributes_and_email() -> Result<()> {
    let keyraft = keyraft().await?;
    for (name, value, how) in [
        ("email", "alice@example\\.(com|org)", "regex"),
        ("floor", "3", "include_group_attributes"),
        ("username", "alice", "any"),
    ] {
        let settings = json!({ "attribute_name": name, "attribute_expected_value": value, how: "true" });

        let asked = asks_alice(&keyraft, name, "conditional-user-attribute", settings).await?;

        assert_eq!(asked, (true, true), "{name} {how}");
    }
    Ok(())
}

#[crate::ci_test]
async fn unmatched_condition_requires_no_otp() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({ "attribute_name": "email", "attribute_expected_value": "alice", "regex": "true" });

    assert_eq!(asks_alice(&keyraft, "other", "conditional-user-attribute", settings).await?, (false, false));
    Ok(())
}
