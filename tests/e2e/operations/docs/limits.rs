//! The page of server limits states a bound for every table, and for everything in the data folder.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::skip;
use regex_lite::Regex;

use super::{find_files, read, root};

/// Returns the names in backticks in the first column of the tables below a heading, without a final slash.
fn listed_under(heading: &str) -> Result<BTreeSet<String>> {
    let page = read(&root().join("docs/reference/server-limits.md"))?;
    let (_, rest) = page.split_once(&format!("# {heading}\n")).context("the heading is missing")?;
    let section = rest.lines().take_while(|line| !line.starts_with('#'));
    let first_cells = section.filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let names = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    Ok(names.map(|name| name.trim_end_matches('/').to_owned()).collect())
}

fn is_listed(listed: &BTreeSet<String>, path: &str) -> bool {
    listed.iter().any(|name| name == path || name.starts_with(&format!("{path}/")))
}

#[test]
fn limits_page_lists_exactly_the_tables_of_the_database() -> Result<()> {
    let creation = Regex::new(r"CREATE TABLE (?:IF NOT EXISTS )?(\w+)")?;
    let steps = keyraft_store::migrate::steps().into_iter().map(|step| step.text);
    let statements = steps.chain(keyraft_store::statements().into_iter().map(|sql| sql.text));
    let tables: BTreeSet<_> =
        statements.filter_map(|text| Some(creation.captures(text)?[1].to_owned())).collect();

    let listed = listed_under("Database tables")?;

    let differences: Vec<_> = tables.symmetric_difference(&listed).collect();
    ensure!(differences.is_empty(), "only in the database or only in server-limits.md: {differences:?}");
    Ok(())
}

/// Many files exist only in one mode or after a failure, so their names are looked for in the source.
#[test]
fn limits_page_lists_every_name_that_the_server_joins_to_its_data_folder() -> Result<()> {
    let joined = Regex::new(r#"(?:data_dir\s*\.join|input_folder)\((?:"([^"]+)"|([A-Z_]+))\)"#)?;
    let mut files = Vec::new();
    find_files(&root().join("crates/keyraft/src"), "rs", &mut files)?;

    let mut names = BTreeSet::new();
    for file in files {
        let source = read(&file)?;
        let code = source.split("mod tests {").next().unwrap_or_default();
        for found in joined.captures_iter(code) {
            let name = if let Some(literal) = found.get(1) {
                literal.as_str()
            } else {
                let definition = code.split_once(&format!("const {}: &str = \"", &found[2]));
                definition
                    .and_then(|(_, rest)| rest.split('"').next())
                    .context("the constant is in another file")?
            };
            names.insert(name.to_owned());
        }
    }

    ensure!(names.contains("copies") && names.contains("node.id"), "the search is broken: {names:?}");
    let listed = listed_under("What the data folder holds")?;
    names.retain(|name| !is_listed(&listed, name));
    ensure!(names.is_empty(), "server-limits.md states no bound for {names:?}");
    Ok(())
}

#[tokio::test]
async fn limits_page_lists_everything_in_the_data_folder_of_a_running_server() -> Result<()> {
    let keyraft = crate::fresh_keyraft().await?;
    let Some((_, data_dir)) = keyraft.inside() else {
        skip("the data folder of a server that was given is unknown");
        return Ok(());
    };
    keyraft.token().await?;

    let listed = listed_under("What the data folder holds")?;
    for folder in ["", "cluster/"] {
        for entry in fs::read_dir(data_dir.join(folder))? {
            let path = format!("{folder}{}", entry?.file_name().display());
            ensure!(is_listed(&listed, &path), "server-limits.md states no bound for {path}");
        }
    }
    Ok(())
}
