//! Measures SAML single sign-on: an `AuthnRequest` by redirect from a signed-in browser, and the signed response.

use std::io::Write as _;

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use clap::Args;
use flate2::{Compression, write::DeflateEncoder};
use serde_json::json;

use crate::{
    browser::Browser,
    http::Http,
    lineup::{CONNECTIONS, Lineup, table_head},
    measure::{self, Contender},
    peer::Peer,
    print_line,
    scenario::Scenario,
    setup::{self, AdminClient, CALLBACK, Target},
    table::count,
};

const REALM: &str = "bench-saml";
const ENTITY_ID: &str = "urn:bench:saml";
const SUCCESS: &str = "\"urn:oasis:names:tc:SAML:2.0:status:Success\"";
const RSA_SHA256: &str = "\"http://www.w3.org/2001/04/xmldsig-more#rsa-sha256\"";

#[derive(Args, Debug)]
pub(crate) struct Options {
    #[command(flatten)]
    lineup: Lineup,
    /// Seconds of warm-up.
    #[arg(long, default_value_t = 30.0)]
    warm_up: f64,
}

/// Prints the logins per CPU-second of each server.
pub(crate) async fn run(options: &Options) -> Result<()> {
    let (_server, peers) = options.lineup.start(&[]).await?;
    let admin = options.lineup.admin();
    let settings = options.lineup.settings(CONNECTIONS, options.warm_up);
    let mut contenders = Vec::new();
    for peer in &peers {
        contenders.push(Contender { targets: vec![prepare(peer, admin).await?], pids: vec![peer.pid] });
    }
    let mut rates = Vec::new();
    for measured in measure::run(Scenario::SAML, &contenders, settings).await {
        rates.push(count(measured?.per_cpu_second));
    }
    print_line(&table_head(&["Per CPU-second"], &peers));
    print_line(&format!("| {} | {} |", Scenario::SAML.name, rates.join(" | ")));
    Ok(())
}

/// Creates a realm with a SAML client that has the default settings, except that its requests are not signed.
async fn prepare(peer: &Peer, admin: (&str, &str)) -> Result<Target> {
    let realm = json!({ "realm": REALM, "enabled": true, "ssoSessionIdleTimeout": 36000 });
    let target = setup::realm(peer, admin, realm).await?;
    let client = json!({
        "clientId": ENTITY_ID, "protocol": "saml", "redirectUris": [CALLBACK],
        "attributes": { "saml.client.signature": "false" },
    });
    AdminClient::open(&peer.url, admin).await?.post(&format!("realms/{REALM}/clients"), client).await?;
    Ok(target)
}

/// Sends a new `AuthnRequest` with the browser's cookies, and checks the response.
pub(crate) async fn single_sign_on(browser: &mut Browser, http: &mut Http, target: &Target) -> Result<()> {
    let id = format!("id-{}", keyraft_crypto::random::uuid());
    let mut url = target.authorization.join("../saml")?;
    url.query_pairs_mut().append_pair("SAMLRequest", &request(&id)?);
    let (_, page) = browser.open(http, &url).await?;
    check_response(&page, &id)
}

/// Returns an `AuthnRequest` in the encoding of the redirect binding.
fn request(id: &str) -> Result<String> {
    #[expect(clippy::disallowed_methods, reason = "the load generator is a client with its own clock")]
    let now = jiff::Timestamp::now();
    let mut deflated = DeflateEncoder::new(Vec::new(), Compression::fast());
    write!(
        deflated,
        r#"<AuthnRequest xmlns="urn:oasis:names:tc:SAML:2.0:protocol" ID="{id}" Version="2.0" IssueInstant="{now:.3}" AssertionConsumerServiceURL="{CALLBACK}"><Issuer xmlns="urn:oasis:names:tc:SAML:2.0:assertion">{ENTITY_ID}</Issuer></AuthnRequest>"#
    )?;
    Ok(STANDARD.encode(deflated.finish()?))
}

/// Checks that a page posts a successful response to the request `id`, with exactly one RSA-SHA256 signature.
fn check_response(page: &str, id: &str) -> Result<()> {
    let (_, field) = page.split_once("name=\"SAMLResponse\"").context("the page has no SAMLResponse")?;
    let (_, value) = field.split_once("value=\"").context("SAMLResponse has no value")?;
    let response = String::from_utf8(STANDARD.decode(value.split('"').next().unwrap_or_default())?)?;
    ensure!(response.contains(SUCCESS) && response.contains(id), "not a successful response: {response}");
    ensure!(response.matches(RSA_SHA256).count() == 1, "not signed exactly once: {response}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_signed_successful_response_to_the_request_counts() {
        let page = |xml: &str| format!(r#"<input name="SAMLResponse" value="{}"/>"#, STANDARD.encode(xml));
        assert!(check_response(&page(&format!("id-1 {SUCCESS} {RSA_SHA256}")), "id-1").is_ok());
        assert!(check_response(&page(&format!("id-2 {SUCCESS} {RSA_SHA256}")), "id-1").is_err());
        assert!(check_response(&page(&format!("id-1 {SUCCESS}")), "id-1").is_err());
        assert!(check_response(&page(&format!("id-1 {RSA_SHA256}")), "id-1").is_err());
        assert!(check_response("<form id=\"kc-form-login\">", "id-1").is_err());
    }
}
