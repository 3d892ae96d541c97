//! Compares canonicalization with a second implementation, on generated documents.

use bergshamra_c14n::C14nMode;
use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

use super::*;
use crate::saml::xml::{
    Scope,
    canonical::{Form, Method},
    limits,
};

const PREFIXES: [&str; 5] = ["", "a", "b", "B", "é"];
const URIS: [&str; 4] = ["urn:z", "urn:a", "http://example.com/a", "urn:a:b"];
const NAMES: [&str; 8] = ["a", "b", "Z", "ab", "a-b", "é", "\u{ff21}", "\u{10000}"];
const CHARACTERS: [&str; 20] = [
    "x",
    " ",
    "\t",
    "\n",
    "\r",
    "\r\n",
    "&#9;",
    "&#10;",
    "&#xD;",
    "&amp;",
    "&lt;",
    "&gt;",
    "&quot;",
    "&apos;",
    ">",
    "é",
    "&#x1F600;",
    "\u{85}",
    "\u{2028}",
    "/>",
];
const MARKUP: [&str; 9] = [
    "<!---->",
    "<!-- <a> &amp;\r\n-->",
    "<?p?>",
    "<?p  ?>",
    "<?p  <a> &\r ?>",
    "<![CDATA[]]>",
    "<![CDATA[<&>\r\n]]]>",
    "\"",
    "'",
];

/// Writes a well-formed document from a list of choices. A shorter list gives a simpler document.
struct Generator<'a>(std::slice::Iter<'a, u8>);

impl Generator<'_> {
    fn below(&mut self, bound: usize) -> usize {
        self.0.next().map_or(0, |choice| usize::from(*choice) % bound)
    }

    fn pick(&mut self, options: &[&'static str]) -> &'static str {
        options[self.below(options.len())]
    }

    fn characters(&mut self) -> String {
        (0..self.below(5)).map(|_| self.pick(&CHARACTERS)).collect()
    }

    fn qualified(&mut self, prefixes: &[&'static str], name: &str) -> String {
        match self.pick(prefixes) {
            "" => name.to_owned(),
            prefix => format!("{prefix}:{name}"),
        }
    }

    fn prefix_list(&mut self) -> Vec<&'static str> {
        (0..self.below(4)).map(|_| self.pick(&["#default", "a", "b", "é", "absent"])).collect()
    }

    fn element(&mut self, mut prefixes: Vec<&'static str>, depth: usize) -> String {
        let mut attributes = Vec::new();
        for prefix in PREFIXES {
            match (self.below(8), prefix) {
                (5, "") => attributes.push("xmlns=''".to_owned()),
                (6 | 7, "") => attributes.push(format!("xmlns='{}'", self.pick(&URIS))),
                (6 | 7, _) => {
                    attributes.push(format!("xmlns:{prefix}=\"{}\"", self.pick(&URIS)));
                    prefixes.push(prefix);
                }
                _ => {}
            }
        }
        let first = self.below(NAMES.len());
        for index in 0..self.below(5) {
            let name = self.qualified(&prefixes, NAMES[(first + 3 * index) % NAMES.len()]);
            let space = self.pick(&["", " ", "\n"]);
            let quote = self.pick(&["'", "\""]);
            let attribute = format!("{name}{space}={space}{quote}{}{quote}", self.characters());
            attributes.insert(self.below(attributes.len() + 1), attribute);
        }
        attributes.push(self.pick(&["", "", "", "xml:lang='en'", "xml:space='preserve' "]).to_owned());
        let local = self.pick(&NAMES);
        let name = self.qualified(&prefixes, local);
        let content: String = (0..self.below(6))
            .map(|_| match self.below(4) {
                1 => self.pick(&MARKUP).to_owned(),
                2 | 3 if depth < 5 => self.element(prefixes.clone(), depth + 1),
                _ => self.characters(),
            })
            .collect();
        let start = format!("<{name} {}", attributes.join(self.pick(&[" ", "\r\n\t"])));
        if content.is_empty() && self.below(2) == 0 {
            start + "/>"
        } else {
            format!("{start}>{content}</{name} >")
        }
    }
}

fn canonical(xml: &str, method: &Method) -> String {
    let document = parse(xml).accept_unsigned();
    method.apply(document.element(), &Scope::default(), limits::MESSAGE.canonical_bytes).unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn canonical_forms_match_bergshamra(choices in vec(any::<u8>(), 0..400)) {
        let mut generator = Generator(choices.iter());
        let prefixes = generator.prefix_list();
        let xml = generator.element(vec![""], 0);
        let exclusive = Form::exclusive(&prefixes.join(" ")).unwrap();
        for (form, keeps_comments, mode) in [
            (exclusive.clone(), false, C14nMode::Exclusive),
            (exclusive, true, C14nMode::ExclusiveWithComments),
            (Form::Inclusive, false, C14nMode::Inclusive),
            (Form::Inclusive, true, C14nMode::InclusiveWithComments),
        ] {
            let method = Method { form, keeps_comments };
            let ours = canonical(&xml, &method);
            let theirs = bergshamra_c14n::canonicalize(&xml, mode, None, &prefixes).unwrap();

            prop_assert_eq!(&ours, &String::from_utf8(theirs).unwrap(), "{:?} of {:?}", method, xml);
            if keeps_comments {
                // Neither parsing the signed bytes nor serializing changes the content.
                prop_assert_eq!(&canonical(&ours, &method), &ours);
                prop_assert_eq!(&canonical(&parse(&xml).accept_unsigned().element().to_xml(), &method), &ours);
            }
        }
    }
}
