//! Finds the credentials besides the password that a flow asks of a user.

use keyraft_model::credential_type::PASSWORD;

use super::{Facts, Progress, Step, next};
use crate::authenticators::Property;

/// Runs the flow as a caller who prefers the password, and returns what the steps verify that offer no way around.
pub(crate) fn asked_factors(alias: &str, facts: &Facts<'_>) -> Vec<&'static str> {
    let (mut progress, mut asked) = (Progress::default(), Vec::new());
    while let Ok(Step::Ask(prompt)) = next(alias, &progress, facts) {
        let mut options = vec![(prompt.execution, prompt.authenticator)];
        options.extend(prompt.alternatives.into_iter().filter(|(_, step)| !Property::Denies.of(*step)));
        let weak = options.iter().position(|(_, step)| matches!(step.verifies(), None | Some(PASSWORD)));
        if weak.is_none() {
            asked.extend(options.iter().filter_map(|(_, step)| step.verifies()));
        }
        let (execution, step) = options.swap_remove(weak.unwrap_or(0));
        progress.chosen.insert(prompt.origin, execution.clone());
        if progress.passed.insert(execution, step.verifies().unwrap_or_default().to_owned()).is_some() {
            break;
        }
    }
    asked
}
