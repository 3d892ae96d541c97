//! Responses that the real test servers never send, from a server in memory.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use anyhow::Result;
use bytes::BytesMut;
use futures::{StreamExt as _, future::BoxFuture};
use keyraft_harness::ldap::mapper;
use ldap3_proto::{
    LdapCodec, LdapMsg, LdapPartialAttribute, LdapResultCode, LdapSearchResultEntry,
    proto::{LdapOp, LdapResult},
};
use serde_json::json;
use tokio::io::AsyncWriteExt as _;
use tokio_util::codec::{Encoder as _, FramedRead};

use super::component;
use crate::{
    ldap::{Directory, Dn, LdapEntry, LdapError, LdapSearch},
    network::{Network, Stream},
};

/// Answers each request but the root DSE search with the bytes that a function returns.
#[derive(Debug)]
struct Scripted(fn(&LdapMsg) -> Vec<u8>);

impl Network for Scripted {
    fn connect<'a>(&'a self, _: &'a str, _: u16) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        let (client, server) = tokio::io::duplex(4096);
        let script = self.0;
        tokio::spawn(async move {
            let mut requests = FramedRead::new(server, LdapCodec::default());
            while let Some(Ok(request)) = requests.next().await {
                let is_ping = matches!(&request.op, LdapOp::SearchRequest(search) if search.base.is_empty());
                let answer = if is_ping { encode(request.msgid, vec![done()]) } else { script(&request) };
                requests.get_mut().write_all(&answer).await?;
            }
            io::Result::Ok(())
        });
        Box::pin(async { Ok(Box::new(client) as Box<dyn Stream>) })
    }

    fn encrypt<'a>(&'a self, _: Box<dyn Stream>, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

fn encode(msgid: i32, operations: Vec<LdapOp>) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    for op in operations {
        LdapCodec::default().encode(LdapMsg { msgid, op, ctrl: Vec::new() }, &mut bytes).unwrap();
    }
    bytes.to_vec()
}

fn result(code: LdapResultCode) -> LdapResult {
    LdapResult { code, matcheddn: String::new(), message: String::new(), referral: Vec::new() }
}

fn done() -> LdapOp {
    LdapOp::SearchResultDone(result(LdapResultCode::Success))
}

fn group(request: &LdapMsg, attribute: &str, value: &str) -> Vec<u8> {
    let attributes = vec![LdapPartialAttribute { atype: attribute.into(), vals: vec![value.into()] }];
    let entry = LdapOp::SearchResultEntry(LdapSearchResultEntry { dn: "cn=group".into(), attributes });
    encode(request.msgid, vec![entry, done()])
}

fn directory(script: fn(&LdapMsg) -> Vec<u8>) -> Result<Directory, LdapError> {
    let settings = json!({"connectionUrl": "ldap://scripted.invalid", "readTimeout": "500"});
    Directory::new(&component(mapper("realm", "scripted", "ldap", &settings)), Arc::new(Scripted(script)))
}

async fn search(script: fn(&LdapMsg) -> Vec<u8>) -> Result<Vec<LdapEntry>, LdapError> {
    directory(script)?.search(&LdapSearch::entry(Dn::parse("cn=group")?, vec!["member".into()]), 1).await
}

#[tokio::test]
async fn ranged_attribute_is_completed_and_a_range_that_does_not_advance_is_an_error() -> Result<()> {
    let entries = search(|request| {
        let LdapOp::SearchRequest(search) = &request.op else { panic!("{request:?}") };
        match search.attrs[0].as_str() {
            "member" => group(request, "member;range=0-0", "a"),
            "member;range=1-*" => group(request, "member;Range=1-1", "b"),
            _ => group(request, "member;range=2-*", "c"),
        }
    });
    assert_eq!(entries.await?[0].values("member"), ["a", "b", "c"]);
    assert!(matches!(
        search(|request| group(request, "member;range=0-0", "a")).await,
        Err(LdapError::Invalid(_))
    ));
    Ok(())
}

#[tokio::test]
async fn malformed_oversized_and_foreign_responses_are_errors() {
    let scripts: [fn(&LdapMsg) -> Vec<u8>; 6] = [
        |_| b"HTTP/1.1 400 Bad Request\r\n".to_vec(),
        |_| vec![0x30, 0x84, 0x7f, 0xff, 0xff, 0xff],
        |_| vec![0x30, 0x03, 0x02, 0x05, 0x01],
        // The result code 99 is not defined.
        |_| b"\x30\x0c\x02\x01\x02\x65\x07\x0a\x01\x63\x04\x00\x04\x00".to_vec(),
        |request| encode(request.msgid + 1, vec![done()]),
        |request| encode(request.msgid, vec![LdapOp::DelResponse(result(LdapResultCode::Success))]),
    ];
    for (index, script) in scripts.into_iter().enumerate() {
        assert!(matches!(search(script).await, Err(LdapError::Invalid(_))), "script {index}");
    }
    let referral = search(|request| {
        encode(request.msgid, vec![LdapOp::SearchResultDone(result(LdapResultCode::Referral))])
    });
    assert!(matches!(referral.await, Err(LdapError::Result { code: 10, .. })));
}

#[tokio::test]
async fn write_without_an_answer_is_not_repeated() -> Result<()> {
    static WRITES: AtomicUsize = AtomicUsize::new(0);
    let directory = directory(|request| {
        if matches!(request.op, LdapOp::SearchRequest(_)) {
            return group(request, "member", "a");
        }
        WRITES.fetch_add(1, Ordering::Relaxed);
        Vec::new()
    })?;
    let dn = Dn::parse("cn=group")?;
    directory.search(&LdapSearch::entry(dn.clone(), Vec::new()), 1).await?;

    assert!(matches!(directory.delete(&dn).await, Err(LdapError::Unreachable(_))));
    assert_eq!(WRITES.load(Ordering::Relaxed), 1);
    Ok(())
}
