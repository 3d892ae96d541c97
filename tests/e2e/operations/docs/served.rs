//! The manual as the binary serves it.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Keyraft};
use serde_json::json;

use super::{
    links::{anchors, links},
    read, root,
};

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");

async fn get(keyraft: &Keyraft, path: &str) -> Result<(u16, String)> {
    let response = keyraft.http().get(format!("{}/admin/manual/{path}", keyraft.url())).send().await?;
    Ok((response.status().as_u16(), response.text().await?))
}

#[tokio::test]
async fn console_links_to_a_searchable_manual_with_every_page_and_anchor() -> Result<()> {
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &[]).await?;
    let home = format!("{}/admin/master/console/master/home", keyraft.url());
    let mut agent = Agent::new(&keyraft);
    let administrator = keyraft.administrator();
    let mut form = agent.open(&home).await?.form()?;
    form.fill("username", &administrator.name);
    form.fill("password", &administrator.password);
    let home = agent.send(&form).await?;
    ensure!(home.body.contains(r#"href="/admin/manual/""#), "no link: {home:?}");
    let hooks = agent.open(&format!("{}/admin/master/console/master/hooks", keyraft.url())).await?;
    ensure!(
        hooks.body.contains(r#"href="/admin/manual/guides/hooks.md""#),
        "no link to the guide: {hooks:?}"
    );
    assert!(!get(&keyraft, "").await?.1.contains("manual/internals/"));
    assert!(get(&keyraft, "").await?.1.contains(r#"href="/admin/manual/guides/ldap.md""#));

    let manual = root().join("docs");
    for path in links(&read(&manual.join("SUMMARY.md"))?) {
        let (status, page) = get(&keyraft, &path).await?;
        assert_eq!(status, 200, "{path}");
        for anchor in anchors(&read(&manual.join(&path))?) {
            assert!(page.contains(&format!(" id=\"{anchor}\"")), "{path}#{anchor}");
        }
    }
    for (path, status) in [
        ("images/sign-in.png", 200),
        ("internals/testing.md", 200),
        ("operate/keystore-keys.md", 302),
        ("guides/missing.md", 404),
        ("examples/hooks", 404),
    ] {
        assert_eq!(get(&keyraft, path).await?.0, status, "{path}");
    }

    let found = get(&keyraft, "?q=ROTATE+master").await?.1;
    assert!(found.contains("operate/production.md#rotate-the-master-key") && !found.contains("concepts.md#"));
    assert!(found.contains("<mark>master</mark>"), "no excerpt: {found}");
    let nothing = get(&keyraft, "?q=%22%3E%3Cmarquee%3E").await?.1;
    assert!(nothing.contains("No section") && !nothing.contains("<marquee"));

    keyraft.admin(Method::POST, "/admin/realms", Some(json!({ "realm": "manual", "enabled": true }))).await?;
    let login = Agent::new(&keyraft).open(&format!("{}/admin/manual/console/", keyraft.url())).await?;
    assert!(login.form()?.has("password"), "a realm named manual keeps its console");
    Ok(())
}

#[tokio::test]
async fn disabling_the_console_hides_the_manual() -> Result<()> {
    let keyraft = Keyraft::start_with(BINARY, &["start-dev", "--features-disabled=admin"], &[]).await?;
    for path in ["", "start/concepts.md"] {
        assert_eq!(get(&keyraft, path).await?.0, 404, "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn search_puts_the_right_page_first() -> Result<()> {
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &[]).await?;
    let mut wrong = Vec::new();
    for (page, queries) in include_str!("queries.txt").lines().filter_map(|line| line.split_once(".md: ")) {
        for query in queries.split("; ") {
            let encoded: String = url::form_urlencoded::byte_serialize(query.as_bytes()).collect();
            let found = get(&keyraft, &format!("?q={encoded}")).await?.1;
            let results = found.split_once(r#"class="results""#).map_or("", |(_, results)| results);
            let first = results.split("/admin/manual/").nth(1).and_then(|link| link.split_once(".md"));
            let first = first.map(|(first, _)| first);
            wrong.extend((first != Some(page)).then(|| format!("{query}: {first:?} instead of {page}")));
            ensure!(!results.contains("manual/internals/"), "{query} finds the internals");
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
