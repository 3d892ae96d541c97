//! Prints every statement and migration step as JSON lines `{"name": …, "text": …}`, for tests that parse them
//! with a database's own grammar.

use std::io::Write;

fn main() -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    let all = [
        keyraft_store::statements(),
        keyraft_store::keycloak::statements(),
        keyraft_store::backup::statements(),
    ];
    for statement in all.concat() {
        writeln!(out, "{}", serde_json::json!({"name": statement.name, "text": statement.text}))?;
    }
    for step in keyraft_store::migrate::steps() {
        writeln!(out, "{}", serde_json::json!({"name": step.id, "text": step.text}))?;
    }
    Ok(())
}
