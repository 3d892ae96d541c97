//! Client certificates in the headers of proxies. `tests/clients/mtls.rs` has real handshakes.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use keyraft_harness::{Child, Keyraft};
use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::json;

type Signer = Issuer<'static, KeyPair>;
/// The headers of a request, and whether they authenticate the client.
type Case<'a> = (&'a [(&'a str, &'a str)], bool);

/// Issues a certificate with this common name. All but that of `shop` are CAs.
pub(crate) fn issue(name: &str, issuer: Option<&Signer>) -> Result<(Certificate, Signer)> {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate()?;
    params.distinguished_name.push(DnType::CommonName, name);
    if name != "shop" {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    let certificate = match issuer {
        Some(issuer) => params.signed_by(&key, issuer)?,
        None => params.self_signed(&key)?,
    };
    Ok((certificate, Issuer::new(params, key)))
}

fn escaped(pem: &str) -> String {
    percent_encoding::utf8_percent_encode(pem, percent_encoding::NON_ALPHANUMERIC).to_string()
}

/// Starts a server with a lookup provider and further settings, and sends each case to its token endpoint.
async fn check(ca: &str, provider: &str, more: &[(&str, &str)], cases: &[Case<'_>]) -> Result<()> {
    let settings = [("KC_TRUSTSTORE_PATHS", ca), ("KC_SPI_X509CERT_LOOKUP_PROVIDER", provider)];
    let settings = [settings.as_slice(), more].concat();
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let client = json!({
        "clientId": "shop", "clientAuthenticatorType": "client-x509", "serviceAccountsEnabled": true,
        "attributes": { "x509.subjectdn": "CN=shop" },
    });
    keyraft.admin(http::Method::POST, "/admin/realms/master/clients", Some(client)).await?;
    let url = format!("{}/realms/master/protocol/openid-connect/token", keyraft.url());
    for (at, (headers, is_accepted)) in cases.iter().enumerate() {
        let request =
            keyraft.http().post(&url).form(&[("grant_type", "client_credentials"), ("client_id", "shop")]);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let status = request.send().await?.status().as_u16();
        assert_eq!(status, if *is_accepted { 200 } else { 401 }, "{provider} {more:?}, case {at}");
    }
    Ok(())
}

#[crate::ci_test]
async fn mtls_headers_count_only_from_trusted_proxies_and_with_a_verified_chain() -> Result<()> {
    let (root, by_root) = issue("root", None)?;
    let (middle, by_middle) = issue("middle", Some(&by_root))?;
    let leaf = issue("shop", Some(&by_middle))?.0;
    let untrusted = escaped(&issue("shop", None)?.0.pem());
    let folder = Child::folder("mtls")?;
    let ca = folder.join("ca.pem").display().to_string();
    tokio::fs::write(&ca, root.pem()).await?;
    let own = STANDARD.encode(leaf.der());
    let issuer = STANDARD.encode(middle.der());
    let first = format!(":{own}:");
    let second = format!(":{issuer}:");
    let certificate = ("client-cert", first.as_str());
    let chain = ("client-cert-chain", second.as_str());

    let cases: [Case<'_>; 4] = [
        (&[certificate, chain], true),
        (&[certificate], false),
        (&[certificate, certificate, chain], false),
        (&[("client-cert", ":AAAA:"), chain], false),
    ];
    check(&ca, "rfc9440", &[], &cases).await?;
    let elsewhere = [("KC_PROXY_TRUSTED_ADDRESSES", "192.0.2.1")];
    check(&ca, "rfc9440", &elsewhere, &[(&[certificate, chain], false)]).await?;

    let list = format!("{own},{issuer}");
    check(&ca, "traefik", &[], &[(&[("x-forwarded-tls-client-cert", &list)], true)]).await?;

    let pair = format!("Chain=\"{}\"", escaped(&[leaf.pem(), middle.pem()].concat()));
    let plain = format!("Hash=1;Subject=\"CN=a,O=b\";{pair}");
    let two_hops = format!("{pair},{pair}");
    let in_subject = format!("Subject=\"CN=a;{}\"", pair.replace('"', ""));
    let name = "x-forwarded-client-cert";
    let cases: [Case<'_>; 3] =
        [(&[(name, &plain)], true), (&[(name, &two_hops)], false), (&[(name, &in_subject)], false)];
    check(&ca, "envoy", &[], &cases).await?;

    let names = [
        ("KC_SPI_X509CERT_LOOKUP_HAPROXY_SSL_CLIENT_CERT", "Leaf"),
        ("KC_SPI_X509CERT_LOOKUP_HAPROXY_SSL_CERT_CHAIN", "Chain"),
    ];
    let joined = STANDARD.encode([root.der().to_vec(), middle.der().to_vec()].concat());
    check(&ca, "haproxy", &names, &[(&[("leaf", &own), ("chain", &joined)], true)]).await?;

    let names = [
        ("KC_SPI_X509CERT_LOOKUP__APACHE__SSL_CLIENT_CERT", "SSL_CLIENT_CERT"),
        ("KC_SPI_X509CERT_LOOKUP__APACHE__SSL_CERT_CHAIN_PREFIX", "CHAIN"),
    ];
    let [folded, folded_issuer] = [&leaf, &middle].map(|one| one.pem().trim().replace('\n', " "));
    let cases: [Case<'_>; 2] = [
        (&[("ssl_client_cert", &folded), ("chain_0", &folded_issuer), ("chain_1", "(null)")], true),
        (&[("ssl_client_cert", "(null)"), ("chain_0", &folded), ("chain_1", &folded_issuer)], false),
    ];
    check(&ca, "apache", &names, &cases).await?;

    let names = [
        ("KC_SPI_X509CERT_LOOKUP__NGINX__SSL_CLIENT_CERT", "leaf"),
        ("KC_SPI_X509CERT_LOOKUP__NGINX__TRUST_PROXY_VERIFICATION", "true"),
    ];
    let cases: [Case<'_>; 2] = [
        (&[("leaf", &untrusted), ("ssl-client-verify", "SUCCESS")], true),
        (&[("leaf", &untrusted), ("ssl-client-verify", "FAILED:self-signed certificate")], false),
    ];
    check(&ca, "nginx", &names, &cases).await?;
    Ok(tokio::fs::remove_dir_all(folder).await?)
}
