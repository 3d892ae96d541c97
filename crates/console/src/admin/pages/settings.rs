//! The pages of settings.

use crate::admin::prelude::*;

pub(super) fn routes() -> Vec<Route> {
    Vec::new()
}

/// The head and tabs of the realm's settings.
pub(super) fn frame(cx: &Context, lede: impl Into<String>) -> Page {
    let tabs = [
        ("General", "settings"),
        ("Login", "settings/login"),
        ("Email", "settings/email"),
        ("Tokens", "settings/tokens"),
        ("Sessions", "settings/sessions"),
        ("Keys", "settings/keys"),
        ("Security defenses", "settings/security"),
        ("Localization", "settings/localization"),
        ("User profile", "settings/user-profile"),
        ("Events", "settings/events"),
        ("Client policies", "settings/client-policies"),
        ("Client registration", "settings/client-registration"),
        ("History", "settings/history"),
    ];
    let area = cx.path.split('/').take(2).collect::<Vec<_>>().join("/");
    Page::new("Realm settings", lede).tabs(tabs.map(|(text, path)| cx.link(text, path).current(path == area)))
}
