//! The manual: the commands of its guides work, and every relative link resolves.

mod served;

use std::{
    collections::HashSet,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{Agent, Child, Keyraft, Person, free_port};

use crate::console::agent::Screen;

const GETTING_STARTED: &str = "docs/start/getting-started.md";
const HELP_DESK: &str = "docs/guides/help-desk.md";

/// The pages whose commands continue in the shell of [`GETTING_STARTED`].
const GUIDES: [&str; 7] = [
    "docs/start/concepts.md",
    "docs/start/applications.md",
    "docs/guides/roles-and-groups.md",
    "docs/guides/session-lifetimes.md",
    HELP_DESK,
    "docs/operate/troubleshooting.md",
    // Last, because Alice's password is not enough afterwards.
    "docs/guides/require-second-factor.md",
];

/// Printed after each block of the script, to attribute the output to its block.
const SEPARATOR: &str = "--- end of block ---";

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

/// An `sh` block, and the `text` block after it that shows its output.
struct Step {
    commands: String,
    shown: String,
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for Block { language, code } in split(page).1 {
        if language == "sh" {
            steps.push(Step { commands: code, shown: String::new() });
        } else if let ("text", Some(step)) = (language.as_str(), steps.last_mut()) {
            step.shown = code;
        }
    }
    steps
}

/// Whether each line of `shown` occurs in a line of `output`; `…` stands for any text.
fn shows(output: &str, shown: &str) -> bool {
    let fits = |line: &str, pattern: &str| {
        pattern.split('…').try_fold(line, |rest, part| Some(rest.split_once(part)?.1)).is_some()
    };
    shown.lines().all(|pattern| output.lines().any(|line| fits(line, pattern)))
}

/// Runs `script` in `folder`, without the settings and HTTP proxies of the test's own environment.
fn bash(folder: &Path, script: &str) -> Command {
    let mut command = Command::new("bash");
    command
        .args(["-euo", "pipefail", "-c", script])
        .current_dir(folder)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("TMPDIR", folder)
        .env("BINARY", env!("CARGO_BIN_EXE_keyraft"));
    command
}

/// Runs the steps, checks that each prints what its page shows, and returns the output.
fn run(folder: &Path, steps: &[Step], variables: &[(&str, &str)]) -> Result<String> {
    ensure!(steps.iter().any(|step| !step.shown.is_empty()), "the page shows no output");
    // One shell runs all blocks, because later ones use the variables of earlier ones.
    let blocks: Vec<&str> = steps.iter().map(|step| step.commands.as_str()).collect();
    let script = blocks.join(&format!("echo '{SEPARATOR}'\n"));
    let ran = bash(folder, &script).envs(variables.iter().copied()).output()?;
    let stdout = String::from_utf8_lossy(&ran.stdout);
    let stderr = String::from_utf8_lossy(&ran.stderr);
    ensure!(ran.status.success(), "the commands failed:\n{stdout}\n{stderr}");

    let outputs: Vec<&str> = stdout.split(SEPARATOR).collect();
    ensure!(outputs.len() == steps.len(), "not every block ran:\n{stdout}");
    for (Step { commands, shown }, output) in steps.iter().zip(outputs) {
        ensure!(shows(output, shown), "{commands}printed:\n{output}\nbut the page shows:\n{shown}");
    }
    Ok(stdout.into_owned())
}

#[tokio::test]
async fn commands_of_getting_started_and_the_guides_print_what_the_pages_show() -> Result<()> {
    if keyraft_harness::skip_without(&["base64", "bash", "curl"]) {
        return Ok(());
    }
    let port = free_port()?;
    let management = free_port()?;
    let steps_of = |page: &str| -> Result<Vec<Step>> {
        let page = read(&root().join(page))?.replace("localhost:8080", &format!("localhost:{port}"));
        Ok(steps(&page.replace("cargo run --", "\"$BINARY\"")))
    };
    let steps = steps_of(GETTING_STARTED)?;
    let (start, steps) = steps.split_first().context("the page has no commands")?;

    let folder = Child::folder("docs")?;
    let mut command = bash(&folder, &format!("exec {}", start.commands));
    command
        .env("KEYRAFT_HTTP_HOST", "127.0.0.1")
        .env("KEYRAFT_HTTP_PORT", port.to_string())
        .env("KEYRAFT_HTTP_MANAGEMENT_PORT", management.to_string());
    let mut server = Child::start("keyraft", folder.clone(), &mut command)?;
    let log = folder.join("log");
    server.wait_until(async || read(&log).is_ok_and(|log| shows(&log, &start.shown))).await?;
    let greeting = server.whole_log();
    let (_, rest) = greeting.split_once("with the password ").context("no password was printed")?;
    let password = rest.split_whitespace().next().context("the password is empty")?;

    let stdout = run(&folder, steps, &[("ADMIN_PASSWORD", password)]).with_context(|| server.log())?;
    // These hold even if the page stops showing any output.
    for field in [r#""preferred_username":"alice""#, r#""id_token":"ey"#, r#""refresh_token":"ey"#] {
        ensure!(stdout.contains(field), "no response contains {field}:\n{stdout}");
    }

    // Step 5 ends in a browser.
    let keyraft = Keyraft::at(&format!("http://localhost:{port}"), "admin", password)?;
    let alice = Person { name: "alice".into(), password: "alice-password".into(), ..keyraft.administrator() };
    let account =
        Agent::new(&keyraft).sign_in_to(&format!("{}/realms/shop/account", keyraft.url()), &alice).await?;
    ensure!(account.status == 200 && account.body.contains("Alice"), "no account page: {account:?}");

    let oidc = format!("{}/realms/shop/protocol/openid-connect", keyraft.url());
    for guide in GUIDES {
        if guide == HELP_DESK {
            set_up_help_desk(&keyraft).await?;
        }
        run(&folder, &steps_of(guide)?, &[("ADMIN_PASSWORD", password), ("OIDC", &oidc)]).context(guide)?;
    }
    Ok(())
}

/// Takes the steps of [`HELP_DESK`] in the console.
async fn set_up_help_desk(keyraft: &Keyraft) -> Result<()> {
    let page = format!("{}/admin/master/console/shop/help-desk", keyraft.url());
    let mut agent = Agent::new(keyraft);
    let mut login = agent.open(&page).await?.form()?;
    let admin = keyraft.administrator();
    login.fill("username", &admin.name);
    login.fill("password", &admin.password);
    let mut form = Screen::new(agent.send(&login).await?)?.form()?;
    form.fill("members", "alice");
    Screen::new(agent.send(&form).await?)?.ok().map(drop)
}

/// The binary stands in for the image, so that no container engine is needed.
#[test]
fn settings_of_the_container_guide_pass_the_check() -> Result<()> {
    if keyraft_harness::skip_without(&["bash", "base64"]) {
        return Ok(());
    }
    let page = read(&root().join("docs/operate/containers.md"))?
        .replace("docker run --rm --env-file keyraft.env keyraft", "env $(cat keyraft.env) \"$BINARY\"");
    let mut steps = steps(&page);
    steps.retain(|step| !step.commands.contains("docker "));
    let folder = Child::folder("container")?;
    let output = run(&folder, &steps, &[]);
    std::fs::remove_dir_all(&folder)?;
    output.map(drop)
}

#[test]
fn messages_of_the_troubleshooting_page_are_in_the_source() -> Result<()> {
    let mut files = vec![root().join("web/messages/en.properties")];
    find_files(&root().join("crates"), "rs", &mut files)?;
    let sources = files.iter().map(|file| read(file)).collect::<Result<Vec<_>>>()?;
    let page = read(&root().join("docs/operate/troubleshooting.md"))?;
    let first_cells = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let messages: Vec<&str> = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();

    ensure!(!messages.is_empty(), "the page quotes no message");
    for message in messages {
        ensure!(sources.iter().any(|source| source.contains(message)), "no such message: {message}");
    }
    Ok(())
}

#[test]
fn readme_steps_are_commands_of_the_getting_started_page() -> Result<()> {
    let tested = steps(&read(&root().join(GETTING_STARTED))?);
    let readme = read(&root().join("README.md"))?;
    let section = readme.split("\n## ").find(|section| section.starts_with("Connect an application"));
    let quoted = steps(section.context("the README has no section \"Connect an application\"")?);

    ensure!(!quoted.is_empty(), "the README's steps have no commands");
    for Step { commands, .. } in quoted {
        ensure!(tested.iter().any(|step| step.commands == commands), "not in {GETTING_STARTED}:\n{commands}");
    }
    Ok(())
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

fn is_markdown(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "md")
}

/// The targets of a page's links and images: inline, by reference and in HTML. Code is left out.
fn links(page: &str) -> Vec<String> {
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
fn anchors(page: &str) -> HashSet<String> {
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
fn table_of_contents_lists_every_page_once() -> Result<()> {
    let manual = root().join("docs");
    let listed = links(&read(&manual.join("SUMMARY.md"))?);
    let mut pages = Vec::new();
    find_files(&manual, "md", &mut pages)?;
    pages.retain(|page| listed.iter().filter(|link| manual.join(link) == *page).count() != 1);
    ensure!(pages.is_empty(), "not listed once in SUMMARY.md: {pages:?}");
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
