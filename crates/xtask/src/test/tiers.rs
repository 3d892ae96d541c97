//! Reads `tests/tiers.toml`, which assigns every test to a tier.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use super::suites::{PARTS, Part};
use crate::command::root;

const FILE: &str = "tests/tiers.toml";

/// A selection of tests. Each tier includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Tier {
    Quick,
    Ci,
    Full,
}

impl Tier {
    /// Returns the reason that a lower tier gives for leaving this one's tests out.
    pub(super) fn reason(self) -> &'static str {
        match self {
            Self::Quick => "run by `cargo xtask test`",
            Self::Ci => "run by `cargo xtask test --ci`",
            Self::Full => "run by `cargo xtask test --full`",
        }
    }
}

/// The tiers of one part's tests. Each list holds prefixes of test names.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Table {
    default: Tier,
    /// The folders of the crates whose tests the quick tier does not compile.
    #[serde(default)]
    ci_crates: Vec<String>,
    #[serde(default)]
    quick: Vec<String>,
    #[serde(default)]
    ci: Vec<String>,
    #[serde(default)]
    full: Vec<String>,
    /// The test target that the quick tier builds instead of the part's own. It has only the quick tests.
    quick_target: Option<String>,
    /// The tests that saturate the machine or assert on timing. They run one at a time.
    #[serde(default)]
    exclusive: Vec<String>,
}

impl Table {
    fn prefixes(&self) -> impl Iterator<Item = (&String, Tier)> {
        let lists = [(&self.quick, Tier::Quick), (&self.ci, Tier::Ci), (&self.full, Tier::Full)];
        lists.into_iter().flat_map(|(list, tier)| list.iter().map(move |prefix| (prefix, tier)))
    }

    /// Returns the first tier that has any test.
    pub(super) fn lowest(&self) -> Tier {
        let unlisted = if self.quick_target.is_some() { Tier::Quick } else { self.default };
        self.prefixes().map(|(_, tier)| tier).fold(unlisted, Ord::min)
    }

    /// Returns the test target that `tier` builds instead of the part's own, if there is one.
    pub(super) fn reduced_target(&self, tier: Tier) -> Option<&str> {
        if tier == Tier::Quick { self.quick_target.as_deref() } else { None }
    }

    /// Returns the folders of the crates whose tests `tier` does not compile.
    pub(super) fn unbuilt_crates(&self, tier: Tier) -> &[String] {
        if tier == Tier::Quick { &self.ci_crates } else { &[] }
    }

    /// Whether `prefix` belongs to a crate that was left out of the build which has these tests.
    fn is_unbuilt(&self, prefix: &str, tests: &[&str]) -> bool {
        let mut crates = self.ci_crates.iter().map(|folder| format!("{folder}::"));
        crates.any(|start| prefix.starts_with(&start) && !tests.iter().any(|test| test.starts_with(&start)))
    }

    pub(super) fn is_exclusive(&self, test: &str) -> bool {
        self.exclusive.iter().any(|prefix| test.starts_with(prefix))
    }

    /// Returns the tier of each test: that of its longest prefix, or else the default.
    ///
    /// `built` is the tier for which the tests were compiled. Fails if a prefix matches no test, so that a renamed test does not
    /// change its tier unnoticed.
    pub(super) fn assign<'a>(&self, tests: &[&'a str], built: Tier) -> Result<BTreeMap<&'a str, Tier>> {
        if self.reduced_target(built).is_some() {
            return Ok(tests.iter().map(|&test| (test, Tier::Quick)).collect());
        }

        for prefix in self.prefixes().map(|(prefix, _)| prefix).chain(&self.exclusive) {
            let has_test = tests.iter().any(|test| test.starts_with(prefix));
            ensure!(has_test || self.is_unbuilt(prefix, tests), "{FILE}: {prefix} matches no test");
        }

        let mut tiers = BTreeMap::new();
        for &test in tests {
            let matching = self.prefixes().filter(|(prefix, _)| test.starts_with(*prefix));
            let longest = matching.max_by_key(|(prefix, _)| prefix.len());
            tiers.insert(test, longest.map_or(self.default, |(_, tier)| tier));
        }
        Ok(tiers)
    }
}

/// The table of each part.
pub(super) struct Tiers(BTreeMap<String, Table>);

impl Tiers {
    pub(super) fn read() -> Result<Self> {
        Self::parse(&std::fs::read_to_string(root().join(FILE)).context(FILE)?).context(FILE)
    }

    fn parse(text: &str) -> Result<Self> {
        let mut tables: BTreeMap<String, Table> = toml::from_str(text)?;
        for name in tables.keys() {
            ensure!(PARTS.iter().any(|part| part.table() == name), "no part reads the table [{name}]");
        }
        for part in &PARTS {
            ensure!(tables.contains_key(part.table()), "the table [{}] is missing", part.table());
        }
        let exclusive = tables["e2e"].exclusive.clone();
        for part in PARTS.iter().filter(|part| part.is_e2e_repeat()) {
            tables
                .entry(part.table().to_owned())
                .and_modify(|table| table.exclusive.extend(exclusive.clone()));
        }
        Ok(Self(tables))
    }

    pub(super) fn of(&self, part: &Part) -> &Table {
        &self.0[part.table()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        toml::from_str("default = 'full'\nquick = ['saml::sso::']\nci = ['saml::']").unwrap()
    }

    #[test]
    fn longest_prefix_decides_the_tier() {
        let tests = ["saml::sso::a", "saml::logout::a", "console::saml::a"];

        let tiers = table().assign(&tests, Tier::Quick).unwrap();

        assert_eq!(tests.map(|test| tiers[test]), [Tier::Quick, Tier::Ci, Tier::Full]);
        assert_eq!(table().lowest(), Tier::Quick);
    }

    #[test]
    fn every_test_of_a_quick_target_is_quick() {
        let table: Table = toml::from_str("default = 'ci'\nquick_target = 'few'\nfull = ['m::z']").unwrap();

        assert_eq!(table.lowest(), Tier::Quick);
        assert_eq!(table.assign(&["m::a"], Tier::Quick).unwrap()["m::a"], Tier::Quick);
        assert!(table.assign(&["m::a"], Tier::Ci).is_err(), "the whole target must have m::z");
    }

    #[test]
    fn prefix_without_a_test_is_an_error() {
        assert!(table().assign(&["saml::sso::a"], Tier::Quick).is_ok());
        let error = table().assign(&["saml::login::a"], Tier::Quick).unwrap_err();
        assert_eq!(error.to_string(), "tests/tiers.toml: saml::sso:: matches no test");
    }

    #[test]
    fn prefix_of_a_ci_crate_is_checked_only_when_the_crate_is_built() {
        let table: Table =
            toml::from_str("default = 'quick'\nci_crates = ['saml']\nfull = ['saml::sso::']").unwrap();

        assert!(table.assign(&["core::a"], Tier::Quick).is_ok());
        assert!(table.assign(&["core::a", "saml::logout::a"], Tier::Quick).is_err());
    }

    #[test]
    fn exclusive_e2e_test_runs_alone_on_every_database() {
        let tiers = Tiers::read().unwrap();

        for table in PARTS.iter().filter(|part| part.is_e2e_repeat()).map(|part| tiers.of(part)) {
            assert!(table.is_exclusive("security::races::fifty_concurrent_right_passwords_all_succeed"));
            assert!(!table.is_exclusive("security::races::a_code_is_redeemed_once_by_sixty_four_at_once"));
        }
    }

    #[test]
    fn tables_must_match_the_parts() {
        let error = |text| Tiers::parse(text).err().unwrap().to_string();

        assert_eq!(error("[units]\ndefault = 'ci'"), "no part reads the table [units]");
        assert_eq!(error(""), "the table [unit] is missing");
    }
}
