//! The home page of a realm.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::page("home", Permission::AnyAdmin, async |cx: Context| {
        Ok(Page::new(cx.realm.title(), "Welcome."))
    })]
}
