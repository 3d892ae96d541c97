//! Branding from the console and the admin API, and themes from a folder.

pub(crate) mod branding;
mod context;
mod folders;
mod freemarker;
mod keycloak;
mod languages;
mod templates;

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Keyraft};
use reqwest::Response;
use scraper::{Html, Selector};

use crate::support::shop::Shop;

/// Returns an attribute of every element that a selector finds.
pub(crate) fn attributes(page: &str, css: &str, name: &str) -> Vec<String> {
    let page = Html::parse_document(page);
    let selector = Selector::parse(css).expect("is a selector");
    page.select(&selector).filter_map(|element| element.attr(name)).map(str::to_owned).collect()
}

async fn login_page(shop: &Shop<'_>, more: &[(&str, &str)]) -> Result<String> {
    Ok(Agent::new(shop.realm.keyraft()).open(&shop.authorize(more)?).await?.body)
}

async fn get(keyraft: &Keyraft, path: &str) -> Result<Response> {
    Ok(keyraft.http().get(format!("{}{path}", keyraft.url())).send().await?)
}

/// Returns the path of the last element that a selector finds.
fn linked(page: &str, css: &str, name: &str) -> Result<String> {
    attributes(page, css, name).pop().with_context(|| format!("no {css}: {page}"))
}

/// Returns the last stylesheet of a page.
async fn stylesheet(keyraft: &Keyraft, page: &str) -> Result<String> {
    let response = get(keyraft, &linked(page, "link[rel=stylesheet]", "href")?).await?;
    assert_sandboxed_and_cached(&response, "text/css; charset=utf-8");
    Ok(response.text().await?)
}

fn assert_sandboxed_and_cached(response: &Response, media_type: &str) {
    let header = |name: &str| response.headers()[name].to_str().expect("is text");
    assert_eq!(response.status(), 200, "{}", response.url());
    assert_eq!(header("content-type"), media_type);
    assert_eq!(header("cache-control"), "public, max-age=31536000, immutable");
    assert_eq!(header("x-content-type-options"), "nosniff");
    assert!(header("content-security-policy").starts_with("sandbox; default-src 'none';"));
}
