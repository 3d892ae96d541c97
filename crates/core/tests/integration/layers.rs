//! Checks that no module of this crate uses one in a layer above its own.

use crate::sources::sources;

/// The top-level modules of each layer, from the bottom. `docs/internals/architecture.md` describes them.
const LAYERS: [&[&str]; 7] = [
    &["operator", "runtime"],
    &["storage"],
    &["services"],
    &["identity", "authorization"],
    &["auth", "broker", "directory", "provisioning", "references", "saml", "sharing"],
    &["account"],
    &["lib", "housekeeping"],
];

fn layer(module: &str) -> Option<usize> {
    LAYERS.iter().position(|modules| modules.contains(&module))
}

fn first_word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

/// The text without its comment lines and white space.
fn compact(source: &str) -> String {
    source
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .flat_map(str::split_whitespace)
        .collect()
}

/// The first segment of each path below `root`, also inside the braces of a `use`.
fn modules_below<'a>(code: &'a str, root: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for path in code.split(root).skip(1) {
        found.push(first_word(path));
        let mut depth = 0;
        for (at, c) in path.char_indices() {
            depth += i32::from(c == '{') - i32::from(c == '}');
            match (depth, c) {
                (..=0, _) => break,
                (1, '{' | ',') => found.push(first_word(&path[at + 1..])),
                _ => {}
            }
        }
    }
    found
}

fn core_blocks(source: &str) -> String {
    source.split("\nimpl Core {").skip(1).filter_map(|rest| rest.split("\n}\n").next()).collect()
}

/// Each import of a higher module, and each call of a method that a higher module adds to `Core`.
fn upward_uses(files: &[(String, String)]) -> Vec<String> {
    let layer_of = |path: &str| layer(first_word(path)).unwrap_or_else(|| panic!("{path} is in no layer"));
    let mut methods = std::collections::HashMap::new();
    for (path, source) in files {
        let blocks = core_blocks(source);
        methods
            .extend(blocks.split(" fn ").skip(1).map(|rest| (first_word(rest).to_owned(), layer_of(path))));
    }
    let mut found = Vec::new();
    for (path, source) in files.iter().filter(|(path, _)| !path.contains("/tests")) {
        let source = source.split("\nmod tests {").next().unwrap_or_default();
        let own = Some(layer_of(path));
        let code = compact(source);
        let blocks = compact(&core_blocks(source));
        let roots = ["crate::", &"super::".repeat(path.split('/').count())];
        let imports =
            roots.iter().flat_map(|root| modules_below(&code, root)).filter(|name| layer(name) > own);
        let receivers = [(&blocks, "self."), (&blocks, "Self::"), (&code, "core."), (&code, "Core::")];
        let calls = receivers.into_iter().flat_map(|(code, receiver)| code.split(receiver).skip(1));
        let calls =
            calls.filter_map(|rest| rest.split('(').next()).filter(|name| methods.get(*name).copied() > own);
        found.extend(imports.chain(calls).map(|name| format!("{path}: {name}")));
    }
    found
}

#[test]
fn no_module_uses_a_layer_above_it() {
    assert_eq!(upward_uses(&sources("src")), [""; 0]);
}

#[test]
fn upward_imports_and_calls_are_found() {
    let files = [
        ("auth.rs", "use crate::runtime;\nimpl Core {\n    fn sign_in() {}\n}\n"),
        ("runtime/a.rs", "use crate::{runtime::{x, account}, storage::y};\nuse super::super::services;"),
        ("storage.rs", "\nimpl Core {\n    fn read() { self\n.sign_in() }\n}\n"),
    ];
    let found = upward_uses(&files.map(|(path, source)| (path.to_owned(), source.to_owned())));

    assert_eq!(found, ["runtime/a.rs: storage", "runtime/a.rs: services", "storage.rs: sign_in"]);
}
