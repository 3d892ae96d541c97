//! Files of no known layout, whose columns may block a user or hold a hash.

use keyraft_realm::user_profile::UserProfile;
use serde_json::{Value, json};

use super::{NOW, profile, read, sample};
use crate::{ColumnTarget, Grants, Sheet, SheetFormat, SheetMapping, Suggestion, csv};

fn sheet(file: &str) -> Sheet {
    Sheet::read(file.as_bytes(), &SheetFormat::default()).expect(file)
}

/// Returns a file with one user for each cell.
fn with_column(heading: &str, cells: &[&str]) -> Sheet {
    let rows =
        cells.iter().enumerate().map(|(number, cell)| csv::line([format!("user{number}").as_str(), cell]));
    sheet(&(csv::line(["username", heading]) + &rows.collect::<String>()))
}

/// Reads one cell as the given field.
fn mapped(heading: &str, cell: &str, target: ColumnTarget) -> Value {
    let targets = vec![ColumnTarget::Username, target];
    let mapping = SheetMapping { targets, grants: Grants::default(), firebase: None, now: NOW };
    json!(mapping.rows(&with_column(heading, &[cell]), &profile()).unwrap()[0])
}

#[test]
fn column_that_could_be_a_status_needs_a_decision() {
    for (heading, cells) in [
        ("Locked out", ["no", "yes"]),
        ("prohibit_login", ["false", "true"]),
        ("No login", ["0", "1"]),
        ("Left the company", ["", "yes"]),
        ("Left the company", ["", "2024-03-31"]),
        ("may_enter", ["false", "false"]),
        ("state", ["USER_STATE_ACTIVE", "USER_STATE_INACTIVE"]),
        ("state_id", ["1", "4"]),
        ("Department", ["Sales", "Terminated"]),
        ("Employment", ["current", "former"]),
        ("lifecycle_id", ["1", "4"]),
        ("last_day", ["", "2024-03-31"]),
        ("notes", ["", "Account disabled, left in March"]),
        ("Standing", ["1", "7"]),
        ("Raus", ["", "x"]),
        ("Austritt", ["", "31.03.2024"]),
        ("offboarded", ["", "1711843200"]),
        ("状態", ["有効", "無効"]),
        ("Check", ["#N/A", "#N/A"]),
        ("", ["ok", "gone"]),
    ] {
        assert_eq!(with_column(heading, &cells).suggestions(&profile())[1], Suggestion::Status, "{heading}");
    }
}

#[test]
fn column_that_cannot_be_a_status_is_only_unknown() {
    for (heading, cells) in [
        ("Deleted on", ["", "NULL"]),
        ("Team", ["sales", "support"]),
        ("user_id", ["1", "2"]),
        ("Floor", ["0", "1"]),
        ("is_admin", ["true", "false"]),
        ("two_factor_enabled", ["true", "false"]),
        ("PasswordNeverExpires", ["True", "False"]),
        ("Marital status", ["single", "married"]),
        ("Last active", ["2024-03-31", ""]),
        ("created_at", ["2024-03-31", "2024-04-01"]),
        ("Buddy", ["ann@example.com", "bob@example.com"]),
        ("Badge", ["48213", "48214"]),
        ("Kind", ["User", "User"]),
    ] {
        assert_eq!(with_column(heading, &cells).suggestions(&profile())[1], Suggestion::Unknown, "{heading}");
    }

    let many: Vec<_> = ('a'..='z').map(|letter| format!("about {letter}")).collect();
    let many: Vec<_> = many.iter().map(String::as_str).collect();
    assert_eq!(with_column("Motto", &many).suggestions(&profile())[1], Suggestion::Unknown);
    let postal = sheet("username,City,State\nann,Austin,TX\nbob,Reno,NV");
    assert_eq!(postal.suggestions(&profile())[2], Suggestion::Unknown);
}

#[test]
fn block_in_the_export_of_an_unlisted_product_is_never_left_out_silently() {
    for (name, heading) in [
        ("dolibarr.csv", "statut"),
        ("joomla.csv", "block"),
        ("otrs.csv", "valid_id"),
        ("redmine.csv", "status"),
        ("synapse.json", "locked"),
    ] {
        let sheet = Sheet::read(&sample(&format!("../unlisted-user-lists/{name}")), &SheetFormat::default())
            .expect(name);
        let index = sheet.columns.iter().position(|column| column.heading == heading).expect(name);

        // A realm without an attribute `status`, in which that heading means `enabled`.
        let suggestion = sheet.suggestions(&UserProfile::default()).remove(index);
        assert_eq!(sheet.product(), None, "{name}");
        assert!(
            suggestion == Suggestion::Status || suggestion.target().is_status(),
            "{name}: {suggestion:?}"
        );
    }
}

#[test]
fn own_column_in_the_table_of_a_framework_needs_a_decision() {
    let table = sheet("UserName,LockoutEnd,IsOnHold\nann,NULL,0\nbob,NULL,1");

    assert_eq!(table.product(), Some("ASP.NET Identity"));
    assert_eq!(table.suggestions(&profile())[2], Suggestion::Status);
}

#[test]
fn state_is_found_among_the_words_of_a_cell() {
    for (cell, expected) in [
        ("Aktiv", json!(true)),
        ("Member", json!(true)),
        ("USER_STATE_ACTIVE", json!(true)),
        ("Gesperrt", json!(false)),
        ("ldap_blocked", json!(false)),
        ("active, but suspended", json!(false)),
        ("Not active", json!(false)),
        ("not locked", Value::Null),
        ("active until May", Value::Null),
    ] {
        let row = mapped("state", cell, ColumnTarget::Enabled);

        assert_eq!(row["user"]["enabled"], expected, "{cell}");
        assert_eq!(row["problems"].is_array(), expected.is_null(), "{cell}");
    }
}

#[test]
fn time_blocks_a_user_as_its_heading_says() {
    for (heading, cell, expected) in [
        ("Locked until", "2099-01-01", json!(false)),
        ("Locked until", "2026-06-30 23:00:00.5 +00:00", json!(true)),
        ("suspended_till", "1/2/2026", json!(false)),
        ("deleted_at", "2024-03-31T09:30:00Z", json!(false)),
        ("delete_at", "1711843200000", json!(false)),
        ("delete_at", "0", json!(true)),
        ("deleted_at", "0001-01-01T00:00:00Z", json!(true)),
        ("Contract end", "2024-03-31", Value::Null),
    ] {
        let row = mapped(heading, cell, ColumnTarget::Disabled);

        assert_eq!(row["user"]["enabled"], expected, "{heading}: {cell}");
        assert_eq!(row["problems"].is_array(), expected.is_null(), "{heading}: {cell}");
    }
}

#[test]
fn password_beside_a_salt_or_among_hashes_never_signs_in() {
    let password_of_first = |file: &str| read(file).unwrap()[0]["user"]["credentials"][0]["value"].take();
    let hashes = "bob,X03MO1qnZdYdgyfeuILPmQ\ncat,Vp8sE1aGj6UoC3iMt0XkN5";

    for file in [
        "username,password,salt\nann,abJnggxhB,pepper".to_owned(),
        "username,password\nann,AnlW24nYdsg9I\nbob,roK20XGbWEsSM".to_owned(),
        "username,password\nann,CRYPT:AnlW24nYdsg9I".to_owned(),
        "username,password\nann,_J9..rasmBYk8r9AiWNc".to_owned(),
        "username,password\nann,NuLKvvWGg.x9HEKO".to_owned(),
        "username,encryptionScheme,password\nann,salted-md5,abJnggxhB".to_owned(),
        format!("username,password\nann,qwertzXasdfgh7yxcvbnm3\n{hashes}"),
    ] {
        assert_eq!(password_of_first(&file), Value::Null, "{file}");
    }
    assert_eq!(password_of_first("username,password\nann,WelcomeHome22"), "WelcomeHome22");
    for file in [
        "username,password,salt\nann,Welcome-1,\nbob,abJnggxhB,pepper".to_owned(),
        "username,password,algorithm\nann,Welcome-1,plain".to_owned(),
        format!("username,password\nann,Welcome-1\n{hashes}"),
    ] {
        assert_eq!(password_of_first(&file), "Welcome-1", "{file}");
    }
}

#[test]
fn username_comes_from_the_column_that_has_it() {
    for (file, expected) in [
        ("uid,username\n7f3a,ann", "ann"),
        ("User name,email\nAnn Lee,ann@example.com", "ann@example.com"),
        ("User name,email\nann,ann@example.com", "ann"),
    ] {
        assert_eq!(read(file).unwrap()[0]["user"]["username"], expected, "{file}");
    }
}

#[test]
fn last_row_with_a_total_is_refused() {
    for last in ["Total,", "Grand total,2", "Summe:,2"] {
        let message = read(format!("username,floor\nann,1\n{last}")).unwrap_err().to_string();

        assert!(message.contains("Row 3 is a total"), "{message}");
    }
    assert_eq!(read("username,floor\nann,1\nsum.lee,2").unwrap().len(), 2);
}
