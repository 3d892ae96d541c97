//! Tests the configuration as a whole: precedence, unknown names, the reference, and the checks of `start`.

#![expect(clippy::disallowed_methods, reason = "tests write files of their own")]

use super::*;
use crate::config::sources::{Origin, fields};

const KEY: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

pub(super) fn pairs(list: &[(&str, &str)]) -> Vec<(String, String)> {
    list.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

pub(super) fn environment(list: &[(&str, &str)]) -> Sources {
    Sources { environment: pairs(list), ..Sources::default() }
}

/// A temporary TOML file.
pub(super) struct File(pub(super) std::path::PathBuf);

impl File {
    pub(super) fn new(name: &str, text: &str) -> Self {
        let path = std::env::temp_dir().join(format!("keyraft-config-{}-{name}", std::process::id()));
        std::fs::write(&path, text).expect("a temporary file");
        Self(path)
    }
}

impl Drop for File {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

#[test]
fn precedence_is_flag_then_environment_then_file_then_default() {
    let file = File::new("precedence", "[http]\nport = 1001\n");
    let port = |flags: &[(&str, &str)], env: &[(&str, &str)], file: Option<&File>| {
        let file = file.map(|file| file.0.clone());
        let sources = Sources { flags: pairs(flags), environment: pairs(env), file, ..Sources::default() };
        let loaded = Config::read(Mode::Dev, &sources);
        (loaded.config.http.port, loaded.values.origin("http.port"))
    };
    let flag = [("http.port", "1004")];
    let ours = ("KEYRAFT_HTTP_PORT", "1003");
    let theirs = ("KC_HTTP_PORT", "1002");

    assert_eq!(port(&[], &[], None), (8080, Origin::Default));
    assert_eq!(port(&[], &[], Some(&file)), (1001, Origin::File(file.0.clone(), 2)));
    assert_eq!(port(&[], &[theirs], Some(&file)), (1002, Origin::Environment("KC_HTTP_PORT".to_owned())));
    assert_eq!(
        port(&[], &[theirs, ours], Some(&file)),
        (1003, Origin::Environment("KEYRAFT_HTTP_PORT".to_owned()))
    );
    assert_eq!(port(&flag, &[theirs, ours], Some(&file)), (1004, Origin::Flag("http-port".to_owned())));
}

#[test]
fn features_are_switched_in_the_file_unless_a_variable_replaces_its_list() {
    let file = File::new("features", "features = [\"scripts\", \"cimd\"]\nfeatures_disabled = \"ciba\"");
    let read = |variables: &[(&str, &str)]| {
        Config::read(Mode::Dev, &Sources { file: Some(file.0.clone()), ..environment(variables) })
    };

    for (variables, expected) in [(&[][..], true), (&[("KC_FEATURES", "spiffe")][..], false)] {
        let Loaded { config, problems, warnings, .. } = read(variables);
        let features = config.features;

        assert!(problems.is_empty() && !warnings.concat().contains("features"), "{problems:?} {warnings:?}");
        assert_eq!(
            (features.scripts, features.client_id_metadata_documents, features.ciba),
            (expected, expected, false)
        );
    }
}

#[test]
fn empty_variable_counts_as_unset() {
    let loaded = Config::read(Mode::Dev, &environment(&[("KC_HOSTNAME", ""), ("KC_HTTP_PORT", " ")]));

    assert_eq!(loaded.problems, []);
    assert_eq!((loaded.config.http.port, loaded.config.hostname.url), (8080, None));
}

#[test]
fn unknown_file_key_reports_its_line_and_the_nearest_key() {
    let file = File::new("unknown", "\n[http]\nprot = 1\n[htpp]\nport = 2\n");
    let loaded = Config::read(Mode::Dev, &Sources { file: Some(file.0.clone()), ..Sources::default() });

    let said: Vec<String> =
        loaded.problems.iter().map(|p| format!("{} {} {}", p.setting, p.message, p.remedy)).collect();
    assert_eq!(said.len(), 2, "{said:?}");
    assert!(
        said.iter().any(|s| s.contains("http.prot") && s.contains(":3") && s.contains("mean http.port?")),
        "{said:?}"
    );
    assert!(
        said.iter().any(|s| s.contains("htpp") && s.contains(":4") && s.contains("mean http?")),
        "{said:?}"
    );
}

#[test]
fn invalid_value_reports_its_origin_and_the_expected_format() {
    let loaded = Config::read(Mode::Dev, &environment(&[("KC_HTTP_PORT", "eighty")]));

    let problem = &loaded.problems[0];
    assert_eq!(problem.setting, "http.port");
    assert!(problem.message.contains("KC_HTTP_PORT") && problem.message.contains("eighty"));
    assert!(problem.remedy.contains("0 to 65535"));
}

#[test]
fn secret_can_come_from_a_file_but_not_from_two_sources() {
    let secret = File::new("secret", "s3cret-from-a-file\n");
    let path = secret.0.display().to_string();
    let password = |list: &[(&str, &str)]| {
        let loaded = Config::read(Mode::Dev, &environment(list));
        (loaded.config.database.password.map(|secret| secret.expose().to_owned()), loaded.problems.len())
    };

    assert_eq!(password(&[("KEYRAFT_DB_PASSWORD_FILE", &path)]), (Some("s3cret-from-a-file".to_owned()), 0));
    assert_eq!(password(&[("KEYRAFT_DB_PASSWORD_FILE", &path), ("KEYRAFT_DB_PASSWORD", "x")]).1, 1);
    assert_eq!(password(&[("KEYRAFT_DB_PASSWORD_FILE", "/nowhere/at/all")]).1, 1);
    // The TOML file supports the `_file` key as well.
    let file = File::new("secret-toml", &format!("[db]\npassword_file = {path:?}\n"));
    let loaded = Config::read(Mode::Dev, &Sources { file: Some(file.0.clone()), ..Sources::default() });
    assert!(loaded.config.database.password.is_some_and(|secret| secret.matches("s3cret-from-a-file")));
}

#[test]
fn every_default_parses_in_both_modes() {
    for mode in [Mode::Dev, Mode::Production] {
        let loaded = Config::read(mode, &Sources::default());
        let unreadable: Vec<_> =
            loaded.problems.iter().filter(|p| p.message.contains("cannot be read")).collect();
        assert!(unreadable.is_empty(), "{unreadable:?}");
    }
}

#[test]
fn names_are_unique_and_every_field_documents_its_default_and_its_variables() {
    let mut seen = std::collections::BTreeSet::new();
    for field in fields() {
        let text = field.text();
        let key = field.key();
        assert!(seen.insert(field.variable()), "{key}: name given twice");
        assert!(seen.insert(format!("--{}", field.flag())), "{key}: flag given twice");
        assert!(text.contains(&format!("`{}`", field.variable())), "{key}: says no variable");
        for name in field.keycloak {
            assert!(seen.insert((*name).to_owned()), "{key}: {name} given twice");
            assert!(text.contains(&format!("`{name}`")), "{key}: does not name {name}");
        }
        let default = format!("Default `{}`", field.default);
        match field.default {
            "" => assert!(text.contains("No default") || text.contains("Default:"), "{key}: says no default"),
            _ => assert!(text.contains(&default), "{key}: says another default than {default}"),
        }
        if field.dev_default != field.default {
            assert!(
                text.contains(&format!("`start-dev`: `{}`", field.dev_default)),
                "{key}: default of start-dev"
            );
        }
    }
}

#[test]
fn start_dev_needs_no_setting() {
    let loaded = Config::load(Mode::Dev, &Sources::default()).expect("defaults are enough");

    assert!(loaded.config.http.enabled && loaded.config.public_url().is_none());
}

#[test]
fn start_without_settings_reports_all_missing_ones() {
    let Problems(problems) = Config::load(Mode::Production, &Sources::default()).expect_err("unsafe");

    let settings: Vec<&str> = problems.iter().map(|problem| problem.setting.as_str()).collect();
    for expected in ["hostname.url", "master_key", "https.certificate_file"] {
        assert!(settings.contains(&expected), "{expected} is not in {settings:?}");
    }
    assert!(problems.iter().all(|problem| problem.remedy.len() > 20), "{problems:?}");
}

/// A configuration behind a proxy that `start` accepts.
const SAFE: [(&str, &str); 5] = [
    ("KC_HOSTNAME", "https://sso.example.com"),
    ("KC_HTTP_ENABLED", "true"),
    ("KC_PROXY_HEADERS", "xforwarded"),
    ("KC_PROXY_TRUSTED_ADDRESSES", "10.0.0.0/8"),
    ("KEYRAFT_MASTER_KEY", KEY),
];

#[test]
fn start_accepts_a_safe_configuration() {
    let loaded = Config::load(Mode::Production, &environment(&SAFE));

    assert!(loaded.is_ok(), "{:?}", loaded.err());
}

#[test]
fn start_rejects_each_unsafe_change_to_a_safe_configuration() {
    let changes: [(&str, &str, &str); 13] = [
        ("KC_HOSTNAME", "", "hostname.url"),
        ("KC_PROXY_PROTOCOL_ENABLED", "true", "proxy.protocol_enabled"),
        ("HTTPS_PROXY", "socks5://proxy.test", "outbound.proxy"),
        ("KC_TRUSTSTORE_PATHS", "Cargo.toml", "truststore.paths"),
        ("KEYRAFT_MASTER_KEY", "", "master_key"),
        ("KEYRAFT_MASTER_KEY", "short", "master_key"),
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin", "bootstrap_admin.password"),
        ("KEYCLOAK_ADMIN_PASSWORD", "changeme12345", "bootstrap_admin.password"),
        ("KC_BOOTSTRAP_ADMIN_CLIENT_SECRET", "secret", "bootstrap_admin.client_secret"),
        ("KEYRAFT_CLUSTER_MAX_STATE_MIB", "0", "cluster.max_state_mib"),
        ("KC_HTTP_ENABLED", "false", "https.certificate_file"),
        ("KC_HTTPS_CERTIFICATE_FILE", "/nowhere/tls.crt", "https.certificate_key_file"),
        ("KC_HTTP_MANAGEMENT_PORT", "8080", "management.port"),
    ];
    for (name, text, setting) in changes {
        let mut list: Vec<(&str, &str)> = SAFE.iter().copied().filter(|(known, _)| *known != name).collect();
        list.push((name, text));
        let Problems(problems) = Config::load(Mode::Production, &environment(&list)).expect_err(name);
        assert!(problems.iter().any(|problem| problem.setting == setting), "{name}={text}: {problems:?}");
    }
}

#[test]
fn start_warns_of_each_protection_that_is_switched_off_explicitly() {
    let changes: [(&[(&str, &str)], &str); 7] = [
        (&[("KC_HOSTNAME", ""), ("KC_HOSTNAME_STRICT", "false")], "hostname.strict"),
        (&[("KC_HOSTNAME", "http://sso.example.com")], "hostname.url"),
        (&[("KC_HOSTNAME_ADMIN", "http://admin.example.com")], "hostname.admin"),
        (&[("KC_PROXY_HEADERS", ""), ("KC_PROXY_TRUSTED_ADDRESSES", "")], "http.enabled"),
        (&[("KC_HTTP_ACCEPT_NON_NORMALIZED_PATHS", "true")], "http.accept_non_normalized_paths"),
        (&[("KC_PROXY_TRUSTED_ADDRESSES", "")], "proxy.trusted_addresses"),
        (&[("KC_PROXY_TRUSTED_ADDRESSES", "0.0.0.0/0")], "proxy.trusted_addresses"),
    ];
    assert!(Config::load(Mode::Production, &environment(&SAFE)).expect("safe").warnings.is_empty());
    for (change, setting) in changes {
        let kept = SAFE.iter().filter(|(name, _)| change.iter().all(|(changed, _)| changed != name));
        let list: Vec<_> = kept.chain(change).copied().collect();
        let warnings = Config::load(Mode::Production, &environment(&list)).expect(setting).warnings;
        assert!(
            matches!(&warnings[..], [warning] if warning.starts_with(setting)),
            "{change:?}: {warnings:?}"
        );
    }
}

#[test]
fn rejected_start_lists_every_line_to_add() {
    let compose = [("KC_DB_URL_HOST", "postgres"), ("KC_HOSTNAME", "sso.test"), ("KC_HTTP_ENABLED", "true")];

    let message = Config::load(Mode::Production, &environment(&compose)).expect_err("no key").to_string();

    let (_, lines) = message.split_once("`environment`:").expect("the lines");
    let variables: Vec<_> = lines.lines().filter_map(|line| Some(line.trim().split_once(": ")?.0)).collect();
    assert_eq!(variables, ["KEYRAFT_MASTER_KEY", "KC_DB_TLS_MODE"]);
}

/// A safe configuration of one node of three.
const CLUSTERED: [(&str, &str); 4] = [
    ("KC_DB_URL", "postgres://keyraft@db/keyraft?sslmode=verify-full"),
    ("KEYRAFT_CLUSTER_EXPECT", "3"),
    ("KEYRAFT_CLUSTER_NODE_NAME", "keyraft-0"),
    ("KEYRAFT_CLUSTER_NODES", "keyraft-0:7900,keyraft-1:7900,[2001:db8::1]:7900"),
];

#[test]
fn invalid_cluster_settings_are_reported_with_remedies() {
    let changes: [(&str, &str, &str); 16] = [
        ("KEYRAFT_CLUSTER_EXPECT", "2", "cluster.expect"),
        ("KEYRAFT_CLUSTER_EXPECT", "", "cluster.nodes"),
        ("KC_DB_URL", "sqlite:/tmp/x.db", "cluster.expect"),
        ("KEYRAFT_CLUSTER_NODES", "", "cluster.nodes"),
        ("KEYRAFT_CLUSTER_NODES", "keyraft-0", "cluster.nodes"),
        ("KEYRAFT_CLUSTER_DNS_NAMES", "keyraft.lab.svc", "cluster.nodes"),
        ("KEYRAFT_CLUSTER_ADVERTISE", "2001:db8::1:7900", "cluster.advertise"),
        ("KEYRAFT_CLUSTER_NAME", "My Cluster", "cluster.name"),
        ("KEYRAFT_CLUSTER_NODE_NAME", "keyraft_0", "cluster.node_name"),
        ("KEYRAFT_CLUSTER_PORT", "0", "cluster.port"),
        ("KEYRAFT_CLUSTER_PORT", "8080", "cluster.port"),
        ("KEYRAFT_CLUSTER_CA_FILE", "/etc/ca.pem", "cluster.ca_file"),
        ("KEYRAFT_CLUSTER_ELECTION_MIN", "150ms", "cluster.election_min"),
        ("KEYRAFT_CLUSTER_ELECTION_MAX", "300ms", "cluster.election_max"),
        ("KEYRAFT_CLUSTER_LOST", "500ms", "cluster.lost"),
        ("KEYRAFT_CLUSTER_REMOVE_AFTER", "10s", "cluster.remove_after"),
    ];
    let safe: Vec<_> = SAFE.iter().chain(&CLUSTERED).copied().collect();
    assert_eq!(Config::read(Mode::Production, &environment(&safe)).problems, []);
    for (name, text, setting) in changes {
        let mut list: Vec<_> = safe.iter().copied().filter(|(known, _)| *known != name).collect();
        list.push((name, text));
        let Problems(problems) = Config::load(Mode::Production, &environment(&list)).expect_err(name);
        let named = problems.iter().find(|problem| problem.setting == setting);
        assert!(named.is_some_and(|problem| problem.remedy.len() > 20), "{name}={text}: {problems:?}");
    }
}

#[test]
fn advertised_address_defaults_to_the_listen_address_or_host_name() {
    let advertised =
        |list: &[(&str, &str)]| Config::read(Mode::Dev, &environment(list)).config.cluster.advertised();

    assert_eq!(advertised(&[("KEYRAFT_CLUSTER_LISTEN", "10.0.0.7")]), "10.0.0.7:7900");
    assert_eq!(advertised(&[("KEYRAFT_CLUSTER_LISTEN", "::1")]), "[::1]:7900");
    assert_eq!(advertised(&[("KEYRAFT_CLUSTER_ADVERTISE", "a.lab:1")]), "a.lab:1");
    let by_name = advertised(&[]);
    assert!(by_name.ends_with(":7900") && by_name.len() > ":7900".len(), "{by_name}");
}

#[test]
fn plain_http_on_loopback_causes_no_warning() {
    let mut list: Vec<(&str, &str)> =
        SAFE.iter().copied().filter(|(name, _)| !name.contains("PROXY")).collect();
    list[0] = ("KC_HOSTNAME", "http://localhost:8080");
    list.push(("KC_HTTP_HOST", "127.0.0.1"));

    assert!(Config::load(Mode::Production, &environment(&list)).is_ok());
}

#[test]
fn bare_host_name_gets_the_listener_scheme_and_port() {
    let url = |list: &[(&str, &str)]| Config::read(Mode::Dev, &environment(list)).config.public_url();
    let host = ("KC_HOSTNAME", "sso.example.com");

    assert_eq!(url(&[host]).as_deref(), Some("http://sso.example.com:8080"));
    assert_eq!(url(&[host, ("KC_PROXY_HEADERS", "forwarded")]).as_deref(), Some("https://sso.example.com"));
    let path = ("KC_HTTP_RELATIVE_PATH", "/auth");
    assert_eq!(
        url(&[host, path, ("KC_PROXY_HEADERS", "forwarded")]).as_deref(),
        Some("https://sso.example.com/auth")
    );
}

#[test]
fn urls_follow_the_request_by_default_only_in_dev_mode() {
    let list = [("KC_HOSTNAME", "sso.example.com"), ("KC_PROXY_HEADERS", "xforwarded")];
    let names = |mode| Config::read(mode, &environment(&list)).config.names();

    let dev = names(Mode::Dev);
    let production = names(Mode::Production);

    assert_eq!((dev.frontend, dev.host.as_deref()), (None, Some("sso.example.com")));
    assert_eq!(dev.trusted, [keyraft_web::hostname::IpRange::ALL]);
    let fixed = production.frontend.map(|url| url.to_string());
    assert_eq!((fixed.as_deref(), production.host), (Some("https://sso.example.com/"), None));
    let is_trusted = |ip: &str| production.trusted.iter().any(|range| range.contains(ip.parse().unwrap()));
    assert_eq!(
        ["172.18.0.2", "fd00::2", "192.0.2.1", "2001:db8::1"].map(is_trusted),
        [true, true, false, false]
    );
}

#[test]
fn strict_hostname_requires_a_url_in_every_mode() {
    let strict = ("KC_HOSTNAME_STRICT", "true");
    let problems = |list: &[(&str, &str)]| Config::read(Mode::Dev, &environment(list)).problems.len();

    assert_eq!(problems(&[strict]), 1);
    assert_eq!(problems(&[strict, ("KC_HOSTNAME", "localhost")]), 0);
}

#[test]
fn config_show_hides_secrets() {
    let list = [
        ("KC_DB_URL", "jdbc:postgresql://kc:hunter2@db/k"),
        ("KC_DB_PASSWORD", "hunter2"),
        ("KEYRAFT_MASTER_KEY", KEY),
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", "hunter2"),
        ("KC_BOOTSTRAP_ADMIN_CLIENT_SECRET", "hunter2"),
        ("KC_HTTPS_KEY_STORE_PASSWORD", "hunter2"),
        ("HTTPS_PROXY", "http://me:hunter2@proxy.test"),
    ];
    let loaded = Config::read(Mode::Dev, &environment(&list));

    let shown = format!("{}{loaded:?}", reference::show(&loaded));
    assert!(shown.contains("db.password") && shown.contains("KC_DB_PASSWORD"));
    assert!(!shown.contains("hunter2") && !shown.contains(KEY), "{shown}");
    let database = format!("{:?}", loaded.config.database_target());
    assert!(!database.contains("hunter2"));
}

#[test]
fn control_characters_in_values_do_not_reach_the_terminal() {
    let sources = environment(&[("KC_HTTP_PORT", "\u{1b}[2Jx"), ("KEYRAFT_\u{1b}X", "1")]);
    let said = Problems(Config::read(Mode::Dev, &sources).problems).to_string();

    assert!(!said.contains('\u{1b}'), "{said:?}");
}

#[test]
fn reference_lists_every_setting() {
    let text = reference::reference();
    let table = reference::markdown();

    for field in fields() {
        assert!(text.contains(&field.variable()) && table.contains(&field.variable()), "{}", field.key());
    }
}

#[test]
fn every_setting_doc_ends_with_a_paragraph_of_its_default_and_variables() {
    for field in fields() {
        let text = field.text();
        let last = text.rsplit_once("\n\n").map_or("", |(_, last)| last);
        let default = last.split_once(". Env `").map_or("", |(default, _)| default);

        assert!(default == "No default" || default.starts_with("Default"), "{}: {last}", field.key());
    }
}

#[test]
fn configuration_page_contains_the_current_reference() {
    let page = std::fs::read_to_string("../../docs/reference/configuration.md")
        .expect("docs/reference/configuration.md");
    let (_, rest) = page.split_once("<!-- settings: cargo xtask fix -->").expect("the begin mark");
    let (written, _) = rest.split_once("<!-- /settings -->").expect("the end mark");

    assert!(
        written.trim() == reference::markdown().trim(),
        "docs/reference/configuration.md is out of date: run `cargo xtask fix`"
    );
}
