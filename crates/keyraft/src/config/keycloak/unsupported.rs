//! Refuses the options of Keycloak that Keyraft lacks and that cannot be ignored without weakening security.

use super::{
    features,
    ignored::{Ignored, effective},
};
use crate::config::{Config, Problem};

const USE_PEM: &str = "Convert it with `openssl pkcs12 -in STORE -nokeys -out tls.crt` and `openssl pkcs12 -in STORE \
                       -nocerts -nodes -out tls.key`, and set the certificate-file and certificate-key-file options.";
const NO_FIPS: &str = "Keyraft has no FIPS mode. Remove the option if you do not need one.";
const USE_PROXY: &str = "Require client certificates at a proxy in front of Keyraft, and remove the option.";

/// Returns one problem for each such option that is in use.
pub(crate) fn problems(config: &Config, options: &[Ignored]) -> Vec<Problem> {
    let set = |variable| effective(options, variable);
    let is = |variable, wanted: &[&str]| {
        set(variable).filter(|option| wanted.iter().any(|text| option.text.trim().eq_ignore_ascii_case(text)))
    };
    let fips = features::switch(options, "fips").filter(|found| found.1).map(|found| found.0);
    let management = &config.management;
    let rules = [
        (
            is("KC_HTTPS_MANAGEMENT_CLIENT_AUTH", &["required"]),
            "clients without a certificate could connect to the management port",
            USE_PROXY,
        ),
        (set("KC_HTTPS_KEY_STORE_FILE").filter(|_| !config.https.is_on()), "HTTPS would be off", USE_PEM),
        (
            set("KC_HTTPS_MANAGEMENT_KEY_STORE_FILE")
                .filter(|_| management.allows_tls() && management.certificate_file.is_none()),
            "the management port would serve plain HTTP",
            USE_PEM,
        ),
        (
            is("KC_FIPS_MODE", &["strict", "non-strict"]),
            "algorithms would not be limited to FIPS 140",
            NO_FIPS,
        ),
        (fips, "algorithms would not be limited to FIPS 140", NO_FIPS),
        (
            set("KC_CONFIG_KEYSTORE"),
            "the options in the keystore would not apply",
            "Set them as variables, secrets with the suffix _FILE, and remove the option.",
        ),
    ];
    let problem = |(option, risk, remedy): (Option<&Ignored>, &str, &str)| {
        let message = format!("is not supported, and ignoring it would weaken security: {risk}");
        Some(Problem::new(&option?.label, message, remedy))
    };
    rules.into_iter().filter_map(problem).collect()
}
