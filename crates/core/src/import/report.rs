//! What an import found: first of all what was configured and is not built, then what is kept without being read.

mod actions;
mod clients;
mod flows;
mod integrations;
mod mappers;
mod policies;
mod profile;
mod settings;
mod unread;

use std::{collections::BTreeMap, fmt};

use super::complete::Completion;
use crate::image::RealmImage;

/// Names of a few users are enough to find the rest.
const FEW: usize = 5;

/// What the readers of a representation noted on the way.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Configured, but not built: whoever depends on it is refused.
    pub(super) unbuilt: Vec<String>,
    /// Credentials of kinds that are not built, and whose they are.
    pub(super) credentials: BTreeMap<String, Vec<String>>,
    /// Kept and exported again, but not read.
    pub(super) kept: Vec<String>,
    /// Placeholders that nobody replaced, by path.
    pub(super) literals: Vec<String>,
    /// The result of migrating and completing the representation.
    pub(super) completion: Completion,
    /// Left out, because it names what is not there.
    pub(super) dropped: Vec<String>,
    /// Made, because it is held and was not there.
    pub(super) made: Vec<String>,
}

/// What happened to a realm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was not there and is now.
    Created,
    /// It was there and stays as it was.
    Skipped,
    /// It was there and was replaced whole.
    Replaced,
}

/// What an import did, and what it found.
#[derive(Clone, Debug)]
pub struct Report {
    /// The realm's name.
    pub realm: String,
    /// What happened to it.
    pub outcome: Outcome,
    /// Policies that were configured and are not built in this release, by JSON path or name. Nothing is weakened:
    /// whoever depends on one is refused.
    pub unbuilt: Vec<String>,
    /// What was configured and is not built, and refuses nobody: each line says what happens without it.
    pub ignored: Vec<String>,
    /// The changes that were made because an older Keycloak wrote the file.
    pub migrated: Vec<String>,
    /// Placeholders of variables that nobody replaced, by path: they were taken to the letter.
    pub literals: Vec<String>,
    /// What names something that is not there, and was left out.
    pub dropped: Vec<String>,
    /// Roles that somebody holds and that were not there; they were made.
    pub made: Vec<String>,
    /// JSON paths of what is kept, and given back by an export, but not read.
    pub kept: Vec<String>,
    /// How many clients there are.
    pub clients: usize,
    /// How many users there are.
    pub users: usize,
}

impl Report {
    pub(super) fn of(image: &RealmImage, findings: Findings, outcome: Outcome) -> Self {
        let (mut unbuilt, mut ignored) = (Vec::new(), Vec::new());
        integrations::linked_users(image, &mut unbuilt, &mut ignored);
        integrations::keys_and_listeners(image, &mut ignored);
        settings::client_attributes(image, &mut unbuilt, &mut ignored);
        policies::client_policies(image, &mut unbuilt);
        unbuilt.extend(findings.unbuilt);
        for (kind, owners) in findings.credentials {
            let owners = few(&owners);
            unbuilt.push(format!("credentials of kind {kind:?} are not built and sign nobody in: {owners}"));
        }
        flows::flows(image, &mut unbuilt, &mut ignored);
        actions::actions(image, &mut unbuilt, &mut ignored);
        clients::clients(image, &mut unbuilt);
        integrations::providers(image, &mut unbuilt);
        policies::password_policies(image, &mut unbuilt);
        policies::registration_policies(image, &mut unbuilt);
        profile::profile(image, &mut unbuilt);
        mappers::mappers(image, &mut unbuilt, &mut ignored);
        settings::realm(image, &findings.completion.contradicting, &mut unbuilt, &mut ignored);
        ignored.extend(findings.completion.ignored);
        let mut kept = findings.kept;
        unread::unread(image, &mut kept);
        Self {
            realm: image.parts.realm.realm.clone(),
            outcome,
            unbuilt,
            ignored,
            migrated: findings.completion.migrated,
            literals: findings.literals,
            dropped: findings.dropped,
            made: findings.made,
            kept,
            clients: image.clients.len(),
            users: image.users.len(),
        }
    }

    pub(super) fn skipped(realm: &str) -> Self {
        Self {
            realm: realm.to_owned(),
            outcome: Outcome::Skipped,
            unbuilt: Vec::new(),
            ignored: Vec::new(),
            migrated: Vec::new(),
            literals: Vec::new(),
            dropped: Vec::new(),
            made: Vec::new(),
            kept: Vec::new(),
            clients: 0,
            users: 0,
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.outcome {
            Outcome::Skipped => {
                return writeln!(f, "realm {:?}: is there already, left as it is", self.realm);
            }
            Outcome::Created => write!(f, "realm {:?}: imported", self.realm)?,
            Outcome::Replaced => write!(f, "realm {:?}: replaced", self.realm)?,
        }
        writeln!(f, " with {} clients and {} users", self.clients, self.users)?;
        for (title, lines) in [
            ("  NOT BUILT in this release; whoever depends on it is refused:", &self.unbuilt),
            ("  NOT BUILT in this release; nobody is refused, things go on without it:", &self.ignored),
            ("  migrated, because an older Keycloak wrote the file:", &self.migrated),
            (
                "  placeholders taken to the letter; set the variables and list them in KEYRAFT_IMPORT_VARIABLES:",
                &self.literals,
            ),
            ("  left out, because it names what is not there:", &self.dropped),
            ("  made, because it is held and was not there:", &self.made),
            ("  kept and exported again, but not read:", &self.kept),
        ] {
            if !lines.is_empty() {
                writeln!(f, "{title}")?;
            }
            for line in lines {
                writeln!(f, "    {line}")?;
            }
        }
        Ok(())
    }
}

fn few(names: &[String]) -> String {
    let shown = names.iter().take(FEW).map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(FEW) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
