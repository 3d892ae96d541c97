//! Users and service accounts. Credentials and consents are set only when a user is created.

use std::collections::HashSet;

use anyhow::{Context as _, ensure};
use http::{Method, StatusCode};
use keyraft_core::transfer::import::preview::check_passwords;
use keyraft_model::{action_id, user_attribute};
use serde_json::{Value, json};

use super::{
    actions::ACTIONS,
    catalog::path_of,
    creation,
    desired::{fields, find, list, retain, strings, text, without},
    diff, groups,
    pass::{Mode, PLANNED, Pass},
    providers::PROVIDERS,
    roles::{self, Grants},
    server::{has_status, segment},
    settings,
};

/// The number of users that one request creates.
const BATCH: usize = 100;
/// The user profile's attributes that are fields of a user.
const NAMES: [&str; 3] = ["email", "firstName", "lastName"];

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let section = pass.realm.at("users");
    if !section.is_mentioned() {
        return Ok(());
    }
    if pass.mode == (Mode::Complete { has_all_users: true }) {
        // Pruning must still keep the roles that only users refer to.
        for user in list(section.full) {
            let grants = Grants::of(user);
            let used = grants.roles().map(|(client, name)| (client.map(str::to_owned), name.to_owned()));
            pass.catalog.used_roles.extend(used);
        }
        return Ok(());
    }
    let email_is_username = settings::effective(pass, "registrationEmailAsUsername").await? == true;
    let (mut existing, mut new) = (Vec::new(), Vec::new());
    for user in list(section.full) {
        match current(pass, user, email_is_username).await? {
            Some(has) => existing.push((user, has)),
            None if user["serviceAccountClientId"].is_string() => {
                pass.skip(&title(user), "its client has no service account");
            }
            None => new.push(user),
        }
    }
    let kept: HashSet<&str> = existing.iter().map(|(_, has)| text(has, "id")).collect();
    // Pruning and updates come first, because they may free an email address.
    // A partial export lists only service accounts, which says nothing about the other users.
    let users = list(section.full);
    let is_partial_export =
        !users.is_empty() && users.iter().all(|user| user["serviceAccountClientId"].is_string());
    if pass.prunes && !is_partial_export {
        prune(pass, &kept).await?;
    }
    for (user, has) in &existing {
        pass.catalog.users.insert(text(user, "username").to_lowercase(), text(has, "id").to_owned());
        update(pass, user, has).await?;
    }
    if !pass.writes() {
        check_new(pass, &new, &kept).await?;
    }
    for batch in new.chunks(BATCH) {
        create(pass, batch).await?;
    }
    Ok(())
}

fn title(user: &Value) -> String {
    format!("user {}", text(user, "username"))
}

/// Finds the user whose `username` or `email` has the given value.
pub(super) async fn search(pass: &mut Pass<'_>, field: &str, value: &str) -> anyhow::Result<Option<Value>> {
    if value.is_empty() {
        return Ok(None);
    }
    let value = value.to_lowercase();
    let found = pass.read(&format!("users?exact=true&{field}={}", segment(&value))).await?;
    Ok(list(&found)
        .iter()
        .find(|user| text(user, field).to_lowercase() == value)
        .or(list(&found).first())
        .cloned())
}

async fn current(
    pass: &mut Pass<'_>,
    user: &Value,
    email_is_username: bool,
) -> anyhow::Result<Option<Value>> {
    let Some(client) = user["serviceAccountClientId"].as_str() else {
        let found = search(pass, "username", text(user, "username")).await?;
        // With that setting, an update renames the user.
        return if found.is_none() && email_is_username {
            search(pass, "username", text(user, "email")).await
        } else {
            Ok(found)
        };
    };
    let Some(has) = pass.lookup("clients", "clientId", client).await? else {
        pass.missing(&title(user), &format!("the client {client}"))?;
        return Ok(None);
    };
    let in_file = find(list(&pass.realm.full["clients"]), "clientId", client).unwrap_or(&Value::Null);
    if diff::merged(&has, in_file)["serviceAccountsEnabled"] != true
        && !in_file["authorizationSettings"].is_object()
    {
        return Ok(None);
    }
    if !pass.writes() && has["serviceAccountsEnabled"] != true {
        return Ok(Some(json!({ "id": PLANNED })));
    }
    let account = pass.read(&format!("{}/service-account-user", path_of("clients", &has))).await?;
    Ok(Some(account).filter(Value::is_object))
}

async fn prune(pass: &mut Pass<'_>, kept: &HashSet<&str>) -> anyhow::Result<()> {
    for user in pass.list("users?briefRepresentation=true").await? {
        let name = text(&user, "username");
        // The list includes a directory's users, and deleting one deletes their entry in a `WRITABLE` directory.
        let is_spared = !text(&user, "federationLink").is_empty()
            || name.starts_with("service-account-")
            || pass.server.signs_in_as(name, false);
        if !is_spared && !kept.contains(text(&user, "id")) {
            pass.delete(&title(&user), &path_of("users", &user)).await?;
        }
    }
    Ok(())
}

async fn update(pass: &mut Pass<'_>, user: &Value, has: &Value) -> anyhow::Result<()> {
    let (title, path) = (title(user), path_of("users", has));
    if text(has, "id") != PLANNED {
        let wanted = comparable(pass, user, has).await?;
        if let Some(body) = pass.changed(&title, &wanted, has) {
            let mut body = without(&body, &["access", "userProfileMetadata"]);
            retain(Some(&mut body), |name| name != "enabled" || !diff::satisfies(&wanted[name], &has[name]));
            pass.put(&path, "UserRepresentation", body).await?;
        }
    }
    roles::map(pass, &title, &format!("{path}/role-mappings"), &Grants::of(user)).await?;
    if user["groups"].is_array() {
        groups::memberships(pass, &format!("{title}: group"), &format!("{path}/groups"), &user["groups"])
            .await?;
    }
    identities(pass, user, &format!("{path}/federated-identity")).await
}

/// Returns the file's fields that an administrator can change.
async fn comparable(pass: &mut Pass<'_>, user: &Value, has: &Value) -> anyhow::Result<Value> {
    let mut wanted = user.clone();
    // A user of a disabled federation provider or organization is shown as disabled.
    let is_shown_disabled =
        user["enabled"] == true && (has["federationLink"].is_string() || is_blocked_member(pass, user));
    retain(Some(&mut wanted), |name| {
        NAMES.contains(&name)
            || matches!(name, "attributes" | "emailVerified" | "requiredActions")
            || name == "enabled" && !is_shown_disabled
    });
    if let Some(Value::String(email)) = wanted.get_mut("email") {
        *email = email.to_lowercase();
    }
    if !diff::satisfies(&wanted["requiredActions"], &has["requiredActions"]) {
        let registered = pass.cached_list(ACTIONS).await?;
        let current = strings(&has["requiredActions"]);
        let mut actions = strings(&user["requiredActions"]);
        actions.retain(|alias| current.contains(alias) || find(registered, "alias", alias).is_some());
        // The action that a temporary password implies stays until the user has changed the password.
        let is_temporary =
            list(&user["credentials"]).iter().any(|credential| credential["temporary"] == true);
        actions.extend(current.iter().filter(|alias| is_temporary && **alias == action_id::UPDATE_PASSWORD));
        wanted["requiredActions"] = json!(actions);
    }
    if !diff::satisfies(&wanted, has) {
        let profile = pass.read("users/profile").await?;
        let mut hidden = Vec::new();
        let mut keep = |name: &str| {
            let is_editable = match find(list(&profile["attributes"]), "name", name) {
                Some(attribute) => strings(&attribute["permissions"]["edit"]).contains(&"admin"),
                None => matches!(text(&profile, "unmanagedAttributePolicy"), "ENABLED" | "ADMIN_EDIT"),
            };
            let is_kept =
                is_editable || name == user_attribute::LOCALE && has["attributes"].get(name).is_some();
            hidden.extend((!is_kept).then(|| name.to_owned()));
            is_kept
        };
        retain(wanted.get_mut("attributes"), |name| {
            !NAMES.contains(&name) && name != "username" && keep(name)
        });
        retain(Some(&mut wanted), |name| !NAMES.contains(&name) || keep(name));
        for name in hidden {
            let title = format!("attribute {name} of existing users");
            pass.skip(&title, "the user profile does not let administrators edit it");
        }
    }
    Ok(wanted)
}

fn is_blocked_member(pass: &Pass<'_>, user: &Value) -> bool {
    let realm = pass.realm.full;
    let disabled = list(&realm["organizations"]).iter();
    let disabled = disabled.filter(|one| one["enabled"] == false || realm["organizationsEnabled"] != true);
    let mut members = disabled.flat_map(|organization| list(&organization["members"]));
    members.any(|member| member["membershipType"] == "MANAGED" && member["username"] == user["username"])
}

async fn identities(pass: &mut Pass<'_>, user: &Value, path: &str) -> anyhow::Result<()> {
    let Some(wanted) = user["federatedIdentities"].as_array() else { return Ok(()) };
    let has = pass.list(path).await?;
    let describe = |link: &Value| {
        let alias = text(link, "identityProvider");
        (format!("{}: link to {alias}", title(user)), format!("{path}/{}", segment(alias)))
    };
    for link in &has {
        let in_file = find(wanted, "identityProvider", text(link, "identityProvider"));
        if in_file.map_or(pass.prunes, |in_file| in_file["userId"] != link["userId"]) {
            let (title, path) = describe(link);
            pass.delete(&title, &path).await?;
        }
    }
    for link in wanted {
        let (alias, (title, path)) = (text(link, "identityProvider"), describe(link));
        if find(&has, "identityProvider", alias).is_some_and(|has| has["userId"] == link["userId"]) {
            continue;
        }
        let is_in_file = find(list(&pass.realm.full["identityProviders"]), "alias", alias).is_some();
        if is_in_file || pass.lookup(PROVIDERS, "alias", alias).await?.is_some() {
            pass.create(&title, &path, link).await?;
        } else {
            pass.skip(&title, "the identity provider is neither in the file nor in the realm");
        }
    }
    Ok(())
}

/// Finds new users that the server would reject. `kept` has the IDs of the users that the file describes.
async fn check_new(pass: &mut Pass<'_>, new: &[&Value], kept: &HashSet<&str>) -> anyhow::Result<()> {
    let policy = settings::effective(pass, "passwordPolicy").await?;
    let needs_unique_email =
        pass.validates() && settings::effective(pass, "duplicateEmailsAllowed").await? != true;
    let mut emails = HashSet::new();
    for user in new {
        if let (Some(policy), Some(fields)) = (policy.as_str(), user.as_object()) {
            check_passwords(policy, fields).await.with_context(|| title(user))?;
        }
        let email = text(user, "email").to_lowercase();
        if needs_unique_email && !email.is_empty() {
            let owner = search(pass, "email", &email).await?;
            let is_pruned = |owner: &Value| pass.prunes && text(owner, "federationLink").is_empty();
            let is_free = owner.is_none_or(|owner| is_pruned(&owner) || kept.contains(text(&owner, "id")));
            ensure!(
                is_free && emails.insert(email),
                "{}: another user has the same email address",
                title(user)
            );
        }
    }
    Ok(())
}

/// Creates users by a partial import, which keeps their IDs, hashes and attributes and includes their roles and groups.
async fn create(pass: &mut Pass<'_>, users: &[&Value]) -> anyhow::Result<()> {
    let mut bodies = Vec::new();
    for user in users {
        let title = title(user);
        pass.announce(&title);
        let mut body = without(user, &["realmRoles", "clientRoles", "applicationRoles"]);
        for (client, name) in Grants::of(user).roles() {
            let Some(role) = roles::resolve(pass, (client, name), false).await? else { continue };
            pass.announce(&format!("{title}: role {name}"));
            let names = match client {
                Some(client) => &mut body["clientRoles"][client],
                None => &mut body["realmRoles"],
            };
            *names = list(names).iter().chain([&role["name"]]).cloned().collect();
        }
        for group in strings(&user["groups"]) {
            groups::resolve(pass, &title, group).await?;
            pass.announce(&format!("{title}: group {group}"));
        }
        if !pass.writes() {
            pass.catalog.users.insert(text(user, "username").to_lowercase(), PLANNED.to_owned());
        }
        bodies.push(body);
    }
    if !pass.writes() {
        return Ok(());
    }
    let request = json!({ "ifResourceExists": "FAIL", "users": bodies });
    let result = creation::post(pass.server, "partialImport", request).await;
    if !has_status(&result, StatusCode::FORBIDDEN) {
        return result;
    }
    // A partial import needs `manage-realm`.
    for body in bodies {
        let id = pass.write(Method::POST, "users", &without(&body, &["id"])).await?;
        let path = format!("users/{}/role-mappings", segment(&id));
        let realm_roles = std::iter::once((None, &body["realmRoles"]));
        let client_roles = fields(&body["clientRoles"]).map(|(client, names)| (Some(client.as_str()), names));
        for (client, names) in realm_roles.chain(client_roles).filter(|(_, names)| names.is_array()) {
            let mut roles = Vec::new();
            for name in strings(names) {
                roles.extend(roles::resolve(pass, (client, name), false).await?);
            }
            let container = match client {
                Some(client) => pass.client_path(client).await?.unwrap_or_default(),
                None => "realm".to_owned(),
            };
            pass.write(Method::POST, &format!("{path}/{container}"), &roles.into()).await?;
        }
    }
    Ok(())
}
