//! Custom authentication flows through the server: what the interpreter's own tests cannot see.

mod browser;
mod conditional_otp;
mod email_code;
mod email_link;
mod email_step_up;
mod extensions;
mod hooks;
mod limits;
mod mailpit;
mod membership;
#[path = "../../fixtures/flow_notation.rs"]
mod notation;
mod recaptcha;
pub(crate) mod recovery_codes;
mod registration;
mod reset;
mod scripts;
mod sms;
mod trusted_devices;
mod user_store;

use anyhow::{Result, ensure};
use keyraft_harness::{Agent, Answer, Keyraft, Person, Realm, code_now};
use serde_json::{Map, Value, json};

use crate::support::shop::{Shop, claims, parameter};

const STEP_UP: &str = "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }";

/// A realm with these flows, each as its binding (such as `browserFlow`) and its tree, and further settings.
pub(crate) async fn realm_with<'a>(
    keyraft: &'a Keyraft,
    bound: &[(&str, &str)],
    mut settings: Value,
) -> Result<Realm<'a>> {
    let mut flows = Vec::new();
    let mut configs = Vec::new();
    for (binding, tree) in bound {
        let alias = |name: &str| format!("{binding}-{name}");
        for flow in notation::parse(tree) {
            let mut executions = Vec::new();
            for (priority, step) in flow.executions.into_iter().enumerate() {
                let config = (!step.config.is_empty()).then(|| alias(&step.id));
                executions.push(json!({
                    "authenticator": step.provider, "requirement": step.requirement, "priority": priority,
                    "authenticatorFlow": step.flow.is_some(), "flowAlias": step.flow.as_deref().map(alias),
                    "authenticatorConfig": config,
                }));
                let values: Map<_, _> =
                    step.config.into_iter().map(|(key, value)| (key, value.into())).collect();
                configs.extend(config.map(|alias| json!({ "alias": alias, "config": values })));
            }
            flows.push(json!({
                "alias": alias(&flow.alias), "topLevel": flow.alias == "top", "builtIn": false,
                "providerId": if flow.is_form { "form-flow" } else { "basic-flow" },
                "authenticationExecutions": executions,
            }));
        }
        settings[binding] = alias("top").into();
    }
    if !flows.is_empty() {
        (settings["authenticationFlows"], settings["authenticatorConfig"]) = (flows.into(), configs.into());
    }
    settings["otpPolicyCodeReusable"] = true.into();
    keyraft.realm("flows", settings).await
}

/// Fills the fields that the page's first form has, and sends it.
pub(crate) async fn submit(agent: &mut Agent, page: &Answer, values: &[(&str, &str)]) -> Result<Answer> {
    let mut form = page.form()?;
    for (name, value) in values {
        form.fill(name, value);
    }
    form.fields.retain(|(name, _)| name != "cancel-aia");
    agent.send(&form).await
}

/// Answers username, password and OTP pages as `person`, and returns the first response that is none of these.
pub(crate) async fn answer_all(agent: &mut Agent, mut page: Answer, person: &Person) -> Result<Answer> {
    for _ in 0..5 {
        if page.status != 200 || !page.form().is_ok_and(|form| form.has("login")) {
            break;
        }
        let otp =
            if person.otp_secret.is_empty() { "000000".to_owned() } else { code_now(&person.otp_secret) };
        page = submit(
            agent,
            &page,
            &[("username", &person.name), ("password", &person.password), ("otp", &otp)],
        )
        .await?;
    }
    Ok(page)
}

/// Signs in with a new browser.
pub(crate) async fn sign_in(
    realm: &Realm<'_>,
    shop: &Shop<'_>,
    person: &Person,
    more: &[(&str, &str)],
) -> Result<Answer> {
    let mut agent = Agent::new(realm.keyraft());
    let page = agent.open(&shop.authorize(more)?).await?;
    answer_all(&mut agent, page, person).await
}

pub(crate) fn has_code(answer: &Answer) -> bool {
    answer.status == 0 && parameter(&answer.url, "code").is_ok()
}

/// The `acr` of the login that ended with this response.
async fn acr(shop: &Shop<'_>, back: &Answer) -> Result<Value> {
    ensure!(has_code(back), "no code: {} {} {}", back.status, back.url, back.body);
    let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
    Ok(claims(tokens.text("id_token")?)?["acr"].clone())
}

#[track_caller]
pub(crate) fn assert_page(answer: &Answer, status: u16, text: &str) {
    assert!(
        answer.status == status && answer.body.contains(text),
        "{} {} {}",
        answer.status,
        answer.url,
        answer.body
    );
}
