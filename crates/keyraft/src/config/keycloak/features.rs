//! Reads `--features`, `--features-disabled` and `--feature-<name>`.

use super::{
    ignored::{Ignored, effective},
    variable_of,
};
use crate::features::Feature;

/// The advice for feature options that have no effect.
pub(super) const ADVICE: &str = "built-in features are on; only account, account-api, admin, admin-api, device-flow and impersonation can be disabled";

const ENABLED: &str = "KC_FEATURES";
const DISABLED: &str = "KC_FEATURES_DISABLED";

/// Returns the option that switches a feature on (`true`) or off, if there is one.
pub(super) fn switch<'a>(options: &'a [Ignored], feature: &str) -> Option<(&'a Ignored, bool)> {
    if let Some(single) = effective(options, &variable_of(&format!("feature-{feature}"))) {
        return Some((single, !single.text.trim().eq_ignore_ascii_case("disabled")));
    }
    let listing =
        |variable| effective(options, variable).filter(|option| names(option).any(|name| name == feature));
    listing(DISABLED).map(|option| (option, false)).or_else(|| listing(ENABLED).map(|option| (option, true)))
}

/// Returns the features whose endpoints must not be served.
pub(crate) fn disabled(options: &[Ignored]) -> Vec<Feature> {
    let is_off = |feature: &Feature| matches!(switch(options, feature.name()), Some((_, false)));
    Feature::ALL.into_iter().filter(is_off).collect()
}

/// Whether the option names only features that can be switched, so that all of it takes effect.
pub(super) fn is_applied(option: &Ignored) -> bool {
    let known = Feature::ALL.map(Feature::name);
    (option.variable == DISABLED && names(option).all(|name| known.contains(&name)))
        || known.iter().any(|name| option.variable == variable_of(&format!("feature-{name}")))
}

/// Returns the features in a list, without their versions.
fn names(option: &Ignored) -> impl Iterator<Item = &str> {
    option
        .text
        .split(',')
        .filter_map(|entry| entry.split(':').next())
        .map(|name| name.trim_matches([' ', '"', '\'']))
}
