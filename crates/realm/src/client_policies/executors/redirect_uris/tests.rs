//! The URIs that each option permits, and the changes and requests in which they are checked.

use keyraft_model::Client;
use keyraft_store::RealmParts;
use serde_json::{Value, json};

use super::{Executor, INVALID, INVALID_LOOPBACK, INVALID_SCHEME, PROVIDER};
use crate::{
    RealmView,
    client_policies::{
        CheckedAuthorization, ClientUpdater, PolicyContext, PolicyEffects, PolicyEvent, PolicyParameters,
        ResponseType, proposal::Proposal, provider::Config,
    },
};

const IPV4: &str = "allow-ipv4-loopback-address";
const IPV6: &str = "allow-ipv6-loopback-address";
const PRIVATE_SCHEME: &str = "allow-private-use-uri-scheme";
const HTTP: &str = "allow-http-scheme";
const WILDCARD: &str = "allow-wildcard-context-path";
const OPEN_REDIRECT: &str = "allow-open-redirect";
const OAUTH_2_0: &str = "oauth-2-0-compliant";
const OAUTH_2_1: &str = "oauth-2-1-compliant";

/// A URI that the default configuration permits.
const SECURE: &str = "https://app.test/cb";
/// A URI that the default configuration refuses.
const INSECURE: &str = "http://app.test/cb";

fn configured(configuration: &Value) -> Box<dyn Executor> {
    (PROVIDER.detail)(Config::new(configuration.as_object())).unwrap()
}

/// The executor with these options switched on.
fn enforcer(options: &[&str]) -> Box<dyn Executor> {
    configured(&Value::Object(options.iter().map(|option| ((*option).to_owned(), json!(true))).collect()))
}

fn client(fields: Value) -> Client {
    serde_json::from_value(fields).unwrap()
}

/// The description with which a new client, or an update of `stored`, is refused.
fn proposal_refusal(executor: &dyn Executor, stored: Option<&Client>, fields: &Value) -> Option<String> {
    let updater = ClientUpdater { server_url: "https://id.test".into(), ..ClientUpdater::default() };
    let mut fields = fields.as_object().unwrap().clone();

    let verdict = executor.on_proposal(&mut Proposal { fields: &mut fields, stored, updater: &updater });
    verdict.err().map(|violation| violation.description)
}

/// The description with which a new client that has this redirect URI is refused.
fn registration_refusal(executor: &dyn Executor, uri: &str) -> Option<String> {
    proposal_refusal(executor, None, &json!({"redirectUris": [uri]}))
}

/// Whether an event passes, in a request with these parameters.
fn passes(
    executor: &dyn Executor,
    event: PolicyEvent<'_>,
    client: &Client,
    parameters: &[(&str, &str)],
) -> bool {
    let realm = RealmView::of(RealmParts::default());
    let mut cx = PolicyContext::new(&realm, event, Some(client));
    cx.parameters = PolicyParameters(parameters);

    executor.on_event(&cx, &mut PolicyEffects::default()).is_ok()
}

/// Whether an authorization request passes before it is validated, and whether it passes afterwards.
fn request_passes(executor: &dyn Executor, client: &Client, uri: &str) -> [bool; 2] {
    let validated = CheckedAuthorization {
        effective: PolicyParameters::default(),
        request_object: None,
        is_encrypted: false,
        response_type: ResponseType { code: true, id_token: false, token: false },
        redirect_uri: uri,
        acr_values: &[],
        now: 0,
    };

    [
        passes(executor, PolicyEvent::PreAuthorization(None), client, &[("redirect_uri", uri)]),
        passes(executor, PolicyEvent::Authorization(&validated), client, &[]),
    ]
}

#[test]
fn redirect_uri_of_each_kind_needs_exactly_its_options() {
    let options = [IPV4, IPV6, PRIVATE_SCHEME, HTTP, WILDCARD];
    let cases: &[(&str, &[&str], &str)] = &[
        (SECURE, &[], INVALID),
        ("https://localhost.app.test/cb", &[], INVALID),
        ("https://192.0.2.1/cb", &[], INVALID),
        ("https://[2001:db8::1]/cb", &[], INVALID),
        (INSECURE, &[HTTP], INVALID),
        ("HTTP://app.test/cb", &[HTTP], INVALID),
        ("https://app.test/*", &[WILDCARD], INVALID),
        ("https://127.0.0.1/cb", &[IPV4], INVALID_LOOPBACK),
        ("https://127.8.9.10:8443/cb", &[IPV4], INVALID_LOOPBACK),
        ("https://[::ffff:127.0.0.1]/cb", &[IPV4], INVALID_LOOPBACK),
        ("https://localhost/cb", &[IPV4], INVALID_LOOPBACK),
        ("https://LOCALHOST./cb", &[IPV4], INVALID_LOOPBACK),
        ("https://[::1]/cb", &[IPV6], INVALID_LOOPBACK),
        ("http://127.0.0.1/*", &[IPV4, HTTP, WILDCARD], INVALID_LOOPBACK),
        ("http://[::1]/cb", &[IPV6, HTTP], INVALID_LOOPBACK),
        ("myapp:/cb", &[PRIVATE_SCHEME], INVALID_SCHEME),
        ("com.example.app:/*", &[PRIVATE_SCHEME, WILDCARD], INVALID_SCHEME),
    ];

    for &(uri, needed, description) in cases {
        assert_eq!(registration_refusal(&*enforcer(needed), uri), None, "{uri}");

        for missing in needed {
            let others: Vec<_> = options.into_iter().filter(|option| option != missing).collect();
            let refusal = registration_refusal(&*enforcer(&others), uri);

            assert_eq!(refusal.as_deref(), Some(description), "{uri} without {missing}");
        }
    }
}

#[test]
fn malformed_redirect_uri_is_refused_instead_of_repaired() {
    let executor = enforcer(&[IPV4, IPV6, PRIVATE_SCHEME, HTTP, WILDCARD]);

    for (case, uri) in [
        ("no scheme", "app.test/cb"),
        ("only a wildcard", "*"),
        ("a space", "https://app.test/a b"),
        ("a control character", "https://app.test/a\u{1}b"),
        ("a backslash", "https://app.test\\cb"),
        ("a brace", "https://app.test/{cb}"),
    ] {
        assert_eq!(registration_refusal(&*executor, uri).as_deref(), Some(INVALID), "{case}");
    }
}

#[test]
fn wildcard_for_the_whole_path_must_be_the_only_wildcard() {
    for (uri, with_option) in [
        ("https://app.test/*", true),
        ("https://app.test/a/*/b/*", true),
        ("https://app.test/*/b/*", false),
        ("https://*.app.test/*", false),
    ] {
        assert_eq!(registration_refusal(&*enforcer(&[WILDCARD]), uri).is_none(), with_option, "{uri}");
        assert_eq!(registration_refusal(&*enforcer(&[]), uri).as_deref(), Some(INVALID), "{uri}");
    }
}

#[test]
fn oauth_compliance_overrules_the_options_that_allow_more() {
    let lenient = [IPV4, PRIVATE_SCHEME, HTTP, WILDCARD];

    // The columns: no compliance, OAuth 2.0, OAuth 2.1.
    for (case, uri, expected) in [
        ("https", SECURE, [true, true, true]),
        ("a reverse domain name as the scheme", "com.example.app:/cb", [true, true, true]),
        ("a loopback address over http", "http://127.0.0.1/cb", [true, true, true]),
        ("a fragment", "https://app.test/cb#route", [true, false, false]),
        ("a wildcard", "https://app.test/*", [true, false, false]),
        ("a loopback address with a wildcard", "http://127.0.0.1/*", [true, false, false]),
        ("a private scheme with a fragment", "com.example.app:/cb#route", [true, false, false]),
        ("http", INSECURE, [true, true, false]),
        ("a single word as the scheme", "myapp:/cb", [true, true, false]),
        ("localhost", "http://localhost/cb", [true, true, false]),
    ] {
        let is_permitted = [None, Some(OAUTH_2_0), Some(OAUTH_2_1)].map(|compliance| {
            let options: Vec<_> = lenient.into_iter().chain(compliance).collect();
            registration_refusal(&*enforcer(&options), uri).is_none()
        });

        assert_eq!(is_permitted, expected, "{case}");
    }
}

#[test]
fn oauth_2_1_loopback_uri_is_registered_without_a_port_and_requested_with_one() {
    let executor = enforcer(&[IPV4, IPV6, HTTP, OAUTH_2_1]);
    let native_app = client(json!({"standardFlowEnabled": true}));

    for (uri, may_register, may_request) in [
        ("http://127.0.0.1/cb", true, false),
        ("http://127.0.0.1/cb:4711", true, false),
        ("http://[::1]/cb", true, false),
        ("http://127.0.0.1:4711/cb", false, true),
        ("http://127.0.0.1:80/cb", false, true),
        ("http://[::1]:4711/cb", false, true),
        ("http://localhost:4711/cb", false, false),
    ] {
        assert_eq!(registration_refusal(&*executor, uri).is_none(), may_register, "{uri}");
        assert_eq!(request_passes(&*executor, &native_app, uri), [may_request; 2], "{uri}");
    }
}

#[test]
fn permitted_domains_must_match_the_whole_host() {
    let cases: &[(&str, &[&str], &str, bool)] = &[
        ("no list", &[], SECURE, true),
        ("one of several", &[r"shop\.test", r"app\.test"], SECURE, true),
        ("upper case", &[r"app\.test"], "https://APP.test/cb", true),
        ("a subdomain", &[r".*\.app\.test"], "https://eu.app.test/cb", true),
        ("another host", &[r"shop\.test"], SECURE, false),
        ("a prefix of the host", &[r"app\.test"], "https://app.test.other.test/cb", false),
        ("a suffix of the host", &[r"app\.test"], "https://myapp.test/cb", false),
        ("user information", &[r"app\.test"], "https://app.test@other.test/cb", false),
        ("a wildcard in the host", &[r".*\.app\.test"], "https://*.app.test/cb", false),
        ("http on a permitted host", &[r"app\.test"], INSECURE, false),
        ("an invalid expression", &["("], SECURE, false),
    ];

    for &(case, domains, uri, expected) in cases {
        let executor = configured(&json!({"allow-permitted-domains": domains, WILDCARD: true}));

        assert_eq!(registration_refusal(&*executor, uri).is_none(), expected, "{case}");
    }
}

#[test]
fn open_redirect_option_exempts_registrations_but_not_requests() {
    let executor = enforcer(&[OPEN_REDIRECT]);
    let web_app = client(json!({"standardFlowEnabled": true}));

    assert_eq!(registration_refusal(&*executor, "*"), None);
    assert_eq!(registration_refusal(&*executor, INSECURE), None);
    assert_eq!(request_passes(&*executor, &web_app, INSECURE), [false; 2]);
}

#[test]
fn only_a_client_with_a_browser_flow_needs_a_redirect_uri() {
    let executor = enforcer(&[]);
    let implicit = client(json!({"implicitFlowEnabled": true}));

    for (case, stored, fields, is_needed) in [
        ("the default flows", None, json!({}), true),
        ("the standard flow", None, json!({"standardFlowEnabled": true, "redirectUris": []}), true),
        ("the implicit flow", None, json!({"standardFlowEnabled": false, "implicitFlowEnabled": true}), true),
        ("a stored implicit flow", Some(&implicit), json!({"standardFlowEnabled": false}), true),
        ("neither flow", None, json!({"standardFlowEnabled": false}), false),
        (
            "both flows switched off",
            Some(&implicit),
            json!({"standardFlowEnabled": false, "implicitFlowEnabled": false}),
            false,
        ),
    ] {
        assert_eq!(proposal_refusal(&*executor, stored, &fields).is_some(), is_needed, "{case}");
    }
}

#[test]
fn only_urls_that_receive_the_browser_are_checked() {
    let executor = enforcer(&[]);

    for (case, mut fields, expected) in [
        ("a second redirect URI", json!({"redirectUris": [SECURE, INSECURE]}), false),
        ("a path below the server", json!({"redirectUris": ["/cb"]}), true),
        ("a path below http", json!({"rootUrl": "http://app.test", "redirectUris": ["/cb"]}), false),
        ("a post-logout URI", json!({"attributes": {"post.logout.redirect.uris": INSECURE}}), false),
        ("post-logout URIs by reference", json!({"attributes": {"post.logout.redirect.uris": "+"}}), true),
        ("a front-channel logout", json!({"attributes": {"frontchannel.logout.url": INSECURE}}), false),
        ("a back-channel logout", json!({"attributes": {"backchannel.logout.url": INSECURE}}), true),
        ("a SAML admin URL", json!({"protocol": "saml", "adminUrl": INSECURE}), false),
        ("an OpenID Connect admin URL", json!({"protocol": "openid-connect", "adminUrl": INSECURE}), true),
        ("a home URL", json!({"baseUrl": INSECURE}), true),
    ] {
        // A logout redirects for a client without a browser flow too.
        fields["standardFlowEnabled"] = json!(false);

        assert_eq!(proposal_refusal(&*executor, None, &fields).is_none(), expected, "{case}");
    }
}

#[test]
fn update_keeps_a_forbidden_redirect_uri_only_without_a_browser_flow() {
    let executor = enforcer(&[]);
    let stored = client(json!({"redirectUris": ["/*"]}));

    for (case, has_standard_flow, uris, expected) in [
        ("kept", false, json!(["/*"]), true),
        ("kept beside a permitted one", false, json!(["/*", SECURE]), true),
        ("kept beside a new forbidden one", false, json!(["/*", INSECURE]), false),
        ("kept with the standard flow", true, json!(["/*"]), false),
        ("replaced with the standard flow", true, json!([SECURE]), true),
    ] {
        let fields = json!({"standardFlowEnabled": has_standard_flow, "redirectUris": uris});

        assert_eq!(proposal_refusal(&*executor, Some(&stored), &fields).is_none(), expected, "{case}");
    }
}

#[test]
fn new_client_without_a_browser_flow_is_checked_again_as_it_will_be_stored() {
    let executor = enforcer(&[]);
    let updater = ClientUpdater::default();

    for (uri, expected) in [(SECURE, true), ("https://app.test/*", false)] {
        let service = client(json!({"standardFlowEnabled": false, "redirectUris": [uri]}));

        assert_eq!(passes(&*executor, PolicyEvent::Registered(&updater), &service, &[]), expected, "{uri}");
    }
}

#[test]
fn requested_redirect_uri_is_checked_for_a_client_with_a_browser_flow() {
    let executor = enforcer(&[]);

    for (case, standard, implicit, uri, expected) in [
        ("a permitted URI", true, false, SECURE, true),
        ("the standard flow", true, false, INSECURE, false),
        ("the implicit flow", false, true, INSECURE, false),
        ("neither flow, which the endpoint refuses itself", false, false, INSECURE, true),
    ] {
        let client = client(json!({"standardFlowEnabled": standard, "implicitFlowEnabled": implicit}));

        assert_eq!(request_passes(&*executor, &client, uri), [expected; 2], "{case}");
    }
}
