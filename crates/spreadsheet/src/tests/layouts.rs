//! Other products' exports. In each sample Ann is active and Bob is blocked, as far as its layout can say so.

use keyraft_crypto::{
    Secret,
    password::{Argon2Memory, PasswordHash},
};
use serde_json::{Value, json};

use super::{SAMPLES, profile, read, sample};
use crate::{Sheet, SheetFormat, Suggestion};

fn sheet(file: impl AsRef<[u8]>) -> Sheet {
    Sheet::read(file.as_ref(), &SheetFormat::default()).unwrap()
}

/// Describes a sample in the form of a line of `expected.txt`.
fn outcome(name: &str) -> String {
    let file = sample(name);
    let sheet = Sheet::read(&file, &SheetFormat::default()).expect(name);
    assert!(!sheet.suggestions(&profile()).contains(&Suggestion::Status), "{name} needs a decision");
    let describe = |row: &Value| {
        let user = &row["user"];
        let credential = &user["credentials"][0];
        let password = match credential["value"].as_str() {
            Some(text) if PasswordHash::from_text(text).is_some() => "hash",
            Some("Correct-horse-7") => "password",
            _ => "",
        };
        let texts =
            ["username", "email", "firstName", "lastName"].map(|field| user[field].as_str().unwrap_or("-"));
        let flags = [
            (user["enabled"] == false, "blocked"),
            (user["emailVerified"] == true, "verified"),
            (row["problems"].is_array(), "invalid"),
        ];
        let flags = flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag));
        let groups = user["groups"].as_array().into_iter().flatten().filter_map(Value::as_str);
        texts
            .into_iter()
            .chain(flags)
            .chain([password])
            .chain(groups)
            .filter(|part| !part.is_empty())
            .collect::<Vec<_>>()
            .join(" ")
    };
    let users: Vec<_> = read(&file).expect(name).iter().map(describe).collect();
    let warning =
        sheet.notes.iter().any(|note| note.contains("does not say who is blocked")).then_some(", warns");
    format!(
        "{name} ({}{}): {}",
        sheet.product().unwrap_or("-"),
        warning.unwrap_or_default(),
        users.join(" | ")
    )
}

#[test]
fn layout_of_each_sample_is_recognized_and_keeps_blocked_users_blocked() {
    let names =
        std::fs::read_dir(SAMPLES).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> =
        names.filter(|name| !matches!(name.rsplit('.').next(), Some("txt" | "md"))).collect();
    names.sort_unstable();

    let found: Vec<_> = names.iter().map(|name| outcome(name)).collect();

    let expected = String::from_utf8(sample("expected.txt")).unwrap();
    assert!(expected.lines().eq(&found), "the samples give:\n{}", found.join("\n"));
}

#[test]
fn layout_gives_hashes_that_verify() {
    for name in [
        "firebase.json",
        "firebase.csv",
        "aspnet-core.csv",
        "aspnet-v2.csv",
        "authentik-table.csv",
        "zitadel-export.json",
    ] {
        let rows = read(sample(name)).unwrap();
        let hash =
            PasswordHash::from_text(rows[0]["user"]["credentials"][0]["value"].as_str().unwrap()).unwrap();

        assert!(
            hash.verify(&Secret::new("Correct-horse-7"), &mut Argon2Memory::default()).unwrap(),
            "{name}"
        );
    }
}

#[test]
fn layout_reads_each_way_of_blocking_a_user() {
    let okta = "id,login,email,firstName,lastName,status\n1,a,a@b.example,A,B,";
    let supabase = "aud,role,email,banned_until\nx,y,a@b.example,";
    let expiring = "sAMAccountName,accountExpires\nann,";
    let dated = "SamAccountName,AccountExpirationDate\nann,";
    let cases: [(&str, &[&str], &[&str]); 9] = [
        (
            okta,
            &["ACTIVE", "PROVISIONED", "RECOVERY", "PASSWORD_EXPIRED"],
            &["STAGED", "LOCKED_OUT", "DEPROVISIONED", "Deactivated"],
        ),
        (
            supabase,
            &["null", "2026-06-01 00:00:00+00", "1/2/2025 0:00"],
            &["infinity", "2026-08-01T00:00:00Z", "1/2/2026 0:00"],
        ),
        (
            expiring,
            &["0", "9223372036854775807", "9.22337E+18", "140000000000000000"],
            &["133485750000000000"],
        ),
        (dated, &["1/22/2027 9:00:00 AM", "2026-12-01"], &["31.12.2025 00:00:00", "/Date(1704101400000)/"]),
        ("sAMAccountName,Enabled,userAccountControl\nann,True,", &["512", "66048"], &["514", "66050"]),
        (
            "Email Address [Required],Status [READ ONLY]\na@b.example,",
            &["Active"],
            &["Suspended", "Archived", "Gesperrt"],
        ),
        (
            "Username,Enabled,UserStatus\nann,True,",
            &["CONFIRMED", "RESET_REQUIRED"],
            &["UNCONFIRMED", "COMPROMISED"],
        ),
        (
            "User principal name,Block credential,Soft deletion time stamp\na@b.example,False,",
            &[""],
            &["2024-01-01 09:30:00Z"],
        ),
        ("username,blocked,enabled\nann,", &["no,yes"], &["yes,yes", "no,no"]),
    ];
    for (start, enabled, blocked) in cases {
        for cell in enabled.iter().chain(blocked) {
            let row = read(format!("{start}{cell}")).unwrap().remove(0);

            assert_eq!(
                (row["user"]["enabled"] == false, &row["problems"]),
                (blocked.contains(cell), &Value::Null),
                "{start}{cell}"
            );
        }
    }
    for file in [
        format!("{dated}1/12/2026"),
        "SamAccountName,Enabled\nann,\nbob,True".to_owned(),
        format!("{okta}UNHEARD_OF"),
    ] {
        assert!(read(&file).unwrap()[0]["problems"].is_array(), "{file}");
    }
}

#[test]
fn future_expiry_becomes_the_end_date_and_an_unclear_one_fails_its_row() {
    let outcome = |headings: &str, cell: &str| {
        let row = read(format!("{headings}\nann,\"{cell}\"")).unwrap().remove(0);
        let end = row["user"]["attributes"]["keyraft.end-dates"][0].as_str().unwrap_or("{}");
        match serde_json::from_str::<Value>(end).unwrap()["until"].as_str() {
            _ if row["problems"].is_array() => "invalid".to_owned(),
            _ if row["user"]["enabled"] == false => "blocked".to_owned(),
            until => until.unwrap_or("never").to_owned(),
        }
    };
    let of_directory = "SamAccountName,AccountExpirationDate";
    for (cell, expected) in [
        ("2035-03-31 00:00:00", "2035-03-31T00:00:00Z"),
        ("2035-03-31", "2035-03-31T00:00:00Z"),
        ("2035-03-31T09:30:00.500", "2035-03-31T09:30:00.5Z"),
        ("2035-03-31T02:00:00+02:00", "2035-03-31T00:00:00Z"),
        ("2035/03/04 9:30", "2035-03-04T09:30:00Z"),
        ("3/31/2035 12:00:00 AM", "2035-03-31T00:00:00Z"),
        ("3/31/2035 5:00:00\u{202f}PM", "2035-03-31T17:00:00Z"),
        ("31/03/2035 5:00 pm", "2035-03-31T17:00:00Z"),
        ("04.03.2035 00:00:00", "2035-03-04T00:00:00Z"),
        ("31 Mar 2035 00:00:00", "2035-03-31T00:00:00Z"),
        ("Saturday, March 31, 2035 5:00:00 PM", "2035-03-31T17:00:00Z"),
        ("31-Mar-35", "invalid"),
        ("3/3/2035", "2035-03-03T00:00:00Z"),
        ("/Date(2058912000000)/", "2035-03-31T00:00:00Z"),
        ("137033856000000000", "2035-03-31T00:00:00Z"),
        ("9223372036854775807", "never"),
        ("9999-12-31", "never"),
        ("1/1/1601 1:00:00 AM", "never"),
        ("12/31/1600 4:00:00 PM", "never"),
        ("Never", "never"),
        ("3/4/2020", "blocked"),
        ("3/4/2035", "invalid"),
        ("31/03/35", "invalid"),
        ("2035-02-30", "invalid"),
        ("49399", "invalid"),
        ("NaN", "invalid"),
        ("soon", "invalid"),
    ] {
        assert_eq!(outcome(of_directory, cell), expected, "{cell}");
    }
    for headings in ["username,End date", "login,Valid until", "userPrincipalName,expires_at"] {
        assert_eq!(outcome(headings, "2035-03-31"), "2035-04-01T00:00:00Z", "{headings}");
        assert_eq!(outcome(headings, "2020-03-31"), "blocked", "{headings}");
    }
}

#[test]
fn layout_never_takes_a_hash_for_a_password() {
    for file in [
        "user_login,user_email,user_pass\nann,a@b.example,abJnggxhB/yWI",
        "Email Address [Required],Org Unit Path,Password,Password Hash Function [UPLOAD ONLY]\na@b.example,/,abJnggxhB/yWI,crypt",
        "username,password_hash\nann,abJnggxhB/yWI",
        r#"{"localId": "1", "email": "a@b.example", "passwordHash": "abJnggxhB/yWI"}"#,
    ] {
        let credential = read(file).unwrap()[0]["user"]["credentials"][0].take();

        assert_eq!(
            (&credential["value"], credential["secretData"].is_string()),
            (&Value::Null, true),
            "{file}"
        );
    }
}

#[test]
fn layout_reads_groups_from_distinguished_names_however_they_are_joined() {
    let names = [r"CN=Sales\, north,OU=Groups,DC=example,DC=com", "CN=Admins,CN=Users,DC=example,DC=com"];
    for separator in [";", " ", ",", "|", "\n"] {
        let rows = read(format!("sAMAccountName,memberOf\nann,\"{}\"", names.join(separator))).unwrap();

        assert_eq!(rows[0]["user"]["groups"], json!(["/Sales, north", "/Admins"]), "{separator:?}");
    }
}

#[test]
fn layout_leaves_out_what_is_no_user_and_says_so() {
    for (file, note) in [
        ("sAMAccountName,objectClass,Enabled\npc$,computer,True\nann,user,True", "other objects: row 2."),
        ("aud,role,email,deleted_at\nx,y,ZGlnZXN0,2024-01-01\nx,y,a@b.example,", "no email address: row 2."),
    ] {
        let sheet = sheet(file);

        assert_eq!((sheet.row_count, sheet.rows().count()), (1, 1));
        assert!(sheet.notes.iter().any(|own| own.ends_with(note)), "{:?}", sheet.notes);
    }
}

#[test]
fn layout_keeps_a_display_name_in_any_script_but_no_address() {
    for (name, first) in [
        ("Ann Mu\u{308}ller", json!("Ann")),
        ("王小明", json!("王小明")),
        ("ann", json!(null)),
        ("a@b.example", json!(null)),
    ] {
        let rows = read(format!("user_login,user_email,display_name\nann,a@b.example,{name}")).unwrap();

        assert_eq!(rows[0]["user"]["firstName"], first, "{name}");
    }
}

#[test]
fn layout_of_auth0_is_not_assumed_for_an_address_that_starts_with_an_apostrophe() {
    let own = read("email,lastName\n't.hart@b.example,Hart").unwrap();
    let of_auth0 = read("email,family_name,blocked\n'ann@b.example,'Lee,true").unwrap();

    assert_eq!(own[0]["user"]["email"], "'t.hart@b.example");
    assert_eq!(of_auth0[0]["user"]["lastName"], "Lee");
}
