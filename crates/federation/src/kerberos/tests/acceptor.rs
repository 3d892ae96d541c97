use proptest::{prelude::*, test_runner::RngSeed};

use super::*;
use crate::kerberos::{
    der::{APPLICATION, CONTEXT, Fields, OID, element},
    messages::Encrypted,
    spnego::{KERBEROS, MICROSOFT_KERBEROS, SPNEGO},
};

const NTLM: &[u8] = &[0x2b, 0x06, 0x01, 0x04, 0x01, 0x82, 0x37, 0x02, 0x02, 0x0a];

fn accept_at(token: &[u8], now: UnixMs) -> Result<AcceptedToken, KerberosError> {
    service().accept(&SpnegoToken::parse(token)?, now)
}

fn accept(token: &[u8]) -> Result<AcceptedToken, KerberosError> {
    accept_at(token, NOW)
}

fn request(ticket: &TestTicket, client: &str, session_key: &KerberosKey, options: u32) -> Vec<u8> {
    let client = principal(client);
    let authenticator = der::message(
        tag::AUTHENTICATOR,
        &[
            (0, der::integer(5_u8)),
            (1, der::string(client.realm())),
            (2, messages::name(&client)),
            (4, der::integer(123_456_u32)),
            (5, time(0)),
        ],
    );
    der::message(
        tag::AP_REQ,
        &[
            (0, der::integer(5_u8)),
            (1, der::integer(tag::AP_REQ)),
            (2, der::flags(options)),
            (3, ticket.encode()),
            (4, messages::encrypt(session_key, Usage::Authenticator, &authenticator).unwrap()),
        ],
    )
}

fn framed(mechanism: &[u8], request: &[u8]) -> Vec<u8> {
    element(APPLICATION, &[&element(OID, &[mechanism]), &[1, 0], request])
}

fn negotiated(mechanisms: &[&[u8]], token: &[u8]) -> Vec<u8> {
    let mechanisms = der::list(mechanisms.iter().map(|oid| element(OID, &[oid])));
    let init = element(CONTEXT, &[&der::sequence(&[(0, mechanisms), (2, der::octets(token))])]);
    element(APPLICATION, &[&element(OID, &[SPNEGO]), &init])
}

#[test]
fn tokens_of_mit_kerberos_are_accepted_with_each_encryption_type() {
    let recorded = recorded();
    assert_eq!(recorded.len(), 5);
    for token in &recorded[1..] {
        let accepted = accept(token).unwrap();

        assert_eq!(accepted.client.to_string(), "alice@EXAMPLE.TEST");
        assert!(accepted.reply.is_some());
    }
}

#[test]
fn authenticator_is_accepted_for_five_minutes_around_its_time() {
    let ticket = TestTicket { start: -3600, ..TestTicket::default() };
    let token = request(&ticket, "alice", &key(1), 0);

    for (secs, is_accepted) in [(-301, false), (-300, true), (300, true), (301, false)] {
        assert_eq!(accept_at(&token, UnixMs::from_secs(NOW.secs() + secs)).is_ok(), is_accepted, "{secs}");
    }
}

#[test]
fn every_wrapping_of_an_authenticator_has_the_same_id() {
    let bare = request(&TestTicket::default(), "alice", &key(1), 0);
    let standard = framed(KERBEROS, &bare);
    let id = accept(&bare).unwrap().id;

    for token in [
        framed(MICROSOFT_KERBEROS, &bare),
        negotiated(&[KERBEROS], &standard),
        negotiated(&[MICROSOFT_KERBEROS, KERBEROS, NTLM], &standard),
        standard,
    ] {
        assert_eq!(accept(&token).unwrap().id, id);
    }
    assert_ne!(accept(&request(&TestTicket::default(), "alice", &key(1), 0)).unwrap().id, id);
}

#[test]
fn ntlm_and_oversized_tokens_are_declined() {
    let ntlm = b"NTLMSSP\0\x01\0\0\0";

    for token in
        [ntlm.to_vec(), negotiated(&[NTLM, KERBEROS], ntlm), negotiated(&[], ntlm), framed(NTLM, ntlm)]
    {
        assert_eq!(accept(&token).unwrap_err(), KerberosError::OtherMechanism);
    }
    assert_eq!(accept(&vec![0x60; MAX_TOKEN + 1]).unwrap_err(), Malformed("the token exceeds 48,000 bytes"));
}

#[test]
fn mutual_authentication_returns_the_time_under_the_clients_name_for_kerberos() {
    let mutual =
        request(&TestTicket::default(), "alice", &key(1), crate::kerberos::acceptor::MUTUAL_REQUIRED);

    let reply =
        accept(&negotiated(&[MICROSOFT_KERBEROS], &framed(KERBEROS, &mutual))).unwrap().reply.unwrap();

    let response = Fields::read(der::content(&reply, CONTEXT + 1).unwrap()).unwrap();
    assert_eq!(response.get(0).unwrap(), [der::ENUMERATED, 1, 0]);
    assert_eq!(response.get(1).unwrap(), element(OID, &[MICROSOFT_KERBEROS]));
    let (_, mechanism, inner) =
        der::split(der::content(response.octets(2).unwrap(), APPLICATION).unwrap()).unwrap();
    assert_eq!((mechanism, &inner[..2]), (KERBEROS, &[2, 0][..]));
    let part = Fields::of_message(&inner[2..], tag::AP_REP).unwrap().fields(2).unwrap();
    let part = Encrypted::read(&part).unwrap().decrypt(&key(1), Usage::ApReply).unwrap();
    let part = Fields::of_message(&part, tag::AP_REP_PART).unwrap();
    assert_eq!((part.time(0), part.integer(1)), (Ok(NOW), Ok(123_456)));
    assert_eq!(accept(&request(&TestTicket::default(), "alice", &key(1), 0)).unwrap().reply, None);
}

#[test]
fn tickets_that_fail_a_check_are_refused() {
    let usual = TestTicket::default;
    for (ticket, reason) in [
        (TestTicket { service: "HTTP/other", ..usual() }, "another service principal"),
        (TestTicket { service_key: key(9), ..usual() }, "does not decrypt the ticket"),
        (TestTicket { start: 301, ..usual() }, "not valid yet"),
        (TestTicket { flags: ticket::INVALID, ..usual() }, "not valid yet"),
        (TestTicket { start: -3600, end: -301, ..usual() }, "has expired"),
        (TestTicket { flags: ticket::ANONYMOUS, ..usual() }, "anonymous"),
        (TestTicket { client: "WELLKNOWN/ANONYMOUS", ..usual() }, "anonymous"),
        (TestTicket { client: "alice@FAR.TEST", transited: "NEAR.TEST", ..usual() }, "passed through"),
        (TestTicket { client: "alice@example.test", ..usual() }, "ambiguous"),
        (TestTicket { client: "alice@far.test", ..usual() }, "ambiguous"),
    ] {
        let error = accept(&request(&ticket, ticket.client, &key(1), 0)).unwrap_err();

        assert!(matches!(error, Refused(text) if text.contains(reason)), "{reason}: {error}");
    }
}

#[test]
fn authenticator_must_belong_to_its_ticket() {
    for (client, session_key, reason) in [
        ("bob", 1, "different clients"),
        ("alice@FAR.TEST", 1, "different clients"),
        ("alice", 2, "session key"),
    ] {
        let error = accept(&request(&TestTicket::default(), client, &key(session_key), 0)).unwrap_err();

        assert!(error.to_string().contains(reason), "{client}: {error}");
    }
}

#[test]
fn client_of_a_trusted_realm_keeps_its_realm() {
    let client = "alice@FAR.TEST";
    let flags = ticket::TRANSITED_POLICY_CHECKED;
    let ticket = TestTicket { client, flags, transited: "NEAR.TEST", ..TestTicket::default() };

    let accepted = accept(&request(&ticket, client, &key(1), 0)).unwrap();

    assert_eq!(accepted.client.stored(), client);
    assert!(!service().is_local(&accepted.client));
}

#[test]
fn unchecked_transited_realms_are_accepted_for_active_directory_or_by_the_setting() {
    for (name, value, client, is_accepted) in [
        ("vendor", "ad", "alice@EU.CORP.TEST", true),
        ("trustTransitedRealms", "true", "alice@EU.CORP.TEST", true),
        ("vendor", "other", "alice@EU.CORP.TEST", false),
        ("vendor", "ad", "alice", false),
    ] {
        let settings = provider(&serde_json::json!({ name: value }));
        let service = KerberosService { trusts_transited: trusts_transited(&settings), ..service() };
        let ticket = TestTicket { client, transited: "CORP.TEST", ..TestTicket::default() };
        let token = request(&ticket, client, &key(1), 0);

        let accepted = service.accept(&SpnegoToken::parse(&token).unwrap(), NOW);

        assert_eq!(accepted.is_ok(), is_accepted, "{name}={value}, {client}");
    }
}

#[test]
fn key_version_selects_the_key_and_a_missing_one_is_named() {
    let recorded = recorded();
    let mut service = service();
    let token = SpnegoToken::parse(&recorded[1]).unwrap();
    service.keytab.entries.push(keytab::Entry { principal: principal(SERVICE), version: 9, key: key(9) });
    assert!(service.accept(&token, NOW).is_ok());

    service.keytab.entries.remove(0);

    let error = service.accept(&token, NOW).unwrap_err();
    assert_eq!(error, Refused("the keytab has no key of the ticket's key version"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn changed_token_is_refused_or_is_the_same_authenticator(
        line in 1..5_usize,
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut token = recorded().remove(line);
        let original = accept(&token).unwrap();
        prop_assert!(accept(&token[..cut.index(token.len())]).is_err());
        for (at, byte) in changes {
            *at.get_mut(&mut token) = byte;
        }

        if let Ok(changed) = accept(&token) {
            prop_assert_eq!((changed.id, changed.client), (original.id, original.client));
        }
    }

    #[test]
    fn arbitrary_bytes_are_refused(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let request = element(APPLICATION + tag::AP_REQ, &[&element(der::SEQUENCE, &[&bytes])]);

        for token in [negotiated(&[KERBEROS], &bytes), framed(KERBEROS, &bytes), request, bytes] {
            prop_assert!(accept(&token).is_err());
        }
    }
}
