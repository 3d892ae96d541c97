//! Adding a provider from its discovery URL, testing it before saving, and setting up an organization with it.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Realm, provider::Provider};
use serde_json::{Value, json};

use super::{Console, administrator, agent::Screen};
use crate::keyraft;

const INSTANCES: &str = "/identity-provider/instances";
const SET_UP: &str = "organizations/set-up";
const REDIRECT: &str = "kc.org.broker.redirect.mode.email-matches";

impl Console {
    /// Fills in a form, and presses "Test connection".
    pub(crate) async fn test_connection(&mut self, path: &str, fields: &[(&str, &str)]) -> Result<Screen> {
        self.try_submit(path, &[fields, &[("_test", "Test connection")]].concat()).await
    }
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

#[tokio::test]
async fn discovery_url_and_credentials_are_tested_and_saved_with_pkce() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-discovery", json!({})).await?;
    realm.client("shop", json!({"secret": "right"})).await?;
    let mut console = Console::of(&realm).await?;
    let issuer = realm.issuer();
    let path = "identity-providers/new/oidc";
    let logout = format!("{issuer}/typed");
    let fields = |url, secret| {
        [
            ("alias", "partner"),
            ("fromUrl", url),
            ("config/clientId", "shop"),
            ("config/clientSecret", secret),
            ("config/logoutUrl", logout.as_str()),
        ]
    };

    for url in ["", "no URL", &logout] {
        let refused = console.try_submit(path, &fields(url, "right")).await?;
        assert!(refused.has("[name=fromUrl][aria-invalid]"), "{url}: {}", refused.text());
    }
    let failed = console.test_connection(path, &fields(&issuer, "wrong")).await?.text();
    assert!(failed.contains("Check the client ID"), "{failed}");
    let passed = console.test_connection(path, &fields(&issuer, "right")).await?;
    assert!(passed.text().contains("No step failed"), "{}", passed.text());
    assert!(passed.0.body.contains("/broker/partner/endpoint"));
    assert_eq!(read(&realm, INSTANCES).await?, json!([]));

    console.post(&passed, &[]).await?.ok()?;
    let config = &read(&realm, INSTANCES).await?[0]["config"];
    let stored =
        ["pkceEnabled", "pkceMethod", "validateSignature", "issuer", "logoutUrl"].map(|key| &config[key]);
    assert_eq!(json!(stored), json!(["true", "S256", "true", issuer, logout]));
    Ok(())
}

#[crate::ci_test]
async fn test_of_an_edit_sends_the_stored_secret_only_to_the_stored_url() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-test-secret", json!({})).await?;
    let own = Provider::start().await?;
    let other = Provider::start().await?;
    realm.create(INSTANCES, own.representation("up", &json!({}))).await?;
    let manager = administrator(&realm, "manager", &["manage-identity-providers"]).await?;
    let mut console = Console::as_user(&realm, &manager).await?;
    let page = "identity-providers/up";
    let url = format!("{}/token", other.issuer());
    let moved = |secret| [("config/tokenUrl", url.as_str()), ("config/clientSecret", secret)];

    console.test_connection(page, &[]).await?.ok()?;
    assert_eq!(own.requests("/token").len(), 1);
    let kept = console.test_connection(page, &moved("")).await?;
    assert!(kept.has("[name='config/clientSecret'][aria-invalid]"), "{}", kept.text());
    assert_eq!(console.test_connection(page, &moved("${vault.smtp}")).await?.status(), 403);
    assert!(other.requests("/token").is_empty());
    console.test_connection(page, &moved("typed")).await?.ok()?;
    assert_eq!(other.last("/token")?.get("client_secret"), Some("typed"));
    Ok(())
}

#[crate::ci_test]
async fn organization_is_set_up_with_its_provider_or_not_at_all() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "organizationsEnabled": true, "adminEventsEnabled": true, "adminEventsDetailsEnabled": true,
        "identityProviders": [{"alias": "taken", "providerId": "oidc"}],
    });
    let realm = keyraft.realm("console-set-up", settings).await?;
    let mut console = Console::of(&realm).await?;
    let issuer = realm.issuer();
    let fields = |name, domain, url| {
        [
            ("name", name),
            ("domains", domain),
            ("fromUrl", url),
            ("config/clientId", "shop"),
            ("config/clientSecret", "hidden-secret"),
        ]
    };

    for (wrong, status) in [
        (fields("Partner Inc", "no domain", issuer.as_str()), 400),
        (fields("Partner Inc", "partner.test", "no URL"), 400),
        (fields("Taken", "partner.test", &issuer), 409),
    ] {
        assert_eq!(console.try_submit(SET_UP, &wrong).await?.status(), status, "{wrong:?}");
        assert_eq!(read(&realm, "/organizations").await?, json!([]));
        assert_eq!(read(&realm, INSTANCES).await?[1], Value::Null);
    }

    console.submit(SET_UP, &fields("Partner Inc", "partner.test", &issuer)).await?;
    let existing =
        [("name", "Second"), ("domains", "second.test"), ("provider", "existing"), ("existing", "taken")];
    console.submit(SET_UP, &existing).await?;
    let organizations = read(&realm, "/organizations").await?;
    for (place, alias) in ["partner-inc", "taken"].into_iter().enumerate() {
        let provider = read(&realm, &format!("{INSTANCES}/{alias}")).await?;
        assert_eq!(provider["organizationId"], organizations[place]["id"]);
        assert_eq!([&provider["config"]["kc.org.domain"], &provider["config"][REDIRECT]], ["ANY", "true"]);
    }
    let events =
        read(&realm, "/admin-events?resourceTypes=IDENTITY_PROVIDER&resourceTypes=ORGANIZATION").await?;
    assert_eq!(events.as_array().map(Vec::len), Some(6), "each organization, its provider and their link");
    assert!(!events.to_string().contains("hidden-secret"));
    Ok(())
}

#[crate::ci_test]
async fn link_form_sets_the_domain_and_the_providers_page_changes_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings =
        json!({"organizationsEnabled": true, "identityProviders": [{"alias": "up", "providerId": "oidc"}]});
    let realm = keyraft.realm("console-routing", settings).await?;
    let mut console = Console::of(&realm).await?;
    let fields = [("name", "Partner Inc"), ("domains", "a.test\r\nb.test")];
    let id = console.submit("organizations/new", &fields).await?.last_segment();
    assert_eq!(read(&realm, "/organizations").await?[0]["alias"], "partner-inc");
    let link = format!("organizations/{id}/identity-providers/link");
    let domain = "config/kc.org.domain";
    let config = async || anyhow::Ok(read(&realm, INSTANCES).await?[0]["config"].take());

    assert_eq!(console.try_submit(&link, &[(domain, "foreign.test")]).await?.status(), 400);
    assert!(console.submit(&link, &[(domain, "a.test")]).await?.text().contains("a.test, with redirect"));
    console.submit("identity-providers/up", &[(domain, "b.test")]).await?;
    assert_eq!(config().await?, json!({"kc.org.domain": "b.test", REDIRECT: "true"}));

    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/organizations/{id}/identity-providers/up")), None)
        .await?;
    console.submit(&link, &[(domain, "")]).await?;
    assert_eq!(config().await?, json!({}));
    Ok(())
}

#[crate::ci_test]
async fn unexpected_issuer_is_reported_in_the_test_and_on_saving() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-issuer", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let issuer = realm.issuer();
    let path = "identity-providers/new/oidc";
    let other = format!("{issuer}-other");

    for (alias, typed) in [("same", ""), ("other", other.as_str())] {
        let fields = [
            ("alias", alias),
            ("fromUrl", &issuer),
            ("config/clientId", "shop"),
            ("config/clientSecret", "secret"),
            ("config/issuer", typed),
        ];
        for page in [console.test_connection(path, &fields).await?, console.submit(path, &fields).await?] {
            assert_eq!(page.0.body.contains("names the issuer"), alias == "other", "{}", page.text());
        }
    }
    Ok(())
}
