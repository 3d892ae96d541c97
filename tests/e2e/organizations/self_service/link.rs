//! The set-up link, which opens the domains and single sign-on without an account.

use std::time::Duration;

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent,
    provider::{CLIENT_ID, CLIENT_SECRET, Provider},
};
use serde_json::{Value, json};

use super::{Site, asserted, browser, pages::post, single_sign_on};
use crate::{
    console::Console,
    login::flow_engine::{assert_page, has_code},
    support::shop::Shop,
    tokens::eligibility::admin,
};

const LINK: &str = "/organizations/acme/set-up-link";
const ENDED: &str = "no longer valid";

#[crate::ci_test]
async fn set_up_link_proves_a_domain_and_activates_a_provider_once() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "adminEventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Provider::start().await?;
    admin(&realm, Method::POST, LINK, json!({ "email": "IT@acme.example" })).await?;
    assert!(site.mail.all()[0].body("text/plain")?.contains("works for 7 days. Do not forward"));
    let link = site.last_link()?;
    // A mail scanner's visit does not use it up.
    Agent::new(&site.keyraft).open(&link).await?;
    let mut agent = browser(&shop, &provider);

    let page = agent.open(&link).await?;

    assert!(!page.url.as_str().contains("key=") && page.body.contains("it@acme.example"), "{}", page.url);
    for view in ["members", "invitations", "groups", "rules", "scim", "events"] {
        assert_eq!(agent.open(&format!("{}&view={view}", page.url)).await?.status, 403, "{view}");
    }
    let page = post(&mut agent, &page, "add", &[("value", "acme.example")]).await?;
    let claims = site.keyraft.read(&realm.path("/organizations/acme/domain-claims")).await?;
    let [name, value] =
        ["name", "value"].map(|field| claims[0]["record"][field].as_str().unwrap_or_default());
    assert!(page.body.contains(value));
    assert_page(
        &post(&mut agent, &page, "verify", &[("id", "acme.example")]).await?,
        400,
        "TXT record was not found",
    );
    site.dns.publish(name, value);
    let page = post(&mut agent, &page, "verify", &[("id", "acme.example")]).await?;
    let page = agent.open(&page.link("view=sso")?).await?;
    let settings = [
        ("protocol", "oidc"),
        ("url", provider.issuer()),
        ("clientId", CLIENT_ID),
        ("clientSecret", CLIENT_SECRET),
    ];
    let page = post(&mut agent, &page, "save", &settings).await?;
    provider.sign_in_as(asserted("it@acme.example"));
    let page = post(&mut agent, &page, "test", &[]).await?;
    assert_page(&page, 200, "The test passed");
    assert!(!page.body.contains(CLIENT_SECRET));
    assert_page(&post(&mut agent, &page, "activate", &[]).await?, 200, "Single sign-on is active");

    assert!(has_code(&single_sign_on(&shop, &provider, "acme", asserted("kim@acme.example")).await?));
    assert_page(&Agent::new(&site.keyraft).open(&link).await?, 400, ENDED);

    let mut console = Console::sign_in(&realm, "master", &site.keyraft.administrator()).await?;
    let events = console.open("events/admin").await?.text();
    assert!(events.contains("The holder of the set-up link for it@acme.example"), "{events}");
    Ok(())
}

#[tokio::test]
async fn set_up_link_ends_when_it_expires_is_replaced_or_is_revoked() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let send = async |lifespan: i64| {
        anyhow::Ok(
            admin(&realm, Method::POST, LINK, json!({ "email": "it@acme.test", "lifespan": lifespan }))
                .await?
                .status,
        )
    };
    let open = async |link: &str| Agent::new(&site.keyraft).open(link).await;
    assert_eq!((send(0).await?, send(31 * 86_400).await?, send(60).await?), (400, 400, 204));
    let first = site.last_link()?;
    assert_page(&open(&first.replace("org=acme", "org=zeta")).await?, 400, ENDED);
    assert_eq!(site.keyraft.read(&realm.path(LINK)).await?["email"], "it@acme.test");

    send(60).await?;
    assert_page(&open(&first).await?, 400, ENDED);
    let mut holder = Agent::new(&site.keyraft);
    let page = holder.open(&site.last_link()?).await?;
    assert!(holder.open(&page.url.as_str().replace("org=acme", "org=zeta")).await?.form()?.has("username"));
    site.keyraft.advance(Duration::from_secs(61)).await?;
    assert_page(&post(&mut holder, &page, "add", &[("value", "late.test")]).await?, 400, ENDED);

    send(60).await?;
    admin(&realm, Method::DELETE, LINK, Value::Null).await?;
    assert_page(&open(&site.last_link()?).await?, 400, ENDED);
    Ok(())
}
