//! The screenshots of the admin console, in a realm with the recommended settings.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Browser, Child, Keyraft, Mailbox, Realm, Window};
use serde_json::{Value, json};

use crate::{open, save};

const SPREADSHEET: &str = "Login;E-Mail;First name;Surname;Team\nann;ann@example.com;Ann;Müller;sales\nbob;bob@example.com;Bob;Ray;sales, support\n";

/// A signed-in administrator's browser.
struct Camera<'a> {
    browser: Browser,
    realm: Realm<'a>,
    folder: &'a Path,
}

impl Camera<'_> {
    /// Opens a page below the realm. A form with unsaved changes would ask before it is left.
    async fn go(&self, path: &str) -> Result<&Self> {
        self.browser.run("document.querySelector('#form')?.remove()").await?;
        let url = format!("{}/admin/master/console/{}/{path}", self.realm.keyraft().url(), self.realm.name());
        self.browser.go(&url).await.map(|()| self)
    }

    async fn fill(&self, fields: &[(&str, &str)]) -> Result<&Self> {
        for (name, text) in fields {
            self.browser.fill(&format!("#main [name='{name}']"), text).await?;
        }
        self.browser.run("document.activeElement.blur(); scrollTo(0, 0)").await.map(|_| self)
    }

    /// Unfolds an element and scrolls it to the middle of the window.
    async fn show(&self, css: &str) -> Result<&Self> {
        let script = format!(
            "const shown = document.querySelector({css:?});
             for (let fold = shown; fold = fold.parentElement?.closest('details'); ) fold.open = true;
             shown.scrollIntoView({{block: 'center', behavior: 'instant'}})"
        );
        self.browser.run(&script).await.with_context(|| css.to_owned()).map(|_| self)
    }

    async fn take(&self, name: &str) -> Result<()> {
        ensure!(
            !self.browser.driver().title().await?.starts_with("Error"),
            "{name}: {}",
            self.browser.words().await?
        );
        save(&self.browser, self.folder, &format!("console-{name}")).await
    }

    async fn patch(&self, settings: Value) -> Result<()> {
        self.realm.keyraft().admin(Method::PATCH, &self.realm.path(""), Some(settings)).await.map(drop)
    }
}

/// Creates the realm `acme` in the console, and returns it.
pub(crate) async fn take_all<'a>(keyraft: &'a Keyraft, folder: &'a Path) -> Result<Realm<'a>> {
    let browser = open(Window { size: (1280, 800), ..Window::default() }).await?;
    let mut command = keyraft.command().context("the server is not this program's")?;
    let link = command.args(["bootstrap-admin", "link", "--server", keyraft.url()]).output()?.stdout;
    browser.go(String::from_utf8(link)?.lines().next().context("no link")?).await?;
    save(&browser, folder, "console-sign-in-link").await?;
    browser.go(&format!("{}/admin/", keyraft.url())).await?;
    browser.sign_in(&keyraft.administrator()).await?;
    browser.find("#nav").await?;
    save(&browser, folder, "console-first-start").await?;
    browser.go(&format!("{}/admin/master/console/master/realms/new", keyraft.url())).await?;
    browser.fill("[name=realm]", "acme").await?;
    browser.fill("[name=displayName]", "Acme").await?;
    browser.press("#form .primary").await?;
    let camera = Camera { browser, realm: keyraft.realm_to_be("acme"), folder };
    let mailbox = Mailbox::start().await?;
    camera.patch(json!({"smtpServer": mailbox.settings()})).await?;
    populate(&camera.realm).await?;

    camera.go("home").await?;
    ensure!(!camera.browser.words().await?.contains("Needs attention"), "{}", camera.browser.words().await?);
    camera.take("home").await?;
    applications(&camera).await?;
    users(&camera).await?;
    refusals(&camera).await?;
    settings(&camera).await?;
    Ok(camera.realm)
}

/// Adds clients and users, and signs the users in.
async fn populate(realm: &Realm<'_>) -> Result<()> {
    let names = ["billing", "wiki", "support"];
    let callback = |client: &str| format!("https://{client}.example.com/callback");
    for name in names {
        let attributes = json!({
            "post.logout.redirect.uris": format!("https://{name}.example.com/signed-out"),
            "backchannel.logout.url": format!("https://{name}.example.com/backchannel-logout"),
            "backchannel.logout.session.required": "true",
        });
        let settings = json!({"id": name, "redirectUris": [callback(name)], "directAccessGrantsEnabled": false, "attributes": attributes});
        realm.client(name, settings).await?;
    }
    realm.create("/roles", json!({"name": "buyer"})).await?;
    let staff = realm.create("/groups", json!({"name": "staff"})).await?;
    let buyer = json!([realm.keyraft().read(&realm.path("/roles/buyer")).await?]);
    realm
        .keyraft()
        .admin(Method::POST, &realm.path(&format!("/groups/{staff}/role-mappings/realm")), Some(buyer))
        .await?;
    for (username, clients) in [("bob", 3), ("carol", 2), ("dave", 2), ("erin", 1), ("frank", 1)] {
        let person = realm.person_with(username, json!({"groups": ["/staff"]})).await?;
        for client in &names[..clients] {
            let endpoint = realm.endpoint("auth");
            let callback = callback(client);
            let url = format!(
                "{endpoint}?client_id={client}&response_type=code&scope=openid&redirect_uri={callback}"
            );
            Agent::new(realm.keyraft()).sign_in(&url, &person).await?;
        }
    }
    Ok(())
}

async fn applications(camera: &Camera<'_>) -> Result<()> {
    let browser = &camera.browser;
    camera.go("clients/billing/setup").await?.take("setup").await?;
    camera
        .go("clients/wiki")
        .await?
        .show("[name*='post.logout.redirect']")
        .await?
        .take("post-logout")
        .await?;
    camera.go("clients/wiki").await?.show("[name*='backchannel.logout.url']").await?.take("logout").await?;
    camera.go("find?q=Valid+redirect+URIs").await?.take("find-keycloak-label").await?;
    let fields = [("clientId", "orders-web"), ("baseUrl", "https://orders.example.com")];
    camera.go("clients/new?kind=spa").await?.fill(&fields).await?.take("single-page-app").await?;
    camera.go("clients/wiki/send-groups").await?;
    browser.press("#form .primary").await?;
    camera
        .go("inspector?client=wiki&user=bob")
        .await?
        .show("#main tbody tr:nth-last-child(8)")
        .await?
        .take("token-inspector")
        .await?;

    camera
        .go("clients/billing")
        .await?
        .fill(&[("name", "Billing portal"), ("description", "Invoices and payments")])
        .await?;
    let shown = "[...document.querySelectorAll('#changes ins')].map(line => line.textContent).join()";
    let previewed = format!(
        "return new Promise(done => setInterval(() => {shown} === 'Billing portal,Invoices and payments' && done(), 50))"
    );
    browser.run(&previewed).await.context("the preview does not show both changes")?;
    camera.take("client").await
}

async fn users(camera: &Camera<'_>) -> Result<()> {
    let Camera { browser, realm, .. } = camera;
    camera.go("events").await?.take("events").await?;
    camera.go("help-desk").await?.take("help-desk").await?;
    let grace = [
        ("username", "grace"),
        ("email", "grace@example.com"),
        ("firstName", "Grace"),
        ("lastName", "Example"),
    ];
    camera.go("users/new").await?.fill(&grace).await?.take("create-user").await?;
    let mut user: Value = grace.into_iter().collect();
    user["enabled"] = true.into();
    let id = realm.create("/users", user).await?;
    realm
        .keyraft()
        .admin(Method::POST, &realm.path(&format!("/users/{id}/invitation")), Some(json!({})))
        .await?;
    camera.go(&format!("users/{id}")).await?.take("invitation").await?;
    camera.go(&format!("users/{id}/disable")).await?.take("disable-user").await?;
    let attribute = [("name", "department"), ("displayName", "Department")];
    camera.go("settings/user-profile/new-attribute").await?.fill(&attribute).await?;
    browser.tick("[name='permissions/view'][value=user]").await?;
    camera.take("user-attribute").await?;

    let folder = Child::folder("spreadsheet")?;
    std::fs::write(folder.join("staff.csv"), SPREADSHEET)?;
    camera.go("users/import").await?;
    browser.find("[name=file]").await?.send_keys(folder.join("staff.csv").display().to_string()).await?;
    browser.press("#form .primary").await?;
    std::fs::remove_dir_all(folder)?;
    browser.run("document.querySelector('[name=columnE]').value = 'groups'").await?;
    camera.show("[name=columnC]").await?.take("user-import").await
}

async fn refusals(camera: &Camera<'_>) -> Result<()> {
    let realm = &camera.realm;
    let http = realm.keyraft().http();
    let login = [
        ("grant_type", "password"),
        ("client_id", "admin-cli"),
        ("username", "proxy-check"),
        ("password", "wrong"),
    ];
    http.post(realm.endpoint("token"))
        .header("x-forwarded-for", "198.51.100.7")
        .header("x-forwarded-proto", "https")
        .form(&login)
        .send()
        .await?;
    camera.go("events/refusals?q=proxy-check").await?.take("refused-sign-in-address").await?;
    for (endpoint, query) in [
        ("logout", "post_logout_redirect_uri=https://wiki.example.com/bye"),
        ("auth", "response_type=code&redirect_uri=https://wiki.example.com/login"),
    ] {
        http.get(format!("{}?client_id=wiki&{query}", realm.endpoint(endpoint))).send().await?;
    }
    camera.go("events/refusals").await?.take("refused-sign-ins").await
}

async fn settings(camera: &Camera<'_>) -> Result<()> {
    camera.go("settings/security").await?.take("lockout").await?;
    camera.go("authentication/password-policy").await?.take("password-policy").await?;
    let flows = camera.realm.keyraft().read(&camera.realm.path("/authentication/flows")).await?;
    let flow = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "browser");
    let flow = flow.and_then(|flow| flow["id"].as_str()).context("no browser flow")?;
    camera.go(&format!("authentication/flows/{flow}")).await?.take("flow").await?;
    for (name, path, on, off) in [
        (
            "registration",
            "settings/login",
            json!({"registrationAllowed": true, "verifyEmail": true}),
            json!({"registrationAllowed": false}),
        ),
        ("forgot-password", "settings/login", json!({"resetPasswordAllowed": true}), json!({})),
        (
            "second-factor",
            "authentication/second-factor",
            json!({"attributes": {"keyraft.second-factor.required": "everybody"}}),
            json!({"attributes": {"keyraft.second-factor.required": null}}),
        ),
        (
            "branding",
            "settings/branding",
            json!({"attributes": {"keyraft.branding.accent": "#5b21b6"}}),
            json!({"attributes": {"keyraft.branding.accent": null}}),
        ),
    ] {
        camera.patch(on).await?;
        camera.go(path).await?.take(name).await?;
        camera.patch(off).await?;
    }
    camera.patch(json!({"organizationsEnabled": true})).await?;
    let fields = [("name", "Globex"), ("domains", "globex.example")];
    camera.go("organizations/set-up").await?.fill(&fields).await?.take("organization").await
}
