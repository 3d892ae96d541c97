//! Fuzzes workflow expressions and durations, claim paths, scripts, regular expressions and redirect URI patterns.

#![no_main]

#[path = "../../crates/script/src/syntax.rs"]
mod syntax;
#[path = "../../crates/script/src/tokens.rs"]
mod tokens;

use keyraft_authz::pattern::Pattern;
use keyraft_model::{
    Component, claim_path,
    workflow::{self, NameKind, WORKFLOW_PROVIDER, key},
};
use keyraft_wire::oauth::RedirectUris;
use libfuzzer_sys::fuzz_target;

/// The length up to which every escaped parameter fits into an expression.
const MAX_PARAMETER: usize = 1_000;

fuzz_target!(|text: &str| {
    let _ = names_in(text);
    if (1..=MAX_PARAMETER).contains(&text.len()) {
        assert_eq!(names_in(&format!("has-role({})", workflow::escape(text))), [text]);
    }
    assert!(workflow::parse_duration(text).is_none_or(|duration| duration.0 >= 0));
    let _ = (claim_path::split(text), syntax::to_standard(text));
    if let Some((pattern, value)) = text.split_once('\n') {
        let _ = Pattern::new(pattern).map(|pattern| pattern.matches(value));
        let uris = RedirectUris { patterns: &[pattern.to_owned()], root_url: "https://app.example.com" };
        let _ = (uris.allow(value), uris.allow_redirect(value), uris.only(), uris.origins());
    }
});

/// Parses a workflow's condition, and returns the roles and groups that it names.
fn names_in(condition: &str) -> Vec<String> {
    let mut component = Component { provider_type: WORKFLOW_PROVIDER.to_owned(), ..Component::default() };
    component.config.insert(key::CONDITIONS.to_owned(), vec![condition.to_owned()]);
    let mut names = Vec::new();
    workflow::rewrite_names(&mut component, &mut |_: NameKind, name: &str| {
        names.push(name.to_owned());
        Some("renamed".to_owned())
    });
    names
}
