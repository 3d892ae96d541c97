//! The pages of client scopes.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}
