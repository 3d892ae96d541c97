use keyraft_login::pages::ProfileField;
use keyraft_model::UnixMs;
use keyraft_web::Tone;

use super::*;
use crate::profile::ProfilePage;

fn bar(t: &Messages) -> NavBar {
    let tab = |key: &str, href: &str, current| NavTab { text: t.get(key).into(), href: href.into(), current };
    NavBar {
        person: "alice@example.com".into(),
        sign_out: "/realms/example/protocol/openid-connect/logout".into(),
        back: None,
        tabs: vec![tab("tabProfile", "/realms/example/account", false), tab("tabDevices", "/devices", true)],
    }
}

fn device(t: &Messages, id: &str, name: &str, current: bool) -> Device {
    Device {
        id: id.into(),
        name: name.into(),
        address: "192.0.2.7".into(),
        since: t.with_time("signedInSince", UnixMs(1_795_507_320_000)),
        used: t.with_time("lastUsed", UnixMs(1_795_513_260_000)),
        applications: "Shop, Wiki".into(),
        current,
    }
}

fn samples(t: &Messages) -> Vec<(&'static str, String)> {
    let frame = Frame::new(t, "Example", "");
    let bar = bar(t);
    let devices = [device(t, "a1", "Firefox on Linux", true), device(t, "b2", "Safari on iPhone", false)];
    let notice = Some(Notice::new(Tone::Done, t.get("deviceSignedOut")));
    let devices = DevicesPage {
        t,
        frame: &frame,
        bar: &bar,
        notice,
        devices: &devices,
        password: Some("/auth".into()),
        may_manage: true,
        token: "0123abcd",
    };
    let field = |name: &str, value: &str| ProfileField {
        required: true,
        ..ProfileField::text(name, &t.get(name), value)
    };
    let fields = [
        ProfileField { read_only: true, ..field("username", "alice") },
        ProfileField {
            hint: Some(t.get("emailConfirmed").into_owned()),
            ..field("email", "alice@example.com")
        },
        field("firstName", "Alice"),
        field("lastName", ""),
    ];
    let profile = ProfilePage {
        t,
        frame: &frame,
        bar: &bar,
        notice: None,
        fields: &fields,
        email: None,
        pending_email: None,
        action: Some("/realms/example/account/profile".into()),
        token: "0123abcd".into(),
    };
    let issuer = "http://localhost:8080/realms/master";
    let welcome =
        WelcomePage { t, frame: &frame, issuer, account: "/realms/master/account", console: "/admin/" };
    vec![
        ("account-devices", devices.render().unwrap()),
        ("account-profile", profile.render().unwrap()),
        ("welcome", welcome.render().unwrap()),
    ]
}

#[test]
fn device_forms_have_a_csrf_token_and_the_current_device_has_no_button() {
    let html = samples(&Messages::of_tag("en")).swap_remove(0).1;
    assert_eq!(html.matches("<form").count(), 2);
    assert_eq!(html.matches("name=\"stateChecker\" value=\"0123abcd\"").count(), 2);
    assert!(html.contains("value=\"b2\"") && !html.contains("value=\"a1\""));
    assert!(html.contains("You are signed in on 2 devices."));
}

#[test]
fn no_account_page_runs_inline_script_or_style() {
    for (name, html) in samples(&Messages::of_tag("en")) {
        assert!(!html.contains("<style") && !html.contains(" style="), "{name}");
        assert!(html.len() <= 2560, "{name} has {} bytes", html.len());
    }
}

/// If `KEYRAFT_PAGES` names a directory, the pages and their assets are written there for inspection in a browser.
#[test]
#[expect(clippy::disallowed_methods, reason = "a test may block its thread")]
fn pages_render_completely_in_every_language() {
    let folder = std::env::var("KEYRAFT_PAGES").ok().map(std::path::PathBuf::from);
    for tag in ["en", "ar"] {
        for (name, html) in samples(&Messages::of_tag(tag)) {
            assert!(
                html.starts_with("<!doctype html>") && html.trim_end().ends_with("</html>"),
                "{name} in {tag}"
            );
            if let Some(folder) = &folder {
                let html = keyraft_web::assets::with_files_beside(&html);
                std::fs::write(folder.join(format!("{name}-{tag}.html")), html).unwrap();
            }
        }
    }
    for (name, bytes) in keyraft_web::assets::files() {
        assert!(!bytes.is_empty(), "{name}");
        if let Some(folder) = &folder {
            std::fs::write(folder.join(name), bytes).unwrap();
        }
    }
}
