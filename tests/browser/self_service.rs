//! A customer's way from the emailed set-up link to a colleague's login and offboarding.
//!
//! dnsmasq serves the proof of the domain. The customer's provider is the Keycloak in `KEYRAFT_TEST_KEYCLOAK`, or else
//! another realm of the server.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{
    App, Browser, Child, Keyraft, Mailbox, Person, Realm, Window, find_program, free_port, skip_without,
};
use reqwest::Method;
use serde_json::{Value, json};

use crate::{KEYRAFT, every_page::check_page};

const CLIENT_SECRET: &str = "between the vendor and Acme";

struct Journey<'a> {
    protocol: &'static str,
    realm: Realm<'a>,
    upstream: Realm<'a>,
    browser: Browser,
    mail: Mailbox,
    dns_port: u16,
}

impl Journey<'_> {
    /// Checks the current page, and saves its picture if `KEYRAFT_TEST_PICTURES` names a folder.
    async fn look(&self, name: &str) -> Result<()> {
        if let Some(folder) = std::env::var_os("KEYRAFT_TEST_PICTURES") {
            let file = Path::new(&folder).join(format!("self-service-{}-{name}.png", self.protocol));
            std::fs::write(file, self.browser.picture().await?)?;
        }
        check_page(self.realm.keyraft(), &self.browser).await.with_context(|| name.to_owned())
    }

    async fn expect(&self, text: &str) -> Result<()> {
        let words = self.browser.words().await?;
        ensure!(words.contains(text), "{text} is not on the page: {words}");
        Ok(())
    }

    async fn employee(&self, name: &str) -> Result<Person> {
        self.upstream
            .person_with(name, json!({ "email": format!("{name}@acme.example"), "emailVerified": true }))
            .await
    }

    async fn prove_domain(&self) -> Result<()> {
        let browser = &self.browser;
        browser.fill("#value", "acme.example").await?;
        browser.press("#add button").await?;
        self.look("claim").await?;
        let name = browser.text(".copyable dd:nth-of-type(1) code").await?;
        let value = browser.text(".copyable dd:nth-of-type(2) code").await?;
        let mut command = Command::new(find_program("dnsmasq").context("no dnsmasq")?);
        command
            .args(["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts"])
            .args(["--bind-interfaces", "--listen-address=127.0.0.1", "--local=/example/"])
            .args([format!("--port={}", self.dns_port), format!("--txt-record={name},{value}")]);
        let mut dns = Child::start("dnsmasq", Child::folder("dnsmasq")?, &mut command)?;
        dns.wait_until(async || std::net::TcpStream::connect(("127.0.0.1", self.dns_port)).is_ok()).await?;
        browser.press("button[value=verify]").await?;
        self.expect("Verified").await
    }

    /// Registers the application at the provider with the values on the page, and enters the provider's settings.
    async fn connect_provider(&self, ivy: &Person) -> Result<()> {
        let browser = &self.browser;
        browser.press("a[href*='view=sso']").await?;
        let redirect_uri = browser.text("#redirect-uri").await?;
        let issuer = self.upstream.issuer();
        if self.protocol == "saml" {
            browser.press("a[href*='protocol=saml']").await?;
            let client = json!({
                "protocol": "saml", "redirectUris": [redirect_uri],
                "attributes": { "saml.client.signature": "false", "saml_name_id_format": "email" },
            });
            self.upstream.client(&browser.text("#entity-id").await?, client).await?;
            browser.fill("#url", &format!("{issuer}/protocol/saml/descriptor")).await?;
        } else {
            self.upstream
                .client("vendor", json!({ "secret": CLIENT_SECRET, "redirectUris": [redirect_uri] }))
                .await?;
            browser.fill("#url", &format!("{issuer}/.well-known/openid-configuration")).await?;
            browser.fill("#clientId", "vendor").await?;
            browser.fill("#clientSecret", CLIENT_SECRET).await?;
        }
        browser.tick("summary").await?;
        self.look("settings").await?;
        browser.press("#settings button").await?;
        browser.press("button[value=test]").await?;
        browser.arrive(&issuer).await?;
        browser.sign_in(ivy).await?;
        browser.find("button[value=activate]").await?;
        self.expect("ivy@acme.example").await?;
        self.look("tested").await?;
        browser.press("button[value=activate]").await?;
        self.look("active").await?;
        self.expect("Single sign-on is active").await
    }

    /// Signs in at the provider from the login page at `url`, as a user who has no session at either server.
    async fn sign_in(&self, url: &str, person: &Person) -> Result<()> {
        for realm in [&self.realm, &self.upstream] {
            self.browser.go(&realm.endpoint("certs")).await?;
            self.browser.driver().delete_all_cookies().await?;
        }
        self.browser.go(url).await?;
        self.browser.fill("#username", &format!("{}@acme.example", person.name)).await?;
        self.browser.press("#kc-login").await?;
        self.browser.arrive(&self.upstream.issuer()).await?;
        self.browser.sign_in(person).await?;
        // The SAML provider has no mappers, so it sends no names.
        if self.protocol == "saml"
            && self
                .realm
                .keyraft()
                .read(&self.realm.path(&format!("/users/count?search={}@", person.name)))
                .await?
                == 0
        {
            self.browser.fill("#firstName", &person.name).await?;
            self.browser.fill("#lastName", "Example").await?;
            self.browser.press("form button.primary").await?;
        }
        Ok(())
    }

    /// Makes Ivy the organization's administrator, who looks at each page and creates a SCIM token. Returns the token.
    async fn administer(&self, ivy: &Person) -> Result<String> {
        let Self { realm, browser, .. } = self;
        let account = format!("{}/account/", realm.issuer());
        self.sign_in(&account, ivy).await?;
        browser.find("a[href*='/account/security']").await?;
        let user = realm.keyraft().read(&realm.path("/users?search=ivy@")).await?[0]["id"].take();
        let roles = format!("/organizations/acme/members/{}/roles", user.as_str().context("no user")?);
        realm.keyraft().admin(Method::PUT, &realm.path(&roles), Some(json!(["admin"]))).await?;
        browser.go(&account).await?;
        browser.press("a[href*='/account/organization']").await?;
        self.expect("kim@acme.example").await?;
        self.look("members").await?;
        browser.press("a[href*='edit=']").await?;
        self.look("roles").await?;
        for view in ["invitations", "groups", "domains", "sso", "rules", "events", "scim"] {
            browser.press(&format!("nav a[href*='view={view}']")).await?;
            self.look(view).await?;
        }
        browser.fill("#value", "Directory").await?;
        browser.press("#add button").await?;
        self.look("token").await?;
        let words = browser.words().await?;
        Ok(words.split_whitespace().find(|word| word.starts_with("krscim_")).context("no token")?.to_owned())
    }

    async fn deactivate(&self, token: &str, username: &str) -> Result<()> {
        let http = self.realm.keyraft().http();
        let users = format!("{}/scim/v2/Users", self.realm.issuer());
        let search = http.get(format!("{users}?filter=userName%20eq%20%22{username}%22")).bearer_auth(token);
        let found: Value = search.send().await?.error_for_status()?.json().await?;
        let id = found["Resources"][0]["id"].as_str().context("SCIM does not find the user")?;
        let patch = json!({
            "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
            "Operations": [{ "op": "replace", "path": "active", "value": false }],
        });
        http.patch(format!("{users}/{id}"))
            .bearer_auth(token)
            .json(&patch)
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    async fn run(&self) -> Result<()> {
        let Self { realm, browser, .. } = self;
        let shop = App::start(realm, "shop", json!({})).await?;
        shop.enable_back_channel_logout(realm).await?;
        let link = realm.path("/organizations/acme/set-up-link");
        realm.keyraft().admin(Method::POST, &link, Some(json!({ "email": "ivy@acme.example" }))).await?;

        browser.go(&self.mail.all().pop().context("no email")?.link()?).await?;
        self.prove_domain().await?;
        let ivy = self.employee("ivy").await?;
        self.connect_provider(&ivy).await?;

        let kim = self.employee("kim").await?;
        self.sign_in(&shop.sign_in(), &kim).await?;
        browser.arrive(&shop.url).await?;
        self.expect("kim@acme.example").await?;

        let token = self.administer(&ivy).await?;
        self.deactivate(&token, "kim@acme.example").await?;

        self.sign_in(&shop.sign_in(), &kim).await?;
        browser.arrive(&realm.issuer()).await?;
        browser.find("#kc-error-message").await?;
        self.expect("disabled").await?;
        ensure!(shop.told().len() == 1, "the application is not told of the logout");
        Ok(())
    }
}

async fn journey(protocol: &'static str, size: (u32, u32)) -> Result<()> {
    if skip_without(&["dnsmasq"]) {
        return Ok(());
    }
    let Some(browser) = Browser::open(Window { size, ..Window::default() }).await? else { return Ok(()) };
    let dns_port = free_port()?;
    let dns_server = format!("--outbound-dns-server=127.0.0.1:{dns_port}");
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev", &dns_server], &[]).await?;
    let keycloak = match std::env::var_os("KEYRAFT_TEST_KEYCLOAK") {
        Some(_) => Keyraft::keycloak()?,
        None => None,
    };
    let mail = Mailbox::start().await?;
    let parts = ["members", "invitations", "roles", "domains", "sso", "rules", "scim", "events"];
    let attributes: Value =
        parts.iter().map(|part| (format!("keyraft.organizations.self-service.{part}"), "true")).collect();
    let vendor = json!({
        "organizationsEnabled": true, "scimApiEnabled": true, "smtpServer": mail.settings(), "attributes": attributes,
        "organizations": [{ "id": "acme", "name": "Acme", "alias": "acme", "groups": [{ "name": "Sales" }] }],
    });
    let realm = keyraft.realm("vendor", vendor).await?;
    let upstream = keycloak.as_ref().unwrap_or(&keyraft).realm("acme", json!({})).await?;

    let journey = Journey { protocol, realm, upstream, browser, mail, dns_port };
    Box::pin(journey.run()).await.with_context(|| keyraft.log())
}

#[tokio::test]
async fn customer_connects_an_openid_provider_by_the_link_and_offboards_a_colleague() -> Result<()> {
    journey("oidc", (1280, 900)).await
}

#[tokio::test]
async fn customer_connects_a_saml_provider_by_the_link_and_offboards_a_colleague() -> Result<()> {
    journey("saml", (375, 900)).await
}
