//! `cargo xtask lint`: lints and type-checks the Python, JavaScript, shell and Go files of the repository.
//!
//! Linters see every file of our own that `.ci/lint/exempt.txt` does not list. Type checkers see those without the tests.
//! The versions of the Python and JavaScript tools are pinned in `.ci/lint`.

use std::{
    fs,
    io::Read as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Error, Result, ensure};

use crate::{
    command::{self, print_line, root, target},
    needs,
};

const CONFIG: &str = ".ci/lint";

/// The folder of unchanged files from other projects.
const VENDORED: &str = "web/scripts/vendor/";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Language {
    Python,
    JavaScript,
    Shell,
    Go,
}

/// Checks every language, and stops at the first tool that reports a problem.
pub(crate) fn run() -> Result<()> {
    let files = checked_files()?;
    for language in [Language::Python, Language::JavaScript, Language::Shell, Language::Go] {
        let files: Vec<&str> =
            files.iter().filter(|(_, of)| *of == language).map(|(path, _)| path.as_str()).collect();
        if files.is_empty() {
            continue;
        }
        let sources: Vec<&str> = files.iter().copied().filter(|path| !is_test(path)).collect();
        match language {
            Language::Python => python(&files, &sources)?,
            Language::JavaScript => javascript(&files, &sources)?,
            Language::Shell => shell(&files)?,
            Language::Go => go(&files)?,
        }
    }
    print_line(&format!("lint: {} files checked", files.len()));
    Ok(())
}

/// Returns the files that Git tracks or would add, with their languages.
fn checked_files() -> Result<Vec<(String, Language)>> {
    let exempt = fs::read_to_string(root().join(CONFIG).join("exempt.txt")).context("exempt.txt")?;
    let list = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    let list = command::output(tool("git").args(list))?;
    let paths = list
        .split('\0')
        .filter(|path| !path.starts_with(VENDORED) && !exempt.lines().any(|line| line == *path));
    let classified = paths.filter_map(|path| {
        let mut start = Vec::new();
        // A tracked file that was deleted does not open.
        fs::File::open(root().join(path)).ok()?.take(80).read_to_end(&mut start).ok()?;
        Some((path.to_owned(), language(path, &String::from_utf8_lossy(&start))?))
    });
    Ok(classified.collect())
}

/// Classifies a file by its extension or, without one, by its `#!` line.
fn language(path: &str, start: &str) -> Option<Language> {
    let interpreter = || start.strip_prefix("#!")?.lines().next()?.rsplit(['/', ' ']).next();
    match Path::new(path).extension().and_then(|extension| extension.to_str()).or_else(interpreter)? {
        "py" | "python" | "python3" => Some(Language::Python),
        "js" | "mjs" | "cjs" | "node" => Some(Language::JavaScript),
        "sh" | "bash" => Some(Language::Shell),
        "go" => Some(Language::Go),
        _ => None,
    }
}

/// The programs in `tests/fixtures` are tools that record fixtures, so they count as source.
fn is_test(path: &str) -> bool {
    path.split('/').any(|part| part == "tests") && !path.starts_with("tests/fixtures/")
}

fn python(files: &[&str], sources: &[&str]) -> Result<()> {
    needs::PYTHON.ensure_installed().map_err(Error::msg)?;
    let venv = target().join("lint-tools");
    let requirements = root().join(CONFIG).join("requirements.txt");
    install_once(&requirements, &venv, || {
        command::run(tool("python3").args(["-m", "venv", "--clear"]).arg(&venv))?;
        let install = ["install", "--quiet", "--disable-pip-version-check", "-r"];
        command::run(tool(venv.join("bin/pip")).args(install).arg(&requirements))
    })?;
    command::run(tool(venv.join("bin/ruff")).args(["check", "--no-cache"]).args(files))?;
    if !sources.is_empty() {
        let mut mypy = tool(venv.join("bin/mypy"));
        // An exempt file that a checked one imports stays exempt.
        mypy.arg("--follow-imports=silent");
        command::run(mypy.args(["--strict", "--cache-dir"]).arg(venv.join("cache")).args(sources))?;
    }
    Ok(())
}

fn javascript(files: &[&str], sources: &[&str]) -> Result<()> {
    needs::NODE.ensure_installed().map_err(Error::msg)?;
    let config = root().join(CONFIG);
    // Beside the configuration, which imports from it.
    let modules = config.join("node_modules");
    install_once(&config.join("package-lock.json"), &modules, || {
        let install = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
        command::run(tool("npm").args(install).current_dir(&config))
    })?;
    let mut eslint = tool(modules.join(".bin/eslint"));
    eslint.args(["--max-warnings", "0", "--config"]).arg(config.join("eslint.config.mjs"));
    command::run(eslint.args(files))?;
    if !sources.is_empty() {
        let mut tsc = tool(modules.join(".bin/tsc"));
        tsc.args(["--allowJs", "--checkJs", "--noEmit", "--strict", "--skipLibCheck"]);
        tsc.args(["--target", "es2026", "--module", "nodenext", "--types", "node", "--typeRoots"]);
        command::run(tsc.arg(modules.join("@types")).args(sources))?;
    }
    Ok(())
}

fn shell(files: &[&str]) -> Result<()> {
    needs::SHELLCHECK.ensure_installed().map_err(Error::msg)?;
    command::run(tool("shellcheck").args(files))
}

fn go(files: &[&str]) -> Result<()> {
    needs::GO.ensure_installed().map_err(Error::msg)?;
    let unformatted = command::output(tool("gofmt").arg("-l").args(files))?;
    ensure!(unformatted.is_empty(), "not formatted by gofmt:\n{unformatted}");
    let mut packages: Vec<PathBuf> =
        files.iter().filter_map(|file| Some(root().join(Path::new(file).parent()?))).collect();
    packages.sort();
    packages.dedup();
    packages.iter().try_for_each(|package| command::run(tool("go").arg("vet").current_dir(package)))
}

/// Runs `install` unless `folder` already holds the versions that the file `pins` names.
fn install_once(pins: &Path, folder: &Path, install: impl FnOnce() -> Result<()>) -> Result<()> {
    let wanted = fs::read(pins).with_context(|| format!("cannot read {}", pins.display()))?;
    let stamp = folder.join(".installed");
    if !fs::read(&stamp).is_ok_and(|installed| installed == wanted) {
        install()?;
        fs::write(stamp, wanted)?;
    }
    Ok(())
}

fn tool(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn language_follows_the_extension_or_the_interpreter() {
        for (path, start, expected) in [
            ("a/b.py", "", Some(Language::Python)),
            ("a/check", "#!/usr/bin/env python3\nimport os", Some(Language::Python)),
            ("a/b.mjs", "", Some(Language::JavaScript)),
            (".ci/run", "#!/bin/sh\nset -e", Some(Language::Shell)),
            ("a/main.go", "", Some(Language::Go)),
            ("a/lib.rs", "#![no_std]", None),
            ("LICENSE", "Apache License", None),
        ] {
            assert_eq!(language(path, start), expected, "{path}");
        }
    }

    #[test]
    fn type_checks_skip_tests_but_not_fixture_recorders() {
        assert!(is_test("tests/helm/story.py") && is_test("crates/web/tests/a.js"));
        assert!(!is_test("web/scripts/a.js") && !is_test("tests/fixtures/record_format.py"));
    }
}
