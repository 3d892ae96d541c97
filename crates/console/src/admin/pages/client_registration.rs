//! The pages of client registration.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}
