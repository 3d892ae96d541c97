//! Auth.js in Next.js, and keycloak-js and oidc-client-ts in Chromium.

use anyhow::{Context as _, Result};
use axum::{Router, response::Html, routing::get};
use http::header::CONTENT_TYPE;
use keyraft_harness::{Browser, Window, folder, node_modules};
use tokio::net::TcpListener;

use super::{server, site::Site, source};
use crate::admin_tools::run;

#[tokio::test]
async fn auth_js_signs_in() -> Result<()> {
    let Some(keyraft) = server(&["node", "npm"]).await? else { return Ok(()) };
    let packages = node_modules("setup", &source("node"))?;
    let site = Site::register(&keyraft, "web", "/api/auth/callback/keycloak").await?;
    let [configuration, route] = site.tab.code("Auth.js").await?;
    // Next.js builds only with packages that are inside the project.
    let handler = packages.join("app/api/auth/[...nextauth]");
    std::fs::create_dir_all(&handler)?;
    std::fs::write(handler.join("route.js"), route)?;
    std::fs::write(packages.join("auth.js"), configuration)?;
    let next = |action: &str| {
        let mut command = site.command(packages.join("node_modules/.bin/next"));
        command.arg(action).current_dir(&packages).env("NEXT_TELEMETRY_DISABLED", "1");
        command.env("AUTH_SECRET", "only for this test").env("AUTH_URL", &site.url);
        command
    };
    run(&mut next("build"))?;
    let address = ["--hostname", "127.0.0.1", "--port", &site.port.to_string()];
    let application = site.start(next("start").args(address), "/api/auth/session").await?;

    let login = "/api/auth/signin?callbackUrl=/api/auth/session";
    site.shows_also_with_pkce(login, "alice@example.com").await.with_context(|| application.log())
}

#[tokio::test]
async fn single_page_libraries_sign_in() -> Result<()> {
    let Some(keyraft) = server(&["npm"]).await? else { return Ok(()) };
    let packages = node_modules("clients", &folder().join("clients/node"))?.join("node_modules");
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    for (name, file, exports, claims) in [
        ("keycloak-js", "lib/keycloak.js", "", "keycloak.tokenParsed"),
        (
            "oidc-client-ts",
            "dist/browser/oidc-client-ts.js",
            "\nexport const { UserManager } = oidc;",
            "user.profile",
        ),
    ] {
        let site = Site::register(&keyraft, "spa", "/").await?;
        let [code] = site.tab.code(name).await?;
        let library = std::fs::read_to_string(packages.join(name).join(file))? + exports;
        let page = format!(
            r#"<!doctype html><script type="importmap">{{"imports": {{"{name}": "/library.js"}}}}</script>
            <script type="module">{code}
            Object.assign(document.body, {{ id: "signed-in", textContent: {claims}.email }});</script>"#
        );
        let imported_by_keycloak_js =
            std::fs::read_to_string(packages.join("keycloak-js/lib/deprecations.js"))?;
        let routes = Router::new()
            .route("/", get(Html(page)))
            .route("/deprecations.js", get(([(CONTENT_TYPE, "text/javascript")], imported_by_keycloak_js)))
            .route("/library.js", get(([(CONTENT_TYPE, "text/javascript")], library)));
        tokio::spawn(axum::serve(TcpListener::bind(("127.0.0.1", site.port)).await?, routes).into_future());

        browser.go(&site.url).await?;
        browser.sign_in(&site.alice).await?;
        assert_eq!(browser.text("#signed-in").await?, "alice@example.com", "{name}");
    }
    Ok(())
}
