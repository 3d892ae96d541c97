//! The result codes of RFC 4511 appendix A, and their meanings.

pub(super) const SIZE_LIMIT_EXCEEDED: u16 = 4;
pub(super) const CONSTRAINT_VIOLATION: u16 = 19;
pub(super) const NO_SUCH_OBJECT: u16 = 32;
pub(super) const INVALID_DN_SYNTAX: u16 = 34;
pub(super) const INAPPROPRIATE_AUTHENTICATION: u16 = 48;
pub(super) const INVALID_CREDENTIALS: u16 = 49;
pub(super) const BUSY: u16 = 51;
pub(super) const UNAVAILABLE: u16 = 52;
pub(super) const UNWILLING_TO_PERFORM: u16 = 53;
pub(super) const ENTRY_ALREADY_EXISTS: u16 = 68;

/// States a result code in words, followed by its number and the server's diagnostic message, which may be empty.
pub fn describe(code: u16, message: &str) -> String {
    let separator = if message.trim().is_empty() { "" } else { ": " };
    format!("{} (LDAP result {code}{separator}{})", meaning(code), message.trim())
}

fn meaning(code: u16) -> &'static str {
    match code {
        1 => "the directory did not expect the request, and may require a bind first",
        2 => "the directory does not understand the request",
        3 => "the search took longer than the directory allows",
        SIZE_LIMIT_EXCEEDED => "the search found more entries than the directory returns",
        7 | INAPPROPRIATE_AUTHENTICATION => "the directory does not accept this type of bind",
        8 | 13 => "the directory requires an encrypted connection or a stronger bind",
        10 => "the DN belongs to another server",
        11 => "the request exceeds a limit of the directory",
        12 => "the directory does not support a control of the request",
        16 => "the entry lacks the attribute or value",
        17 => "the directory's schema has no such attribute",
        18 => "the attribute cannot be compared in this way",
        CONSTRAINT_VIOLATION => "a value breaks a rule of the directory",
        20 => "the entry has the value already",
        21 => "a value has the wrong syntax for its attribute",
        NO_SUCH_OBJECT => "the DN does not exist, or the bind account may not see it",
        INVALID_DN_SYNTAX => "the DN is malformed",
        INVALID_CREDENTIALS => "the directory refused the DN or its password",
        50 => "the bind account lacks the permission",
        BUSY => "the directory is too busy",
        UNAVAILABLE => "the directory is out of service",
        UNWILLING_TO_PERFORM => "the directory does not allow the operation",
        64 => "the entry's name breaks the directory's naming rules",
        65 => "the entry's attributes do not fit its object classes",
        66 => "the entry has entries below it",
        67 => "the attribute is part of the entry's name",
        ENTRY_ALREADY_EXISTS => "an entry with the DN exists already",
        69 => "the entry's object classes cannot be changed",
        _ => "the directory answered with an error",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_has_its_meaning_its_number_and_any_diagnostic_message() {
        assert_eq!(describe(34, " "), "the DN is malformed (LDAP result 34)");
        assert_eq!(
            describe(80, "disk full"),
            "the directory answered with an error (LDAP result 80: disk full)"
        );
    }
}
