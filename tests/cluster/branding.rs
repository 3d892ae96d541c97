//! Branding that is saved through one node is served by the others.

use anyhow::{Context as _, Result};
use http::Method;
use serde_json::{Value, json};

use super::{is_healthy, three};

const LOGO: &str = r#"<svg xmlns="http://www.w3.org/2000/svg"/>"#;

#[tokio::test(flavor = "multi_thread")]
async fn image_uploaded_on_one_node_is_served_by_another() -> Result<()> {
    let Some(nodes) = three().await? else { return Ok(()) };
    nodes.until(0, "all are healthy", is_healthy).await?;
    let first = nodes.server(0)?;
    let second = nodes.server(1)?;
    let third = nodes.server(2)?;

    let upload = first.http().post(format!("{}/admin/realms/master/branding/images", first.url()));
    let image: Value = upload.bearer_auth(first.token().await?).body(LOGO).send().await?.json().await?;
    let attributes = json!({"keyraft.branding.logo": image["id"], "keyraft.branding.accent": "#5b21b6"});
    first.admin(Method::PATCH, "/admin/realms/master", Some(json!({"attributes": attributes}))).await?;

    let page =
        second.http().get(format!("{}/realms/master/device", second.url())).send().await?.text().await?;
    for (part, expected) in [("/images/", LOGO), ("/branding.css", "--accent: #5b21b6;")] {
        let path = page
            .split('"')
            .find(|value| value.contains(part))
            .with_context(|| format!("no {part}: {page}"))?;
        let file = third.http().get(format!("{}{path}", third.url())).send().await?.text().await?;
        assert!(file.contains(expected), "{path}: {file}");
    }
    Ok(())
}
