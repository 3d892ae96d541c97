//! Sign-in with a certificate from a proxy. `tests/clients/x509.rs` has real handshakes, CRLs and OCSP.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use keyraft_harness::Child;
use rcgen::Certificate;
use serde_json::json;

use crate::{
    in_process,
    login::flow_engine::realm_with,
    oidc::mtls::issue,
    support::shop::{SECRET, Shop, claims, reply},
};

#[tokio::test]
async fn x509_direct_grant_signs_in_the_subject_of_a_trusted_certificate_only() -> Result<()> {
    let (root, by_root) = issue("root", None)?;
    let folder = Child::folder("x509")?;
    let (other, by_other) = issue("other", None)?;
    std::fs::write(folder.join("ca.pem"), [root.pem(), other.pem()].concat())?;
    let trust = format!("--truststore-paths={}", folder.join("ca.pem").display());
    let keyraft = in_process(&[&trust, "--spi-x509cert-lookup-provider=rfc9440"]).await?;
    std::fs::remove_dir_all(folder)?;
    let flow =
        "R direct-grant-auth-x509-username(x509-cert-auth.mapping-source-selection=Subject's_Common_Name)";
    let realm = realm_with(&keyraft, &[("directGrantFlow", flow)], json!({})).await?;
    let till = Shop::open(&realm, "till").await?;
    let user = realm.person("shop").await?;
    let grant = async |certificate: Certificate| {
        let request = keyraft.http().post(realm.endpoint("token")).basic_auth(&till.client_id, Some(SECRET));
        let request = request.header("client-cert", format!(":{}:", STANDARD.encode(certificate.der())));
        reply(request.form(&[("grant_type", "password")])).await
    };

    let trusted = grant(issue("shop", Some(&by_root))?.0).await?;
    let self_signed = grant(issue("shop", None)?.0).await?;

    assert_eq!(claims(trusted.text("access_token")?)?["sub"], user.id);
    assert_eq!(self_signed.refusal(), (401, "invalid_request"));
    assert_eq!(grant(issue("shop", Some(&by_other))?.0).await?.status, 200);

    let flow = keyraft.read(&realm.path("")).await?["directGrantFlow"].take();
    let steps = format!("/authentication/flows/{}/executions", flow.as_str().unwrap_or_default());
    let id = keyraft.read(&realm.path(&steps)).await?[0]["authenticationConfig"].take();
    let path = realm.path(&format!("/authentication/config/{}", id.as_str().unwrap_or_default()));
    let mut config = keyraft.read(&path).await?;
    config["config"]["x509-cert-auth.casubjectdn"] = json!("CN=absent##CN=root");
    keyraft.admin(http::Method::PUT, &path, Some(config)).await?;

    assert_eq!(grant(issue("shop", Some(&by_root))?.0).await?.status, 200);
    assert_eq!(grant(issue("shop", Some(&by_other))?.0).await?.status, 401, "it is trusted, but not named");
    Ok(())
}
