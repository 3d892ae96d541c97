//! Colours, radius and uploaded images.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use super::{assert_sandboxed_and_cached, attributes, get, linked, login_page, stylesheet};
use crate::{keyraft, support::shop::Shop};

const LOGO: &str = r#"<svg xmlns="http://www.w3.org/2000/svg"><title>realm</title></svg>"#;
const PNG: &[u8] = b"\x89PNG\r\n\x1a\nclient";

async fn try_upload(realm: &Realm<'_>, file: impl Into<Vec<u8>>) -> Result<(u16, Value)> {
    let keyraft = realm.keyraft();
    let url = format!("{}{}", keyraft.url(), realm.path("/branding/images?name=Logo"));
    let response =
        keyraft.http().post(url).bearer_auth(keyraft.token().await?).body(file.into()).send().await?;
    Ok((response.status().as_u16(), response.json().await?))
}

pub(crate) async fn upload(realm: &Realm<'_>, file: impl Into<Vec<u8>>) -> Result<String> {
    let (status, image) = try_upload(realm, file).await?;
    assert_eq!(status, 201, "{image}");
    Ok(image["id"].as_str().context("no id")?.to_owned())
}

/// Sets branding attributes, given without their prefix, on a realm or client.
async fn brand(realm: &Realm<'_>, path: &str, values: &[(&str, &str)]) -> Result<()> {
    let pairs = values.iter().map(|(name, value)| (format!("keyraft.branding.{name}"), json!(value)));
    let patch = json!({"attributes": pairs.collect::<serde_json::Map<_, _>>()});
    realm.keyraft().admin(Method::PATCH, &realm.path(path), Some(patch)).await.map(drop)
}

fn refusal<T>(result: Result<T>) -> String {
    result.err().map_or_else(|| "accepted".to_owned(), |error| error.to_string())
}

#[crate::ci_test]
async fn client_branding_lies_over_the_realms_on_every_kind_of_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("branded", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let wiki = Shop::open(&realm, "wiki").await?;
    let plain = login_page(&shop, &[]).await?;
    assert_eq!(attributes(&plain, "link", "href").len(), 2, "a stylesheet and an icon: {plain}");
    assert!(plain.contains("<body>\n<main>\n<header>"), "{plain}");

    let logo = upload(&realm, LOGO).await?;
    let own = upload(&realm, PNG).await?;
    let values =
        [("accent", "#5b21b6"), ("radius", "2"), ("logo", &logo), ("background", &logo), ("favicon", &logo)];
    brand(&realm, "", &values).await?;
    brand(&realm, &format!("/clients/{}", wiki.uuid), &[("accent", "#9a3412"), ("logo", &own)]).await?;

    let mut agent = Agent::new(&keyraft);
    let mut pages =
        vec![login_page(&shop, &[]).await?, login_page(&shop, &[("client_id", "unknown")]).await?];
    pages.push(agent.open(&format!("{}/device", realm.issuer())).await?.body);
    shop.code(&mut agent, &realm.person("alice").await?).await?;
    pages.push(agent.open(&format!("{}/account", realm.issuer())).await?.body);
    pages.push(agent.open(&realm.endpoint("logout")).await?.body);
    for page in &pages {
        let css = stylesheet(&keyraft, page).await?;
        assert!(css.contains("--accent: #5b21b6;") && css.contains("--radius: 2px"), "{css}");
        assert!(css.contains(&format!("url(../../images/{logo})")), "{css}");
        assert!(linked(page, "img.logo", "src")?.ends_with(&logo), "{page}");
        assert!(linked(page, "link[rel=icon]", "href")?.ends_with(&logo), "{page}");
    }
    let image = get(&keyraft, &linked(&pages[0], "img.logo", "src")?).await?;
    assert_sandboxed_and_cached(&image, "image/svg+xml");
    assert_eq!(image.text().await?, LOGO);

    let page = login_page(&wiki, &[]).await?;
    let css = stylesheet(&keyraft, &page).await?;
    assert!(css.contains("--accent: #9a3412;") && css.contains("--radius: 2px"), "{css}");
    assert_sandboxed_and_cached(&get(&keyraft, &linked(&page, "img.logo", "src")?).await?, "image/png");
    let identified = agent.open(&wiki.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?.body;
    assert!(linked(&identified, "img.logo", "src")?.ends_with(&own), "{identified}");

    brand(&realm, "", &[("logo", &"0".repeat(64))]).await?;
    let page = login_page(&shop, &[]).await?;
    assert!(page.contains("kc-form-login"), "a missing image leaves the form: {page}");
    assert_eq!(get(&keyraft, &linked(&page, "img.logo", "src")?).await?.status(), 404);
    Ok(())
}

#[tokio::test]
async fn any_colour_is_accepted_and_the_scheme_can_be_fixed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("orange", json!({"attributes": {"darkMode": "false"}})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let light = upload(&realm, LOGO).await?;
    let dark = upload(&realm, PNG).await?;
    brand(&realm, "", &[("accent", "#ff9900"), ("paper", "#232f3e"), ("logo", &light), ("logo.dark", &dark)])
        .await?;

    for (scheme, own, logo) in [("", "sign-in-light.css", &light), ("dark", "sign-in-dark.css", &dark)] {
        brand(&realm, "", &[("scheme", scheme)]).await?;
        let page = login_page(&shop, &[]).await?;
        let built_in = attributes(&page, "link", "href").swap_remove(0);
        let css =
            [get(&keyraft, &built_in).await?.text().await?, stylesheet(&keyraft, &page).await?].concat();
        assert!(built_in.ends_with(own) && !format!("{css}{page}").contains("prefers-color-scheme"), "{css}");
        assert!(css.contains("--accent: #a36000; --fill: #ff9900; --on-fill: #000000;"), "{css}");
        assert!(css.contains("background-color: #232f3e;"), "{css}");
        assert!(linked(&page, "img.logo", "src")?.ends_with(logo), "{page}");
    }
    brand(&realm, "", &[("scheme", "auto"), ("logo.dark", "")]).await?;
    let page = login_page(&shop, &[]).await?;
    assert!(
        attributes(&page, "link", "href").swap_remove(0).ends_with("sign-in.css")
            && page.contains("logo plated"),
        "{page}"
    );
    Ok(())
}

#[crate::ci_test]
async fn legal_links_stand_below_login_and_account_pages_and_a_clients_own_replace_them() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("legal", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let links = ["https://a.test/privacy", "https://a.test/terms?a=1&b=\"", "https://a.test/imprint"];
    brand(&realm, "", &[("privacy", links[0]), ("terms", links[1]), ("imprint", links[2])]).await?;

    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &realm.person("alice").await?).await?;
    let account = agent.open(&format!("{}/account", realm.issuer())).await?.body;
    for page in [login_page(&shop, &[]).await?, account] {
        assert_eq!(attributes(&page, "footer a", "href"), links);
    }
    let own = json!({"attributes": {"tosUri": "https://shop.test/terms"}});
    keyraft.admin(Method::PATCH, &realm.path(&format!("/clients/{}", shop.uuid)), Some(own)).await?;
    let page = login_page(&shop, &[]).await?;
    assert_eq!(attributes(&page, "footer a", "href"), [links[0], "https://shop.test/terms", links[2]]);
    Ok(())
}

#[crate::ci_test]
async fn launcher_shows_uploaded_and_linked_logos() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("launcher", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let uploaded = upload(&realm, LOGO).await?;
    for (name, attributes) in [
        ("a", json!({"keyraft.branding.logo": uploaded, "logoUri": "https://unused.test/a.png"})),
        ("b", json!({"logoUri": "https://cdn.test/b.png"})),
        ("c", json!({"logoUri": "http://plain.test/c.png"})),
    ] {
        realm.client(name, json!({"baseUrl": "https://a.test", "alwaysDisplayInConsole": true, "attributes": attributes})).await?;
    }
    let html =
        http::HeaderMap::from_iter([(http::header::ACCEPT, http::HeaderValue::from_static("text/html"))]);
    let mut agent = Agent::new(&keyraft).with_headers(html);
    shop.code(&mut agent, &realm.person("alice").await?).await?;

    let page = agent.open(&format!("{}/account/applications", realm.issuer())).await?;
    let logos = attributes(&page.body, ".tiles img", "src");
    assert!(
        logos.len() == 2 && logos[0].ends_with(&uploaded) && logos[1] == "https://cdn.test/b.png",
        "{logos:?}"
    );
    Ok(())
}

#[crate::ci_test]
async fn invalid_branding_and_images_are_refused_wherever_they_are_written() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("unbranded", json!({})).await?;
    let client = format!("/clients/{}", realm.client("shop", json!({})).await?);
    for (name, value, expected) in [
        ("accent", "orange", "six hexadecimal digits"),
        ("scheme", "night", "auto, light or dark"),
        ("layout", "left", "card or side"),
        ("imprint", "javascript:alert(1)", "starts with https://"),
        ("paper.dark", "#fff;}body{display:none", "six hexadecimal digits"),
        ("radius", "17", "from 0 to 16"),
        ("logo", "https://example.test/logo.png", "the id of an uploaded image"),
    ] {
        let attributes = json!({format!("keyraft.branding.{name}"): value});
        let clients = json!([{"clientId": "new", "attributes": attributes}]);
        let post = async |path: &str, body| refusal(keyraft.admin(Method::POST, path, Some(body)).await);
        for said in [
            refusal(brand(&realm, "", &[(name, value)]).await),
            refusal(brand(&realm, &client, &[(name, value)]).await),
            post(&realm.path("/clients"), clients[0].clone()).await,
            post("/admin/realms", json!({"realm": "never", "attributes": attributes})).await,
            post("/admin/realms", json!({"realm": "never", "clients": clients})).await,
        ] {
            let first_line = said.lines().next().unwrap_or_default();
            assert!(first_line.contains("400") && first_line.contains(expected), "{name}: {said}");
        }
    }
    let mut large = PNG.to_vec();
    large.resize((1 << 20) + 1, 0);
    for (file, expected) in
        [(large, "at most 1 MiB"), (b"<html><svg/></html>".to_vec(), "not a PNG"), (vec![], "not a PNG")]
    {
        let (status, said) = try_upload(&realm, file).await?;
        assert!(status == 400 && said.to_string().contains(expected), "{status} {said}");
    }
    assert_eq!(keyraft.read(&realm.path("/branding/images")).await?, json!([]));

    let id = upload(&realm, LOGO).await?;
    let path = realm.path(&format!("/branding/images/{id}"));
    brand(&realm, &client, &[("logo.dark", &id)]).await?;
    assert!(refusal(keyraft.admin(Method::DELETE, &path, None).await).contains("uses this image"));
    assert_eq!(keyraft.admin(Method::GET, &path, None).await?.text().await?, LOGO);
    brand(&realm, &client, &[("logo.dark", "")]).await?;
    keyraft.admin(Method::DELETE, &path, None).await?;
    assert!(refusal(keyraft.admin(Method::GET, &path, None).await).contains("Could not find image"));
    Ok(())
}

#[crate::ci_test]
async fn images_travel_in_an_export_and_stay_out_of_the_realm_and_its_events() -> Result<()> {
    let keyraft = keyraft().await?;
    let events = json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = keyraft.realm("exported-brand", events.clone()).await?;
    let logo = upload(&realm, LOGO).await?;
    let unused = upload(&realm, PNG).await?;
    brand(&realm, "", &[("logo", &logo)]).await?;

    let export: Value =
        keyraft.admin(Method::POST, &realm.path("/partial-export"), None).await?.json().await?;
    let key = format!("keyraft.branding.image.{logo}");
    let url = export["attributes"][&key].as_str().context("the logo is not in the export")?;
    assert!(url.starts_with("data:image/svg+xml;base64,") && !export.to_string().contains(&unused), "{url}");

    let imported = keyraft.realm("imported-brand", json!({"attributes": export["attributes"]})).await?;
    let updated = keyraft.realm("updated-brand", events).await?;
    keyraft.admin(Method::PUT, &updated.path(""), Some(json!({"attributes": export["attributes"]}))).await?;
    for copy in [&imported, &updated] {
        let page = login_page(&Shop::open(copy, "shop").await?, &[]).await?;
        assert_eq!(get(&keyraft, &linked(&page, "img.logo", "src")?).await?.text().await?, LOGO);
    }
    for path in
        [imported.path(""), updated.path(""), updated.path("/admin-events"), realm.path("/admin-events")]
    {
        let read = keyraft.read(&path).await?.to_string();
        assert!(read.contains(&logo) && !read.contains("base64") && !read.contains("<svg"), "{path}: {read}");
    }
    let said = refusal(brand(&updated, "", &[(&format!("image.{unused}"), url)]).await);
    assert!(said.contains("whose SHA-256 digest ends"), "{said}");
    Ok(())
}
