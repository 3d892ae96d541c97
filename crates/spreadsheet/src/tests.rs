mod doubts;
mod formats;
mod layouts;

use keyraft_model::UnixMs;
use keyraft_realm::user_profile::UserProfile;
use serde_json::{Value, json};

use super::*;

const PLAIN: &str = "username,email,lastName\nann,ann@example.com,Müller\nbob,bob@example.com,\"O’Neil\"\n";

/// The middle of 2026.
const NOW: UnixMs = UnixMs::from_secs(1_782_864_000);
/// Relative to the crate, where Cargo runs its tests.
const SAMPLES: &str = "../../tests/fixtures/user-lists";

#[expect(clippy::disallowed_methods, reason = "the test serves no requests")]
fn sample(name: &str) -> Vec<u8> {
    std::fs::read(format!("{SAMPLES}/{name}")).expect(name)
}

fn profile() -> UserProfile {
    let admin = json!({"edit": ["admin"]});
    let attributes = json!([
        {"name": "phone", "displayName": "Mobile number", "permissions": admin},
        {"name": "desks", "multivalued": true, "permissions": admin},
        {"name": "status", "permissions": admin},
        {"name": "diary", "permissions": {"edit": ["user"]}},
    ]);
    serde_json::from_value(json!({"attributes": attributes})).unwrap()
}

fn read_as(file: impl AsRef<[u8]>, format: &SheetFormat) -> Result<Vec<Value>, Unreadable> {
    let sheet = Sheet::read(file.as_ref(), format)?;
    let profile = profile();
    let targets = sheet.suggestions(&profile).iter().map(Suggestion::target).collect();
    let firebase = FirebaseHashing::from_file(&sample("firebase-hash-config.txt")).ok();
    let mapping = SheetMapping { targets, grants: Grants::default(), firebase, now: NOW };
    Ok(mapping.rows(&sheet, &profile)?.iter().map(|row| json!(row)).collect())
}

fn read(file: impl AsRef<[u8]>) -> Result<Vec<Value>, Unreadable> {
    read_as(file, &SheetFormat::default())
}

fn row_with(heading: &str, cell: &str) -> Value {
    read(csv::line(["username", heading]) + &csv::line(["ann", cell])).unwrap().remove(0)
}

#[test]
fn every_way_of_saving_a_sheet_gives_the_same_users() {
    let mut texts = vec![
        PLAIN.trim_end().to_owned(),
        format!("sep=#\r\n{}", PLAIN.replace(',', "#")),
        format!("Staff, by email\n\n{}", PLAIN.replace(',', ";")),
        format!("Email,,\nExported,today,\n,,\n{PLAIN},,\n\n\u{1a}"),
        format!(",{}", PLAIN.replace(',', ",,").replace('\n', ",\n,")),
        PLAIN.replace(',', " ,\u{a0}"),
        PLAIN.replace("username,email,lastName", "LOGIN,E-Mail Address [Required],family_name"),
    ];
    texts.extend([";", "\t", "|", ":", " "].map(|separator| PLAIN.replace(',', separator)));
    texts.extend(["\r", "\r\n", "\r\r\n"].map(|ending| PLAIN.replace('\n', ending)));
    let expected = [
        json!({"username": "ann", "email": "ann@example.com", "lastName": "Müller"}),
        json!({"username": "bob", "email": "bob@example.com", "lastName": "O’Neil"}),
    ];
    for text in texts {
        let mut files = vec![encoding_rs::WINDOWS_1252.encode(&text).0.into_owned()];
        for text in [text.clone(), format!("\u{feff}{text}")] {
            files.push(text.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(text.encode_utf16().flat_map(u16::to_be_bytes).collect());
            files.push(text.into_bytes());
        }
        for file in files {
            let users: Vec<_> = read(file).expect(&text).iter().map(|row| row["user"].clone()).collect();
            assert_eq!(users, expected, "{text}");
        }
    }
}

#[test]
fn rows_are_numbered_as_in_a_spreadsheet_and_omissions_are_noted() {
    let file = b"sep=,\nStaff\n\nuser,groups,roles\nann,\"a\nb\",\n\nuser,groups,roles\nbob,a\n";
    let sheet = Sheet::read(file, &SheetFormat::default()).unwrap();
    assert_eq!(sheet.rows().map(|(number, _)| number).collect::<Vec<_>>(), [4, 7]);
    let noted: Vec<_> = sheet.notes.iter().map(|note| note.split_once(": ").unwrap().1).collect();
    assert_eq!(noted, ["row 1.", "row 6.", "row 7."]);
}

#[test]
fn values_that_look_like_headings_do_not_move_the_header() {
    for file in ["Who,Team\nann,sales\nbob,mail\n", "username,Kind,State\nann,a,b\nbob,user,active\n"] {
        assert_eq!(Sheet::read(file.as_bytes(), &SheetFormat::default()).unwrap().row_count, 2, "{file}");
    }
}

#[test]
fn broken_or_ambiguous_file_is_refused_with_its_cause() {
    let cases: &[(&[u8], &str)] = &[
        (b" \n\n", "is empty"),
        (b"username,email\n", "no rows below"),
        (b"PK\x03\x04", ".xlsx"),
        (b"user,last\n\nann,\"Lee\nbob,Ray\n", "Row 3, column B: a quote (\") is never closed"),
        (b"user,last\nann,\"Lee\nbob,\"Ray\"\n", "Row 2, column B: a quote (\") is not closed"),
        (b"user,\"last\nann,Lee\n", "Row 1, column B: a quote"),
        (b"user,mail,mail\na,b,c\n", "Row 1: columns B and C (\"mail\") have the same heading"),
        (b"user,Login\na,b\n", "both set username"),
        (b"user,last\nann,Lee, Jr\n", "Row 2 has 3 cells"),
        (b"user,last,first\nbob,Ray,\nann,Lee, Jr,\n", "Row 3 has 4 cells"),
        (b"user,last\nann,M\xc3\xbcller\nbob,M\xfcller\n", "Row 3, column B: this is not UTF-8"),
        (b"user,last\nann,\xc8\xe2\xe0\xed\n", "name its encoding"),
        (b"user,last\nann,\x1b[2J\n", "Row 2, column B: the cell has an invisible control"),
        (b"user,last\nann,Lee\nTotal\n", "Row 3 has no separator"),
        (b"user,mail;last\na,b;c\n", "can be split at ',' or at ';'"),
        (b"ann,ann@example.com\nbob,bob@example.com\n", "Row 1 has an email address"),
        (b"first,Email (manager)\nAnn,x\n", "No column is the username"),
    ];
    for (file, cause) in cases {
        let message = read(file).expect_err(cause).to_string();
        assert!(message.contains(cause), "{cause}: {message}");
    }
}

#[test]
fn limits_are_exact() {
    let is_read = |file: String| Sheet::read(file.as_bytes(), &SheetFormat::default()).is_ok();
    for (excess, expected) in [(0, true), (1, false)] {
        assert_eq!(is_read(format!("user\n{}", "a\n".repeat(MAX_ROWS + excess))), expected);
        assert_eq!(is_read(format!("user\n{}", "é".repeat(MAX_CELL + excess))), expected);
        let headings: Vec<_> = (0..MAX_COLUMNS + excess).map(column_letters).collect();
        assert_eq!(is_read(headings.join(",") + "\na,b"), expected);
    }
}

#[test]
fn named_format_replaces_the_detection() {
    let format = SheetFormat {
        separator: Some("!".into()),
        encoding: Some("cp1251".into()),
        header_row: Some(2),
        sheet: None,
    };
    let rows = read_as(b"user!mail!last\nmail!first\na@example.com!\xc8\xe2\xe0\xed", &format).unwrap();
    assert_eq!(
        rows[0]["user"],
        json!({"username": "a@example.com", "email": "a@example.com", "firstName": "Иван"})
    );
}

#[test]
fn cells_become_values_of_their_fields() {
    let cases = [
        ("Active", "WAHR", "/user/enabled", json!(true)),
        ("enabled", "0", "/user/enabled", json!(false)),
        ("Blocked", "Yes", "/user/enabled", json!(false)),
        ("Blocked", "blocked", "/user/enabled", json!(false)),
        ("Group", "a; /b/c", "/user/groups", json!(["/a", "/b/c"])),
        ("Group", "Sales, north##", "/user/groups", json!(["/Sales, north"])),
        ("Roles", "a,/b/c,shop/pay", "/realmRoles", json!(["a", "b/c"])),
        ("Roles", "https://sp/pay", "/clientRoles", json!({"https://sp": ["pay"]})),
        ("Mobile Number", "1##2", "/user/attributes/phone", json!(["1##2"])),
        ("desks", "1##2", "/user/attributes/desks", json!(["1", "2"])),
        ("Status", "guest", "/user/attributes/status", json!(["guest"])),
        ("Password", "x", "/user/credentials/0/temporary", json!(true)),
    ];
    for (heading, cell, pointer, expected) in cases {
        assert_eq!(row_with(heading, cell).pointer(pointer), Some(&expected), "{heading}: {cell}");
    }
}

#[test]
fn invalid_value_fails_its_row() {
    let cases = [
        ("enabled", "maybe"),
        ("phone", "4,93012E+11"),
        ("lastName", "#N/A"),
        ("unmanagedAttributes", "floor=3"),
        ("unmanagedAttributes", r#"{"diary": ["x"]}"#),
        ("unmanagedAttributes", r#"{"email": ["x"]}"#),
    ];
    for (heading, cell) in cases {
        assert_eq!(row_with(heading, cell)["problems"][0]["field"], heading, "{cell}");
    }
}

#[test]
fn exported_values_are_restored() {
    for value in ["+49 30", "=1+1", "'=1", "''@a", "'t Hart", "a\"b,c;d\ne", "\tx"] {
        assert_eq!(row_with("lastName", value)["user"]["lastName"], value);
    }
}
