use http::{HeaderName, HeaderValue};

use super::*;

const PROXY: &str = "10.0.0.1:5000";

fn headers(lines: &[(&'static str, &'static str)]) -> HeaderMap {
    let lines =
        lines.iter().map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)));
    lines.collect()
}

fn ask(
    settings: &Hostname,
    peer: &str,
    lines: &[(&'static str, &'static str)],
) -> Result<RequestOrigin, OriginError> {
    settings.origin(&Uri::from_static("/realms/x"), &headers(lines), peer.parse().unwrap(), false)
}

fn dev() -> Hostname {
    Hostname { follow_host: true, trusted: vec!["10.0.0.0/8".parse().unwrap()], ..Hostname::default() }
}

#[test]
fn development_urls_follow_the_host_header() {
    let origin = ask(&dev(), "127.0.0.1:1", &[("host", "LocalHost:8080")]).unwrap();
    assert_eq!((origin.base.as_str(), origin.https), ("http://localhost:8080", false));
    assert_eq!(ask(&dev(), "127.0.0.1:1", &[("host", "a.test:80")]).unwrap().base, "http://a.test");
    assert_eq!(ask(&dev(), "[::1]:1", &[("host", "[::1]:8080")]).unwrap().base, "http://[::1]:8080");
}

#[test]
fn production_urls_ignore_the_host_header() {
    let settings = Hostname { frontend: Some("https://id.example".parse().unwrap()), ..Hostname::default() };
    let origin =
        ask(&settings, "192.0.2.7:1", &[("host", "evil.example"), ("x-forwarded-host", "evil.example")]);
    let origin = origin.unwrap();
    assert_eq!((origin.base.as_str(), origin.backchannel.as_deref()), ("https://id.example", None));
    assert!(origin.https);
    assert_eq!(ask(&Hostname::default(), "192.0.2.7:1", &[("host", "x")]).unwrap_err(), OriginError::NoName);
}

#[test]
fn backchannel_urls_can_follow_the_host_header() {
    let settings = Hostname {
        frontend: Some("https://id.example".parse().unwrap()),
        backchannel_dynamic: true,
        relative_path: "/auth".into(),
        ..Hostname::default()
    };
    let origin = ask(&settings, "192.0.2.7:1", &[("host", "keyraft.svc:8080")]).unwrap();
    assert_eq!(origin.base, "https://id.example/auth");
    assert_eq!(origin.backchannel.as_deref(), Some("http://keyraft.svc:8080/auth"));
}

#[test]
fn malformed_host_header_is_rejected() {
    for host in ["", "a b", "a@b", "a/b", "a:b", "a:99999", "[::1", "a\\b", "a\"><script>", "a,b"] {
        assert!(!is_host(host), "{host}");
    }
    assert_eq!(ask(&dev(), "127.0.0.1:1", &[("host", "a@b")]).unwrap_err(), OriginError::BadHost);
    assert_eq!(ask(&dev(), "127.0.0.1:1", &[]).unwrap_err(), OriginError::BadHost);
    assert_eq!(
        ask(&dev(), "127.0.0.1:1", &[("host", "a"), ("host", "b")]).unwrap_err(),
        OriginError::BadHost
    );
}

#[test]
fn fixed_host_keeps_the_requests_scheme_and_port() {
    let settings = Hostname { host: Some("sso.test".into()), ..dev() };
    let base = |host: &'static str| ask(&settings, "127.0.0.1:1", &[("host", host)]).unwrap().base.clone();

    assert_eq!(base("evil.example:8081"), "http://sso.test:8081");
    assert_eq!(base("[::1]:8081"), "http://sso.test:8081");
    assert_eq!(base("[::1]"), "http://sso.test");
}

#[test]
fn trusting_all_proxies_takes_the_first_forwarded_address() {
    let settings = Hostname {
        proxy_headers: ProxyHeaders::XForwarded,
        trusted: vec![IpRange::ALL],
        follow_host: true,
        ..Hostname::default()
    };
    let lines =
        [("host", "inner"), ("x-forwarded-for", "198.51.100.1, 10.2.3.4"), ("x-forwarded-proto", "https")];

    let origin = ask(&settings, "192.0.2.7:1", &lines).unwrap();

    assert_eq!((&*origin.base, origin.client_ip.to_string().as_str()), ("https://inner", "198.51.100.1"));
}

#[test]
fn forwarded_headers_from_an_untrusted_peer_are_ignored() {
    let settings = Hostname { proxy_headers: ProxyHeaders::XForwarded, ..dev() };
    let lines =
        [("host", "inner"), ("x-forwarded-for", "198.51.100.1"), ("x-forwarded-host", "evil.example")];
    let origin = ask(&settings, "192.0.2.7:1", &lines).unwrap();
    assert_eq!((origin.base.as_str(), origin.client_ip.to_string().as_str()), ("http://inner", "192.0.2.7"));
}

#[test]
fn trusted_proxy_is_believed_only_for_its_own_entry() {
    let settings = Hostname { proxy_headers: ProxyHeaders::XForwarded, ..dev() };
    let lines = [
        ("host", "inner"),
        ("x-forwarded-for", "1.1.1.1, 198.51.100.1, 10.2.3.4"),
        ("x-forwarded-proto", "http, https"),
        ("x-forwarded-host", "evil.example, id.example"),
        ("x-forwarded-port", "8443"),
    ];
    let origin = ask(&settings, PROXY, &lines).unwrap();
    assert_eq!(origin.base, "https://id.example:8443");
    assert_eq!(origin.client_ip.to_string(), "198.51.100.1");
}

#[test]
fn rfc_7239_forwarded_header_is_read() {
    let settings = Hostname { proxy_headers: ProxyHeaders::Forwarded, ..dev() };
    let lines = [
        ("host", "inner"),
        ("x-forwarded-for", "6.6.6.6"),
        ("forwarded", "for=1.1.1.1, for=\"[2001:db8::1]:4711\";proto=https;host=id.example"),
    ];
    let origin = ask(&settings, PROXY, &lines).unwrap();
    assert_eq!(
        (origin.base.as_str(), origin.client_ip.to_string().as_str()),
        ("https://id.example", "2001:db8::1")
    );
}

#[test]
fn ip_range_contains_only_its_addresses() {
    let holds = |range: &str, ip: &str| range.parse::<IpRange>().unwrap().contains(ip.parse().unwrap());
    assert!(holds("10.0.0.0/8", "10.255.0.1") && holds("10.0.0.0/8", "::ffff:10.1.1.1"));
    assert!(!holds("10.0.0.0/8", "11.0.0.1") && !holds("10.0.0.0/8", "::a00:1"));
    assert!(holds("0.0.0.0/0", "9.9.9.9") && holds("::/0", "9.9.9.9") && holds("127.0.0.1", "127.0.0.1"));
    assert!("10.0.0.0/33".parse::<IpRange>().is_err() && "x".parse::<IpRange>().is_err());
}

#[test]
fn forwarded_prefix_and_port_shape_the_base_url() {
    let settings =
        Hostname { proxy_headers: ProxyHeaders::XForwarded, relative_path: "/auth".into(), ..dev() };
    for (line, base) in [
        (("x-forwarded-prefix", "/p"), "http://id.test:8080/p/auth"),
        (("x-forwarded-prefix", "p/q/"), "http://id.test:8080/p/q/auth"),
        (("x-forwarded-prefix", "/"), "http://id.test:8080/auth"),
        (("x-forwarded-prefix", "//evil.test"), "http://id.test:8080/auth"),
        (("x-forwarded-prefix", "/\\evil.test"), "http://id.test:8080/auth"),
        (("x-forwarded-prefix", "/a/../b"), "http://id.test:8080/auth"),
        (("x-forwarded-prefix", "/a; Domain=test"), "http://id.test:8080/auth"),
        (("x-forwarded-port", "8443"), "http://id.test:8443/auth"),
        (("x-forwarded-port", "80"), "http://id.test/auth"),
        (("x-forwarded-port", "65536"), "http://id.test:8080/auth"),
        (("x-forwarded-ssl", "on"), "https://id.test:8080/auth"),
    ] {
        let lines = [("host", "id.test:8080"), line];
        assert_eq!(ask(&settings, PROXY, &lines).unwrap().base, base, "{line:?}");
        assert_eq!(
            ask(&settings, "192.0.2.7:1", &lines).unwrap().base,
            "http://id.test:8080/auth",
            "{line:?}"
        );
    }
}

#[test]
fn links_start_with_the_path_that_browsers_see() {
    let following = Hostname { proxy_headers: ProxyHeaders::XForwarded, ..dev() };
    let fixed = Hostname { frontend: Some("https://id.test/sso".parse().unwrap()), ..following.clone() };
    let lines = [("host", "inner"), ("x-forwarded-prefix", "/p")];

    assert_eq!(ask(&following, PROXY, &lines).unwrap().root, "/p");
    assert_eq!(ask(&fixed, PROXY, &lines).unwrap().root, "/sso");
}
