use futures::FutureExt as _;

use super::*;

fn check(
    policy: &PasswordPolicy,
    password: &str,
    subject: PasswordSubject<'_>,
) -> Result<(), PasswordViolation> {
    policy.check(password, subject).now_or_never().expect("no file is read")
}

const LINE: &str = "length(8) and digits(1) and upperCase(1) and lowerCase(1) and specialChars(1) and notUsername and \
    notEmail and notContainsUsername and maxLength(20) and passwordHistory(2) and regexPattern(^[^x]*$)";

fn broken(password: &str, username: &str, email: Option<&str>) -> Option<&'static str> {
    let policy = PasswordPolicy::parse(LINE).expect("the line is right");
    check(&policy, password, PasswordSubject { username, email }).err().map(|violation| violation.key)
}

#[test]
fn first_password_violation_matches_keycloak() {
    assert_eq!(broken("Aa1!", "min", None), Some("invalidPasswordMinLengthMessage"));
    assert_eq!(broken("Aaaaaaa!", "min", None), Some("invalidPasswordMinDigitsMessage"));
    assert_eq!(broken("aaaaaaa1!", "min", None), Some("invalidPasswordMinUpperCaseCharsMessage"));
    assert_eq!(broken("AAAAAAA1!", "min", None), Some("invalidPasswordMinLowerCaseCharsMessage"));
    assert_eq!(broken("Aaaaaaa1", "min", None), Some("invalidPasswordMinSpecialCharsMessage"));
    assert_eq!(broken("min", "min", None), Some("invalidPasswordNotContainsUsernameMessage"));
    assert_eq!(broken("a", "polv", None), Some("invalidPasswordMinSpecialCharsMessage"));
    assert_eq!(broken("Aa1!Aa1!Aa1!Aa1!Aa1!Aa1!", "min", None), Some("invalidPasswordMaxLengthMessage"));
    assert_eq!(broken("xAaaaaa1!", "min", None), Some("invalidPasswordRegexPatternMessage"));
    assert_eq!(broken("Aaaaaa1!", "min", None), None);
}

#[test]
fn password_violation_messages_match_keycloak() {
    let policy = PasswordPolicy::parse("length").expect("a policy without a number has its default");

    let violation = check(&policy, "abc", PasswordSubject::default()).expect_err("it is too short");

    assert_eq!(violation.to_string(), "Invalid password: minimum length 8.");
    assert_eq!(
        PasswordViolation::history(2).sentence(),
        "Invalid password: must not be equal to any of last 2 passwords."
    );
}

#[test]
fn invalid_password_policy_is_rejected_with_keycloak_messages() {
    let refused = |line: &str| PasswordPolicy::parse(line).expect_err(line);

    assert_eq!(refused("nope(1)"), "Password policy not found");
    assert_eq!(refused("length(x)"), "Invalid config for length: Not a valid number");
    assert_eq!(refused("length(8)and digits"), "Invalid config for length: Not a valid number");
    assert_eq!(refused("regexPattern([)"), "Invalid config for regexPattern: Not a valid regular expression");
    assert_eq!(refused("regexPattern"), "Invalid config for regexPattern: Config required");
    assert_eq!(refused("regexPattern(a and b)"), "Invalid config for regexPattern: White space not acepted");
    assert_eq!(
        refused("hashAlgorithm(nope)"),
        "Invalid config for hashAlgorithm: Password hashing provider not found"
    );
}

#[test]
fn unenforceable_stored_policy_rejects_every_password() {
    let policy = PasswordPolicy::of(Some("thirdParty(1)"));

    assert_eq!(check(&policy, "anything", PasswordSubject::default()), Err(PasswordViolation::generic()));
    assert_eq!(check(&PasswordPolicy::of(None), "", PasswordSubject::default()), Ok(()));
}

#[test]
fn settings_are_read() {
    let policy = PasswordPolicy::parse(
        "hashAlgorithm(pbkdf2-sha256) and hashIterations(1000) and passwordAge and passwordHistory(-1)",
    )
    .expect("the line is right");

    assert_eq!(policy.hash_algorithm(), Some("pbkdf2-sha256"));
    assert_eq!(policy.hash_iterations(), Some(1000));
    assert_eq!(policy.age_days(), Some(30));
    assert_eq!(policy.history(), None);
}

#[test]
fn names_are_compared_without_case() {
    let policy = PasswordPolicy::parse("notUsername and notEmail").expect("the line is right");
    let alice = PasswordSubject { username: "alice", email: Some("alice@example.com") };

    assert_eq!(check(&policy, "ALICE", alice).map_err(|v| v.key), Err("invalidPasswordNotUsernameMessage"));
    assert_eq!(
        check(&policy, "Alice@example.com", alice).map_err(|v| v.key),
        Err("invalidPasswordNotEmailMessage")
    );
}

#[test]
fn patterns_that_are_too_large_together_reject_every_password() {
    let line = |count| vec!["regexPattern(.{1,5000})"; count].join(" and ");
    let check = |count| check(&PasswordPolicy::of(Some(&line(count))), "a", PasswordSubject::default());

    assert_eq!((check(2), check(20)), (Ok(()), Err(PasswordViolation::generic())));
    assert!(PasswordPolicy::parse(&line(20)).is_err());
}

#[test]
fn password_blacklist_must_name_a_text_file_in_the_folder() {
    assert!(PasswordPolicy::parse("passwordBlacklist( top 100.txt )").is_ok());
    for name in ["", "..", "../x", "/etc/passwd", "a\\b", "a\0b", "x.bloom", &"x".repeat(256)] {
        let line = format!("passwordBlacklist({name})");
        let refused = PasswordPolicy::parse(&line).expect_err(&line);

        assert!(refused.starts_with("Invalid config for passwordBlacklist"), "{refused}");
        assert_eq!(
            check(&PasswordPolicy::of(Some(&line)), "a", PasswordSubject::default()),
            Err(PasswordViolation::generic())
        );
    }
}

/// Whether the line with one policy has the effect that Keycloak documents; `None` for an unknown policy.
fn has_effect(id: &str) -> Option<bool> {
    let with = |config: &str| PasswordPolicy::parse(&format!("{id}({config})")).expect(id);
    let alice = PasswordSubject { username: "alice", email: Some("a@example.com") };
    let separates = |config: &str, bad: &str, good: &str| {
        check(&with(config), bad, alice).is_err() && check(&with(config), good, alice).is_ok()
    };
    Some(match id {
        "length" => separates("2", "a", "aa"),
        "maxLength" => separates("2", "aaa", "aa"),
        "digits" => separates("1", "a", "1"),
        "lowerCase" => separates("1", "A", "a"),
        "upperCase" => separates("1", "a", "A"),
        "specialChars" => separates("1", "a", "!"),
        "notUsername" => separates("", "alice", "alice2"),
        "notContainsUsername" => separates("", "alice2", "bob"),
        "notEmail" => separates("", "a@example.com", "bob"),
        "regexPattern" => separates("a+", "b", "aa"),
        // No folder is set in this process, so the file is missing.
        "passwordBlacklist" => {
            check(&with("x.txt"), "a", alice).is_err_and(|v| v.key == BLACKLIST_UNAVAILABLE)
        }
        "passwordHistory" => with("7").history() == Some(7),
        "passwordAge" => with("7").age_days() == Some(7),
        "forceExpiredPasswordChange" => with("7").expires_after_days() == Some(7),
        "hashIterations" => with("7").hash_iterations() == Some(7),
        "hashAlgorithm" => with("pbkdf2").hash_algorithm() == Some("pbkdf2"),
        "maxAuthAge" => with("7").max_auth_age_secs() == Some(7),
        // Harmless: it only sets when a user is reminded to generate new recovery codes.
        "recoveryCodesWarningThreshold" => with("7").recovery_codes_warning_threshold() == 7,
        _ => return None,
    })
}

#[test]
fn password_policies_of_keycloak_are_all_run_or_refuse() {
    let providers = include_str!("../../../../../tests/fixtures/keycloak-providers.json");
    let providers: serde_json::Value = serde_json::from_str(providers).unwrap();
    let ids = providers["passwordPolicies"].as_object().unwrap();

    assert!(ids.len() >= NAMES.len());
    for id in ids.keys() {
        let refuses = || {
            !NAMES.contains(&id.as_str())
                && check(&PasswordPolicy::of(Some(id)), "a", PasswordSubject::default()).is_err()
        };
        assert!(has_effect(id).unwrap_or_else(refuses), "{id} is accepted and ignored");
    }
}
