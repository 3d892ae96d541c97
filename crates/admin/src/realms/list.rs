//! Lists realms, in time that is linear in their number and without caching them.

use std::collections::HashMap;

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use keyraft_management::CheckedOperations;
use keyraft_management::lists::RealmSummary;
use keyraft_realm::admin_roles::{MASTER, Permission};
use serde_json::{Value, json};

use crate::{context::Context, error::Error, reply::Reply, representation};

/// `GET /admin/realms`: the realms that the caller administers, with their settings where the caller may view them.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let brief = cx.query.flag("briefRepresentation").unwrap_or(false);
    let permissions = cx.actor.privileges();
    let own = &cx.principal.realm;
    let is_master = own.settings.name == MASTER;
    let pages = if is_master {
        cx.admin.list_realms().await?
    } else {
        // The caller can only administer their own realm, which is cached.
        cx.require(Permission::AnyAdmin)?;
        vec![vec![RealmSummary::from(&*own.settings)]]
    };
    let mut pages = pages.into_iter();
    let first = pages.next().ok_or_else(Error::forbidden)?;
    if brief || !is_master {
        let show = |realm: RealmSummary| match (permissions.allows(&realm.id, Permission::ViewRealm), brief) {
            (true, true) => representation::realm_brief(&realm),
            (true, false) => representation::realm(own, Some(&cx.actor)),
            (false, _) => name_only(&realm),
        };
        return Ok(Reply::Json(first.into_iter().chain(pages.flatten()).map(show).collect()));
    }
    // The first page is read before the status is sent, so that an outage is a 503.
    let first = full_representations(&cx.admin, &first).await?;
    if pages.len() == 0 {
        return Ok(Reply::Json(first.into()));
    }
    let admin = cx.admin.clone();
    let rest = stream::iter(pages).then(move |page| {
        let admin = admin.clone();
        async move { full_representations(&admin, &page).await }
    });
    let mut separator = "";
    let elements = stream::iter([Ok(first)]).chain(rest).map_ok(move |page| {
        let texts = page
            .iter()
            .flat_map(|realm| [std::mem::replace(&mut separator, ",").to_owned(), realm.to_string()]);
        texts.collect::<String>()
    });
    // An error aborts the response before the closing bracket, so a part is never taken for the whole list.
    let elements =
        elements.inspect_err(|error| tracing::warn!(%error, "failed to finish the list of realms"));
    let text = |text: &str| stream::iter([Ok(text.to_owned())]);
    Ok(Reply::JsonStream(Body::from_stream(text("[").chain(elements).chain(text("]")))))
}

/// The full representations of a page.
async fn full_representations(
    admin: &CheckedOperations,
    page: &[RealmSummary],
) -> Result<Vec<Value>, keyraft_core::Error> {
    let may_view = |realm: &RealmSummary| admin.actor().privileges().allows(&realm.id, Permission::ViewRealm);
    let views = admin.list_realm_settings(page).await?;
    let views: HashMap<_, _> = views.iter().map(|view| (&view.id, view)).collect();
    let show = |realm: &RealmSummary| {
        if may_view(realm) {
            views.get(&realm.id).map(|view| representation::realm(view, None))
        } else {
            Some(name_only(realm))
        }
    };
    Ok(page.iter().filter_map(show).collect())
}

fn name_only(realm: &RealmSummary) -> Value {
    json!({"realm": realm.realm})
}
