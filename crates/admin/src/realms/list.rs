//! Lists realms, in time that is linear in their number and without caching them.

use std::collections::HashMap;

use axum::body::Body;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use keyraft_core::{
    Core,
    actor::{MASTER, Permission, Privileges},
    lists::RealmSummary,
};
use serde_json::{Value, json};

use crate::{context::Context, error::Error, reply::Reply, representation};

/// The number of realms that are read and sent at a time.
const PAGE: usize = 50;

/// `GET /admin/realms`: the realms that the caller administers, with their settings where the caller may view them.
pub(crate) async fn list(cx: Context) -> Result<Reply, Error> {
    let brief = cx.query.flag("briefRepresentation").unwrap_or(false);
    let permissions = cx.core.privileges(&cx.principal).await?;
    let own = &cx.principal.realm;
    let is_master = own.realm.realm == MASTER;
    let all =
        if is_master { cx.core.list_realm_summaries().await? } else { vec![RealmSummary::from(&*own.realm)] };
    // Pages are cut before filtering, because the settings are read by a range of names.
    let administered = |page: &[RealmSummary]| -> Vec<_> {
        page.iter().filter(|realm| permissions.allows(&realm.id, Permission::AnyAdmin)).cloned().collect()
    };
    let mut pages =
        all.chunks(PAGE).map(administered).filter(|page| !page.is_empty()).collect::<Vec<_>>().into_iter();
    let first = pages.next().ok_or_else(Error::forbidden)?;
    if brief || !is_master {
        let show = |realm: RealmSummary| match (permissions.allows(&realm.id, Permission::ViewRealm), brief) {
            (true, true) => representation::realm_brief(&realm),
            (true, false) => representation::realm(own),
            (false, _) => name_only(&realm),
        };
        return Ok(Reply::Json(first.into_iter().chain(pages.flatten()).map(show).collect()));
    }
    // The first page is read before the status is sent, so that an outage is a 503.
    let first = whole(&cx.core, &permissions, &first).await?;
    if pages.len() == 0 {
        return Ok(Reply::Json(first.into()));
    }
    let core = cx.core.clone();
    let rest = stream::iter(pages).then(move |page| {
        let (core, permissions) = (core.clone(), permissions.clone());
        async move { whole(&core, &permissions, &page).await }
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
async fn whole(
    core: &Core,
    permissions: &Privileges,
    page: &[RealmSummary],
) -> Result<Vec<Value>, keyraft_core::Error> {
    let may_view = |realm: &RealmSummary| permissions.allows(&realm.id, Permission::ViewRealm);
    let viewable: Vec<_> = page.iter().filter(|realm| may_view(realm)).cloned().collect();
    let views = core.list_realm_settings(&viewable).await?;
    let views: HashMap<_, _> = views.iter().map(|view| (&view.realm.id, view)).collect();
    let show = |realm: &RealmSummary| {
        if may_view(realm) {
            views.get(&realm.id).map(|view| representation::realm(view))
        } else {
            Some(name_only(realm))
        }
    };
    Ok(page.iter().filter_map(show).collect())
}

fn name_only(realm: &RealmSummary) -> Value {
    json!({"realm": realm.realm})
}
