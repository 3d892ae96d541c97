//! A certificate-bound token of one node needs its certificate on the others.

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use keyraft_harness::{Nodes, Setup};
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use super::skipped;

/// Returns a new certificate as the value of `Client-Cert`.
fn certificate() -> Result<String> {
    let made = rcgen::generate_simple_self_signed(["shop.test".to_owned()])?;
    Ok(format!(":{}:", STANDARD.encode(made.cert.der())))
}

#[tokio::test(flavor = "multi_thread")]
async fn mtls_bound_tokens_need_their_certificate_on_every_node() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_MTLS_LOOKUP", "rfc9440");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let realm = servers[0].realm("mtls", json!({})).await?;
    let alice = realm.person("alice").await?;
    let attributes = json!({ "tls.client.certificate.bound.access.tokens": "true" });
    let client = json!({ "publicClient": true, "directAccessGrantsEnabled": true, "attributes": attributes });
    realm.client("app", client).await?;
    let own = certificate()?;
    let other = certificate()?;
    let post = |place: usize, endpoint: &str, certificate: &str, form: &[(&str, &str)]| -> RequestBuilder {
        let url =
            format!("{}/realms/{}/protocol/openid-connect/{endpoint}", servers[place].url(), realm.name());
        servers[place].http().post(url).header("client-cert", certificate).form(form)
    };

    let app = ("client_id", "app");
    let password = ("password", alice.password.as_str());
    let login = [app, ("grant_type", "password"), ("username", "alice"), password, ("scope", "openid")];
    let tokens: Value = post(0, "token", &own, &login).send().await?.json().await?;
    let token = |name: &str| tokens[name].as_str().with_context(|| format!("no {name} in {tokens}"));
    let refresh = [app, ("grant_type", "refresh_token"), ("refresh_token", token("refresh_token")?)];
    let access = [("access_token", token("access_token")?)];

    for (certificate, status) in [(other.as_str(), 401), ("", 401), (own.as_str(), 200)] {
        ensure!(post(1, "token", certificate, &refresh).send().await?.status().as_u16() == status);
        ensure!(post(2, "userinfo", certificate, &access).send().await?.status().as_u16() == status);
    }
    Ok(())
}
