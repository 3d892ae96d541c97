//! Every option of Keycloak in every spelling, and the precedence among the spellings.

use super::variable_of;
use crate::{
    cli::sources_of,
    config::{
        Config, Loaded, Mode, Sources,
        sources::fields,
        tests::{File, environment, pairs},
    },
    features::Feature,
};

const OPTIONS: &str = include_str!("../../../../../tests/fixtures/keycloak-options.txt");

/// Provider options in both dash styles, with and without a setting.
const SPI: [&str; 5] = [
    "spi-ciba-auth-channel--ciba-http-auth-channel--http-authentication-channel-uri",
    "spi-theme--static-max-age",
    "spi-theme-static-max-age",
    "spi-connections-http-client--default--proxy-mappings",
    "spi-password-policy-password-blacklist-blacklists-path",
];

fn read(sources: &Sources) -> Loaded {
    Config::read(Mode::Dev, sources)
}

fn command_line(arguments: &[&str]) -> Sources {
    sources_of(&[&["kc.sh", "start"], arguments].concat()).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn every_option_in_every_spelling_sets_a_setting_or_is_named_in_one_warning() {
    let listed = OPTIONS.lines().filter(|line| !line.starts_with('#')).chain(SPI);
    let options: Vec<_> = listed.map(|line| line.replace('<', "my-").replace('>', "")).collect();
    let file = File::new(
        "all.conf",
        &options.iter().map(|option| [option, "=${VALUE}\n"].concat()).collect::<String>(),
    );
    let variables = |prefix: &str| {
        let names: Vec<_> =
            options.iter().map(|option| variable_of(option).replacen("KC_", prefix, 1)).collect();
        (environment(&names.iter().map(|name| (name.as_str(), "::1")).collect::<Vec<_>>()), names)
    };
    let arguments = |prefix: &str, separator: &str| {
        let names: Vec<_> = options.iter().map(|option| format!("{prefix}{option}")).collect();
        let line = names.iter().map(|name| format!("{name}{separator}::1")).collect::<Vec<_>>().join(" ");
        (command_line(&line.split(' ').collect::<Vec<_>>()), names)
    };
    let in_file = Sources {
        environment: pairs(&[("VALUE", "::1")]),
        ..command_line(&["-cf", file.0.to_str().unwrap()])
    };
    let lines = (1..=options.len()).map(|line| format!("{}:{line}", file.0.display())).collect();

    for (sources, names) in [
        variables("KC_"),
        variables("KCRAW_"),
        arguments("--", "="),
        arguments("--", " "),
        arguments("-Dkc.", "="),
        (in_file, lines),
    ] {
        let loaded = read(&sources);
        let warnings: Vec<_> = loaded.warnings.iter().filter(|text| text.starts_with("ignored")).collect();
        assert_eq!(warnings.len(), 1);
        let named: Vec<_> = warnings[0].split([' ', ',', ';']).collect();
        let values = fields().filter_map(|field| loaded.values.get(&field.key()));
        let set: Vec<_> =
            values.filter(|value| value.text == "::1").map(|value| value.origin.to_string()).collect();
        for name in &names {
            assert!(
                set.contains(name) != named.contains(&name.as_str()),
                "{name} in {set:?} or {warnings:?}"
            );
        }
        assert!(!warnings[0].contains("::1") && !warnings[0].contains("did you mean"), "{warnings:?}");
    }
}

#[test]
fn options_without_a_setting_stop_the_start_only_for_security() {
    let options = super::UNUSED.lines().map(|option| option.replace('*', "x"));
    for option in options {
        assert!(!fields().any(|field| field.keycloak.contains(&variable_of(&option).as_str())), "{option}");
        let problems = read(&environment(&[(&variable_of(&option), "true")])).problems;
        assert_eq!(problems, [], "{option}");
    }
    for (flag, is_refused) in [
        ("--https-client-auth=request", false),
        ("--https-management-client-auth=required", true),
        ("--fips-mode=strict", true),
        ("--fips-mode=disabled", false),
        ("--features=preview,fips", true),
        ("--feature-fips=disabled", false),
        ("--features-disabled=token-exchange-standard", false),
        ("--features-disabled=ciba", false),
        ("--vault=file", false),
    ] {
        let problems = read(&command_line(&[flag])).problems;
        let says_why =
            problems.iter().any(|it| flag.starts_with(&it.setting) && it.message.contains("weaken security"));
        assert_eq!((problems.len(), says_why), (usize::from(is_refused), is_refused), "{flag}");
    }
}

#[test]
fn keycloak_option_values_are_accepted() {
    let loaded = read(&environment(&[
        ("KC_DB", "dev-mem"),
        ("KC_HTTP_RELATIVE_PATH", "auth"),
        ("KC_HTTP_HOST", "localhost"),
        ("KC_SHUTDOWN_TIMEOUT", "PT30S"),
        ("KC_HEALTH_ENABLED", "True"),
        ("KC_LOG_LEVEL", "FATAL,org.keycloak.events:ALL,"),
    ]));

    assert_eq!((loaded.problems, loaded.warnings), (vec![], vec![]));
    let http = loaded.config.http;
    assert_eq!(
        (http.relative_path.as_str(), http.host.is_loopback(), http.shutdown_timeout.as_secs()),
        ("/auth", true, 30)
    );
}

#[test]
fn precedence_is_flags_then_variables_then_properties_then_keycloak_conf() {
    let file = File::new("order.conf", "http-port=9\nhttp-port=1\n");
    let port = |arguments: &[&str], variables: &[(&str, &str)]| {
        let variables = [variables, &[("KC_CONFIG_FILE", file.0.to_str().unwrap())]].concat();
        read(&Sources { environment: pairs(&variables), ..command_line(arguments) }).config.http.port
    };

    assert_eq!(port(&[], &[]), 1);
    assert_eq!(port(&[], &[("JAVA_OPTS_APPEND", "-Xmx1g -Dkc.http-port=2")]), 2);
    assert_eq!(port(&["-Dkc.http-port=2"], &[("KC_PORT", "3"), ("KCKEY_PORT", "http-port")]), 3);
    assert_eq!(port(&["--http-port=${PORT:4}"], &[("KC_HTTP_PORT", "3")]), 4);
}

#[test]
fn toml_file_may_end_in_conf() {
    let file = File::new("toml.conf", "threads = 3\n");

    assert_eq!(
        read(&command_line(&["--config-file", file.0.to_str().unwrap()])).config.general.threads,
        Some(3)
    );
}

#[test]
fn secrets_are_expanded_raw_or_read_from_a_file() {
    let secret = File::new("kc-secret", "from-${file}\n");
    let file = ("KC_DB_PASSWORD_FILE", secret.0.to_str().unwrap());
    for (variables, password, warnings) in [
        (&[("KC_DB_PASSWORD", "${A}$$"), ("A", "a")][..], "a$", 0),
        (&[("KCRAW_DB_PASSWORD", "${A}$$"), ("A", "a")], "${A}$$", 0),
        (&[("KC_DB_PASSWORD", "a$$b")], "a$$b", 1),
        (&[("KC_DB_PASSWORD", "a${b}")], "a${b}", 1),
        (&[file], "from-${file}", 0),
        (&[file, ("KC_DB_PASSWORD", "plain")], "plain", 1),
    ] {
        let loaded = read(&environment(variables));
        let found = loaded.config.database.password.expect("a password");
        assert_eq!((found.expose(), loaded.warnings.len(), loaded.problems.len()), (password, warnings, 0));
    }
    assert_eq!(read(&environment(&[("KC_DB_PASSWORD", "a"), ("KCRAW_DB_PASSWORD", "b")])).problems.len(), 1);
    for field in fields().filter(|field| field.secret) {
        for variable in field.keycloak.iter().filter(|name| name.starts_with('K')) {
            let values = read(&environment(&[(&format!("{variable}_FILE"), file.1)])).values;
            assert_eq!(
                values.get(&field.key()).map(|value| value.text.as_str()),
                Some("from-${file}"),
                "{variable}"
            );
        }
    }
}

#[test]
fn misspelled_options_and_unresolved_expressions_are_named_in_the_warning() {
    let loaded = read(&environment(&[("KC_HOSTNAMES", "sso.test"), ("KC_HTTP_PORT", "${UNSET}")]));

    let expected = "ignored Keycloak options: KC_HTTP_PORT (a ${…} in it has no value); \
                    KC_HOSTNAMES (did you mean KC_HOSTNAME?)";
    assert_eq!((loaded.problems, loaded.warnings), (vec![], vec![expected.to_owned()]));
}

#[test]
fn single_feature_option_overrides_the_list() {
    let line = [
        "--features-disabled=impersonation,admin-api",
        "--feature-admin-api=enabled",
        "--feature-account=disabled",
    ];

    let loaded = read(&command_line(&line));

    assert_eq!(loaded.config.disabled_features, [Feature::Account, Feature::Impersonation]);
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
}

#[test]
fn preview_features_are_not_reported_as_ignored() {
    let warnings = |flag| read(&command_line(&[flag])).warnings.len();

    assert_eq!(warnings("--features=preview,admin-fine-grained-authz:v1"), 0);
    assert_eq!(warnings("--features-disabled=preview"), 1);
}

#[test]
fn feature_options_switch_authorization_and_token_exchange() {
    let v1 = "--feature-admin-fine-grained-authz=v1";
    let legacy = "--feature-token-exchange=enabled";
    let cases: [(&[&str], &[&str]); 11] = [
        (&["--feature-token-exchange=false"], &[]),
        (&["--features=token-exchange:v2"], &[]),
        (&["--features=admin-fine-grained-authz,token-exchange-standard:v2"], &[]),
        (&["--features=admin-fine-grained-authz:v2,scripts:v1"], &["--feature-scripts=enabled"]),
        (&["--features=token-exchange:v1, admin-fine-grained-authz:v1"], &[v1, legacy]),
        (&[v1, legacy], &[v1, legacy]),
        (&["--features=preview"], &[legacy, "--feature-spiffe=enabled", "--feature-scripts=enabled"]),
        (&["--features=preview", "--features-disabled=token-exchange,spiffe,scripts"], &[]),
        (&["--features-disabled=admin-fine-grained-authz"], &["--feature-admin-fine-grained-authz=disabled"]),
        (&[v1, "--features-disabled=authorization"], &["--feature-authorization=disabled"]),
        (&["--features-disabled=token-exchange-standard"], &["--feature-token-exchange-standard=disabled"]),
    ];

    for (flags, expected) in cases {
        let features = super::features::of_core(&read(&command_line(flags)).values.ignored);
        assert_eq!(super::features::options_of(features), expected, "{flags:?}");
    }
}

#[test]
fn automatic_cluster_uses_the_jgroups_query_unless_nodes_are_named() {
    let chart = [
        ("KC_CACHE", "ispn"),
        ("KC_CACHE_STACK", "kubernetes"),
        ("JAVA_OPTS_APPEND", "-Xmx1g -Djgroups.dns.query=keycloak-headless"),
    ];
    let with = |more: &[(&str, &str)]| read(&environment(&[&chart[..], more].concat()));
    let auto = ("KEYRAFT_CLUSTER_AUTO", "true");

    let Loaded { config, warnings, problems, .. } = with(&[auto]);
    assert_eq!(
        (config.cluster.founders(), config.cluster.dns_names),
        (Some(1), vec!["keycloak-headless".to_owned()])
    );
    assert!(
        !warnings.concat().contains("KC_CACHE") && !warnings.concat().contains("jgroups"),
        "{warnings:?}"
    );
    assert!(
        problems
            .iter()
            .any(|problem| problem.setting == "cluster.auto" && problem.message.contains("SQLite"))
    );
    assert!(with(&[auto, ("KEYRAFT_CLUSTER_NODES", "a:7900")]).config.cluster.dns_names.is_empty());
    assert!(
        !with(&[]).config.cluster.is_on() && with(&[]).warnings.concat().contains("KEYRAFT_CLUSTER_AUTO")
    );
}
