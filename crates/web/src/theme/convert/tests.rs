use keyraft_model::branding::Color;

use super::*;

/// Converts a child of `keycloak.v2` with one stylesheet, and returns the report and the new stylesheet.
fn converted(css: &str, more: &[(&str, &str)]) -> (String, String) {
    let usual = [
        ("theme.properties", "parent=keycloak.v2\nstyles=css/styles.css css/own.css"),
        ("resources/css/own.css", css),
        ("resources/img/a b.png", ""),
        ("resources/img/sky.jpg", ""),
    ];
    let files = usual.iter().chain(more).map(|&(path, text)| (path.to_owned(), Bytes::from(text.to_owned())));
    let mut library = Library::new();
    library.entry("old".to_owned()).or_default().kinds.insert("login".to_owned(), files.collect());
    let ConvertedTheme { files, report } = of_library(&library, "old").unwrap();
    (report.to_string(), properties::text(&files["login/resources/css/keyraft.css"]).into_owned())
}

#[test]
fn button_colour_follows_the_cascade() {
    for css in [
        ":root { --pf-v5-global--primary-color--100: #639 }",
        ":root { --a: 102, 51, 153; --b: rgb(var(--a)) } #kc-login { background: var(--none, var(--b)) }",
        "#kc-login { background: rebeccapurple } .pf-v5-c-button.pf-m-primary { background: red }",
        "[type=submit] { BACKGROUND-COLOR: hsl(270deg 50% 40%) !important } #kc-login { background: red }",
        "#kc-login:not(:disabled) { background: #639 } #kc-login:hover, .other #kc-login { background: red }",
        "form > div > #kc-login { background: #639 } html body > form #kc-login { background: red }",
        "@media (min-width: 40em) { #kc-login { background: #639 } } @media print, (max-width: 600px) { #kc-login { background: red } }",
        "#kc-login { broken; background: linear-gradient(90deg, #639, red)",
        "@import 'parts/colors.css';",
    ] {
        let imported = "@import url(../own.css); #kc-login { background: #639 }";
        let (report, _) = converted(css, &[("resources/css/parts/colors.css", imported)]);
        assert!(report.contains("button colour: #663399"), "{css}: {report}");
    }
}

#[test]
fn logo_and_background_are_found_in_styles_and_templates() {
    let layout = r#"<#macro a b=(1 > 0)><html><body><#-- <img src="./img/sky.jpg" id="logo"> -->
        <div style="background: url(&quot;${url.resourcesPath}/img/sky.jpg&quot;)">
        <img alt="${msg("a")}" class="brand" src="${url.resourcesPath}/img/a b.png"><#nested "form">"#;
    let cases: [(_, &[_]); 4] = [
        (
            ":root { --keycloak-logo-url: url('../img/a b.png'); --keycloak-bg-logo-url: url(../img/sky.jpg) }",
            &[],
        ),
        (
            "#kc-header::before { content: url(../img/a%20b.png?v=1) } #keycloak-bg { background: url(../img/sky.jpg) }",
            &[],
        ),
        ("", &[("template.ftl", layout)]),
        (
            "",
            &[
                ("login.ftl", "<#import 'own.ftl' as layout><form><button>"),
                ("own.ftl", "<#include 'a/b.ftl'>"),
                ("a/b.ftl", layout),
            ],
        ),
    ];
    for (css, more) in cases {
        let (report, _) = converted(css, more);
        assert!(report.contains("logo: img/a b.png"), "{css}: {report}");
        assert!(report.contains(r#"background image: url("../img/sky.jpg")"#), "{css}: {report}");
    }
    let (report, css) =
        converted("div.kc-logo-text { background: url(data:image/svg+xml;base64,PHN2Zy8+) }", &[]);
    assert!(report.contains("logo: embedded/") && css.contains("background: #333333"), "{report}{css}");
}

#[test]
fn logo_file_that_the_page_does_not_show_is_reported_as_a_guess() {
    for (css, is_guess) in [("", true), ("#kc-header-wrapper { background: url(../img/logo.svg) }", false)] {
        let (report, _) = converted(css, &[("resources/img/logo.svg", "")]);
        assert!(report.contains("logo: img/logo.svg") && report.contains("a guess") == is_guess, "{report}");
    }
}

#[test]
fn leftover_keycloak_logo_that_the_page_does_not_show_is_not_taken() {
    let (report, _) =
        converted("", &[("template.ftl", "<body><#nested>"), ("resources/img/keycloak-logo-text.svg", "")]);
    assert!(report.contains("No logo was found"), "{report}");
}

#[test]
fn local_fonts_are_kept_and_other_hosts_are_reported() {
    let old = "@import 'https://fonts.example/far.css'; body { font: 400 1rem/1.5 Own Sans } #kc-page-title { font-family: Far }
        #keycloak-bg { background: url(https://cdn.example/sky.jpg) }
        @font-face { font-family: 'Own Sans'; src: url(../a.eot), url(../a.woff2); unicode-range: U+00-FF, U+1E00 }";
    let (report, css) = converted(old, &[("resources/a.woff2", "")]);

    for part in ["--sans: Own Sans, sans-serif;", r#"src: url("../a.woff2");"#, "U+0-FF, U+1E00-1E00;"] {
        assert!(css.contains(part), "{part}: {css}");
    }
    for part in ["font: Own Sans", "font Far has no file", "fonts.example/far.css", "cdn.example/sky.jpg"] {
        assert!(report.contains(part), "{part}: {report}");
    }
    assert!(!css.contains("example"), "{css}");
}

#[test]
fn any_colour_leaves_text_readable_in_both_schemes() {
    for color in ["#ffcc00", "#777777", "#000000", "#00d1b2", "#0000ff", "#ff0000"] {
        let (_, css) = converted(&format!("#kc-login {{ background: {color} }}"), &[]);
        for (scheme, card) in [("light)", "#ffffff"), ("dark)", "#131b1f")] {
            let rules = css.split_once(scheme).unwrap().1;
            let token = |name: &str| Color::parse(&rules.split_once(name).unwrap().1[2..9]).unwrap();
            assert!(token("--accent").contrast(Color::parse(card).unwrap()) >= 4.5, "{css}");
            assert!(token("--fill").contrast(token("--on-fill")) >= 4.5, "{css}");
        }
    }
}

#[test]
fn circular_nested_and_truncated_input_ends() {
    let circular = "#kc-login { --a: var(--a) var(--a); background: var(--a) }";
    for css in [circular.to_owned(), "@media {".repeat(10_000), ":is(".repeat(10_000)] {
        assert!(converted(&css, &[]).0.contains("No colour of buttons"));
    }
    let layout = "<body é='é' =a b= c><#if (é)>${é}<style>é{}</style></é><!-- é --><#include 'login.ftl'>";
    for (at, _) in layout.char_indices() {
        assert!(converted("", &[("login.ftl", &layout[..at])]).0.contains("No logo was found"));
    }
}

#[test]
fn combinators_nested_beyond_the_limit_are_ignored() {
    for (selector, applies) in
        [(":is(:where(body form)) #kc-login", true), (":is(:is(html body) form) #kc-login", false)]
    {
        let (report, _) = converted(&format!("{selector} {{ background: #639 }}"), &[]);
        assert_eq!(report.contains("button colour: #663399"), applies, "{selector}: {report}");
    }
}

#[test]
fn malformed_url_is_not_written_as_a_url() {
    for (css, written) in
        [("url('\n a ')')", " "), ("url/**/(//a)", "url (//a)"), ("u/**/rl(//a)", "u rl(//a)")]
    {
        assert_eq!(value::to_css(&value::parse(css, "")), written, "{css}");
    }
}

#[test]
fn texts_survive_being_written() {
    let texts = BTreeMap::from(
        [("#a b=:", " \\é\n\r\t! "), ("c", "")].map(|(key, text)| (key.to_owned(), text.to_owned())),
    );
    assert_eq!(
        properties::decode(properties::encode(&texts).as_bytes()),
        std::collections::HashMap::from_iter(texts)
    );
    let marked = BTreeMap::from([("\u{feff}a".to_owned(), "b".to_owned())]);
    assert!(properties::decode(properties::encode(&marked).as_bytes()).contains_key("\u{feff}a"));
}
