//! A form names its step, and a node that expects another answers "Page has expired". For a rolling upgrade, the same
//! realm and user must therefore get the same steps and fields as in the last release.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use keyraft_harness::{Agent, Person, code_now};
use serde_json::json;

use super::List;
use crate::{
    keyraft,
    support::shop::{Shop, parameter},
};

/// Signs in, and describes each form by its endpoint, its authenticator or action, and its fields.
async fn steps(shop: &Shop<'_>, person: &Person, parameters: &[(&str, &str)]) -> Result<String> {
    let server = shop.realm.keyraft();
    let executions = server.read(&shop.realm.path("/authentication/flows/browser/executions")).await?;
    let mut agent = Agent::new(server);
    let mut steps = Vec::new();
    let mut page = agent.open(&shop.authorize(parameters)?).await?;
    for _ in 0..8 {
        if page.status == 0 {
            return parameter(&page.url, "code").map(|_| steps.join(" > "));
        }
        let mut form = page.form()?;
        form.fields.retain(|(name, _)| !name.starts_with("cancel"));
        let id = parameter(&form.action, "execution").unwrap_or_default();
        let execution = executions.as_array().into_iter().flatten().find(|execution| execution["id"] == id);
        let step = execution.and_then(|execution| execution["providerId"].as_str()).unwrap_or(&id);
        let endpoint = form.action.path().rsplit('/').next().unwrap_or_default();
        let mut fields: Vec<_> = form.fields.iter().map(|(name, _)| name.as_str()).collect();
        fields.sort_unstable();
        steps.push(format!("{endpoint}/{step}({})", fields.join(" ")));
        form.fill("username", &person.name);
        form.fill("otp", &code_now(&person.otp_secret));
        for name in ["password", "password-new", "password-confirm"] {
            form.fill(name, &person.password);
        }
        page = agent.send(&form).await?;
    }
    bail!("the login does not end: {steps:?}")
}

#[tokio::test]
async fn released_logins_keep_their_steps() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut current = BTreeSet::new();
    for (kind, settings) in [
        ("plain", json!({})),
        ("organization", json!({ "organizationsEnabled": true })),
        (
            "passkeys",
            json!({ "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true }),
        ),
    ] {
        let realm = keyraft.realm(kind, settings).await?;
        if kind == "organization" {
            realm
                .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "acme.example" }] }))
                .await?;
        }
        let shop = Shop::open_with(&realm, "shop", json!({ "consentRequired": true })).await?;
        let actions = json!({ "requiredActions": ["UPDATE_PASSWORD", "UPDATE_PROFILE"] });
        for (person, parameters) in [
            (realm.person("password").await?, vec![]),
            (realm.person_with_otp("otp").await?, vec![("kc_action", "UPDATE_PASSWORD")]),
            (realm.person_with("actions", actions).await?, vec![("login_hint", "actions")]),
        ] {
            let steps = steps(&shop, &person, &parameters).await?;
            current.insert(format!("{kind}, {}: {steps}", person.name));
        }
    }
    let checked = List::read("login-steps.txt")?.require_all_in(&current);
    checked.map_err(|error| error.context(format!("the steps are now {current:#?}")))
}
