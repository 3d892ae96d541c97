//! Records and counts the changes of a pass.

use std::collections::BTreeSet;

use crate::output::print_line;

/// Changes that were made or would be made, and warnings about the parts of a file that cannot be applied.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// Whether lines are printed at once instead of being kept.
    prints: bool,
    lines: Vec<String>,
    warnings: BTreeSet<String>,
    created: usize,
    changed: usize,
    deleted: usize,
}

impl Plan {
    pub(crate) fn printing() -> Self {
        Self { prints: true, ..Self::default() }
    }

    fn add(&mut self, line: String) {
        if self.prints {
            print_line(&line);
        } else {
            self.lines.push(line);
        }
    }

    pub(crate) fn create(&mut self, title: &str) {
        self.created += 1;
        self.add(format!("+ {title}"));
    }

    pub(crate) fn change(&mut self, title: &str, details: &[String]) {
        self.changed += 1;
        self.add(format!("~ {title}"));
        for detail in details {
            self.add(format!("    {detail}"));
        }
    }

    pub(crate) fn delete(&mut self, title: &str) {
        self.deleted += 1;
        self.add(format!("- {title}"));
    }

    pub(crate) fn warn(&mut self, warning: String) {
        self.warnings.insert(warning);
    }

    /// Adds the changes that another plan has kept.
    pub(crate) fn include(&mut self, other: &Self) {
        self.created += other.created;
        self.changed += other.changed;
        self.deleted += other.deleted;
        for line in &other.lines {
            self.add(line.clone());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.created + self.changed + self.deleted == 0
    }

    pub(crate) fn lines(&self) -> &[String] {
        &self.lines
    }

    pub(crate) fn warnings(&self) -> &BTreeSet<String> {
        &self.warnings
    }

    /// Returns the last line of the output.
    pub(crate) fn summary(&self, is_dry: bool) -> String {
        let Self { created, changed, deleted, .. } = self;
        if self.is_empty() {
            "Nothing to change.".to_owned()
        } else if is_dry {
            format!("{created} to create, {changed} to change, {deleted} to delete; nothing was done.")
        } else {
            format!("{created} created, {changed} changed, {deleted} deleted.")
        }
    }
}
