//! The commands of the manual work, and print what its pages show.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Child, Keyraft, Person, free_port};

use super::{Block, GETTING_STARTED, find_files, read, root, split, user_pages};
use crate::console::agent::Screen;

const BINARY: &str = env!("CARGO_BIN_EXE_keyraft");
const HELP_DESK: &str = "docs/guides/help-desk.md";

/// The commands after these words continue in the shell of [`GETTING_STARTED`].
const CONTINUES: &str = "server and shell of [Getting started]";

/// Printed after each block of the script, to attribute the output to its block.
const SEPARATOR: &str = "--- end of block ---";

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
    let programs = Path::new(BINARY).parent().unwrap_or(folder).display();
    let mut command = Command::new("bash");
    command
        .args(["-euo", "pipefail", "-c", script])
        .current_dir(folder)
        .env_clear()
        .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()))
        .env("HOME", folder)
        .env("TMPDIR", folder);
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
async fn getting_started_prints_what_the_page_shows() -> Result<()> {
    if keyraft_harness::skip_without(&["base64", "bash", "curl"]) {
        return Ok(());
    }
    let port = free_port()?;
    let management = free_port()?;
    let steps =
        steps(&read(&root().join(GETTING_STARTED))?.replace("localhost:8080", &format!("localhost:{port}")));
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
    Ok(())
}

#[crate::ci_test]
async fn guides_print_what_their_pages_show() -> Result<()> {
    if keyraft_harness::skip_without(&["base64", "bash", "curl"]) {
        return Ok(());
    }
    let keyraft = Keyraft::start_with(BINARY, &["start-dev"], &[]).await?;
    let steps_of = |page: &str| steps(&page.replace("http://localhost:8080", keyraft.url()));
    let mut set_up = steps_of(&read(&root().join(GETTING_STARTED))?);
    set_up.retain(|step| {
        ["shop-realm.json", "config credentials"].iter().any(|text| step.commands.contains(text))
    });
    let password = keyraft.administrator().password;
    let oidc = format!("{}/realms/shop/protocol/openid-connect", keyraft.url());
    let variables = [("ADMIN_PASSWORD", password.as_str()), ("OIDC", &oidc)];

    let pages = user_pages()?;
    let guides: Vec<_> =
        pages.iter().filter_map(|(path, page)| Some((path, page.split_once(CONTINUES)?.1))).collect();
    ensure!(guides.iter().any(|(path, _)| *path == HELP_DESK), "no page says \"{CONTINUES}\"");
    let mut failures = Vec::new();
    for (path, commands) in guides {
        let folder = Child::folder("guide")?;
        run(&folder, &set_up, &variables)?;
        if path == HELP_DESK {
            set_up_help_desk(&keyraft).await?;
        }
        failures.extend(
            run(&folder, &steps_of(commands), &variables).err().map(|error| format!("{path}: {error}")),
        );
        keyraft.admin(Method::DELETE, "/admin/realms/shop", None).await?;
        std::fs::remove_dir_all(&folder)?;
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}

/// A user of the archive or the image has no Cargo.
#[test]
fn commands_for_users_name_the_binary() -> Result<()> {
    for (path, page) in user_pages()? {
        ensure!(!split(&page).1.iter().any(|block| block.code.contains("cargo run -- ")), "{path}");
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
        .replace("docker run --rm --env-file keyraft.env keyraft", "env $(cat keyraft.env) keyraft");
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
    let section = section.context("the README has no section \"Connect an application\"")?;
    let quoted = steps(&section.replace("cargo run --", "keyraft"));

    ensure!(!quoted.is_empty(), "the README's steps have no commands");
    for Step { commands, .. } in quoted {
        ensure!(tested.iter().any(|step| step.commands == commands), "not in {GETTING_STARTED}:\n{commands}");
    }
    Ok(())
}
