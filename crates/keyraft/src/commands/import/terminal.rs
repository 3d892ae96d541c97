//! Shows the progress of an import, export or migration, and asks questions about it.

use std::{
    io::{IsTerminal as _, Write as _},
    sync::mpsc::{self, RecvTimeoutError},
    time::Duration,
};

use keyraft_transfer::import::TransferProgress;

/// The interval at which the line is redrawn.
const TICK: Duration = Duration::from_millis(250);
/// The interval between the lines in a log.
const LOG_TICK: Duration = Duration::from_secs(10);

/// Runs `work`, and meanwhile keeps one line of standard error up to date if that is a terminal.
pub(in crate::commands) fn with_progress<T>(work: impl FnOnce(&TransferProgress) -> T) -> T {
    let progress = &TransferProgress::default();
    showing(progress, || work(progress))
}

/// Like [`with_progress`], for one of several parts of the work.
pub(in crate::commands) fn showing<T>(progress: &TransferProgress, work: impl FnOnce() -> T) -> T {
    if std::io::stderr().is_terminal() { with_line(|| progress.line(), work) } else { work() }
}

/// Runs `work`, and meanwhile shows `line` on the terminal or, without one, logs it from time to time.
pub(in crate::commands) fn with_line<T>(
    line: impl Fn() -> Option<String> + Send,
    work: impl FnOnce() -> T,
) -> T {
    std::thread::scope(|scope| {
        // Dropping the sender ends the thread.
        let (_sender, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            let goes_on = |tick| ended.recv_timeout(tick) == Err(RecvTimeoutError::Timeout);
            if std::io::stderr().is_terminal() {
                while goes_on(TICK) {
                    show(&line().unwrap_or_default());
                }
                return show("");
            }
            while goes_on(LOG_TICK) {
                if let Some(line) = line() {
                    tracing::info!("{line}");
                }
            }
        });
        work()
    })
}

/// Whether a person would see a question and could answer it.
pub(in crate::commands) fn can_ask() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Asks a question, and returns whether the answer is yes.
pub(in crate::commands) fn ask(question: &str) -> std::io::Result<bool> {
    write!(std::io::stderr(), "{question} [y/N] ")?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()))
}

/// Overwrites the current line, and leaves the cursor at its start so that a log line overwrites it in turn.
fn show(line: &str) {
    let mut terminal = std::io::stderr().lock();
    // A progress line that cannot be shown is no reason to stop.
    let _ = write!(terminal, "\r\x1b[K{line}\r").and_then(|()| terminal.flush());
}
