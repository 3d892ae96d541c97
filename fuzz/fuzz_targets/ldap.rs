//! Fuzzes LDAP filters, distinguished names and the responses of a directory.

#![no_main]

#[path = "../../crates/federation/src/ldap/message.rs"]
mod message;

use keyraft_federation::ldap::{Dn, LdapError, SearchFilter};
use libfuzzer_sys::fuzz_target;

/// The length up to which every escaped value fits into a DN.
const MAX_VALUE: usize = 2_000;

fuzz_target!(|data: &[u8]| {
    let _ = message::Response::decode(data).map(|response| (response.check(), response.cookie()));
    let Ok(text) = str::from_utf8(data) else { return };
    let _ = SearchFilter::parse(text);
    if let Ok(dn) = Dn::parse(text) {
        assert_eq!(Dn::parse(&dn.to_string()), Ok(dn));
    }
    if text.len() <= MAX_VALUE {
        let read = Dn::parse(&Dn::default().child("cn", text).to_string()).unwrap();
        assert_eq!(read.first_value("cn"), Some(text));
        assert_eq!(read.parent(), Some(Dn::default()));
    }
});
