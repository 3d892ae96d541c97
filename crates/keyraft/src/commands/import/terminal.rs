//! Shows the progress of an import or export on a terminal.

use std::{
    io::{IsTerminal as _, Write as _},
    sync::mpsc::{self, RecvTimeoutError},
    time::Duration,
};

use keyraft_core::transfer::import::Progress;

/// The interval at which the line is redrawn.
const TICK: Duration = Duration::from_millis(250);

/// Runs `work`, and meanwhile keeps one line of standard error up to date if that is a terminal.
pub(in crate::commands) fn with_progress<T>(work: impl FnOnce(&Progress) -> T) -> T {
    let progress = &Progress::default();
    if !std::io::stderr().is_terminal() {
        return work(progress);
    }
    std::thread::scope(|scope| {
        // Dropping the sender ends the thread.
        let (_sender, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
                show(&progress.line().unwrap_or_default());
            }
            show("");
        });
        work(progress)
    })
}

/// Overwrites the current line, and leaves the cursor at its start so that a log line overwrites it in turn.
fn show(line: &str) {
    let mut terminal = std::io::stderr().lock();
    // A progress line that cannot be shown is no reason to stop.
    let _ = write!(terminal, "\r\x1b[K{line}\r").and_then(|()| terminal.flush());
}
