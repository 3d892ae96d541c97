//! A customer's SAML provider.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent,
    saml::{IdentityProvider, Keys, Message},
};
use serde_json::{Value, json};

use super::{Customer, Site, access_claims};
use crate::{login::flow_engine::assert_page, support::shop::Shop};

const CLAIMS: &str = "http://schemas.xmlsoap.org/ws/2005/05/identity/claims";

fn metadata(certificate: Option<&str>) -> Value {
    let key = certificate.map(|certificate| {
        format!(
            r#"<KeyDescriptor use="signing"><KeyInfo xmlns="http://www.w3.org/2000/09/xmldsig#"><X509Data>
<X509Certificate>{certificate}</X509Certificate></X509Data></KeyInfo></KeyDescriptor>"#
        )
    });
    let xml = format!(
        r#"<EntityDescriptor xmlns="urn:oasis:names:tc:SAML:2.0:metadata" entityID="https://idp.acme.test">
<IDPSSODescriptor protocolSupportEnumeration="urn:oasis:names:tc:SAML:2.0:protocol">{}
<SingleSignOnService Binding="urn:oasis:names:tc:SAML:2.0:bindings:HTTP-POST" Location="https://idp.acme.test/sso"/>
</IDPSSODescriptor></EntityDescriptor>"#,
        key.unwrap_or_default()
    );
    json!({ "protocol": "saml", "metadata": xml })
}

#[tokio::test]
async fn customers_saml_provider_is_tested_by_its_signature_and_confined_to_the_domains() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let state = ann.get("/sso").await?;
    let text = |name: &str| state[name].as_str().unwrap_or_default().to_owned();
    let with_keys = |keys| IdentityProvider {
        entity_id: "https://idp.acme.test".to_owned(),
        audience: text("entityId"),
        endpoint: text("redirectUri"),
        keys,
    };
    let provider = with_keys(Keys::shared(1)?);
    let answer = async |provider: &IdentityProvider, url: &str, email: &str| {
        let names = ["emailaddress", "givenname", "surname"].map(|name| format!("{CLAIMS}/{name}"));
        let attributes: [(&str, &[&str]); 3] =
            [(&names[0], &[email]), (&names[1], &["Kim"]), (&names[2], &["Lee"])];
        let mut agent = Agent::new(&site.keyraft);
        let request = Message::of(&agent.open(url).await?)?;
        provider.answer(&mut agent, &request, &format!("id-{email}"), &attributes).await
    };
    assert_eq!(ann.call(Method::PUT, "/sso", metadata(None)).await?.refusal(), (400, "invalid_settings"));
    ann.must(Method::PUT, "/sso", metadata(Some(provider.keys.certificate()))).await?;

    for (signer, passes) in [(&with_keys(Keys::shared(0)?), false), (&provider, true)] {
        let started = ann.must(Method::POST, "/sso/test", Value::Null).await?;
        let url = started["url"].as_str().context("no URL")?;
        answer(signer, url, "kim@acme.test").await?;
        assert_eq!(ann.get("/sso").await?["test"]["passed"], passes);
        assert_eq!(Agent::new(&site.keyraft).open(url).await?.status, 400, "a test is answered once");
    }
    ann.must(Method::POST, "/sso/activate", Value::Null).await?;

    let login = shop.authorize(&[("login_hint", "kim@acme.test")])?;
    let claims = access_claims(&shop, &answer(&provider, &login, "kim@acme.test").await?).await?;
    assert_eq!(
        (&claims["preferred_username"], &claims["name"]),
        (&json!("kim@acme.test"), &json!("Kim Lee"))
    );
    assert_page(&answer(&provider, &login, "zed@zeta.test").await?, 403, "does not match any domain");
    Ok(())
}
