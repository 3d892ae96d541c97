//! Actions on the users that are selected in the list.
//!
//! Each user is changed by an operation of their own, so a refusal does not stop the others.

use std::{collections::HashSet, sync::Arc};

use keyraft_core::{UserRecord, admin::users::UserPatch};
use keyraft_model::{User, UserId};

use super::{
    ACTIONS_FIELD, groups, is_caller,
    lockout::{self, Lockout},
    required_actions, state, user_path,
};
use crate::admin::{error, prelude::*};

/// The maximum number of users in one action.
const MAX_USERS: usize = 25;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Unlock,
    Enable,
    Disable,
    Join,
    Require,
    SignOut,
    Delete,
}

impl Action {
    const ALL: [Self; 7] =
        [Self::Unlock, Self::Enable, Self::Disable, Self::Join, Self::Require, Self::SignOut, Self::Delete];

    /// Its last path segment, its name, and its admin API operation.
    fn names(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Unlock => ("unlock", "Unlock", "DELETE attack-detection/brute-force/users/{userId}"),
            Self::Enable => ("enable", "Enable", "PATCH users/{user-id}"),
            Self::Disable => ("disable", "Disable", "PATCH users/{user-id}"),
            Self::Join => ("add-to-group", "Add to group", "PUT users/{user-id}/groups/{groupId}"),
            Self::Require => ("require-action", "Require action", "PATCH users/{user-id}"),
            Self::SignOut => ("sign-out", "Sign out", "POST users/{user-id}/logout"),
            Self::Delete => ("delete", "Delete", "DELETE users/{user-id}"),
        }
    }

    fn path(self) -> String {
        format!("users/bulk/{}", self.names().0)
    }

    /// The verb and its object, such as "Unlock 3 users".
    fn phrase(self, users: usize) -> String {
        let users = count(users, "user", "users");
        match self {
            Self::Join => format!("Add {users} to groups"),
            Self::Require => format!("Require actions of {users}"),
            _ => format!("{} {users}", self.names().1),
        }
    }

    fn consequence(self) -> &'static str {
        match self {
            Self::Unlock => lockout::STAYS_DISABLED,
            Self::Enable => "They can sign in again, and their failed sign-ins are cleared.",
            Self::Disable => "They cannot sign in or refresh tokens until they are enabled.",
            Self::Join => "They get the roles of each group and of its parents.",
            Self::Require => {
                "They must complete the actions at the next sign-in, besides those that they have."
            }
            Self::SignOut => "Their sessions end, except offline sessions.",
            Self::Delete => "Their sessions end, and their data is deleted. This cannot be undone.",
        }
    }

    /// The merge patch of an action that changes fields of the user.
    fn patch(self, user: &User, body: &Value) -> Value {
        if self != Self::Require {
            return json!({"enabled": self == Self::Enable});
        }
        let added = strings(&body[ACTIONS_FIELD])
            .filter(|action| user.required_actions.iter().all(|own| own != action));
        let actions: Vec<_> = user.required_actions.iter().map(String::as_str).chain(added).collect();
        json!({"requiredActions": actions})
    }

    fn api_calls(self, cx: &Context, user: &User, body: &Value) -> Vec<ApiCall> {
        vec![match self {
            Self::Join => return groups::join_calls(cx, user, body),
            Self::Unlock => lockout::api_call(user),
            Self::Enable | Self::Disable | Self::Require => {
                ApiCall::new("PATCH", user_path(user)).json(&self.patch(user, body))
            }
            Self::SignOut => ApiCall::new("POST", format!("{}/logout", user_path(user))),
            Self::Delete => ApiCall::new("DELETE", user_path(user)),
        }]
    }

    async fn run(self, cx: &Context, record: &UserRecord, body: &Value) -> Result<(), Error> {
        let (core, actor, realm, user) = (&cx.core, &cx.actor, &*cx.realm, &record.user);
        match self {
            Self::Unlock => core.admin().clear_login_failures(actor, realm, Some(&user.id)).await,
            Self::Enable | Self::Disable | Self::Require => {
                let patch = UserPatch(self.patch(user, body).as_object().cloned().unwrap_or_default());
                core.admin().patch_user(actor, realm, record, &patch).await
            }
            Self::Join => {
                for group in groups::chosen(cx, body) {
                    core.admin().join_group(actor, realm, record, group).await?;
                }
                Ok(())
            }
            Self::SignOut => core.admin().log_out_user(actor, realm, &user.id).await,
            Self::Delete => core.admin().delete_user(actor, realm, user).await,
        }
    }
}

pub(super) fn routes() -> Vec<Route> {
    let route = |action: Action| {
        let route = Route::action(action.path(), Permission::ManageUsers, move |cx| confirm(cx, action));
        let route = route.api([action.names().2]);
        if matches!(action, Action::Unlock | Action::SignOut) { route } else { route.fresh() }
    };
    Action::ALL.map(route).into()
}

/// The buttons of the list.
pub(super) fn links(cx: &Context) -> impl Iterator<Item = Link> {
    Action::ALL.into_iter().map(|action| {
        let link = cx.link(format!("{}…", action.names().1), &action.path());
        link.only_if(action != Action::Unlock || cx.realm.brute_force_protected)
    })
}

/// The selected users that exist, and the number of those that do not.
async fn selected(cx: &Context) -> Result<(Vec<Arc<UserRecord>>, usize), Error> {
    let mut seen = HashSet::new();
    let ids: Vec<_> = cx.query.all("id").filter(|id| seen.insert(*id)).map(UserId::from).collect();
    if ids.len() > MAX_USERS {
        return Err(invalid("", format!("Select at most {MAX_USERS} users. Nothing was changed.")));
    }
    let mut records = Vec::new();
    for id in &ids {
        records.extend(cx.core.user(&cx.realm, id).await?.filter(|record| cx.may_view(record)));
    }
    let missing = ids.len() - records.len();
    Ok((records, missing))
}

async fn confirm(cx: Context, action: Action) -> Result<Reply, Error> {
    let (records, missing) = selected(&cx).await?;
    if records.is_empty() {
        return Ok(cx.done("users", "No existing user was selected."));
    }
    let head = |lede: String| {
        let notice = count(missing, "selected user no longer exists.", "selected users no longer exist.");
        let page = Page::new(action.names().1, lede).crumb(cx.link("Users", "users"));
        page.with_all((missing > 0).then(|| Notice::warning(notice)))
    };
    let phrase = action.phrase(records.len());
    let page = head(format!("{phrase}?"))
        .detail(format!(
            "One action takes at most {MAX_USERS} users. If one fails, the others are still changed."
        ))
        .with(preview(&cx, &records).await?)
        .with_all((action == Action::Join).then(|| groups::search(&cx)));
    let mut form = match action {
        Action::Delete => Form::destructive(phrase),
        Action::Join => Form::action(phrase).field(groups::chooser(&cx, &[])),
        Action::Require => Form::action(phrase).field(required_actions(&cx).required()),
        _ => Form::action(phrase),
    };
    form = form
        .consequence(action.consequence())
        .api_calls(|body| {
            records.iter().flat_map(|record| action.api_calls(&cx, &record.user, body)).collect()
        })
        .cancel(cx.link("Cancel", "users"));
    let ends_session = matches!(action, Action::Disable | Action::SignOut | Action::Delete);
    if ends_session && records.iter().any(|record| is_caller(&cx, &record.user)) {
        form = form.consequence(Text::strong("Your own account is selected. Your console session ends."));
    }
    form.serve(&cx, page, async |submission| {
        let (mut rows, mut failed) = (Vec::new(), 0);
        for record in &records {
            let result = action.run(&cx, record, &submission.body).await;
            failed += usize::from(result.is_err());
            let link = cx.link(&record.user.username, &user_path(&record.user));
            let exists = action != Action::Delete || result.is_err();
            rows.push(Row::new(link.only_if(exists)).cell(outcome(&cx, result)));
        }
        let done = count(records.len() - failed, "user", "users");
        let lede = if failed == 0 {
            format!("Done for {done}.")
        } else {
            format!("Done for {done}, failed for {failed}.")
        };
        let report = Table::new("Results", [Column::new("Username"), Column::new("Result")]).rows(rows);
        // The history records only a page with a successful status.
        let status = if failed == records.len() { http::StatusCode::CONFLICT } else { http::StatusCode::OK };
        Ok(head(lede)
            .status(status)
            .action(cx.link("Back to the list", "users").primary())
            .with(report)
            .into())
    })
    .await
}

async fn preview(cx: &Context, records: &[Arc<UserRecord>]) -> Result<Table, Error> {
    let ids: Vec<_> = records.iter().map(|record| record.user.id.clone()).collect();
    let statuses = cx.core.admin().brute_force_statuses(&cx.actor, &cx.realm, &ids).await?;
    let rows = records.iter().zip(&statuses).map(|(record, status)| {
        let user = &record.user;
        Row::new(cx.link(&user.username, &user_path(user))).cell(state(cx, user, Lockout::of(cx, status)))
    });
    Ok(Table::new("Selected users", [Column::new("Username"), Column::new("State")]).rows(rows))
}

fn outcome(cx: &Context, result: Result<(), Error>) -> Text {
    let Err(error) = result else { return Text::state(State::On, "Done") };
    let describe = |problem: error::Problem| match problem.field.as_str() {
        "" => problem.message,
        field => format!("{field}: {}", problem.message),
    };
    let reasons: Vec<_> = error::describe(&error, cx.id).1.into_iter().map(describe).collect();
    Text::state(State::Failed, "Failed") + Text::meta(reasons.join(" "))
}
