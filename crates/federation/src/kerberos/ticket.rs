//! Decrypts and checks a service ticket (RFC 4120 §3.2.3 and §5.3).

use keyraft_crypto::kerberos::KerberosKey;
use keyraft_model::UnixMs;

use super::{
    KerberosError::{self, Malformed, Refused},
    KerberosPrincipal, KerberosService, MAX_SKEW,
    der::{Fields, flag},
    messages::{Encrypted, Usage, VERSION, read_key, read_principal, tag},
};

pub(super) const INVALID: u32 = flag(7);
pub(super) const TRANSITED_POLICY_CHECKED: u32 = flag(12);
/// RFC 8062 §3.
pub(super) const ANONYMOUS: u32 = flag(16);

/// A ticket that the KDC issued for the service, and that is valid now.
#[derive(Debug)]
pub(super) struct Ticket {
    pub(super) client: KerberosPrincipal,
    pub(super) session_key: KerberosKey,
}

impl KerberosService {
    pub(super) fn open_ticket(&self, ticket: &[u8], now: UnixMs) -> Result<Ticket, KerberosError> {
        let outer = Fields::of_message(ticket, tag::TICKET)?;
        if outer.integer(0)? != i64::from(VERSION) {
            return Err(Malformed("the ticket is not of Kerberos 5"));
        }
        let service = read_principal(&outer, 1)?;
        let encrypted = Encrypted::read(&outer.fields(3)?)?;
        if !self.keytab.entries.iter().any(|entry| entry.principal.eq_ignore_case(&service)) {
            return Err(Refused("the ticket is for another service principal"));
        }
        let entry = self.keytab.find(&service, encrypted.kind, encrypted.version);
        let entry = entry.ok_or(Refused("the keytab has no key of the ticket's encryption type"))?;
        let Some(plaintext) = encrypted.decrypt(&entry.key, Usage::Ticket) else {
            return Err(Refused(
                if encrypted.version.is_some_and(|version| version != i64::from(entry.version)) {
                    "the keytab has no key of the ticket's key version"
                } else {
                    "the keytab's key does not decrypt the ticket"
                },
            ));
        };
        let part = Fields::of_message(&plaintext, tag::TICKET_PART)?;
        let client = read_principal(&part, 2)?;
        check_validity(&part, now)?;
        // The realm beside the ticket is not protected, unlike that of the key which opened it.
        check_origin(&part, &client, entry.principal.realm(), self.trusts_transited)?;
        Ok(Ticket { client, session_key: read_key(&part.fields(1)?)? })
    }
}

fn check_validity(part: &Fields<'_>, now: UnixMs) -> Result<(), KerberosError> {
    let start = part.if_present(6, Fields::time)?.unwrap_or(part.time(5)?);
    if part.flags(0)? & INVALID != 0 || start > now.plus(MAX_SKEW) {
        return Err(Refused("the ticket is not valid yet"));
    }
    if part.time(7)? < now.minus(MAX_SKEW) {
        return Err(Refused("the ticket has expired"));
    }
    Ok(())
}

fn check_origin(
    part: &Fields<'_>,
    client: &KerberosPrincipal,
    own_realm: &str,
    trusts_transited: bool,
) -> Result<(), KerberosError> {
    let flags = part.flags(0)?;
    if flags & ANONYMOUS != 0 || client.name() == "WELLKNOWN/ANONYMOUS" {
        return Err(Refused("the ticket is anonymous"));
    }
    // Prevents impersonation by a realm on the path: a user of the service's own realm passes through no other.
    let is_trusted = trusts_transited && client.realm() != own_realm;
    if !is_trusted && flags & TRANSITED_POLICY_CHECKED == 0 && !part.fields(4)?.octets(1)?.is_empty() {
        return Err(Refused(
            "the KDC has not checked the realms that the ticket passed through; see trustTransitedRealms",
        ));
    }
    // Realms are case-sensitive, but users are stored with theirs in upper case. Two must not become one.
    let realm = client.realm();
    if realm != own_realm && (realm != realm.to_uppercase() || realm == own_realm.to_uppercase()) {
        return Err(Refused("the client's realm is ambiguous in upper case"));
    }
    Ok(())
}
