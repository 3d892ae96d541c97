//! Fuzzes `keycloak.conf`: its entries, and the expressions with which they refer to each other.

#![no_main]

#[path = "../../crates/keyraft/src/config/keycloak/expression.rs"]
mod expression;
#[path = "../../crates/web/src/messages/properties.rs"]
mod properties;

use libfuzzer_sys::fuzz_target;

use self::expression::{Found, expand};

fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    let entries: Vec<_> = properties::entries(&text).into_iter().collect();
    let find = |name: &str| {
        let entry = entries.iter().rfind(|entry| entry.key == name.trim_start_matches("kc."))?;
        Some(if name.starts_with("kc.") { Found::Option(&entry.value) } else { Found::Literal(&entry.value) })
    };
    for entry in &entries {
        let value = entry.value.as_str();
        let expanded = expand(value, &find);
        if !value.contains('$') {
            assert_eq!(expanded.as_deref(), Some(value), "a value without expressions was changed");
        }
        let escaped = value.replace('$', "\\$");
        assert_eq!(expand(&escaped, &find).as_deref(), Some(value), "an escaped value does not read back");
        let variable = expand("${SECRET}", &|_| Some(Found::Literal(value)));
        assert_eq!(variable.as_deref(), Some(value), "a variable's value was expanded again");
    }
});
