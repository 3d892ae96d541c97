//! The side column: the pages that the administrator may open.

use keyraft_realm::admin_roles::Permission;

use super::{context::Context, guides, layout, ui::Link};
use crate::manual;

/// The side column of a page.
pub(super) struct Navigation {
    /// The URL of the realm's pages, with a trailing slash.
    pub(super) base: String,
    pub(super) home: String,
    /// Headings with their links. The first heading is empty.
    pub(super) groups: Vec<(&'static str, Vec<Link>)>,
    /// The links that stay in view while the column scrolls.
    pub(super) always: [Link; 3],
}

impl Navigation {
    pub(super) fn of(cx: &Context) -> Self {
        let area = cx.path.split('/').next().unwrap_or_default();
        let link = |text: &str, path: &str| cx.link(text, path).current(path.split('/').next() == Some(area));
        let principal = cx.principal();
        let realm = &cx.realm;
        let account = format!("{}/account/", cx.origin.issuer(&principal.realm.settings));
        let mut groups = vec![
            (
                "",
                vec![
                    link("Home", "home"),
                    link("Users", "users"),
                    link("Groups", "groups"),
                    link("Organizations", "organizations").only_if(realm.organizations_enabled()),
                    link("Clients", "clients"),
                    link("Client scopes", "client-scopes").count(realm.scopes.len()),
                    link("Realm roles", "roles").count(realm.roles.count_of(None)),
                    link("Permissions", "permissions").only_if(cx.core.admin_permissions_enabled(realm)),
                    link("Help desk", "help-desk"),
                    link("Workflows", "workflows").only_if(cx.core.features().workflows),
                    link("Sessions", "sessions"),
                    link("Events", "events"),
                    link("Refused sign-ins", "events/refusals").only_if(!cx.has(Permission::ViewEvents)),
                    link("Webhooks", "webhooks"),
                ],
            ),
            (
                "Sign-in",
                vec![
                    link("Authentication", "authentication"),
                    link("Identity providers", "identity-providers"),
                    link("User federation", "user-federation"),
                    link("SCIM", "scim"),
                    link("Hooks", "hooks"),
                    link("Realm settings", "settings"),
                ],
            ),
            ("Tools", vec![link("Token inspector", "inspector"), link("Test sign-in", "test-sign-in")]),
            (
                "Server",
                vec![
                    link("Cluster", "cluster"),
                    link("Realms", "realms"),
                    link("Server info", "server"),
                    Link::to("My account", account).detail(&principal.user.user.username),
                ],
            ),
        ];
        for (_, links) in &mut groups {
            links.retain(Link::is_allowed);
        }
        groups.retain(|(_, links)| !links.is_empty());
        let first = if cx.has(Permission::AnyAdmin) { "home" } else { "realms" };
        let always = [
            Link::to("Guide", manual::url(&cx.origin, guides::guide_of(cx.route))),
            Link::to("Manual", manual::url(&cx.origin, "")),
            Link::to("Sign out", sign_out_url(cx)),
        ];
        Self { base: cx.url(""), home: cx.url(first), groups, always }
    }
}

fn sign_out_url(cx: &Context) -> String {
    let home = &cx.principal().realm.settings;
    if cx.session.ticket.is_of_link {
        cx.origin.console_path(home) + super::sign_in_link::SIGN_OUT
    } else {
        layout::sign_out_url(&cx.origin, home)
    }
}
