//! Flows with their warnings and bindings, required actions, and the password and OTP policies.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Form, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator, agent::Screen};
use crate::keyraft;

/// Presses the button with this accessible name, which submits the page's hidden form.
async fn press(console: &mut Console, screen: &Screen, label: &str) -> Result<Screen> {
    let action = screen.attributes(&format!("button[aria-label={label:?}]"), "formaction").pop();
    let action = screen.0.url.join(&action.with_context(|| format!("no button {label}"))?)?;
    let fields = screen.attributes("#post input", "name").into_iter();
    let form = Form { action, fields: fields.zip(screen.attributes("#post input", "value")).collect() };
    Screen::new(console.agent.send(&form).await?)
}

/// The path below the realm that a link leads to.
fn target(console: &Console, screen: &Screen, text: &str) -> Result<String> {
    Ok(screen.href(text)?.replace(&console.base, ""))
}

async fn steps(realm: &Realm<'_>, alias: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(&format!("/authentication/flows/{alias}/executions"))).await
}

fn column<'a>(list: &'a Value, field: &str) -> Vec<&'a str> {
    list.as_array().into_iter().flatten().filter_map(|item| item[field].as_str()).collect()
}

fn warnings(screen: &Screen) -> String {
    screen.texts(".notice.error, .notice.warn").join(" ")
}

/// Chooses a requirement in the row of a step, and saves it.
async fn require(console: &mut Console, editor: &Screen, step: &str, value: &str) -> Result<Screen> {
    let action = editor.0.url.join(&editor.href(step)?)?;
    let inputs = format!("form[action={:?}] input", action.path());
    let hidden = editor.attributes(&inputs, "name").into_iter().zip(editor.attributes(&inputs, "value"));
    let fields = hidden.chain([("requirement".to_owned(), value.to_owned())]).collect();
    Screen::new(console.agent.send(&Form { action, fields }).await?)
}

#[crate::ci_test]
async fn requirement_is_edited_in_its_row_and_the_outcome_for_a_password_is_stated() -> Result<()> {
    const SUBFLOW: &str = "Browser - Conditional 2FA";
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-rows", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let list = console.open("authentication").await?;
    let first = console.follow(&list, "browser").await?;
    assert!(!viewer.follow(&list, "browser").await?.has("tbody select"));
    let before = steps(&realm, "browser").await?;

    assert_eq!(require(&mut console, &first, "OTP Form", "CONDITIONAL").await?.status(), 400);
    let editor = require(&mut console, &first, "OTP Form", "REQUIRED").await?.ok()?;
    let skipped = format!("signs in with it. Users without an OTP skip {SUBFLOW}.");
    assert!(editor.text().contains(&skipped), "{}", editor.text());
    assert_eq!(require(&mut console, &first, "OTP Form", "DISABLED").await?.status(), 409);
    let editor = require(&mut console, &editor, SUBFLOW, "REQUIRED").await?.ok()?;
    assert!(editor.text().contains("only a password sets up a second factor."), "{}", editor.text());
    let editor = require(&mut console, &editor, "OTP Form", "ALTERNATIVE").await?.ok()?;
    assert!(editor.text().contains("only a password is refused."), "{}", editor.text());

    require(&mut console, &editor, SUBFLOW, "CONDITIONAL").await?.ok()?;
    assert_eq!(steps(&realm, "browser").await?, before);
    Ok(())
}

#[crate::ci_test]
async fn configuration_of_every_step_shows_at_most_ten_fields() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-configs", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let flow = console.submit("authentication/flows/new", &[("alias", "all")]).await?.last_segment();
    let providers = keyraft.read(&realm.path("/authentication/authenticator-providers")).await?;
    assert!(column(&providers, "id").contains(&"auth-x509-client-username-form"));
    for provider in column(&providers, "id") {
        let step = realm
            .create("/authentication/flows/all/executions/execution", json!({"provider": provider}))
            .await?;
        let form = console.open(&format!("authentication/flows/{flow}/steps/{step}/config")).await?;
        let shown = form.texts(".setting").len() - form.texts("details:not([open]) .setting").len();
        assert!((1..=10).contains(&shown) && !form.text().contains("Select Role"), "{provider}: {shown}");
    }
    Ok(())
}

#[crate::ci_test]
async fn flow_is_built_warned_about_bound_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-flows", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let editor =
        console.submit("authentication/flows/new", &[("alias", "own"), ("description", MARKUP)]).await?;
    let id = editor.last_segment();
    let flow = format!("authentication/flows/{id}");
    assert!(warnings(&editor).contains("no enabled step"), "{}", editor.text());
    assert_eq!(console.try_submit("authentication/flows/new", &[("alias", "own")]).await?.status(), 400);

    let add = format!("{flow}/steps/new");
    let editor = console.submit(&add, &[("provider", "auth-username-form")]).await?;
    assert!(warnings(&editor).contains("admits nobody"), "{}", editor.text());
    let allow = console.submit(&add, &[("provider", "allow-access-authenticator")]).await?.last_segment();
    let editor = console.submit(&format!("{flow}/steps/{allow}"), &[("requirement", "REQUIRED")]).await?;
    assert!(warnings(&editor).contains("admits anybody"), "{}", editor.text());
    assert!(console.open("authentication?q=own").await?.text().contains("admits anybody"));
    let question = console.follow(&editor, "Bind…").await?;
    assert!(question.text().contains("admits anybody") && question.text().contains("Bind it anyway"));
    console.submit(&format!("{flow}/steps/{allow}/delete"), &[]).await?;

    let editor = console.submit(&format!("{flow}/subflows/new"), &[("alias", MARKUP)]).await?;
    let subflow = target(&console, &editor, MARKUP)?;
    let editor =
        console.submit(&subflow, &[("requirement", "CONDITIONAL"), ("displayName", "staff")]).await?;
    assert!(warnings(&editor).contains("staff has no enabled condition"), "{}", editor.text());
    let add_condition = target(&console, &editor, "Add condition to staff")?;
    let condition = console.submit(&add_condition, &[("provider", "conditional-user-role")]).await?;
    let condition = format!("{flow}/steps/{}", condition.last_segment());
    console.submit(&condition, &[("requirement", "REQUIRED")]).await?;
    console.submit(&format!("{condition}/config"), &[("config/condUserRole", MARKUP)]).await?;
    let password = console.submit(&add, &[("provider", "auth-password-form")]).await?.last_segment();
    let editor = console.submit(&format!("{flow}/steps/{password}"), &[("requirement", "REQUIRED")]).await?;
    assert!(warnings(&editor).contains(&format!("role {MARKUP}, which does not exist")), "{}", editor.text());
    realm.create("/roles", json!({ "name": MARKUP })).await?;
    let editor = press(&mut console, &editor, "Up Password Form").await?.ok()?;
    assert!(editor.text().contains("has only a password signs in with it"), "{}", editor.text());
    assert_eq!(warnings(&editor), "");
    assert_eq!(editor.attributes("tbody th", "data-depth"), ["1"]);
    let stored = steps(&realm, "own").await?;
    let names = ["Username Form", "Password Form", "staff", "Condition - user role"];
    assert_eq!(column(&stored, "displayName"), names);
    assert_eq!(column(&stored, "requirement"), ["REQUIRED", "REQUIRED", "CONDITIONAL", "REQUIRED"]);
    let config =
        realm.path(&format!("/authentication/config/{}", column(&stored, "authenticationConfig")[0]));
    assert_eq!(keyraft.read(&config).await?["config"]["condUserRole"], MARKUP);
    console.submit(&format!("{condition}/config/delete"), &[]).await?;
    assert!(keyraft.read(&config).await.is_err());
    press(&mut console, &editor, "Down Password Form").await?.ok()?;
    assert_eq!(steps(&realm, "own").await?[3]["displayName"], "Password Form");

    let candidates = console.open("authentication/bindings/browserFlow").await?;
    console.submit(&target(&console, &candidates, "Bind… own")?, &[]).await?;
    console.submit(&format!("{flow}/settings"), &[("alias", MARKUP)]).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["browserFlow"], MARKUP);
    assert_eq!(keyraft.read(&realm.path(&format!("/{flow}"))).await?["topLevel"], true);
    assert_eq!(console.try_submit(&format!("{flow}/delete"), &[]).await?.status(), 400);
    let misfit = format!("authentication/bindings/clientAuthenticationFlow/{id}");
    assert_eq!(console.get(&misfit).await?.status(), 400);
    for page in [&format!("{flow}/history"), "authentication/history", "authentication/bindings"] {
        console.open(page).await?;
    }
    keyraft.admin(Method::PUT, &realm.path(""), Some(json!({"browserFlow": "browser"}))).await?;
    console.submit(&format!("{flow}/delete"), &[]).await?;
    assert!(keyraft.read(&realm.path(&format!("/{flow}"))).await.is_err());
    Ok(())
}

#[tokio::test]
async fn built_in_flows_have_no_warning_and_configurations_keep_their_secrets() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-built-in", json!({"organizationsEnabled": true})).await?;
    let mut console = Console::of(&realm).await?;
    for page in ["authentication", "authentication/bindings"] {
        let cells = console.open(page).await?.texts("tbody td");
        assert_eq!(cells.iter().filter(|cell| *cell == "None").count(), 7, "{cells:?}");
    }
    let list = console.open("authentication").await?;
    let browser = console.follow(&list, "browser").await?;
    let broker = console.follow(&list, "first broker login").await?;
    assert!(broker.text().contains("Review Profile"), "{}", broker.text());
    assert!(!broker.text().contains("Keyraft does not run"), "{}", broker.text());
    let docker = console.follow(&list, "docker auth").await?;
    assert!(docker.text().contains("Keyraft does not run"), "{}", docker.text());
    assert!(!browser.text().contains("WebAuthn Authenticator Keyraft does not run"), "{}", browser.text());
    assert!(browser.href("Add step to browser").is_err() && browser.href("Remove… Cookie").is_err());
    let cookie = target(&console, &browser, "Cookie")?;
    assert_eq!(console.try_submit(&format!("{cookie}/delete"), &[]).await?.status(), 400);
    let question = console.try_submit(&cookie, &[("requirement", "REQUIRED")]).await?;
    let editor = console.post(&question, &[("_lockout", "true")]).await?.ok()?;
    assert!(warnings(&editor).contains("alternatives in browser never run"), "{}", editor.text());
    assert_eq!(steps(&realm, "browser").await?[0]["priority"], 10);
    console.submit(&cookie, &[("requirement", "ALTERNATIVE")]).await?;

    let registration = target(&console, &list, "registration")?;
    let copy = console.submit(&format!("{registration}/copy"), &[("newName", "copy")]).await?;
    assert_eq!(warnings(&copy), "");
    let page = target(&console, &copy, "Configure reCAPTCHA")?;
    console.submit(&page, &[("config/site.key", "site"), ("config/secret.key", "hidden-key")]).await?;
    let stored = steps(&realm, "copy").await?;
    let api = realm.path(&format!("/authentication/config/{}", column(&stored, "authenticationConfig")[0]));
    let mut config = keyraft.read(&api).await?;
    config["config"]["undescribed"] = json!("hidden-value");
    keyraft.admin(Method::PUT, &api, Some(config.clone())).await?;
    assert!(!console.open(&page).await?.0.body.contains("hidden-"));
    console.submit(&page, &[("config/site.key", "other")]).await?;
    config["config"]["site.key"] = json!("other");
    config["config"]["undescribed"] = json!("**********");
    assert_eq!(keyraft.read(&api).await?, config);

    let mut lister =
        Console::as_user(&realm, &administrator(&realm, "lister", &["query-clients"]).await?).await?;
    assert_eq!(lister.open("authentication").await?.texts("thead th"), ["Name", "Description"]);
    assert_eq!(lister.get(&registration).await?.status(), 403);
    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let editor = viewer.open(&format!("authentication/flows/{}", copy.last_segment())).await?;
    assert!(editor.href("Copy").is_err() && !editor.has("button[formaction]"));
    let form = viewer.open(&page).await?;
    assert_eq!(viewer.post(&form, &[]).await?.status(), 403);
    Ok(())
}

#[crate::ci_test]
async fn required_actions_and_policies_are_edited() -> Result<()> {
    let keyraft = keyraft().await?;
    let policy = "recoveryCodesWarningThreshold(2) and length and notEmail";
    let realm = keyraft.realm("console-policies", json!({"passwordPolicy": policy})).await?;
    let mut console = Console::of(&realm).await?;
    let list = "authentication/required-actions";
    let page = "authentication/required-actions/VERIFY_EMAIL";
    let api = realm.path(&format!("/{page}"));
    let before = keyraft.read(&api).await?;
    assert_eq!(console.try_submit(page, &[("config/max_auth_age", "soon")]).await?.status(), 400);
    let changes = [("name", MARKUP), ("defaultAction", "true"), ("config/max_auth_age", "60")];
    console.submit(page, &changes).await?;
    let mut expected = before.clone();
    (expected["name"], expected["defaultAction"]) = (json!(MARKUP), json!(true));
    expected["config"] = json!({"max_auth_age": "60"});
    assert_eq!(keyraft.read(&api).await?, expected);
    console.open(&format!("{page}/history")).await?;
    console.submit(&format!("{page}/reset"), &[]).await?;
    assert_eq!(keyraft.read(&api).await?["config"], json!({}));
    console.submit(&format!("{page}/raise-priority"), &[]).await?;
    assert!(keyraft.read(&api).await?["priority"].as_i64() < before["priority"].as_i64());
    console.submit(&format!("{page}/lower-priority"), &[]).await?;
    assert_eq!(keyraft.read(&api).await?["priority"], before["priority"]);
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert!(keyraft.read(&api).await.is_err());
    console.submit(&format!("{list}/new"), &[("providerId", "VERIFY_EMAIL")]).await?;
    assert_eq!(keyraft.read(&api).await?["enabled"], true);

    let page = "authentication/password-policy";
    assert_eq!(console.open(page).await?.attributes("[name=length]", "value"), ["8"]);
    for wrong in [("regexPattern", "["), ("digits", "-1"), ("maxLength", "4"), ("other", "acme(1)")] {
        let refused = console.try_submit(page, &[wrong]).await?;
        assert!(refused.has(&format!("[name={}][aria-invalid]", wrong.0)), "{}", refused.text());
    }
    let changes =
        [("notEmail", ""), ("digits", "2"), ("regexPattern", "(a|b).*\r\n.*z"), ("notUsername", "true")];
    console.submit(page, &changes).await?;
    assert_eq!(
        keyraft.read(&realm.path("")).await?["passwordPolicy"],
        "recoveryCodesWarningThreshold(2) and length and digits(2) and regexPattern((a|b).*) and regexPattern(.*z) \
         and notUsername(undefined)"
    );

    let page = "authentication/otp-policy";
    assert_eq!(console.try_submit(page, &[("otpPolicyDigits", "2")]).await?.status(), 400);
    console.submit(page, &[("otpPolicyDigits", "8"), ("otpPolicyPeriod", "1 minute")]).await?;
    let stored = keyraft.read(&realm.path("")).await?;
    let otp = json!([stored["otpPolicyType"], stored["otpPolicyDigits"], stored["otpPolicyPeriod"]]);
    assert_eq!(otp, json!(["totp", 8, 60]));

    let page = "authentication/ciba-policy";
    let lifespan = "attributes/cibaExpiresIn";
    assert_eq!(console.try_submit(page, &[(lifespan, "0")]).await?.status(), 400);
    console.submit(page, &[(lifespan, "5 minutes")]).await?;
    let stored = &keyraft.read(&realm.path("")).await?["attributes"];
    assert_eq!(json!([stored["cibaExpiresIn"], stored["cibaInterval"]]), json!(["300", "5"]));
    Ok(())
}
