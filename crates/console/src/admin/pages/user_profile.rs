//! The pages of user profile.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}
