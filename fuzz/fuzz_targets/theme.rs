//! Fuzzes what `keyraft theme convert` reads: `FreeMarker` templates, their HTML, and stylesheets.

#![no_main]

#[path = "../../crates/web/src/theme/convert"]
mod convert {
    mod brand;
    mod cascade;
    mod color;
    mod freemarker;
    mod page;
    mod selector;
    mod sheet;
    mod stock;
    mod value;

    use std::collections::HashMap;

    use self::{brand::Brand, cascade::Cascade, color::Rgba, page::Page, sheet::Sheets, value::Value};
    use crate::theme::folder::Files;

    /// Reads a login page with its `style` elements.
    pub(crate) fn check(template: &[u8]) {
        let files = Files::from([("login.ftl".to_owned(), template.to_vec().into())]);
        let form = freemarker::read(&files, "login.ftl").expect("the file exists");
        let layout = freemarker::read(&files, freemarker::layout_of(&form));
        let layout = layout.as_deref().unwrap_or(stock::Stock::named(None).layout);
        let page = Page::parse(&freemarker::outline(layout, &form, &HashMap::new(), stock::DISPLAY_NAME));

        let mut sheets = Sheets::default();
        for style in page.elements.iter().filter(|element| element.tag == "style") {
            sheets.add(&files, &style.text, "css/login.css");
        }
        let _ = Brand::find(&Cascade::new(&page, &sheets));

        for declaration in sheets.rules.iter().flat_map(|rule| &rule.declarations) {
            for color in declaration.value.iter().filter_map(Rgba::parse) {
                let _ = color.opaque();
            }
            let written = format!("a:{};b:0", value::to_css(&declaration.value));
            let read = sheet::declarations(&value::parse(&written, ""));
            assert!(
                matches!(&read[..], [_, last] if last.value == [Value::Number(0.0, String::new())]),
                "{written}"
            );
        }
    }
}

#[path = "../../crates/web/src/messages"]
mod messages {
    pub(crate) mod properties;
}

libfuzzer_sys::fuzz_target!(|data: &[u8]| convert::check(data));

// These modules stand in for those that the parsers import.

mod theme {
    pub(crate) mod folder {
        pub(crate) type Files = std::collections::BTreeMap<String, bytes::Bytes>;
    }
}

mod markup {
    pub(crate) fn to_text(html: &str) -> String {
        html.to_owned()
    }
}

mod extract {
    pub(crate) fn segment(text: &str) -> String {
        text.to_owned()
    }
}
