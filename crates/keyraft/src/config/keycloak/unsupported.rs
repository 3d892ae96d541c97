//! Refuses the options of Keycloak that Keyraft lacks and that cannot be ignored without weakening security.

use super::{
    features,
    ignored::{Ignored, effective},
};
use crate::config::Problem;

const NO_FIPS: &str = "Keyraft has no FIPS mode. Remove the option if you do not need one.";
const USE_PROXY: &str = "Require client certificates at a proxy in front of Keyraft, and remove the option.";

/// Returns one problem for each such option that is in use.
pub(crate) fn problems(options: &[Ignored]) -> Vec<Problem> {
    let set = |variable| effective(options, variable);
    let is = |variable, wanted: &[&str]| {
        set(variable).filter(|option| wanted.iter().any(|text| option.text.trim().eq_ignore_ascii_case(text)))
    };
    let fips = features::switch(options, "fips").filter(|found| found.1).map(|found| found.0);
    let rules = [
        (
            is("KC_HTTPS_MANAGEMENT_CLIENT_AUTH", &["required"]),
            "clients without a certificate could connect to the management port",
            USE_PROXY,
        ),
        (
            is("KC_FIPS_MODE", &["strict", "non-strict"]),
            "algorithms would not be limited to FIPS 140",
            NO_FIPS,
        ),
        (fips, "algorithms would not be limited to FIPS 140", NO_FIPS),
    ];
    let problem = |(option, risk, remedy): (Option<&Ignored>, &str, &str)| {
        let message = format!("is not supported, and ignoring it would weaken security: {risk}");
        Some(Problem::new(&option?.label, message, remedy))
    };
    rules.into_iter().filter_map(problem).collect()
}
