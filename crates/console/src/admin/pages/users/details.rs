//! Creates, edits and deletes a user.

use keyraft_cluster::session::SessionKind;
use keyraft_management::{AdministrationExt as _, users::UserPatch};
use keyraft_model::credential_type;
use keyraft_realm::federation;

use super::{
    credentials, frame, groups, is_caller, overview, profile, question, required_actions, user_path,
};
use crate::admin::{pages::workflows::authored::AuthoredWorkflows, prelude::*};

pub(super) fn routes() -> Vec<Route> {
    use Permission::{ManageUsers, ViewUsers};
    vec![
        Route::action("users/new", Permission::CreateUsers, create).fresh().api(["POST users"]),
        // Fresh, because a new email address is enough to take over the account.
        Route::edit("users/{user-id}", ViewUsers, ManageUsers, edit).fresh().api([
            "GET users/{user-id}",
            "PATCH users/{user-id}",
            "PUT users/{user-id}",
            "GET users/{user-id}/unmanagedAttributes",
            "GET users/profile/metadata",
        ]),
        Route::action("users/{user-id}/delete", ManageUsers, delete).fresh().api(["DELETE users/{user-id}"]),
    ]
}

fn account_fields(cx: &Context) -> [Field; 3] {
    [
        Field::toggle("enabled", "Enabled").hint("A disabled user cannot sign in or refresh tokens."),
        Field::toggle("emailVerified", "Email verified")
            .hint("Changing the email address does not clear this."),
        required_actions(cx).hint("The user must complete them at the next sign-in."),
    ]
}

async fn create(cx: Context) -> Result<Reply, Error> {
    let page = Page::new("Create user", "Add a person who can sign in.").crumb(cx.link("Users", "users"));
    let password = Field::text("password", "Password").secret();
    let mut essentials = profile::essential_keys(cx.realm.profile());
    essentials.extend(["password", "temporary", "groups"].map(str::to_owned));
    let form = profile::with_fields(Form::action("Create user"), &cx.realm, None)
        .initial(json!({"enabled": true}))
        .field(password.hint("Optional. You can also email the user a link to choose one."))
        .field(credentials::temporary())
        .heading("Account")
        .fields(account_fields(&cx))
        .fields(groups::initial(&cx))
        .essentials(essentials)
        .map_body(|body| profile::move_unmanaged(cx.realm.profile(), None, move_password(body)))
        .cancel(cx.link("Cancel", "users"));
    form.serve(&cx, page, async |submission| {
        let user = cx.core.admin().create_user(&cx.actor, &cx.realm, &submission.input()?).await?;
        Ok(cx.done(&user_path(&user), format!("The user {} is created.", user.username)))
    })
    .await
}

/// Moves the fields of the initial password into `credentials`.
fn move_password(mut body: Value) -> Value {
    if let (temporary, Some(password)) = (take(&mut body, "temporary"), take(&mut body, "password")) {
        body["credentials"] =
            json!([{"type": credential_type::PASSWORD, "value": password, "temporary": temporary}]);
    }
    body
}

async fn edit(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let user = &record.user;
    let user_profile = &*cx.realm.profile_of(&record.user);
    let notices = [
        federation::link(user).map(|_| match federation::edit_mode(&cx.realm, user) {
            Some(federation::EditMode::ReadOnly) => "This user's profile and password belong to a read-only directory.",
            Some(federation::EditMode::Writable) => "Changes to this user are written to their directory, and deleting the user deletes the entry.",
            Some(federation::EditMode::Unsynced) | None => "This user is linked to a user federation provider. Keyraft does not write changes to its directory.",
        }),
        user_profile.defect.as_ref().map(|_| "The realm's user profile cannot be read, so no user can be changed."),
        (cx.may_here(Permission::ManageUsers) && !cx.actor.has_all_permissions_of_user(&cx.realm, &record)).then_some(
            "This user has permissions that you lack, so you cannot change their username, email address or state.",
        ),
    ];
    let page = frame(&cx, &record).await?.with_all(notices.into_iter().flatten().map(Notice::warning));
    // The review of a change, or its errors, come first.
    let page = if cx.posted.is_some() { page } else { overview::add_to(&cx, page, user).await? };
    let form = Form::edit(profile::values(user_profile, user)).partial(&[]).heading("Profile");
    let form = profile::with_fields(form, &cx.realm, Some(user))
        .heading("Account")
        .fields(account_fields(&cx))
        .map_body(|body| profile::move_unmanaged(user_profile, Some(user), body));
    form.serve(&cx, page, async |submission| {
        let patch = UserPatch(submission.input()?);
        cx.core.admin().patch_user(&cx.actor, &cx.realm, &record, &patch).await?;
        Ok(cx.saved())
    })
    .await
}

async fn delete(cx: Context) -> Result<Reply, Error> {
    let record = cx.user().await?;
    let user = &record.user;
    let name = &record.user.username;
    let kinds = [SessionKind::Online, SessionKind::Offline];
    let sessions = cx.core.admin().list_user_sessions(&cx.actor, &cx.realm, &user.id, &kinds).await?.len();
    let held = cx.core.list_credentials(&cx.actor, &cx.realm, &user.id).await?.len();
    let mut form = Form::destructive(format!("Delete {name}"))
        .consequence(count(sessions, "session ends.", "sessions end."))
        .consequence(format!(
            "{}, {} and {} are deleted.",
            count(held, "credential", "credentials"),
            count(record.roles.len(), "role mapping", "role mappings"),
            count(record.groups.len(), "group membership", "group memberships"),
        ))
        .consequence("This cannot be undone. A new user with the same username gets another id.")
        .cancel(cx.link(format!("Keep {name}"), &user_path(user)));
    if is_caller(&cx, user) {
        form = form.consequence(Text::strong("This is your own account. You lose access to this console."));
    }
    if user.service_account_client.is_some() {
        form = form.consequence("This is a client's service account. The client loses its roles.");
    }
    if federation::outlasts_deletion(&cx.realm, user) {
        form = form.consequence(
            Text::strong("The user can sign in again.")
                + " Their directory keeps the entry, and only the copy here is deleted, with any block. To keep them out, "
                + cx.link("disable the user", &format!("{}/disable", user_path(user)))
                + " instead.",
        );
    }
    let authored = AuthoredWorkflows::of(&cx, user).await?;
    let form = authored.add_to(&cx, form, is_caller(&cx, user));
    form.serve(&cx, question(&cx, user, "Delete", format!("Delete the user {name}?")), async |submission| {
        if submission.is_on(AuthoredWorkflows::TAKE_OVER) {
            authored.take_over(&cx).await?;
        }
        cx.core.admin().delete_user(&cx.actor, &cx.realm, user).await?;
        Ok(cx.done("users", format!("The user {name} is deleted.")))
    })
    .await
}
