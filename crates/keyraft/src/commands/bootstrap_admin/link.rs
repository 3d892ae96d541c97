//! `keyraft bootstrap-admin link`: prints a link that signs an administrator in to the console once.

use anyhow::{Context as _, bail, ensure};
use keyraft_apply::admin_client::segment;
use keyraft_core::{
    RealmView,
    auth::{
        eligibility,
        sign_in_link::{self, SignInLink},
    },
};
use keyraft_management::console_lockout::{self, CONSOLE_CLIENT, Lockout};
use keyraft_model::User;
use keyraft_realm::admin_roles::MASTER;
use keyraft_store::{Db, clients, realm_parts, realms, users};
use url::Url;

use crate::{
    cli::{NewLink, print_error, print_line},
    commands::offline,
    config::Config,
};

/// The most administrators that an error names.
const MAX_NAMES: usize = 10;

/// Runs the command. Only the link goes to standard output.
pub(super) fn run(options: NewLink) -> anyhow::Result<()> {
    let NewLink { username, realm, server, repair, settings } = options;
    let config = offline::load(settings)?;
    offline::require_database_file(&config, "sign in to")?;
    let base = server.map_or_else(|| Ok(admin_url(&config)), |url| checked_url(&url))?;
    let (user, key) = crate::commands::runtime(&config)?.block_on(async {
        let (store, keys) = offline::open_unchanged_with_keys(&config).await?;
        let issued = async {
            let parts = realm_parts::load_by_name(&store, &realm).await?;
            let view = RealmView::of(
                parts.with_context(|| format!("{} has no realm {realm}", offline::database_name(&config)))?,
            );
            let user = choose_user(&store, &view, username.as_deref()).await?;
            clear_obstacles(&store, &view, &base, repair).await?;
            let key = SignInLink::issue(&store, &keys, &view.id, &user.id, offline::now()).await?;
            anyhow::Ok((user, key))
        };
        let issued = Box::pin(issued).await;
        store.close().await;
        issued
    })?;
    print_error(&format!(
        "This link signs {} in to the admin console. It works once, for {} minutes:",
        user.username.escape_debug(),
        sign_in_link::LIFESPAN.0 / 60_000
    ));
    print_line(&format!("{base}/admin/{}/console/{}?key={key}", segment(&realm), sign_in_link::NAME));
    Ok(())
}

/// Returns the base URL of the console according to the settings.
fn admin_url(config: &Config) -> String {
    let local = || {
        let (scheme, port) =
            if config.https.is_on() { ("https", config.https.port) } else { ("http", config.http.port) };
        format!("{scheme}://localhost:{port}{}", config.http.relative_path.as_str())
    };
    let admin = config.hostname.admin.as_ref().map(|url| config.base_url(url));
    admin.or_else(|| config.public_url()).unwrap_or_else(local)
}

fn checked_url(text: &str) -> anyhow::Result<String> {
    let is_base = |url: Url| {
        matches!(url.scheme(), "http" | "https") && url.query().is_none() && url.fragment().is_none()
    };
    ensure!(Url::parse(text).is_ok_and(is_base), "--server must be a URL such as https://sso.example.com");
    Ok(text.trim_end_matches('/').to_owned())
}

async fn choose_user(store: &Db, realm: &RealmView, username: Option<&str>) -> anyhow::Result<User> {
    const CREATE: &str = "`keyraft bootstrap-admin user` creates an administrator";
    let Some(name) = username else {
        ensure!(realm.name == MASTER, "name a user of the realm {} with --username", realm.name);
        let mut all = console_lockout::administrators(store, realm).await?;
        let names: Vec<_> =
            all.iter().take(MAX_NAMES).map(|user| user.username.escape_debug().to_string()).collect();
        ensure!(all.len() < 2, "choose an administrator with --username, such as {}", names.join(", "));
        return all.pop().with_context(|| format!("no enabled user has the role admin; {CREATE}"));
    };
    let found = users::find_by_username(store, &realm.id, &name.to_lowercase()).await?;
    let user = found.with_context(|| format!("the realm {} has no user {name}; {CREATE}", realm.name))?.value;
    ensure!(user.service_account_client.is_none(), "{name} is a service account; {CREATE}");
    ensure!(eligibility::check_account(realm, &user).is_ok() && user.enabled, "{name} is disabled; {CREATE}");
    Ok(user)
}

/// Fails for the settings that a link cannot pass, or with `may_repair` changes them.
async fn clear_obstacles(store: &Db, realm: &RealmView, base: &str, may_repair: bool) -> anyhow::Result<()> {
    ensure!(realm.enabled, "the realm {} is disabled; enable it as an administrator of {MASTER}", realm.name);
    let lockouts = console_lockout::find(store, realm, |_, _| None).await?;
    let stored = clients::find_by_client_id(store, &realm.id, CONSOLE_CLIENT).await?;
    let stored =
        stored.with_context(|| format!("the realm {} has no client {CONSOLE_CLIENT}", realm.name))?;
    let mut client = stored.value.clone();
    let mut settings = (*realm.settings).clone();
    let mut changes = Vec::new();
    if !std::mem::replace(&mut client.enabled, true) {
        changes.push(format!("enable the client {CONSOLE_CLIENT}"));
    }
    if lockouts.contains(&Lockout::RoleOutOfScope) {
        client.full_scope_allowed = true;
        changes.push(format!("allow the full scope for the client {CONSOLE_CLIENT}"));
    }
    if base.starts_with("http://") && settings.ssl_required.eq_ignore_ascii_case("all") {
        "external".clone_into(&mut settings.ssl_required);
        changes.push("require HTTPS only of external addresses, because the link uses HTTP".to_owned());
    }
    if changes.is_empty() {
        return Ok(());
    }
    if !may_repair {
        bail!("the link would not work; add --repair to {}", changes.join(", and to "));
    }
    let written = store.write(async |tx| {
        if client != stored.value {
            clients::update(&tx, &realm.id, &client, stored.ver).await?;
        }
        if settings != *realm.settings {
            realms::update(&tx, &settings, realm.ver).await?;
        }
        Ok::<_, keyraft_store::Error>(())
    });
    written.await.context("failed to repair the realm")?;
    print_error(&format!("The realm {} was changed to {}.", realm.name, changes.join(", and to ")));
    Ok(())
}
