//! django-allauth, Authlib in Flask, and `JupyterHub`.

use std::process::Command;

use anyhow::{Context as _, Result};
use keyraft_harness::{free_port, node_modules, python_with};

use super::{server, site::Site, source};
use crate::admin_tools::run;

/// The command that runs a module.
fn python(site: &Site<'_>, module: &str) -> Result<Command> {
    let mut command = site.command(python_with("setup", &source("python/requirements.txt"))?);
    command.args(["-m", module]);
    Ok(command)
}

#[tokio::test]
async fn django_allauth_signs_in() -> Result<()> {
    let Some(keyraft) = server(&["python3"]).await? else { return Ok(()) };
    let site = Site::register(&keyraft, "web", "/accounts/oidc/keyraft/login/callback/").await?;
    let [settings] = site.tab.code("django-allauth").await?;
    site.write("settings.py", &[include_str!("python/django_settings.py"), &settings].concat())?;
    site.write("urls.py", include_str!("python/django_urls.py"))?;
    run(python(&site, "django")?.args(["migrate", "--settings=settings"]))?;
    let serve = ["runserver", "--settings=settings", "--noreload", &site.port.to_string()];
    let django = site.start(python(&site, "django")?.args(serve), "/accounts/login/").await?;

    site.shows_also_with_pkce("/accounts/oidc/keyraft/login/", "alice: alice@example.com")
        .await
        .with_context(|| django.log())
}

#[tokio::test]
async fn authlib_signs_in() -> Result<()> {
    let Some(keyraft) = server(&["python3"]).await? else { return Ok(()) };
    for callback in ["/callback", "/", "/login"] {
        let site = Site::register(&keyraft, "web", callback).await?;
        let [routes] = site.tab.code("Python Authlib").await?;
        site.write("app.py", &[include_str!("python/flask_app.py"), &routes].concat())?;
        let flask =
            site.start(python(&site, "flask")?.args(["run", "--port", &site.port.to_string()]), "/").await?;

        site.shows_also_with_pkce("/login", "alice@example.com").await.with_context(|| flask.log())?;
    }
    Ok(())
}

#[tokio::test]
async fn jupyterhub_signs_in() -> Result<()> {
    let Some(keyraft) = server(&["python3", "node", "npm"]).await? else { return Ok(()) };
    let proxy = node_modules("setup", &source("node"))?.join("node_modules/.bin/configurable-http-proxy");
    let site = Site::register(&keyraft, "web", "/hub/oauth_callback").await?;
    let [configuration] = site.tab.code("JupyterHub").await?;
    site.write("jupyterhub_config.py", &configuration)?;
    let mut command = python(&site, "jupyterhub")?;
    command.args([
        format!("--JupyterHub.bind_url=http://127.0.0.1:{}", site.port),
        format!("--JupyterHub.hub_bind_url=http://127.0.0.1:{}", free_port()?),
        format!("--ConfigurableHTTPProxy.api_url=http://127.0.0.1:{}", free_port()?),
        format!("--ConfigurableHTTPProxy.command={}", proxy.display()),
    ]);
    let hub = site.start(&mut command, "/hub/health").await?;

    site.shows_also_with_pkce("/hub/oauth_login?next=/hub/home", "/hub/spawn/alice")
        .await
        .with_context(|| hub.log())
}
