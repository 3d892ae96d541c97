//! Administration of SAML clients and identity providers through the REST API.

mod clients;
mod providers;

use anyhow::{Context as _, Result};
use http::{Method, header::CONTENT_TYPE};
use keyraft_harness::Realm;
use serde_json::Value;

const SHIBBOLETH_SP: &str = include_str!("../../../fixtures/saml-metadata/shibboleth-sp.xml");
const ADFS: &str = include_str!("../../../fixtures/saml-metadata/adfs.xml");
const OKTA: &str = include_str!("../../../fixtures/saml-metadata/okta.xml");
const FEDERATION: &str = include_str!("../../../fixtures/saml-metadata/federation.xml");

/// The certificates of a realm's signing and encryption keys, which also stand in for those of peers.
struct Certificates {
    first: String,
    second: String,
}

impl Certificates {
    async fn of(realm: &Realm<'_>) -> Result<Self> {
        let keys = realm.keyraft().read(&realm.path("/keys")).await?;
        let of = |algorithm: &str| {
            let key = keys["keys"].as_array()?.iter().find(|key| key["algorithm"] == algorithm)?;
            key["certificate"].as_str().map(str::to_owned)
        };
        Ok(Self {
            first: of("RS256").context("no RS256 key")?,
            second: of("RSA-OAEP").context("no RSA-OAEP key")?,
        })
    }

    fn fill(&self, metadata: &str) -> String {
        metadata.replace("FIRST_CERTIFICATE", &self.first).replace("SECOND_CERTIFICATE", &self.second)
    }
}

/// Sends a request, and returns the status and the JSON of the response, or null.
async fn send(
    realm: &Realm<'_>,
    token: Option<&str>,
    (method, url): (Method, &str),
    (media_type, body): (&str, String),
) -> Result<(u16, Value)> {
    let mut request = realm.keyraft().http().request(method, url).header(CONTENT_TYPE, media_type).body(body);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    let response = request.send().await?;
    Ok((response.status().as_u16(), response.json().await.unwrap_or_default()))
}

/// Sends a request below the realm's admin path, as its administrator.
async fn admin(realm: &Realm<'_>, method: Method, path: &str, body: (&str, String)) -> Result<(u16, Value)> {
    let url = format!("{}{}", realm.keyraft().url(), realm.path(path));
    send(realm, Some(&realm.keyraft().token().await?), (method, &url), body).await
}

fn json_body(value: &Value) -> (&'static str, String) {
    ("application/json", value.to_string())
}

/// A form with one field and a file.
fn upload((name, value): (&str, &str), file: &str) -> (&'static str, String) {
    let head = "--end\r\nContent-Disposition: form-data; name=";
    let body = format!(
        "{head}\"{name}\"\r\n\r\n{value}\r\n{head}\"file\"; filename=\"f\"\r\n\r\n{file}\r\n--end--\r\n"
    );
    ("multipart/form-data; boundary=end", body)
}

/// The values of an attribute, or with `#text` the trimmed texts, of all elements with a local name.
fn values(xml: &str, element: &str, attribute: &str) -> Result<Vec<String>> {
    let document = roxmltree::Document::parse(xml)?;
    let found = document.descendants().filter(|node| node.tag_name().name() == element);
    let found =
        found.filter_map(|node| if attribute == "#text" { node.text() } else { node.attribute(attribute) });
    Ok(found.map(|text| text.trim().to_owned()).collect())
}
