//! Pins the released encoding of a login in progress. It depends on the order of fields and on names in `Debug` output,
//! so a refactoring can change it, and logins would fail during a rolling upgrade. Never update these values.

use keyraft_crypto::seal::MasterKeys;

use super::*;

const TAB: TabRef<'static> = TabRef { browser: "browser", tab_id: "tab", level: Some(2), action: "act" };

const CLIENT_DATA: &str = "\
    AZYVqV1KM2EYxDW5zVTF6GRKuVa1c6opJl017KUTxl64gzMI8KXqXcqLR9T-IPwmObhpC3I4mohltTLx_O4b5xgtADB69K8O1kAi\
    Z1Fa1Kk4oKcs2GGMk51NEWIL4yH7hmiefjiJ5X3OoxsZB1elHDXV2CYxkPwAjIN61A";

const COOKIE: &str = "\
    AWMDqFu2zlOdRarA2vfN56JIBR_rWshkmQs6Hfcddcdk3RxeGQvPbKr3wTmq4j03Cg9wGzz_g8QNbkvrN7vpwh3TPOtgfQWyF35s\
    q5_NGp7DWztkabpa4oR_hCIPqLbGcuCMgaMcEGKJpp3i-hBqGwbXa7gIVyCEBTBIPFS_952__nQsRYebYUV4msi7MQnnhcMgiKCi\
    -SLh-N5HGrgHtkpv2tXPyOJULR19j8Vgq_f6-U0SE5g8rkCz-F9_avI5ahy-uxWX0c9zUGmvjQibILlABtwVV3stt2v2G8S33Dhu\
    KjNjx2wIaIWJtTHtsyOds7QdWJU_nkFm";

fn sealing() -> Sealing {
    let master = MasterKeys::parse(["07".repeat(32).as_str()]).unwrap();
    Sealing::new(&DataKeys::new(vec![master.current().clone()]).unwrap())
}

/// Whether `new` differs from `released` only by trailing bytes, which the previous release ignores.
fn extends(aad: &[u8], new: &str, released: &str) -> bool {
    let plain = |text: &str| sealing().keys.open_raw(aad, text).unwrap();
    plain(new).starts_with(&plain(released))
}

fn auth_session() -> AuthSession {
    AuthSession {
        started_at: UnixMs(1),
        expires: UnixMs(9),
        user: Some("alice".into()),
        attempted: "Alice".into(),
        credentials: b"12345678".to_vec(),
        passed: [("step".into(), "password".into())].into(),
        remember_me: true,
        action_status: Some("success".into()),
        binding: FlowBinding::Link,
        pending_actions: vec!["VERIFY_EMAIL".into()],
        link: Some(FollowedLink {
            ticket: serde_json::from_value(serde_json::json!({ "id": vec![7; 32], "exp": 8 })).unwrap(),
            taken: true,
            email: "old@example.com".into(),
            ends_here: false,
            redirect_uri: Some("/back".into()),
        }),
        sent_email: Some(SentEmail { to: "new@example.com".into(), at: UnixMs(2) }),
        action_shown_at: Some(UnixMs(3)),
        recent: Some("sid".into()),
        extension: AuthSessionExtension {
            chosen: [("first".into(), "second".into())].into(),
            has_resets: true,
        },
        notes: [("name".into(), "value".into())].into(),
    }
}

#[test]
fn client_data_keeps_its_released_encoding() {
    let client = ClientRef { realm: &RealmId::from("realm"), client_id: "shop" };
    let request = LoginRequest {
        client_id: "shop".into(),
        silent: true,
        force_login: false,
        force_consent: true,
        demands_consent: false,
        max_age_secs: Some(5),
        login_hint: Some("hint".into()),
        level: Some(2),
        demands_level: true,
        ui_locales: Some("de".into()),
        action: Some("act".into()),
        subject: Some("subject".into()),
        scopes: vec!["scope".into()],
        continuation: b"rest".to_vec(),
        invitation: Some("invitation".into()),
        idp_hint: Some("corp".into()),
        forwarded: vec![("prompt".into(), "login".into())],
        selects_account: false,
        reset_only: None,
    };

    assert!(extends(&request_aad(client), &sealing().seal_request(client, &request).unwrap(), CLIENT_DATA));
    assert_eq!(sealing().open_request(client, CLIENT_DATA), Some(request));
}

#[test]
fn auth_session_cookie_keeps_its_released_encoding() {
    let client = ClientRef { realm: &RealmId::from("realm"), client_id: "shop" };
    let cookie = sealing().seal_auth_session(client, TAB, &auth_session());

    assert!(extends(&tab_aad(client, TAB), &cookie, COOKIE));
    assert_eq!(sealing().open_auth_session(client, TAB, COOKIE, UnixMs(1)), Some(auth_session()));
}

#[test]
fn session_code_keeps_its_released_value_in_every_flow() {
    let client = ClientRef { realm: &RealmId::from("realm"), client_id: "shop" };
    for (binding, code) in [
        (FlowBinding::SignIn, "aN7HP5BXK2P7vzaArVs-dBOdZkFSXL-UhtMGuTAyVKk"),
        (FlowBinding::ResetCredentials, "f2fjdN9nxvizx5lOLYBFdUqwBW23b7rFCP7Y4m0pRxk"),
        (FlowBinding::Registration, "x2Ta32BHt9wzWejtQzLLMB-GNKQx9XDcPW2DiKhyzds"),
        (FlowBinding::Link, "w2Dhkab3T61xVj4gAU_958FJqg0uNrlp7vnz9ZV5ZDs"),
        (FlowBinding::FirstBrokerLogin, "po53zzZ_ZyoIcfbKluZuQMOX6MJAwciRUwLX4HT0_NQ"),
        (FlowBinding::PostBrokerLogin, "cm97GtmqBa9EtDyIGmbdvz-BbAVpgz4RWeH4XkzRL5E"),
    ] {
        assert_eq!(sealing().session_code(client, TAB, &AuthSession { binding, ..auth_session() }), code);
    }
}
