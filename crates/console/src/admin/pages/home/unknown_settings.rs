//! Reports the stored `keyraft.*` names that have no effect.

use keyraft_realm::own_settings::{Contents, Holder, UnknownSetting};

use super::{FEW, Finding};
use crate::admin::prelude::*;

pub(super) async fn findings(cx: &Context) -> Result<Vec<Finding>, Error> {
    let unknown = Contents::of_view(&cx.realm).unknown_settings(&cx.core.store).await?;
    Ok(unknown.iter().filter_map(|setting| finding(cx, setting)).take(FEW).collect())
}

fn finding(cx: &Context, setting: &UnknownSetting) -> Option<Finding> {
    let (permission, label, path) = match setting.holder {
        Holder::Realm | Holder::Component => (Permission::ViewRealm, "Open realm settings", "settings"),
        Holder::Client | Holder::ClientMapper => (Permission::ViewClients, "Open clients", "clients"),
        Holder::ClientScope | Holder::ScopeMapper => {
            (Permission::ViewClients, "Open client scopes", "client-scopes")
        }
        Holder::IdentityProvider | Holder::ProviderMapper => {
            (Permission::ViewIdentityProviders, "Open identity providers", "identity-providers")
        }
        Holder::FlowStep | Holder::RequiredAction => {
            (Permission::ViewRealm, "Open authentication", "authentication")
        }
        // The role may be the realm's or any client's.
        Holder::Role => (Permission::ManageRealm, "Open roles", "roles"),
        Holder::Group => (Permission::ViewUsers, "Open groups", "groups"),
        Holder::Organization => (Permission::ViewOrganizations, "Open organizations", "organizations"),
    };
    cx.has(permission).then(|| Finding::new(setting.to_string(), UnknownSetting::REMEDY, label, path))
}
