//! User federation providers. They are stored, but no directory is contacted.

mod fields;
mod mappers;

use keyraft_core::{admin::components, realm::federation::USER_STORAGE};
use keyraft_model::Component;

use crate::admin::{history, prelude::*};

const PATH: &str = "user-federation";

pub(super) fn routes() -> Vec<Route> {
    use Permission::{ManageRealm, ViewRealm};
    let one = format!("{PATH}/{{id}}");
    let mut routes = vec![
        Route::page(PATH, ViewRealm, list).api(["GET components", "GET user-storage/{id}/name"]),
        Route::action(format!("{PATH}/new/{{provider}}"), ManageRealm, create)
            .fresh()
            .api(["POST components"]),
        Route::edit(&one, ViewRealm, ManageRealm, settings)
            .fresh()
            .api(["GET components/{id}", "PUT components/{id}"]),
        Route::action(format!("{one}/delete"), ManageRealm, delete).fresh().api(["DELETE components/{id}"]),
        Route::action(format!("{one}/unlink-users"), ManageRealm, unlink_users)
            .fresh()
            .api(["POST user-storage/{id}/unlink-users"]),
        Route::action(format!("{one}/remove-imported-users"), ManageRealm, remove_users)
            .fresh()
            .api(["POST user-storage/{id}/remove-imported-users"]),
        Route::page(format!("{one}/history"), ViewRealm, show_history),
    ];
    routes.extend(mappers::routes());
    routes
}

fn notice() -> Notice {
    Notice::warning(
        "This release contacts no directory and runs no mapper. Linked users sign in only with a password that is \
         stored in Keyraft. Of a provider's settings, only Enabled and Edit mode take effect.",
    )
}

fn storage_path(storage: &Component) -> String {
    path!("user-federation/{}", storage.id)
}

fn name(component: &Component) -> &str {
    component.name.as_deref().filter(|name| !name.is_empty()).unwrap_or(&component.provider_id)
}

fn type_name(provider_id: &str) -> &str {
    match provider_id {
        "ldap" => "LDAP",
        "kerberos" => "Kerberos",
        other => other,
    }
}

fn all(cx: &Context) -> impl Iterator<Item = &Component> {
    cx.realm.components.iter().filter(|component| component.provider_type == USER_STORAGE)
}

/// The provider whose id is in a path parameter, with its secrets.
fn storage<'a>(cx: &'a Context, parameter: &str) -> Result<&'a Component, Error> {
    let found = all(cx).find(|storage| storage.id.as_str() == cx.parameter(parameter));
    found.ok_or(Error::NotFound("user federation provider"))
}

fn subpage(cx: &Context, title: &str, lede: impl Into<String>) -> Page {
    Page::new(title, lede).crumb(cx.link("User federation", PATH))
}

/// The head and tabs of a provider's pages.
fn frame(cx: &Context, storage: &Component) -> Page {
    let (base, mappers) = (storage_path(storage), mappers::of(cx, storage).len());
    let button = |text, page: &str| cx.link(text, &format!("{base}/{page}")).button().dialog();
    let lede =
        format!("{} is stored as a provider of the type {}.", name(storage), type_name(&storage.provider_id));
    let has_mappers = mappers > 0 || storage.provider_id == "ldap";
    subpage(cx, name(storage), lede)
        .action(button("Unlink users…", "unlink-users"))
        .action(button("Delete linked users…", "remove-imported-users"))
        .action(button("Delete…", "delete"))
        .tabs([
            cx.link("Settings", &base),
            cx.link("Mappers", &format!("{base}/mappers")).count(mappers).only_if(has_mappers),
            cx.link("History", &format!("{base}/history")),
        ])
}

async fn list(cx: Context) -> Result<Page, Error> {
    let ldap = cx.link("Add an LDAP provider", &format!("{PATH}/new/ldap"));
    let kerberos = cx.link("Add a Kerberos provider", &format!("{PATH}/new/kerberos")).button();
    let mut providers: Vec<_> = all(&cx).collect();
    if providers.is_empty() {
        let config = json!({"editMode": ["READ_ONLY"], "connectionUrl": ["ldaps://ldap.example.com"]});
        let body =
            json!({"name": "staff", "providerId": "ldap", "providerType": USER_STORAGE, "config": config});
        let purpose =
            "A user federation provider describes a directory that holds users, such as an LDAP server.";
        let empty = Empty::new(purpose, ldap, ApiCall::new("POST", "components").json(&body).command(&cx));
        let page = Page::new("User federation", "No user federation provider is stored.");
        return Ok(page.action(kerberos).with(notice()).with(empty));
    }
    let lede = count(providers.len(), "provider is stored.", "providers are stored.");
    providers.sort_by_key(|storage| name(storage));
    let (providers, pager) = Paging::of(&cx).slice(&cx, providers);
    let row = |storage: &Component| {
        Row::new(cx.link(name(storage), &storage_path(storage)))
            .cell(type_name(&storage.provider_id))
            .cell(storage.config("editMode"))
            .cell(Text::enabled(storage.config("enabled").is_none_or(|on| on.eq_ignore_ascii_case("true"))))
    };
    let columns = [
        Column::new("Name"),
        Column::secondary("Type"),
        Column::secondary("Edit mode"),
        Column::new("State"),
    ];
    let table = Table::new("User federation providers", columns).rows(providers.into_iter().map(row));
    let page = Page::new("User federation", lede).action(kerberos).action(ldap.primary());
    Ok(page.with(notice()).with(table.pager(pager)))
}

async fn create(cx: Context) -> Result<Reply, Error> {
    let kind = components::provider(USER_STORAGE, cx.parameter("provider"));
    let kind = kind.ok_or(Error::NotFound("provider type"))?;
    let form =
        fields::new(kind, USER_STORAGE, cx.realm.id.as_str(), "Add provider").cancel(cx.link("Cancel", PATH));
    let lede = format!("Store the settings of a provider of the type {}.", type_name(&kind.id));
    form.serve(&cx, subpage(&cx, "Add provider", lede).with(notice()), async |submission| {
        let storage = cx.core.create_component(&cx.actor, &cx.realm, &submission.input()?).await?;
        Ok(cx.done(&storage_path(&storage), format!("The provider {} is added.", name(&storage))))
    })
    .await
}

/// Serves the form of a stored provider or mapper.
async fn edit(cx: &Context, component: &Component, page: Page) -> Result<Reply, Error> {
    let form = fields::edit(component);
    form.serve(cx, page.with(notice()), async |submission| {
        cx.core.update_component(&cx.actor, &cx.realm, &component.id, &submission.input()?).await?;
        Ok(cx.saved())
    })
    .await
}

async fn settings(cx: Context) -> Result<Reply, Error> {
    let storage = storage(&cx, "id")?;
    edit(&cx, storage, frame(&cx, storage)).await
}

async fn delete(cx: Context) -> Result<Reply, Error> {
    let storage = storage(&cx, "id")?;
    let form = Form::destructive(format!("Delete {}", name(storage)))
        .consequence(count(mappers::of(&cx, storage).len(), "mapper is", "mappers are") + " deleted with it.")
        .consequence("Its linked users stay, but can no longer sign in. To prevent that, unlink them first.")
        .cancel(cx.link("Keep it", &storage_path(storage)));
    form.serve(
        &cx,
        subpage(&cx, name(storage), format!("Delete the provider {}?", name(storage))),
        async |_| {
            cx.core.delete_component(&cx.actor, &cx.realm, &storage.id).await?;
            Ok(cx.done(PATH, format!("The provider {} is deleted.", name(storage))))
        },
    )
    .await
}

async fn unlink_users(cx: Context) -> Result<Reply, Error> {
    let storage = storage(&cx, "id")?;
    let form = Form::destructive("Unlink users")
        .consequence("Every user who is linked to it becomes a local user.")
        .consequence("They can then reset their password by email, even if the directory has disabled them.")
        .cancel(cx.link("Cancel", &storage_path(storage)));
    form.serve(
        &cx,
        subpage(&cx, name(storage), format!("Unlink all users of {}?", name(storage))),
        async |_| {
            cx.core.unlink_users(&cx.actor, &cx.realm, &storage.id).await?;
            Ok(cx.done(&storage_path(storage), "The users are unlinked."))
        },
    )
    .await
}

async fn remove_users(cx: Context) -> Result<Reply, Error> {
    let storage = storage(&cx, "id")?;
    let form = Form::destructive("Delete linked users")
        .consequence("Every user who is linked to it is deleted, with their credentials, roles and groups.")
        .consequence("Keyraft cannot import them from the directory again.")
        .cancel(cx.link("Keep them", &storage_path(storage)));
    form.serve(
        &cx,
        subpage(&cx, name(storage), format!("Delete all users of {}?", name(storage))),
        async |_| {
            cx.core.remove_linked_users(&cx.actor, &cx.realm, &storage.id).await?;
            Ok(cx.done(&storage_path(storage), "The linked users are deleted."))
        },
    )
    .await
}

async fn show_history(cx: Context) -> Result<Page, Error> {
    let storage = storage(&cx, "id")?;
    history::show(&cx, frame(&cx, storage), &storage_path(storage), &[format!("components/{}", storage.id)])
        .await
}
