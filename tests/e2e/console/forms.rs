//! The common features of forms: few fields, folds, pickers, and tests before saving.

use std::collections::HashSet;

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Console, MARKUP, administrator,
    agent::Screen,
    tour::{Tour, furnished_realm},
};
use crate::keyraft;

/// The fields that a form which is no edit shows at first.
const SHOWN: &str = "#form:not([data-edit]) section > .setting:not([data-idle], :has(> .field > div > .copyable)) > div:not(.field)";

/// Verbs with which an instruction starts.
const IMPERATIVES: [&str; 20] = [
    "Add", "Check", "Choose", "Copy", "Create", "Define", "Describe", "Enter", "Find", "Give", "Let", "Name",
    "Open", "Paste", "See", "Select", "Send", "Set", "Type", "Upload",
];

fn faults(screen: &Screen) -> Vec<String> {
    let fields = screen.texts(SHOWN);
    let heading = screen.texts(".head:not(.named) .lede").concat();
    let is_instruction =
        heading.ends_with('.') && heading.split(' ').next().is_some_and(|verb| IMPERATIVES.contains(&verb));
    let too_many = (fields.len() > 10).then(|| format!("{} fields: {fields:?}", fields.len()));
    too_many.into_iter().chain(is_instruction.then_some(heading)).collect()
}

#[crate::ci_test]
async fn no_create_form_shows_more_than_ten_fields_and_no_heading_is_an_instruction() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = furnished_realm(&keyraft).await?;
    let mut console = Console::of(&realm).await?;
    let mut tour = Tour::new(&console.base);
    let mut wrong = Vec::new();
    let mut forms = 0;
    // The tour visits a route once, but each type of provider, mapper and policy has a form of its own.
    let mut variants = Vec::new();
    let mut seen = HashSet::new();
    while let Some(path) = variants.pop().or_else(|| Some(tour.next_page()?.1)) {
        let screen = console.open(&path).await?;
        let links = screen.attributes("a", "href");
        let paths = links.iter().filter_map(|link| Some(link.split_once("/console/tour/")?.1.to_owned()));
        let creates = |path: &str| path.split(['/', '?']).any(|part| matches!(part, "new" | "add"));
        variants.extend(paths.filter(|path| creates(path) && seen.insert(path.clone())));
        tour.add(links);
        forms += usize::from(screen.has(SHOWN));
        wrong.extend(faults(&screen).iter().map(|fault| format!("{path}: {fault}")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(forms > 100, "only {forms} forms");
    Ok(())
}

async fn names(console: &mut Console, search: &str) -> Result<Vec<String>> {
    let mut answer: Value = serde_json::from_str(&console.open(&format!("names/{search}")).await?.0.body)?;
    Ok(serde_json::from_value(answer["names"].take())?)
}

#[crate::ci_test]
async fn picker_lists_only_names_that_the_administrator_may_view() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "groups": [{"name": "staff", "subGroups": [{"name": "night"}]}], "clients": [{"clientId": "shop.example"}],
        "roles": {"realm": [{"name": "auditor"}], "client": {"shop.example": [{"name": "cashier"}]}},
        "users": (0..30).map(|n| json!({"username": format!("user-{n}")})).collect::<Vec<_>>(),
        "organizationsEnabled": true, "organizations": [{"name": "Acme", "alias": "acme", "domains": [{"name": "acme.test"}]}],
    });
    let realm = keyraft.realm("pickers", settings).await?;
    let mut root = Console::of(&realm).await?;
    let roles = ["manage-events", "query-users", "query-clients", "query-groups", "query-organizations"];
    let mut limited = Console::as_user(&realm, &administrator(&realm, "limited", &roles).await?).await?;

    for (search, name) in [
        ("role?q=AUDIT", "auditor"),
        ("role?q=cash", "shop.example.cashier"),
        ("role?q=shop.example.c", "shop.example.cashier"),
        ("policy-role?q=shop", "shop.example/cashier"),
        ("realm-role?q=audit", "auditor"),
        ("client-role?q=cash", "shop.example.cashier"),
        ("group?q=nig", "/staff/night"),
        ("group-name?q=nig", "night"),
        ("user?q=user-17", "user-17"),
        ("client?q=shop", "shop.example"),
        ("client-scope?q=phon", "phone"),
        ("organization", "acme"),
        ("flow?q=docker", "docker auth"),
    ] {
        assert_eq!(names(&mut root, search).await?, [name], "{search}");
        assert_eq!(names(&mut limited, search).await?, [""; 0], "{search}");
    }
    assert_eq!(names(&mut root, "user").await?.len(), 10);
    assert_eq!(names(&mut limited, "message-type?q=login").await?[0], "user.login");
    assert_eq!(names(&mut limited, "message-type?q=admin.client.").await?[0], "admin.client.*");
    assert_eq!(root.get("names/secret").await?.status(), 404);
    Ok(())
}

#[crate::ci_test]
async fn picker_works_without_scripts_and_saves_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let client = format!("shop {MARKUP}");
    let realm = keyraft.realm("plain-picker", json!({"clients": [{"clientId": client}]})).await?;
    let mut console = Console::of(&realm).await?;
    let form = console.open("webhooks/new").await?;
    let url = format!("{}/no-receiver", keyraft.url());

    let typed = [
        ("name", "CRM"),
        ("url", &url),
        ("types", "user.register"),
        ("clientIds", "account\nsho"),
        ("_search", "clientIds"),
    ];
    let found = console.post(&form, &typed).await?.ok()?;
    assert_eq!(found.attributes("[name='_pick/clientIds']", "value"), [client.as_str()]);
    let picked = console.post(&found, &[("_pick/clientIds", &client)]).await?.ok()?;
    assert_eq!(keyraft.read(&realm.path("/webhooks")).await?, json!([]));

    console.post(&picked, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&realm.path("/webhooks")).await?[0]["clientIds"], json!(["account", client]));
    Ok(())
}

#[crate::ci_test]
async fn fold_opens_when_it_holds_an_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut console = Console::of(&keyraft.realm("folds", json!({})).await?).await?;
    let form = console.open("settings/tokens").await?;
    assert!(form.has(".fold:not([open]) [name=oauth2DeviceCodeLifespan]"));
    assert!(form.has("#setting-accessTokenLifespan .required"));

    let refused = console.post(&form, &[("oauth2DeviceCodeLifespan", "soon")]).await?;
    assert_eq!(refused.texts(".fold[open] > summary"), ["Device authorization grant"]);
    Ok(())
}

#[tokio::test]
async fn api_name_of_a_setting_appears_only_in_the_api_call() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("plain-labels", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let page = console.open("settings/tokens").await?;
    assert!(!page.texts(".setting").concat().contains("accessTokenLifespan"));

    let preview = console.post(&page, &[("accessTokenLifespan", "7 minutes")]).await?;
    assert!(preview.texts("#api-call").concat().contains("accessTokenLifespan"));
    Ok(())
}

#[crate::ci_test]
async fn every_assignable_admin_role_has_a_description() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("described", json!({})).await?;
    let path = format!("users/{}/roles/assign?client=realm-management", realm.person("helen").await?.id);
    let hints = Console::of(&realm).await?.open(&path).await?.texts(".check .meta");
    assert!(hints.len() > 18 && hints.iter().all(|hint| hint.ends_with('.')), "{hints:?}");
    Ok(())
}
