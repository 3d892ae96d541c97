mod acceptor;
mod files;
mod kdc;

use keyraft_crypto::{
    encoding,
    kerberos::{EncryptionType, KerberosKey},
};
use keyraft_harness::kerberos::{REALM, SERVICE};
use keyraft_model::UnixMs;

use super::{
    KerberosError::{Malformed, Misconfigured, Refused},
    messages::{Usage, tag},
    *,
};

/// The time of the recording.
const NOW: UnixMs = UnixMs::from_secs(1_798_345_904);

/// The recorded keytab, and then the tokens.
fn recorded() -> Vec<Vec<u8>> {
    let lines = include_str!("tests/recorded.txt").lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| encoding::from_base64(line).unwrap()).collect()
}

fn service() -> KerberosService {
    KerberosService::new(REALM, SERVICE, &recorded()[0]).unwrap()
}

fn principal(text: &str) -> KerberosPrincipal {
    KerberosPrincipal::parse(text, REALM).unwrap()
}

fn key(byte: u8) -> KerberosKey {
    KerberosKey::new(EncryptionType::Aes128Sha1, &[byte; 16]).unwrap()
}

fn encoded_key(byte: u8) -> Vec<u8> {
    der::sequence(&[(0, der::integer(17_u8)), (1, der::octets(&[byte; 16]))])
}

fn provider(settings: &serde_json::Value) -> Component {
    let settings = settings.as_object().unwrap().iter();
    let config = settings.map(|(name, value)| (name.clone(), vec![value.as_str().unwrap().to_owned()]));
    Component { config: config.collect(), ..Component::default() }
}

/// A ticket whose session key is `key(1)`. Times are seconds from [`NOW`].
#[derive(Clone)]
struct TestTicket {
    service: &'static str,
    service_key: KerberosKey,
    client: &'static str,
    flags: u32,
    transited: &'static str,
    start: i64,
    end: i64,
}

impl Default for TestTicket {
    fn default() -> Self {
        let service_key = service().keytab.entries.remove(1).key;
        Self { service: SERVICE, service_key, client: "alice", flags: 0, transited: "", start: 0, end: 3600 }
    }
}

fn time(secs: i64) -> Vec<u8> {
    der::time(UnixMs::from_secs(NOW.secs() + secs))
}

impl TestTicket {
    fn encode(&self) -> Vec<u8> {
        let client = principal(self.client);
        let service = principal(self.service);
        let part = der::message(
            tag::TICKET_PART,
            &[
                (0, der::flags(self.flags)),
                (1, encoded_key(1)),
                (2, der::string(client.realm())),
                (3, messages::name(&client)),
                (4, der::sequence(&[(0, der::integer(1_u8)), (1, der::octets(self.transited.as_bytes()))])),
                (5, time(-7200)),
                (6, time(self.start)),
                (7, time(self.end)),
            ],
        );
        der::message(
            tag::TICKET,
            &[
                (0, der::integer(5_u8)),
                (1, der::string(service.realm())),
                (2, messages::name(&service)),
                (3, messages::encrypt(&self.service_key, Usage::Ticket, &part).unwrap()),
            ],
        )
    }
}
