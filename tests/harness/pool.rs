//! Keeps idle servers for the next test of this process, so that most tests need not start one.

use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};

use anyhow::Result;

use crate::database::Database;
use crate::keyraft::Process;

static IDLE: Mutex<Vec<Idle>> = Mutex::new(Vec::new());

/// Waits for the end of its input, then stops each process and removes its folder up to `--`, and runs the rest.
const CLEAN_UP: &str =
    r#"read -r _; while [ "$1" != -- ]; do kill -KILL "$1"; rm -rf "$2"; shift 2; done; shift; "$@""#;

struct Idle {
    process: Process,
    url: String,
    /// Statics are never dropped. This shell sees its input close when the test process exits, and cleans up instead.
    cleaner: std::process::Child,
}

/// Takes an idle server and its base URL.
pub(crate) fn take() -> Option<(Process, String)> {
    let Idle { process, url, mut cleaner } = IDLE.lock().unwrap_or_else(PoisonError::into_inner).pop()?;
    // Killed before its input closes, it does nothing.
    let _ = cleaner.kill();
    let _ = cleaner.wait();
    Some((process, url))
}

/// Keeps a server for another test. On an error the server is stopped.
pub(crate) fn put(process: Process, url: String) -> Result<()> {
    let mut shell = Command::new("sh");
    shell.args(["-c", CLEAN_UP, "sh"]);
    for child in [&process.child].into_iter().chain(process.database.as_ref().and_then(Database::pooler)) {
        shell.arg(child.id().to_string()).arg(child.path());
    }
    shell.arg("--");
    if let Some(database) = &process.database {
        let drop = database.drop_command()?;
        shell.arg(drop.get_program()).args(drop.get_args());
    }
    let cleaner = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    IDLE.lock().unwrap_or_else(PoisonError::into_inner).push(Idle { process, url, cleaner });
    Ok(())
}
