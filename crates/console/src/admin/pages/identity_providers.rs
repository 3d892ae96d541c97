//! The pages of identity providers.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}
