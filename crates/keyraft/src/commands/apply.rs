//! `keyraft apply`: brings a realm of a running server to what a file says, over its admin API.
//!
//! What differs is said line by line; `--dry-run` says it alone. Only what the file names is looked at, and only
//! `--prune` deletes. It works on any server that speaks Keycloak's admin API. Secrets are never printed; one that the
//! server does not show is taken to be the right one.

mod diff;
mod doors;
mod flows;
mod kinds;
mod links;
mod organizations;
mod parts;
mod people;
mod plan;
mod rules;
mod server;
mod things;

use anyhow::{Context as _, bail};
use http::Method;
use keyraft_core::import::files::without_mark;
use keyraft_crypto::Secret;
use serde_json::{Map, Value, json};

use self::{
    kinds::{BINDINGS, OWN, PARTS, UNSEEN},
    plan::Plan,
    server::{Login, Server},
};
use super::bootstrap_admin::read;
use crate::cli::{Apply, complain, say};

/// Carries out `keyraft apply`.
pub(super) fn run(options: &Apply) -> anyhow::Result<()> {
    #[expect(clippy::disallowed_methods, reason = "the file is read before anything runs")]
    let text = std::fs::read_to_string(&options.file)
        .with_context(|| format!("cannot read {}", options.file.display()))?;
    let file: Value = serde_json::from_slice(without_mark(text.as_bytes()))
        .with_context(|| format!("{} is not JSON", options.file.display()))?;
    let Some(realm) = file["realm"].as_str().filter(|name| !name.is_empty()) else {
        bail!("{} names no realm: it needs a member \"realm\"", options.file.display());
    };
    let mut server = Server::new(&options.server, realm, login(options)?)?;
    let mut plan = Plan::new(options.dry_run, options.prune);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let done = runtime.block_on(settle(&mut server, &mut plan, &file));
    say(&plan.sum());
    for part in UNSEEN.iter().filter(|part| file.get(**part).is_some()) {
        complain(&format!("{part}: apply does not look at this part of the file; import brings it in"));
    }
    done
}

fn login(options: &Apply) -> anyhow::Result<Login> {
    let realm = options.login_realm.clone();
    if let (Some(id), Some(variable)) = (&options.client_id, &options.secret_env) {
        return Ok(Login { realm, name: id.clone(), secret: Secret::new(read(variable)?), is_client: true });
    }
    let name = options.username.clone();
    let secret = match &options.password_env {
        Some(variable) => Secret::new(read(variable)?),
        None if !std::io::IsTerminal::is_terminal(&std::io::stdin()) => {
            bail!("no password: name the variable that holds it, as in --password:env VARIABLE")
        }
        None => Secret::new(rpassword::prompt_password(format!("Password of {name}: "))?),
    };
    Ok(Login { realm, name, secret, is_client: false })
}

/// Everything in its order: what is named by others comes before them.
async fn settle(server: &mut Server, plan: &mut Plan, file: &Value) -> anyhow::Result<()> {
    let settings = |wants: fn(&str) -> bool| -> Map<String, Value> {
        let members = file.as_object().into_iter().flatten();
        members.filter(|(name, _)| wants(name)).map(|(name, value)| (name.clone(), value.clone())).collect()
    };
    let is_plain =
        |name: &str| ![&PARTS[..], &UNSEEN, &OWN, &BINDINGS].iter().any(|names| names.contains(&name));
    realm((server, plan), settings(is_plain), "realm settings").await?;
    parts::roles((server, plan), file).await?;
    parts::scopes((server, plan), file).await?;
    parts::clients((server, plan), file).await?;
    parts::composites((server, plan), file).await?;
    people::groups((server, plan), file).await?;
    flows::settle((server, plan), file).await?;
    realm((server, plan), settings(|name| BINDINGS.contains(&name)), "realm settings, flows").await?;
    doors::settle((server, plan), file).await?;
    rules::actions((server, plan), file).await?;
    rules::components((server, plan), file).await?;
    rules::clients((server, plan), file).await?;
    parts::providers((server, plan), file).await?;
    people::users((server, plan), file).await?;
    organizations::settle((server, plan), file).await
}

async fn realm(
    (server, plan): (&mut Server, &mut Plan),
    wanted: Map<String, Value>,
    title: &str,
) -> anyhow::Result<()> {
    let Some(Value::Object(has)) = server.read("").await? else {
        if wanted.contains_key("realm") {
            plan.create(&format!("realm {}", server.realm()));
            if plan.is_real() {
                server.write(Method::POST, "/admin/realms", &Value::Object(wanted)).await?;
            }
        } else if !wanted.is_empty() {
            // A dry run: there is no realm yet.
            plan.change(title, &diff::lines(&wanted, &Map::new()));
        }
        return Ok(());
    };
    let lines = diff::lines(&wanted, &has);
    if lines.is_empty() {
        return Ok(());
    }
    plan.change(title, &lines);
    if plan.is_real() {
        // Members that hold others are replaced whole.
        let mut body = diff::merged(&has, &wanted);
        body.retain(|name, _| wanted.contains_key(name));
        body.insert("realm".to_owned(), json!(server.realm()));
        server.write(Method::PUT, "", &Value::Object(body)).await?;
    }
    Ok(())
}
