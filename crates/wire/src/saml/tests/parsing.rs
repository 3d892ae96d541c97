//! Limits, encodings and serialization.

use super::*;
use crate::saml::xml::{MD, NONE, Namespace, XML, XS, XSI, can_hold};

fn numbered(count: usize, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect()
}

#[test]
fn each_limit_admits_its_maximum_and_no_more() {
    type Make = fn(usize) -> String;
    let cases: [(usize, &str, Make); 10] = [
        (1024 * 1024, "1 MiB", |n| format!("<a>{}</a>", "x".repeat(n - 7))),
        (64, "nested", |n| "<a>".repeat(n) + &"</a>".repeat(n)),
        (100_000, "nodes", |n| format!("<a b=''>{}</a>", "<?c?>".repeat(n - 2))),
        (64, "attributes", |n| format!("<a{}/>", numbered(n, |i| format!(" a{i}='>'")))),
        (128, "in scope", |n| format!("<a{}/>", numbered(n, |i| format!(" xmlns:p{i}='u'")))),
        (128, "in scope", |n| {
            format!("<a{}><b xmlns='u'/></a>", numbered(n - 1, |i| format!(" xmlns:p{i}='u'")))
        }),
        (1024, "different namespace", |n| {
            format!("<a>{}</a>", numbered(n, |i| format!("<b xmlns='u{i}'/>")))
        }),
        (128, "XML name", |n| format!("<{}/>", "a".repeat(n))),
        (512, "namespace name", |n| format!("<a xmlns='{}'/>", "u".repeat(n))),
        (512, "namespace name", |n| format!("<a xmlns='{}{}'/>", "&#x85;".repeat(85), "u".repeat(n - 510))),
    ];
    for (maximum, reason, make) in cases {
        assert!(SamlDocument::parse(make(maximum).as_bytes()).is_ok(), "{reason}");
        assert_refused(SamlDocument::parse(make(maximum + 1).as_bytes()), reason);
    }
    assert!(SamlDocument::parse_metadata(cases[0].2(1024 * 1024 + 1).as_bytes()).is_ok());
    assert_refused(SamlDocument::parse_metadata(&vec![b' '; 32 * 1024 * 1024 + 1]), "32 MiB");
}

#[test]
fn namespace_name_is_admitted_only_if_its_escaped_copy_is() {
    for (character, escaped) in [("\"", 6), (">", 4), ("\u{85}", 6), ("\u{2028}", 8), ("&#9;", 5), ("é", 2)]
    {
        let name = character.repeat(512 / escaped) + &"u".repeat(512 % escaped);
        let longest = SamlDocument::parse(format!("<a xmlns='{name}'/>").as_bytes()).unwrap();
        let copy = longest.accept_unsigned().element().to_xml();
        assert!(SamlDocument::parse(copy.as_bytes()).is_ok(), "{character}");
        assert_refused(SamlDocument::parse(format!("<a xmlns='{name}u'/>").as_bytes()), "namespace name");
    }
}

#[test]
fn markup_in_comments_sections_and_values_does_not_hide_depth() {
    for level in
        ["<a>", "<a b='/>'>", "<a><!--</a>-->", "<a><!--></a>-->", "<a><![CDATA[</a>]]>", "<a><?b </a>?>"]
    {
        assert!(SamlDocument::parse((level.repeat(64) + &"</a>".repeat(64)).as_bytes()).is_ok(), "{level}");
        assert_refused(SamlDocument::parse(level.repeat(50_000).as_bytes()), "nested");
    }
}

#[test]
fn canonicalization_cannot_multiply_a_namespace_without_limit() {
    let xml = sign(assertion("a", "alice")).to_xml();
    let repeated = format!("<saml:Subject xmlns:p='{}'>{}", "u".repeat(512), "<p:a/>".repeat(9_000));

    assert_refused(parse(&edit(&xml, "<saml:Subject>", &repeated)).verify(&[certificate()]), "4 MiB");
    let multiplied = format!("<a xmlns='{}'>{}</a>", "u".repeat(512), "<b/>".repeat(20_000));
    assert_refused(SamlDocument::parse_metadata(multiplied.as_bytes()), "used namespace names");
}

#[test]
fn dtds_and_malformed_documents_are_refused() {
    assert_refused(SamlDocument::parse(b"<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>"), "DTD");
    for xml in [
        "",
        "text",
        "<a>",
        "<a",
        "<a b>",
        "<a b='",
        "<a/><b/>",
        "<a/>text",
        "</a>",
        "<a>&b;</a>",
        "<a>&#0;</a>",
        "<p:a/>",
        "<a p:b=''/>",
        "<a xmlns:p=''/>",
        "<a xmlns:xmlns='u'/>",
        "<:a/>",
        "<a></:a>",
        "<a:b:c xmlns:a='u'/>",
        "<a b=é/>",
        "<a xmlns='u' xmlns='v'/>",
        "<a xmlns:p='u' xmlns:q='u' p:b='' q:b=''/>",
        "<a><!DOCTYPE b></a>",
        "<a>\u{1}</a>",
    ] {
        assert!(matches!(SamlDocument::parse(xml.as_bytes()), Err(Error::Malformed(_))), "{xml}");
    }
}

#[test]
fn encoding_follows_the_byte_order_mark_or_else_the_declaration() {
    let text = |document: Result<SamlDocument, Error>| document.unwrap().accept_unsigned().element().text();
    let declared =
        |encoding: &str, text: &str| format!("<?xml version='1.0' encoding='{encoding}'?><a>{text}</a>");
    let wide = format!("\u{feff}{}", declared("utf-16", "é😀"));

    assert_eq!(text(SamlDocument::parse(format!("\u{feff}{}", declared("UTF-8", "é")).as_bytes())), "é");
    assert_eq!(text(SamlDocument::parse(declared("ISO-8859-1", "e").as_bytes())), "e");
    assert_eq!(text(SamlDocument::parse_metadata(wide.as_bytes())), "é😀");
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = wide.encode_utf16().flat_map(unit).collect();
        assert_eq!(text(SamlDocument::parse_metadata(&bytes)), "é😀");
        assert_eq!(text(SamlDocument::parse(&bytes)), "é😀");
        assert_refused(SamlDocument::parse_metadata(&bytes[2..]), "UTF-8");
    }
    let encoded = |encoding: &str, content: &[u8]| {
        [format!("<?xml version='1.0' encoding='{encoding}'?><a>").as_bytes(), content, b"</a>"].concat()
    };
    for (encoding, content, expected) in [
        ("ISO-8859-1", b"\xe9\x80", "é\u{80}"),
        ("latin1", b"\xeb\xa4", "ë¤"),
        ("windows-1252", b"\xe9\x80", "é€"),
        ("ISO-8859-15", b"\xe9\xa4", "é€"),
        ("ISO-8859-2", b"\xa3\xf3", "Łó"),
        ("Shift_JIS", b"\x93\x63", "田"),
    ] {
        assert_eq!(text(SamlDocument::parse(&encoded(encoding, content))), expected);
        assert_eq!(text(SamlDocument::parse_metadata(&encoded(encoding, content))), expected);
        assert_eq!(text(SamlDocument::parse_metadata(declared(encoding, expected).as_bytes())), expected);
    }
    assert_eq!(text(SamlDocument::parse(declared("ISO-8859-1", "é").as_bytes())), "Ã©");
    assert_eq!(text(SamlDocument::parse(format!("\u{feff}{}", declared("ISO-8859-1", "é")).as_bytes())), "é");
    assert_refused(SamlDocument::parse(&encoded("US-ASCII", b"\xe9")), "US-ASCII");
    assert_refused(SamlDocument::parse(&encoded("Shift_JIS", b"\x93")), "Shift_JIS");
    assert_refused(SamlDocument::parse(&encoded("latin1", &vec![0xe9; 600_000])), "1 MiB");
    for bytes in [declared("ISO-2022-JP", "e").as_bytes(), declared("UTF-7", "e").as_bytes(), b"<a>\xe9</a>"]
    {
        assert_refused(SamlDocument::parse(bytes), "UTF-8");
    }
}

#[test]
fn serialization_declares_namespaces_and_escapes_line_ends() {
    let value = Element::new(SAML, "v").declaring(XS).with_qualified(XSI, "type", "xs:string");
    let element = Element::new(Namespace { prefix: "", uri: "urn:d" }, "a")
        .with("b", "\t\n\r\"<&")
        .with_qualified(XML, "lang", "en")
        .with_child(Element::new(NONE, "c").with_text("\r\n\0\u{2028}]]>"))
        .with_child(value.with_child(Element::new(SAML, "w")));

    assert_eq!(
        element.to_xml(),
        format!(
            "<a xmlns=\"urn:d\" b=\"&#x9;&#xA;&#xD;&quot;&lt;&amp;\" xml:lang=\"en\">\
             <c xmlns=\"\">&#xD;\n\u{fffd}&#x2028;]]&gt;</c>\
             <saml:v xmlns:xs=\"{}\" xmlns:saml=\"{}\" xmlns:xsi=\"{}\" xsi:type=\"xs:string\"><saml:w/></saml:v></a>",
            XS.uri, SAML.uri, XSI.uri
        )
    );
    assert!(can_hold("\t😀") && !can_hold("\0") && !can_hold("\u{ffff}"));
}

#[test]
fn indentation_leaves_text_alone() {
    let document = parse("<a> <b> x </b><c>y<d/></c><!--e--></a>");

    assert_eq!(document.to_indented_xml(), "<a>\n  <b> x </b>\n  <c>y<d/></c>\n  <!--e-->\n</a>");
}

#[test]
fn a_repeated_child_is_an_error_and_no_issuer() {
    let issuer = || Element::new(SAML, "Issuer").with_text(" idp ");
    let once = Element::new(MD, "a").with_child(issuer());
    let twice = once.clone().with_child(issuer());

    assert_eq!(parse(&once.to_xml()).claimed_issuer().as_deref(), Some("idp"));
    assert_eq!(parse(&twice.to_xml()).claimed_issuer(), None);
    assert_refused(twice.optional(SAML, "Issuer"), "more than one Issuer");
}
