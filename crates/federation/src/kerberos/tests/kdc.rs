use std::{io, sync::Arc};

use futures::future::BoxFuture;
use keyraft_harness::kerberos::{ENCRYPTION_TYPES, MitKdc};
use proptest::{prelude::*, test_runner::RngSeed};
use tokio::io::AsyncWriteExt as _;

use super::*;
use crate::{
    kerberos::der::Fields,
    network::{Network, Stream},
};

/// Connects the host `mock` to a function from the request's nonce to the reply, `silent` to nothing, and `127.0.0.1` by
/// TCP. It refuses all others.
#[derive(Clone)]
struct Hosts(Arc<dyn Fn(u32) -> Vec<u8> + Send + Sync>);

impl std::fmt::Debug for Hosts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Hosts")
    }
}

impl Network for Hosts {
    fn connect<'a>(&'a self, host: &'a str, port: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            match host {
                "mock" => {}
                "silent" => std::future::pending().await,
                "127.0.0.1" => return Ok(Box::new(tokio::net::TcpStream::connect((host, port)).await?) as _),
                _ => return Err(io::ErrorKind::ConnectionRefused.into()),
            }
            let (client, mut server) = tokio::io::duplex(4096);
            let answer = Arc::clone(&self.0);
            tokio::spawn(async move {
                let mut request = vec![0; server.read_u32().await? as usize];
                server.read_exact(&mut request).await?;
                let body = Fields::of_message(&request, tag::AS_REQ).unwrap().fields(4).unwrap();
                let reply = answer(body.integer(7).unwrap().try_into().unwrap());
                server.write_u32(reply.len().try_into().unwrap()).await?;
                server.write_all(&reply).await
            });
            Ok(Box::new(client) as Box<dyn Stream>)
        })
    }

    fn encrypt<'a>(&'a self, _: Box<dyn Stream>, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        unreachable!("Kerberos uses no TLS")
    }
}

async fn check_at(
    hosts: &[&str],
    password: &str,
    answer: impl Fn(u32) -> Vec<u8> + Send + Sync + 'static,
) -> Result<bool, KerberosError> {
    let addresses = hosts.iter().map(|host| Address { host: (*host).to_owned(), port: 88 }).collect();
    let service = service();
    let mut kdc = Kdc::at(&service, addresses, Arc::new(Hosts(Arc::new(answer))))?;
    kdc.check_password("alice", &password.into(), NOW).await
}

async fn check(answer: impl Fn(u32) -> Vec<u8> + Send + Sync + 'static) -> Result<bool, KerberosError> {
    check_at(&["mock"], "right", answer).await
}

/// An `AS-REP` for the password `right`.
fn reply(ticket: &TestTicket, session_key: u8, nonce: u32) -> Vec<u8> {
    let key =
        KerberosKey::from_password(EncryptionType::Aes128Sha1, &"right".into(), b"EXAMPLE.TESTalice", 4096);
    let part = der::message(tag::AS_REP_PART, &[(0, encoded_key(session_key)), (2, der::integer(nonce))]);
    let part = messages::encrypt(&key.unwrap(), Usage::AsReply, &part).unwrap();
    der::message(tag::AS_REP, &[(5, ticket.encode()), (6, part)])
}

fn genuine(nonce: u32) -> Vec<u8> {
    reply(&TestTicket::default(), 1, nonce)
}

fn error(code: u8, data: &[u8]) -> Vec<u8> {
    der::message(tag::ERROR, &[(6, der::integer(code)), (12, der::octets(data))])
}

#[tokio::test]
async fn password_counts_only_with_a_ticket_that_the_keytab_opens() {
    let usual = TestTicket::default;
    let mismatch = Err(Refused("the KDC's reply does not belong to its ticket"));

    assert_eq!(check(genuine).await, Ok(true));
    assert_eq!(check_at(&["mock"], "wrong", genuine).await, Ok(false));
    assert_eq!(
        check(move |nonce| reply(&TestTicket { service_key: key(9), ..usual() }, 1, nonce)).await,
        Err(Refused("the keytab's key does not decrypt the ticket"))
    );
    assert_eq!(check(move |nonce| reply(&usual(), 2, nonce)).await, mismatch);
    assert_eq!(check(move |nonce| reply(&TestTicket { client: "bob", ..usual() }, 1, nonce)).await, mismatch);
    assert_eq!(check(|nonce| genuine(nonce + 1)).await, mismatch);
}

#[tokio::test]
async fn only_errors_about_the_user_are_a_wrong_password() {
    for (code, expected) in
        [(6, Ok(false)), (18, Ok(false)), (24, Ok(false)), (37, Err(KerberosError::Kdc(37)))]
    {
        assert_eq!(check(move |_| error(code, b"")).await, expected);
    }
    assert_eq!(check_at(&["closed"], "", genuine).await, Ok(false), "an empty password needs no KDC");
}

#[tokio::test]
async fn iterations_outside_the_limits_are_refused() {
    for iterations in [0_u32, 4095, 262_145] {
        let entry = der::sequence(&[(0, der::integer(18_u8)), (2, der::octets(&iterations.to_be_bytes()))]);
        let methods =
            der::list([der::sequence(&[(1, der::integer(19_u8)), (2, der::octets(&der::list([entry])))])]);

        let result = check(move |_| error(25, &methods)).await;

        assert_eq!(result, Err(Refused("the KDC asks for too few or too many iterations")));
    }
}

#[tokio::test]
async fn next_kdc_is_tried_after_a_failure() {
    let (second, oversized) =
        tokio::join!(check_at(&["closed", "silent", "mock"], "right", genuine), check(|_| vec![0; 200_000]));

    assert_eq!(second, Ok(true));
    assert_eq!(oversized, Err(KerberosError::Unreachable("mock port 88: the reply exceeds 128 KiB".into())));
}

#[tokio::test]
#[expect(clippy::disallowed_methods, reason = "the KDC runs on the real clock")]
async fn mit_kdc_checks_passwords_with_each_encryption_type() {
    let Some(mut mit) = MitKdc::if_full().await.unwrap() else { return };
    let service = KerberosService::load(&provider(&mit.settings())).await.unwrap();
    let addresses = krb5_conf::kdcs_in(&tokio::fs::read_to_string(mit.config()).await.unwrap(), REALM);
    let mut kdc = Kdc::at(&service, addresses, Arc::new(Hosts(Arc::new(genuine)))).unwrap();
    let now = UnixMs(jiff::Timestamp::now().as_millisecond());
    let right = "pässword".into();
    let wrong = "password".into();

    assert_eq!(kdc.probe(now).await, Ok(()));
    for kind in ENCRYPTION_TYPES {
        // The salt type `special` is random, so the client must take it from the KDC.
        for (flag, salt) in [("+requires_preauth", "special"), ("-requires_preauth", "normal")] {
            let name = format!("{kind}-{salt}");
            mit.admin(&["addprinc", "-pw", "pässword", "-e", &format!("{kind}:{salt}"), flag, &name])
                .unwrap();

            assert_eq!(kdc.knows(&name, now).await, Ok(true), "{name}");
            assert_eq!(kdc.check_password(&name, &right, now).await, Ok(true), "{name}");
            assert_eq!(kdc.check_password(&name, &wrong, now).await, Ok(false), "{name}");
        }
    }
    mit.admin(&["addprinc", "-pw", "pässword", "-allow_tix", "locked"]).unwrap();
    mit.admin(&["addprinc", "-pw", "pässword", "+needchange", "expired"]).unwrap();
    for name in ["locked", "expired", "unknown"] {
        assert_eq!(kdc.knows(name, now).await, Ok(false), "{name}");
        assert_eq!(kdc.check_password(name, &right, now).await, Ok(false), "{name}");
    }
    mit.admin(&["cpw", "-randkey", SERVICE]).unwrap();
    let stale = kdc.check_password("aes256-sha1-special", &right, now).await;
    assert_eq!(stale, Err(Refused("the keytab has no key of the ticket's key version")));
    mit.stop().unwrap();
    assert!(matches!(kdc.knows("unknown", now).await, Err(KerberosError::Unreachable(_))));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn arbitrary_reply_never_confirms_a_password(bytes in prop::collection::vec(any::<u8>(), 0..100), shape in 0..3) {
        let reply = match shape {
            0 => error(25, &der::element(der::SEQUENCE, &[&bytes])),
            1 => der::message(tag::AS_REP, &[(5, bytes.clone()), (6, bytes)]),
            _ => bytes,
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();

        prop_assert_ne!(runtime.block_on(check(move |_| reply.clone())), Ok(true));
    }
}
