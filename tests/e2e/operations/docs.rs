//! The manual: the commands of its guides work, its links resolve, and the binary serves and searches it.

mod commands;
mod limits;
mod links;
mod served;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

const GETTING_STARTED: &str = "docs/start/getting-started.md";

/// Folders that hold no documentation of ours. Hidden folders are skipped too, except those below.
const SKIPPED: [&str; 3] = ["target", "node_modules", "data"];
const HIDDEN_BUT_OURS: [&str; 2] = [".ci", ".github"];

fn root() -> PathBuf {
    keyraft_harness::folder().join("..")
}

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("reading {}", path.display()))
}

/// A fenced code block.
struct Block {
    language: String,
    code: String,
}

/// Splits a Markdown page into its prose and its fenced code blocks.
fn split(page: &str) -> (String, Vec<Block>) {
    let mut prose = String::new();
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    for line in page.lines() {
        if let Some(language) = line.trim().strip_prefix("```") {
            match open.take() {
                Some(block) => blocks.push(block),
                None => open = Some(Block { language: language.to_owned(), code: String::new() }),
            }
            continue;
        }
        let text = open.as_mut().map_or(&mut prose, |block| &mut block.code);
        text.push_str(line);
        text.push('\n');
    }
    (prose, blocks)
}

/// Collects the files with an extension below `folder`.
fn find_files(folder: &Path, extension: &str, files: &mut Vec<PathBuf>) -> Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_hidden = name.starts_with('.') && !HIDDEN_BUT_OURS.contains(&name.as_str());
        if entry.file_type()?.is_dir() {
            if !is_hidden && !SKIPPED.contains(&name.as_str()) {
                find_files(&path, extension, files)?;
            }
        } else if path.extension().is_some_and(|own| own == extension) {
            files.push(path);
        }
    }
    Ok(())
}

/// Returns the paths and texts of the pages for users, which are all but those in `internals`.
fn user_pages() -> Result<Vec<(String, String)>> {
    let mut files = Vec::new();
    find_files(&root().join("docs"), "md", &mut files)?;
    files.sort();
    let mut pages = Vec::new();
    for file in files {
        let path = file.strip_prefix(root())?.display().to_string();
        if !path.starts_with("docs/internals/") {
            pages.push((path, read(&file)?));
        }
    }
    Ok(pages)
}
