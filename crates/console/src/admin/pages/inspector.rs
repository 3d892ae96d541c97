//! The pages of inspector.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}
