//! Self-checks that show that the comparison of SAML content can fail.

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use keyraft_harness::saml::{NAMESPACES, redirect_url, time};

use super::labels::Labels;
use crate::http::Answer;
use crate::pattern::Placeholders;
use crate::responses::{CompareOptions, Read, compare_response};

const URL: &str = "http://sp.test/acs";

/// Changes to a response, each with the end of the fact that must differ.
const DIFFERENT: [(&str, &str, &str); 15] = [
    (">alice<", ">bob<", "NameID.#text"),
    (" Format=\"f\"", "", "NameID.@Format"),
    (" Format=", " SPNameQualifier=\"q\" Format=", "NameID.@SPNameQualifier"),
    ("<saml:OneTimeUse/>", "", "Conditions.OneTimeUse"),
    ("<saml:OneTimeUse/>", "<samlp:OneTimeUse/>", "OneTimeUse.@xmlns"),
    ("<saml:OneTimeUse/>", "<saml:OneTimeUse/><saml:OneTimeUse/>", "OneTimeUse[2]"),
    ("<saml:Issuer/><samlp:Status/>", "<samlp:Status/><saml:Issuer/>", "Response.#order"),
    (">writer<", ">admin<", "#text"),
    ("<saml:AttributeValue>writer</saml:AttributeValue>", "", "AttributeValue(length)"),
    ("InResponseTo=\"_request\"", "InResponseTo=\"_other\"", "@InResponseTo"),
    ("\"_response\"", "\"1\"", "Response.@ID"),
    ("#_response", "#_assertion", "Reference.@URI"),
    (">AAAA<", "><", "SignatureValue.#text"),
    ("{in 60 s}", "{in 70 s}", "@NotOnOrAfter"),
    ("{now}", "2020-01-01T00:00:00Z", "@IssueInstant"),
];

/// Changes to a response that must make no difference.
const SAME: [(&str, &str); 6] = [
    ("samlp", "p"),
    ("><", ">\n  <"),
    ("_response", "ID_other"),
    (">AAAA<", ">BB\nBB<"),
    ("{in 60 s}", "{in 61 s}"),
    (
        "reader</saml:AttributeValue><saml:AttributeValue>writer",
        "writer</saml:AttributeValue><saml:AttributeValue>reader",
    ),
];

/// Runs the self-checks.
pub(crate) fn run(place: &Placeholders) -> Result<()> {
    let xml = response(">", ">");
    let original = read(&posted(URL, &xml, "rs"));
    let recorded = crate::record::line(&serde_json::json!({}), &original, place);
    let facts = |answer: &Answer| -> Vec<String> {
        let found = compare_response(place, &recorded["response"], &read(answer), CompareOptions::default());
        found.into_iter().map(|difference| difference.fact).collect()
    };
    for (from, to) in SAME {
        let found = facts(&posted(URL, &response(from, to), "rs"));
        ensure!(xml.contains(from) || from.starts_with('{'), "the suite is broken: no {from:?} to change");
        ensure!(found.is_empty(), "the suite is broken: {to:?} for {from:?} differs in {found:?}");
    }
    let location = ("location".to_owned(), redirect_url(URL, &xml, Some("rs"), None)?);
    let redirected = Answer { status: 200, headers: vec![location], body: Vec::new() };
    ensure!(
        facts(&redirected) == ["body.binding"],
        "the suite is broken: a redirect differs in its binding only"
    );
    let changed = DIFFERENT.map(|(from, to, fact)| (posted(URL, &response(from, to), "rs"), fact));
    for (answer, fact) in changed.into_iter().chain([
        (posted("http://sp.test/other", &xml, "rs"), "body.url"),
        (posted(URL, &xml, "other"), "body.RelayState"),
        (posted(URL, "<a>", "rs"), "malformed"),
    ]) {
        let is_found = facts(&answer).iter().any(|found| found.ends_with(fact));
        ensure!(is_found, "the suite is broken: it misses a difference in {fact}");
    }
    let mut labels = Labels::default();
    labels.of("id", "a");
    labels.exchange = "next".into();
    ensure!(
        labels.of("id", "a") != labels.of("id", "b"),
        "the suite is broken: a repeated value passes as new"
    );
    Ok(())
}

/// Writes a response in which `from` is replaced with `to`.
fn response(from: &str, to: &str) -> String {
    let xml = format!(
        "<samlp:Response {NAMESPACES} ID=\"_response\" InResponseTo=\"_request\" IssueInstant=\"{{now}}\">\
         <saml:Issuer/><samlp:Status/><Signature><SignedInfo><Reference URI=\"#_response\"/></SignedInfo>\
         <SignatureValue>AAAA</SignatureValue></Signature><saml:Assertion ID=\"_assertion\">\
         <saml:NameID Format=\"f\">alice</saml:NameID>\
         <saml:Conditions NotOnOrAfter=\"{{in 60 s}}\"><saml:OneTimeUse/></saml:Conditions>\
         <saml:Attribute Name=\"Role\"><saml:AttributeValue>reader</saml:AttributeValue>\
         <saml:AttributeValue>writer</saml:AttributeValue></saml:Attribute></saml:Assertion></samlp:Response>"
    );
    let xml = xml.replace(from, to).replace("{now}", &time(0));
    [60, 61, 70].iter().fold(xml, |xml, seconds| xml.replace(&format!("{{in {seconds} s}}"), &time(*seconds)))
}

fn posted(url: &str, xml: &str, relay_state: &str) -> Answer {
    let page = format!(
        r#"<form method="post" action="{url}"><input name="SAMLResponse" value="{}">
           <input name="RelayState" value="{relay_state}"></form>"#,
        STANDARD.encode(xml)
    );
    Answer {
        status: 200,
        headers: vec![("content-type".into(), "text/html".into())],
        body: page.into_bytes(),
    }
}

fn read(answer: &Answer) -> Read {
    let mut labels = Labels::default();
    labels.sent("_request", "id of the request".into());
    super::decode(answer, Read::new(answer), true, &mut labels)
}
