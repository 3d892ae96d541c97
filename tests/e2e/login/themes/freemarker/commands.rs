//! `keyraft theme copy-parents` and `check`, and what an import says about a theme.

use std::fs;

use anyhow::Result;

use super::{PARENTS, Themes, VENDOR, write_jar};
use crate::operations::start_and_stop::{binary, ended};

const MASTER_KEY: &str = "3q2+796tvu/erb7v3q2+796tvu/erb7v3q2+796tvu8=";

#[test]
fn commands_lead_from_a_keycloak_folder_to_a_checked_theme() -> Result<()> {
    let home = Themes::with(&[
        ("themes/acme/login/theme.properties", "parent=keycloak"),
        ("themes/acme/login/terms.ftl", "<#assign a = 1>${a}\n${msg('termsTitle')} ${contract.number}"),
        ("themes/acme/login/sms-form.ftl", "${phone}"),
        ("themes/mail/email/theme.properties", "parent=base"),
        ("themes/mail/email/html/org-invite.ftl", "Welcome"),
        ("themes/mail/email/html/email-verification.ftl", "${link}\nDear ${user.username},"),
        ("themes/mail/email/html/password-reset.ftl", "Dear ${user.username!'reader'}, ${link}"),
        ("themes/mail/email/html/event-login_error.ftl", "${event.ipAddress}"),
        ("themes/plain/login/footer.html", "Imprint"),
        ("realm.json", r#"{"realm": "shop", "loginTheme": "acme", "emailTheme": "absent"}"#),
        ("keycloak/lib/lib/main/other.jar", ""),
    ])?;
    let lib = home.0.path().join("keycloak/lib/lib/main");
    let run = |arguments: &str, expected: i32, parts: &[&str]| -> Result<String> {
        let (code, said) = ended(
            binary()
                .args(arguments.split(' '))
                .env("KEYRAFT_MASTER_KEY", MASTER_KEY)
                .current_dir(home.0.path()),
        )?;
        assert!(
            code == Some(expected) && parts.iter().all(|part| said.contains(part)),
            "{arguments}: {code:?} {said}"
        );
        Ok(said)
    };
    let missing = "emailTheme: the theme \"absent\" is not installed here";

    run(
        "import --file realm.json",
        0,
        &["loginTheme: the theme \"acme\" gives only", "theme copy-parents", missing],
    )?;
    run("theme check acme", 1, &["theme copy-parents"])?;
    run("theme copy-parents themes", 1, &["name the folder that has Keycloak's bin and lib"])?;
    run("theme copy-parents keycloak", 1, &["has no JAR with Keycloak's themes"])?;
    write_jar(&lib.join("org.keycloak.keycloak-themes-26.0.0.jar"), &PARENTS)?;
    write_jar(&lib.join("org.keycloak.keycloak-themes-vendor-26.0.0.jar"), &VENDOR)?;
    for _ in 0..2 {
        run(
            "theme copy-parents keycloak",
            0,
            &["themes/keycloak-themes.jar", "themes/keycloak-themes-vendor.jar"],
        )?;
    }
    assert_eq!(fs::read_dir(home.0.path().join("themes"))?.count(), 5);

    let said = run("import --file realm.json --override true", 0, &[missing])?;
    assert!(!said.contains("loginTheme"), "{said}");
    run("theme check plain", 0, &["plain/login: 44 pages checked, no faults"])?;
    run("theme check absent", 1, &["\"absent\" is not installed"])?;
    let said = run(
        "theme check themes/acme mail",
        1,
        &[
            "fault: acme/login/terms.ftl:2: null or missing value: contract (in terms.ftl)",
            "needs Java: acme/login/terms.ftl:2: Keyraft does not set `contract`",
            "not used: acme/login/sms-form.ftl: no page or email of Keyraft uses it",
            "fault: mail/email/html/org-invite.ftl: it does not print the link",
            "note: mail/email/html/email-verification.ftl:2: a field of `user` is printed untested",
            "do not run whole: acme, mail",
        ],
    )?;
    assert!(
        !said.contains("html/event-login_error.ftl") && !said.contains("html/password-reset.ftl"),
        "{said}"
    );
    Ok(())
}
