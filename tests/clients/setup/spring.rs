//! Spring Security, as a web application and as an API.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use keyraft_harness::Child;

use super::{server, site::Site, source, token_for};
use crate::admin_tools::run;

#[tokio::test]
async fn spring_security_signs_in_and_guards_an_api() -> Result<()> {
    let Some(keyraft) = server(&["mvn", "java", "javac"]).await? else { return Ok(()) };
    let site = Site::register(&keyraft, "web", "/login/oauth2/code/keyraft").await?;
    let jars = fetch(&site)?;
    let [properties, beans] = site.tab.code("Spring Security").await?;
    let web = start(&site, &jars, &properties, &beans).await?;
    site.shows_also_with_pkce("/", "Hello, alice").await.with_context(|| web.log())?;

    let site = Site::register(&keyraft, "api", "").await?;
    let [properties] = site.tab.code("Spring Security").await?;
    let api = start(&site, &jars, &properties, "").await?;
    for (audience, status) in [("api", 200), ("other", 401)] {
        let request = keyraft.http().get(&site.url).bearer_auth(token_for(&site.realm, audience).await?);
        assert_eq!(request.send().await?.status(), status, "{}", api.log());
    }
    Ok(())
}

/// Fetches the libraries, and returns their entry of the class path.
fn fetch(site: &Site<'_>) -> Result<PathBuf> {
    std::fs::copy(source("spring/pom.xml"), site.folder.join("pom.xml"))?;
    let copy = ["-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"];
    run(Command::new("mvn").args(copy).current_dir(&site.folder))?;
    Ok(site.folder.join("lib/*"))
}

async fn start(site: &Site<'_>, jars: &Path, properties: &str, beans: &str) -> Result<Child> {
    site.write("application.yaml", properties)?;
    site.write(
        "Application.java",
        &include_str!("spring/Application.java").replace("// The console's beans", beans),
    )?;
    let classes = format!("classes:{}", jars.display());
    run(site.command("javac").args(["-cp", &classes, "-d", "classes", "Application.java"]))?;
    let mut java = site.command("java");
    java.args(["-XX:TieredStopAtLevel=1", "-cp", &classes, "site.Application", "--server.address=127.0.0.1"]);
    site.start(java.arg(format!("--server.port={}", site.port)), "/").await
}
