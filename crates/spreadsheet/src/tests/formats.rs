//! Workbooks, JSON and gzip.

use std::io::{Cursor, Write as _};

use flate2::{Compression, write::GzEncoder};
use serde_json::json;
use zip::{ZipWriter, write::SimpleFileOptions};

use super::{read, read_as, sample};
use crate::{MAX_BYTES, MAX_CELL, MAX_COLUMNS, MAX_ROWS, Sheet, SheetFormat};

/// The styles 1 to 3 pad a number, make it an identifier, and show it as an amount.
const STYLES: &str = r##"<styleSheet><numFmts>
    <numFmt numFmtId="164" formatCode="00000"/>
    <numFmt numFmtId="165" formatCode="&quot;u&quot;00\-00"/>
    <numFmt numFmtId="166" formatCode="#,##0.00"/>
    </numFmts><cellXfs><xf numFmtId="0"/><xf numFmtId="164"/><xf numFmtId="165"/><xf numFmtId="166"/></cellXfs></styleSheet>"##;

/// Builds a workbook whose sheets have these rows.
fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    const RELATIONSHIPS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let each =
        |write: &dyn Fn(&str) -> String| sheets.iter().map(|(name, _)| write(name)).collect::<String>();
    let listed = each(&|name| format!(r#"<sheet name="{name}" r:id="{name}"/>"#));
    let linked = each(&|name| {
        format!(
            r#"<Relationship Id="{name}" Type="{RELATIONSHIPS}/worksheet" Target="worksheets/{name}.xml"/>"#
        )
    });
    let root =
        format!(r#"<Relationship Id="r" Type="{RELATIONSHIPS}/officeDocument" Target="xl/workbook.xml"/>"#);
    let mut parts = vec![
        ("_rels/.rels".to_owned(), format!("<Relationships>{root}</Relationships>")),
        (
            "xl/workbook.xml".to_owned(),
            format!(r#"<workbook xmlns:r="{RELATIONSHIPS}"><sheets>{listed}</sheets></workbook>"#),
        ),
        ("xl/_rels/workbook.xml.rels".to_owned(), format!("<Relationships>{linked}</Relationships>")),
        ("xl/styles.xml".to_owned(), STYLES.to_owned()),
    ];
    parts.extend(sheets.iter().map(|(name, rows)| {
        (format!("xl/worksheets/{name}.xml"), format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"))
    }));
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in parts {
        archive.start_file(name, SimpleFileOptions::default().compression_level(Some(1))).unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

fn text(cell: &str, text: &str) -> String {
    format!(r#"<row><c r="{cell}" t="inlineStr"><is><t>{text}</t></is></c></row>"#)
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn refusal(file: impl AsRef<[u8]>) -> String {
    read(file).expect_err("the file is refused").to_string()
}

#[test]
fn workbook_keeps_row_numbers_and_fails_damaged_cells() {
    let rows = [
        text("B2", "username") + &text("C2", "phone") + &text("D2", "blocked"),
        text("B4", "ann") + r#"<row><c r="C4"><v>4930123456</v></c><c r="D4" t="b"><v>1</v></c></row>"#,
        text("B5", "bob") + r#"<row><c r="C5"><v>49301234567890123</v></c></row>"#,
        text("B6", "cat") + r#"<row><c r="D6" t="e"><v>#N/A</v></c></row>"#,
    ];
    let file =
        workbook(&[("Staff", &rows.concat()), ("Guests", &(text("A1", "username") + &text("A2", "=dan")))]);

    let rows = read(&file).unwrap();

    let ann = json!({"username": "ann", "attributes": {"phone": ["4930123456"]}, "enabled": false});
    assert_eq!(rows[0], json!({"line": 4, "user": ann}));
    assert_eq!([&rows[1]["problems"][0]["field"], &rows[2]["problems"][0]["field"]], ["phone", "disabled"]);
    assert!(Sheet::read(&file, &SheetFormat::default()).unwrap().notes[0].contains("\"Guests\""));
    let named =
        |name: &str| read_as(&file, &SheetFormat { sheet: Some(name.into()), ..SheetFormat::default() });
    assert_eq!(named("guests").unwrap()[0]["user"]["username"], "=dan");
    assert!(named("other").unwrap_err().to_string().contains("has no sheet"));
}

#[test]
fn workbook_gives_an_identifier_as_it_is_shown() {
    for (style, number, expected) in
        [(1, 123, "00123"), (2, 123, "u01-23"), (2, 12_345, "u123-45"), (3, 123, "123")]
    {
        let cell = format!(r#"<row><c r="A2" s="{style}"><v>{number}</v></c></row>"#);

        let rows = read(workbook(&[("Staff", &(text("A1", "username") + &cell))])).unwrap();

        assert_eq!(rows[0]["user"]["username"], expected);
    }
}

#[test]
fn formula_without_a_result_fails_its_row() {
    let rows = [
        text("A1", "username") + &text("B1", "enabled"),
        text("A2", "ann") + r#"<row><c r="B2"><f>1=2</f><v></v></c></row>"#,
        text("A3", "bob") + r#"<row><c r="B3" t="str"><f>""</f><v></v></c></row>"#,
    ];

    let rows = read(workbook(&[("Staff", &rows.concat())])).unwrap();

    assert!(rows[0]["problems"][0]["message"].as_str().unwrap().contains("without a result"));
    assert_eq!(rows[1], json!({"line": 3, "user": {"username": "bob"}}));
}

#[test]
fn compressed_file_has_the_limits_of_csv() {
    let padding = " ".repeat(4 * MAX_BYTES);
    let long = text("A1", "username") + &text("A2", &"a".repeat(MAX_CELL + 1));
    let wide: String = (1..3_000).map(|row| text(&format!("XFD{row}"), "a")).collect();
    for (file, cause) in [
        (workbook(&[("a", &padding)]), "more than 128 MiB when it is unpacked"),
        (workbook(&[("a", &wide)]), "more than 32 MiB when it is unpacked"),
        (workbook(&[("a", &long)]), "a cell may have"),
        (workbook(&[("a", &(text("A2", "a") + &text("A1", "username")))]), "damaged workbook"),
        (gzip(&padding.as_bytes()[..=MAX_BYTES]), "more than 32 MiB when it is unpacked"),
        (gzip(b"username\nann")[..20].to_vec(), "damaged or incomplete"),
    ] {
        let message = refusal(file);
        assert!(message.contains(cause), "{cause}: {message}");
    }
}

#[test]
fn json_gives_the_same_users_in_every_wrapping_and_encoding() {
    let ann = json!({"username": "ann", "lastName": "Müller", "groups": ["Sales, north"], "attributes": {"desks": ["1", "2"]}});
    let bob = json!({"username": "bob", "enabled": false, "lastName": null});
    let expected = json!([
        {"line": 1, "user": {"username": "ann", "lastName": "Müller", "attributes": {"desks": ["1", "2"]}, "groups": ["/Sales, north"]}},
        {"line": 2, "user": {"username": "bob", "enabled": false}},
    ]);
    for text in [
        format!("{:#}", json!([ann, bob])).replace('\n', "\r\n"),
        format!("{ann}\r\n\r\n{bob}"),
        format!("// Staff\n[\n  # Sales\n{ann},\n  /* has left */\n{bob}]"),
        json!({"users": [ann, bob], "total": 2}).to_string(),
        format!("{}\n{}", json!({"value": [ann], "@odata.nextLink": "x"}), json!({"value": [bob]})),
    ] {
        let marked = format!("\u{feff}{text}");
        let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let ansi = encoding_rs::WINDOWS_1252.encode(&text).0.into_owned();
        for file in [gzip(text.as_bytes()), marked.into_bytes(), utf16, ansi] {
            assert_eq!(json!(read(file).expect(&text)), expected, "{text}");
        }
    }
    for page in [
        json!({"users": [ann], "nextPageToken": "x"}),
        json!({"result": [ann], "details": {"totalResult": "2"}}),
        json!({"results": [ann], "pagination": {"count": 2}}),
    ] {
        let sheet = Sheet::read(page.to_string().as_bytes(), &SheetFormat::default()).unwrap();
        assert!(sheet.notes[0].contains("further page"), "{page}");
    }
}

#[test]
fn json_has_the_limits_of_csv_and_quotes_no_value() {
    let user = "{\"username\":\"a\"}\n";
    assert_eq!(read(user.repeat(MAX_ROWS)).unwrap().len(), MAX_ROWS);
    let wide: String = (0..=MAX_COLUMNS)
        .map(|number| json!({"username": "a", format!("f{number}"): 1}).to_string())
        .collect();
    for (file, cause) in [
        (user.repeat(MAX_ROWS + 1), "more than 100000 users"),
        (wide, "different fields"),
        (json!({"username": "a".repeat(MAX_CELL + 1)}).to_string(), "Row 1, column A: a cell may have"),
        (format!("{user}{{\"password\": canary}}"), "is not valid at line 2"),
        (format!("[{user}"), "ends early"),
        ("[[1]]".to_owned(), "not a list of users"),
        ("[".repeat(100_000) + &"]".repeat(100_000), "not a list of users"),
        (format!("{{\"a\":{}1{}}}", "[".repeat(200), "]".repeat(200)), "nested too deeply"),
        ("{\"users\": []}".to_owned(), "has no users"),
    ] {
        let message = refusal(file);
        assert!(message.contains(cause) && !message.contains("canary"), "{cause}: {message}");
    }
}

#[test]
fn damaged_file_of_any_format_is_read_or_refused_without_a_panic() {
    let mut state = 0x2545_f491_4f6c_dd1d_u64;
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % bound
    };
    let mut outcomes = [0, 0];
    for name in [
        "ad-csvde.csv",
        "firebase-v8.csv",
        "cognito-import.csv",
        "django-dumpdata.json",
        "okta-api.json",
        "google.xlsx",
    ] {
        for _ in 0..150 {
            let mut file = sample(name);
            let at = below(file.len());
            match below(3) {
                0 => file.truncate(at),
                1 => drop(file.remove(at)),
                _ => file[at] = b"\",\\\n{['=\xc3"[below(9)],
            }
            outcomes[usize::from(read(file).is_ok())] += 1;
        }
    }
    assert!(outcomes.iter().all(|count| *count > 100), "{outcomes:?}");
}
