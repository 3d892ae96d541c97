//! Groups that are created during the sign-in of their first member.

use anyhow::Result;
use keyraft_harness::{Person, ldap::OpenLdap};
use serde_json::{Value, json};

use super::{Lab, people};
use crate::{
    keyraft,
    support::shop::{Shop, claims},
};

/// A flow with these steps, which then denies the holders of the role `barred`.
fn flows(alias: &str, steps: &[&str]) -> [Value; 2] {
    let step = |name: &str, priority: usize| json!({"authenticator": name, "requirement": "REQUIRED", "priority": priority});
    let guard = format!("{alias} guard");
    let mut condition = step("conditional-user-role", 0);
    condition["authenticatorConfig"] = json!(alias);
    let mut all: Vec<Value> = steps.iter().enumerate().map(|(at, name)| step(name, at)).collect();
    all.push(
        json!({"authenticatorFlow": true, "flowAlias": guard, "requirement": "CONDITIONAL", "priority": 9}),
    );
    let denial = [condition, step("deny-access-authenticator", 1)];
    [
        json!({"alias": alias, "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": all}),
        json!({"alias": guard, "providerId": "basic-flow", "topLevel": false, "authenticationExecutions": denial}),
    ]
}

#[tokio::test]
async fn ldap_group_counts_in_the_flow_and_the_token_of_the_sign_in_that_creates_it() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 4)?;
    let mut teams = Vec::new();
    for (number, dn) in dns.iter().enumerate() {
        teams.push(ldap.group(&format!("team{number}"), &[dn])?);
    }
    ldap.group("staff", &[&teams[0], &teams[1]])?;
    ldap.group("leavers", &[&teams[2], &teams[3]])?;
    let direct = flows("api", &["direct-grant-validate-username", "direct-grant-validate-password"]);
    let all = [direct, flows("pages", &["auth-username-password-form"])].concat();
    let configs = ["api", "pages"].map(|alias| json!({"alias": alias, "config": {"condUserRole": "barred"}}));
    let settings = json!({
        "roles": {"realm": [{"name": "clerk"}, {"name": "barred"}]},
        "groups": [{"name": "staff", "realmRoles": ["clerk"]}, {"name": "leavers", "realmRoles": ["barred"]}],
        "authenticationFlows": all, "authenticatorConfig": configs, "directGrantFlow": "api", "browserFlow": "pages",
    });
    let realm = keyraft.realm("sync-first", settings).await?;
    let provider = realm.create("/components", ldap.provider(&json!({}))).await?;
    let lab = Lab { realm, provider };
    let settings =
        json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "true"});
    lab.mapper("group-ldap-mapper", settings).await?;
    let shop = Shop::open(&lab.realm, "shop").await?;
    let form = |name: &'static str| {
        [("grant_type", "password"), ("username", name), ("password", OpenLdap::PASSWORD)]
    };
    let person = |name: &str| Person {
        id: String::new(),
        name: name.to_owned(),
        password: OpenLdap::PASSWORD.to_owned(),
        otp_secret: String::new(),
    };

    for tokens in [shop.token(&form("u0")).await?, shop.sign_in(&person("u1")).await?] {
        let access = claims(tokens.text("access_token")?)?;
        assert!(access["realm_access"]["roles"].to_string().contains("clerk"), "{access}");
    }
    assert_eq!(shop.token(&form("u2")).await?.refusal(), (400, "invalid_grant"));
    assert!(shop.sign_in(&person("u3")).await.is_err(), "the condition was skipped");
    Ok(())
}
