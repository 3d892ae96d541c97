//! Programs and packages of other languages that tests drive: found, or fetched once into the target folder.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context as _, Result, bail};

/// One fetch at a time: tests of a suite ask for the same packages.
static FETCHING: Mutex<()> = Mutex::new(());

/// The folder of the suites, `tests/` in the source tree.
pub fn folder() -> PathBuf {
    // Read at run time, because cargo may run a binary here that it built in another checkout.
    let here = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let here = Path::new(&here);
    // Every package lies two folders down.
    here.ancestors().nth(2).unwrap_or(here).join("tests")
}

/// Returns the folder for fetched packages, which is never in the source tree.
fn fetched(name: &str) -> Result<PathBuf> {
    let target = match std::env::var_os("CARGO_TARGET_DIR") {
        Some(target) => PathBuf::from(target),
        None => folder().parent().context("the suites have no parent folder")?.join("target"),
    };
    let folder = target.join("test-tools").join(name);
    std::fs::create_dir_all(&folder)?;
    Ok(folder)
}

/// The path of a program, or `None` when this machine does not have it.
pub fn find_program(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    let found = std::env::split_paths(&path).map(|folder| folder.join(name)).find(|file| file.is_file());
    found.or_else(|| Some(Path::new("/usr/sbin").join(name)).filter(|file| file.is_file()))
}

/// Reports the calling test as skipped, and returns `true`, if one of these programs or absolute paths is missing.
pub fn skip_without(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|name| {
        if name.starts_with('/') { !Path::new(name).exists() } else { find_program(name).is_none() }
    });
    missing.inspect(|name| crate::skip(&format!("{name} is not installed"))).is_some()
}

/// One of PostgreSQL's programs, from the `PATH` or from where Debian installs them.
pub(crate) fn postgres_program(name: &str) -> Result<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let newest =
        versions.map(|version| version.path().join("bin").join(name)).filter(|path| path.is_file()).max();
    newest
        .or_else(|| find_program(name))
        .with_context(|| format!("{name} is missing (on Debian: postgresql)"))
}

/// Fetches the npm packages that `source` (a folder with `package.json` and `package-lock.json`) pins.
///
/// Returns the folder that holds `node_modules`; nothing is fetched when the lockfile is the one fetched last.
///
/// # Errors
/// `npm` fails; the error carries its output.
pub fn node_modules(name: &str, source: &Path) -> Result<PathBuf> {
    let _one = FETCHING.lock().unwrap_or_else(PoisonError::into_inner);
    let to = fetched(&format!("node-{name}"))?;
    let lock = std::fs::read(source.join("package-lock.json"))?;
    let stamp = to.join("fetched");
    if std::fs::read(&stamp).is_ok_and(|last| last == lock) {
        return Ok(to);
    }
    for file in ["package.json", "package-lock.json"] {
        std::fs::copy(source.join(file), to.join(file))?;
    }
    run(Command::new("npm").args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]).current_dir(&to))?;
    std::fs::write(stamp, lock)?;
    Ok(to)
}

/// A Python interpreter with the packages that a `requirements.txt` pins.
///
/// # Errors
/// Python has no `venv`, or `pip` fails.
pub fn python_with(name: &str, requirements: &Path) -> Result<PathBuf> {
    let _one = FETCHING.lock().unwrap_or_else(PoisonError::into_inner);
    let to = fetched(&format!("python-{name}"))?;
    let python = to.join("bin/python");
    let wanted = std::fs::read(requirements)?;
    let stamp = to.join("fetched");
    if std::fs::read(&stamp).is_ok_and(|last| last == wanted) {
        return Ok(python);
    }
    run(Command::new("python3").args(["-m", "venv", "--clear"]).arg(&to))?;
    let pip = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-r"];
    run(Command::new(&python).args(pip).arg(requirements))?;
    std::fs::write(stamp, wanted)?;
    Ok(python)
}

/// A program from the `PATH`, or else that version of its conda-forge package; `None` without `micromamba`.
///
/// # Errors
/// `micromamba` fails; the error carries its output.
pub fn conda_program(name: &str, version: &str) -> Result<Option<PathBuf>> {
    if let Some(program) = find_program(name) {
        return Ok(Some(program));
    }
    let Some(micromamba) = find_program("micromamba") else { return Ok(None) };
    let _one = FETCHING.lock().unwrap_or_else(PoisonError::into_inner);
    let prefix = fetched("conda")?.join(format!("{name}-{version}"));
    let program = prefix.join("bin").join(name);
    if !program.is_file() {
        let create = ["create", "--yes", "--quiet", "--channel", "conda-forge", "--prefix"];
        run(Command::new(micromamba).args(create).arg(&prefix).arg(format!("{name}={version}")))?;
    }
    Ok(Some(program))
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("starting {command:?}"))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        bail!("{command:?}: {}\n{}{said}", output.status, String::from_utf8_lossy(&output.stdout));
    }
    Ok(())
}

/// Reports the calling test as skipped, and returns `true`, on a system without Linux's `/proc`.
pub fn skip_without_proc() -> bool {
    let is_missing = !Path::new("/proc/self/status").exists();
    if is_missing {
        crate::skip("it needs Linux's /proc");
    }
    is_missing
}
