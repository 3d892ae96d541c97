//! Properties of the parsers of a provider's answers.

use proptest::{prelude::*, test_runner::RngSeed};

use super::*;
use crate::upstream::{profile::text, social::unescape_html, token::normalize};

#[test]
fn claim_path_reaches_nested_texts_and_exact_numbers() {
    let document = json!({"a": {"b": [{"c": 7}]}, "x.y": true, "big": 1e30, "blank": " "});
    let at = |path| text(document.as_object().unwrap(), path);

    assert_eq!([at("a.b[0].c"), at(r"x\.y")], [Some("7".into()), Some("true".into())]);
    for path in ["a", "a.b[1].c", "a.b[x]", "x.y", "big", "blank", "", "a."] {
        assert_eq!(at(path), None, "{path}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn claim_path_finds_any_name_whose_dots_are_escaped(name in "[a-z.:/ ]{1,12}", other in ".{0,20}") {
        let document = json!({"in": {&name: "v"}});
        let document = document.as_object().unwrap();
        let path = format!("in.{}", name.replace('.', r"\."));
        prop_assert_eq!(text(document, &path), Some("v".to_owned()));
        prop_assert!(text(document, &other).is_none_or(|found| found == "v"));
    }

    #[test]
    fn html_references_round_trip(plain in ".{0,30}", other in "[&#x;0-9a-z]{0,20}") {
        let html = plain.chars().map(|letter| format!("&#{};", u32::from(letter))).collect::<Vec<_>>().concat();
        prop_assert_eq!(unescape_html(&html), plain.clone());
        prop_assert_eq!(unescape_html(&plain.replace('&', "&amp;")), plain);
        prop_assert!(unescape_html(&other).len() <= other.len());
    }

    #[test]
    fn token_response_succeeds_only_with_a_success_status_and_no_error(
        status in prop::sample::select(vec![200_u16, 201, 302, 400, 401, 404]),
        body in r#"(\{|\}|"error"|error|access_token|=|&|:|"x"|%FF|.){0,8}"#,
    ) {
        let response = http::Response::builder().status(status).body(body.into_bytes()).unwrap();
        if let Ok(normal) = normalize(&response) {
            let members = jose::parse_object(normal.body()).unwrap();
            let has_error = members.get("error").is_some_and(|error| !error.is_null());
            prop_assert_eq!(normal.status() == 200, status < 300 && !has_error);
        }
    }

    #[test]
    fn changed_id_token_is_refused(at in any::<prop::sample::Index>(), letter in "[A-Za-z0-9_.-]") {
        let good = sign(&KEY, &id_claims(&json!({})));
        let mut changed = good.clone();
        let at = at.index(good.len());
        changed.replace_range(at..=at, &letter);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let result = runtime.block_on(Mock::oidc(&json!({})).issues(&changed).redeem());
        prop_assert_eq!(result.is_ok(), changed == good);
    }
}
