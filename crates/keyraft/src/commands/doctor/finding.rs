//! The result of one check of `keyraft doctor`.

use std::fmt;

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// No problem.
    Well,
    /// It works, but should be changed.
    Doubtful,
    /// Creates an error.
    Wrong,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Finding {
    /// The area that was checked.
    pub(super) about: &'static str,
    /// The severity.
    pub(super) state: State,
    /// The description of the result.
    pub(super) what: String,
    /// The suggested fix; empty if none is needed.
    pub(super) remedy: String,
}

impl Finding {
    /// Creates a finding without a problem.
    pub(super) fn well(about: &'static str, what: impl Into<String>) -> Self {
        Self { about, state: State::Well, what: what.into(), remedy: String::new() }
    }

    /// Creates a warning.
    pub(super) fn doubtful(about: &'static str, what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { about, state: State::Doubtful, what: what.into(), remedy: remedy.into() }
    }

    /// Creates an error.
    pub(super) fn wrong(about: &'static str, what: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { about, state: State::Wrong, what: what.into(), remedy: remedy.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = match self.state {
            State::Well => "ok",
            State::Doubtful => "look",
            State::Wrong => "WRONG",
        };
        // Prevents terminal escape injection: names and errors come from external sources.
        let plain = |text: &str| text.replace(|c: char| c.is_control(), " ");
        write!(f, "{mark:5}  {:8}  {}", self.about, plain(&self.what))?;
        if !self.remedy.is_empty() {
            write!(f, "\n                 {}", plain(&self.remedy))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_wrong_comes_with_its_remedy_and_without_tricks() {
        let finding = Finding::wrong("nodes", "10.0.0.1\u{1b}[2J is silent", "Start it.");

        assert_eq!(
            finding.to_string(),
            "WRONG  nodes     10.0.0.1 [2J is silent\n                 Start it."
        );
        assert_eq!(Finding::well("disk", "fast").to_string(), "ok     disk      fast");
    }
}
