//! The report of a finished run, as text or JSON.

use std::fmt;

use indexmap::IndexMap;
use serde::Serialize;

use super::Counts;

/// The result of a run.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Whether it was the final run.
    #[serde(rename = "final")]
    pub is_final: bool,
    /// The version of Keycloak's schema, if its database was read.
    pub keycloak_version: Option<String>,
    /// Whether running nodes serve the realms already.
    #[serde(rename = "open")]
    pub is_open: bool,
    /// The realms, in the order in which they were written.
    pub realms: Vec<RealmReport>,
    /// Remarks on the whole run.
    pub notes: Vec<String>,
}

/// The result for one realm.
#[derive(Clone, Debug, Default, Serialize)]
pub struct RealmReport {
    /// The realm's name.
    pub realm: String,
    /// The counts of each step.
    pub steps: IndexMap<&'static str, Counts>,
    /// Unsupported features. Requests that depend on them are refused.
    pub unsupported: Vec<String>,
    /// Settings that have no effect or were omitted.
    pub ignored: Vec<String>,
    /// The remarks of the steps.
    pub notes: Vec<String>,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for realm in &self.realms {
            writeln!(f, "{realm}")?;
        }
        for note in &self.notes {
            writeln!(f, "{note}")?;
        }
        if !self.is_open {
            writeln!(f, "The realms open as soon as all nodes are running this release.")?;
        }
        f.write_str(if self.is_final {
            "The final run has finished. Switch the traffic to Keyraft."
        } else {
            "The rehearsal has finished. The next run undoes all changes to these realms; run with --final before the switch."
        })
    }
}

impl fmt::Display for RealmReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "realm {:?}", self.realm)?;
        let width = self.steps.keys().map(|step| step.len()).max().unwrap_or(0);
        writeln!(f, "  {:width$}    written  unchanged    removed    skipped", "")?;
        for (step, Counts { written, unchanged, removed, skipped }) in &self.steps {
            let total: usize = skipped.values().sum();
            write!(f, "  {step:width$} {written:10} {unchanged:10} {removed:10} {total:10}")?;
            let reasons: Vec<_> =
                skipped.iter().map(|(reason, count)| format!("{reason}: {count}")).collect();
            if !reasons.is_empty() {
                write!(f, "  ({})", reasons.join(", "))?;
            }
            writeln!(f)?;
        }
        for (label, lines) in
            [("unsupported", &self.unsupported), ("ignored", &self.ignored), ("note", &self.notes)]
        {
            for line in lines {
                writeln!(f, "  {label}: {line}")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_realm_is_shown_as_a_table_with_the_reasons_for_skipping() {
        let mut users = Counts { written: 2, unchanged: 30, removed: 1, ..Counts::default() };
        users.skip("invalid");
        let steps = [("users", users)].into();
        let notes = vec!["A note.".into()];

        let text = RealmReport { realm: "shop".into(), steps, notes, ..RealmReport::default() }.to_string();

        let expected = [
            "realm \"shop\"",
            "           written  unchanged    removed    skipped",
            "  users          2         30          1          1  (invalid: 1)",
            "  note: A note.",
        ];
        assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    }
}
