//! Every relative link resolves, and the tables of contents are complete.

use std::{collections::HashSet, path::Path};

use anyhow::{Context as _, Result, ensure};

use super::{GETTING_STARTED, find_files, read, root, split, user_pages};

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The targets of a page's links and images: inline, by reference and in HTML. Code is left out.
pub(super) fn links(page: &str) -> Vec<String> {
    let mut found = Vec::new();
    for paragraph in split(page).0.split("\n\n") {
        let text: String = paragraph.split('`').step_by(2).collect();
        for (opening, closing) in [("](", ')'), (" src=\"", '"'), (" href=\"", '"')] {
            let targets = text.split(opening).skip(1).filter_map(|rest| rest.split(closing).next());
            found.extend(targets.filter_map(|target| target.split_whitespace().next()).map(str::to_owned));
        }
        let definitions = text.lines().filter_map(|line| line.strip_prefix('[')?.split_once("]: "));
        for (_, rest) in definitions.filter(|(label, _)| !label.starts_with('^') && !label.contains(']')) {
            found.extend(rest.split_whitespace().next().map(str::to_owned));
        }
    }
    found
}

/// The anchors that GitHub generates for a page's headings.
pub(super) fn anchors(page: &str) -> HashSet<String> {
    let mut found = HashSet::new();
    for line in split(page).0.lines().filter(|line| line.starts_with('#')) {
        let Some(title) = line.trim_start_matches('#').strip_prefix(' ') else { continue };
        let mut slug = title.trim().to_lowercase().replace(' ', "-");
        slug.retain(|character| character.is_alphanumeric() || matches!(character, '-' | '_'));
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !found.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    found
}

/// Checks one link of `page`. URLs with a scheme are not followed.
fn check_link(page: &Path, link: &str) -> Result<()> {
    if link.contains("://") || link.starts_with("mailto:") {
        return Ok(());
    }
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let folder = page.parent().context("a page is in a folder")?;
    let target = if file.is_empty() { page.to_owned() } else { folder.join(file) };
    let target = target.canonicalize().context("no such file")?;
    ensure!(target.starts_with(root().canonicalize()?), "outside the repository");
    let manual = root().join("docs").canonicalize()?;
    if page.canonicalize()?.starts_with(&manual) {
        ensure!(target.starts_with(&manual) && target.is_file(), "the book has only the files in docs/");
    }
    if !anchor.is_empty() && is_markdown(&target) {
        ensure!(anchors(&read(&target)?).contains(anchor), "no such heading");
    }
    Ok(())
}

#[test]
fn relative_links_images_and_anchors_resolve() -> Result<()> {
    let root = root().canonicalize()?;
    let mut pages = Vec::new();
    find_files(&root, "md", &mut pages)?;
    ensure!(pages.contains(&root.join(GETTING_STARTED)), "the search for pages misses {GETTING_STARTED}");

    let mut broken = Vec::new();
    for page in &pages {
        for link in links(&read(page)?) {
            if let Err(error) = check_link(page, &link) {
                broken.push(format!("{}: {link}: {error}", page.strip_prefix(&root)?.display()));
            }
        }
    }
    ensure!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
    Ok(())
}

#[test]
fn tables_of_contents_list_every_page_once() -> Result<()> {
    let mut listed = Vec::new();
    for table in ["docs/SUMMARY.md", "docs/internals/README.md", "docs/internals/decisions/README.md"] {
        let table = root().join(table);
        let folder = table.parent().context("a page is in a folder")?;
        let below = links(&read(&table)?).into_iter().filter(|link| !link.starts_with(".."));
        listed.extend(below.map(|link| folder.join(link)));
    }
    listed.push(root().join("docs/internals/README.md"));
    let mut pages = Vec::new();
    find_files(&root().join("docs"), "md", &mut pages)?;
    pages.retain(|page| listed.iter().filter(|link| *link == page).count() != 1);
    ensure!(pages.is_empty(), "not listed once: {pages:?}");
    Ok(())
}

/// The book has only the pages of `SUMMARY.md`.
#[test]
fn pages_for_users_do_not_link_to_the_internals() -> Result<()> {
    let mut pages = user_pages()?;
    pages.retain(|(_, page)| links(page).iter().any(|link| link.contains("internals/")));
    ensure!(pages.is_empty(), "{:?}", pages.iter().map(|(path, _)| path).collect::<Vec<_>>());
    Ok(())
}

#[test]
fn every_page_of_the_console_has_a_guide_that_exists() -> Result<()> {
    let front_page = root().join("docs/README.md");
    for route in keyraft_console::admin::routes() {
        let guide = keyraft_console::admin::guide_of(route);
        check_link(&front_page, guide).with_context(|| format!("{}: {guide}", route.path))?;
    }
    Ok(())
}

#[test]
fn link_check_finds_every_kind_of_link_and_rejects_broken_ones() {
    let page = "[`a`](a.md#x) ![b](b.png \"B\") `[no](code)` <img src=\"c.png\">\n\n[d]: d.md\n```\n[no](block)\n```";
    assert_eq!(links(page), ["a.md#x", "b.png", "c.png", "d.md"]);

    let expected = HashSet::from(["1-the-db-section", "1-the-db-section-1"].map(str::to_owned));
    assert_eq!(anchors("# 1. The `db` section\n## 1. The db section\n```\n# comment\n```"), expected);

    let readme = root().join("README.md");
    assert!(check_link(&readme, "#keyraft").is_ok());
    for broken in ["docs/missing.md", "#missing", "docs/start/getting-started.md#missing", ".."] {
        assert!(check_link(&readme, broken).is_err(), "{broken}");
    }
    for not_in_the_book in ["../README.md", "examples"] {
        assert!(check_link(&root().join("docs/README.md"), not_in_the_book).is_err(), "{not_in_the_book}");
    }
}
