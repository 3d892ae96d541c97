//! Tests of names and of path validation.

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

use super::*;

const NOW: i64 = 1_800_000_000;

type Signer = Issuer<'static, KeyPair>;

fn issue(name: &str, is_ca: bool, issuer: Option<&Signer>) -> (Vec<u8>, Signer) {
    let mut params = CertificateParams::default();
    let key = KeyPair::generate().unwrap();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::OrganizationName, "Acme, Inc.");
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = if is_ca { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::ExplicitNoCa };
    if name == "expired" {
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    }
    let certificate = match issuer {
        Some(issuer) => params.signed_by(&key, issuer),
        None => params.self_signed(&key),
    };
    (certificate.unwrap().der().to_vec(), Issuer::new(params, key))
}

fn presented(chain: &[&[u8]], trusted: &[&[u8]]) -> ClientCertificate {
    let trust = TrustStore::new(trusted.iter().map(|it| it.to_vec().into()).collect());
    let chain = chain.iter().map(|it| it.to_vec()).collect();
    ClientCertificate::new(chain, CertificateSource::Handshake, Arc::new(trust)).unwrap()
}

#[test]
fn only_a_path_to_a_trusted_ca_verifies_a_certificate() {
    let (root, by_root) = issue("root", true, None);
    let (middle, by_middle) = issue("middle", true, Some(&by_root));
    let (leaf, _) = issue("app", false, Some(&by_middle));
    let (pinned, by_pinned) = issue("app", false, None);
    let (forged, _) = issue("other", false, Some(&by_pinned));
    let (expired, by_expired) = issue("expired", true, Some(&by_root));
    let (late, _) = issue("app", false, Some(&by_expired));
    let length =
        |chain: &[&[u8]], trusted: &[&[u8]]| presented(chain, trusted).trusted_path(NOW).map(|it| it.len());

    assert_eq!(length(&[&leaf, &middle], &[&root]), Some(3));
    assert_eq!(length(&[&leaf], &[&middle, &root]), Some(3));
    assert_eq!(length(&[&leaf], &[&middle]), Some(2));
    assert_eq!(length(&[&pinned], &[&pinned]), Some(1));
    assert_eq!(length(&[&leaf], &[&root]), None);
    assert_eq!(length(&[&leaf, &middle, &root], &[]), None);
    assert_eq!(length(&[&pinned, &root], &[&root]), None);
    assert_eq!(length(&[&forged], &[&pinned]), None, "only a CA vouches for others");
    assert_eq!(length(&[&late], &[&expired, &root]), None, "an expired intermediate CA vouches for none");
    assert!(!presented(&[&leaf], &[&middle]).is_verified(0));
    assert_eq!(split(&[leaf.clone(), middle.clone()].concat()), [leaf, middle]);
}

#[test]
fn names_are_compared_by_attribute_and_not_as_text() {
    let certificate = presented(&[&issue("app", false, None).0], &[]);
    let subject = certificate.subject();
    for same in
        [r"CN=app,O=Acme\, Inc.", r#" cn = app , O="Acme, Inc." "#, r"OID.2.5.4.3=#1303617070;O=Acme\2C Inc."]
    {
        assert_eq!(DistinguishedName::parse(same).as_ref(), Some(subject), "{same}");
    }
    for other in [r"O=Acme\, Inc.,CN=app", r"CN=App,O=Acme\, Inc.", r"CN=app+O=Acme\, Inc.", "CN=app"] {
        assert_ne!(&DistinguishedName::parse(other).unwrap(), subject, "{other}");
    }
    for malformed in ["", "app", "CN=app,", "X=1", "CN=\"a", "CN=a\\", "CN=#13", "CN=\"a\"b"] {
        assert_eq!(DistinguishedName::parse(malformed), None, "{malformed}");
    }
    assert_eq!(subject.to_java(), r#"CN=app, O="Acme, Inc.""#);
    assert_eq!(subject.to_bouncy_castle(), r"O=Acme\, Inc.,CN=app");
}
