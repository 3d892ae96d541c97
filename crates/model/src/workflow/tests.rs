use super::*;
use crate::Component;

type Pairs<'a> = &'a [(&'a str, &'a str)];

fn components(config: Pairs<'_>, steps: &[(&str, Pairs<'_>)]) -> Vec<Component> {
    let component = |id: String, kind: &str, uses: &str, config: Pairs<'_>| Component {
        id: id.into(),
        provider_type: kind.to_owned(),
        provider_id: uses.to_owned(),
        parent_id: "w".to_owned(),
        config: config.iter().map(|&(key, value)| (key.to_owned(), vec![value.to_owned()])).collect(),
        ..Component::default()
    };
    let mut all =
        vec![component("w".to_owned(), WORKFLOW_PROVIDER, "default", &[config, &[("name", "n")]].concat())];
    for (uses, config) in steps {
        all.push(component(all.len().to_string(), STEP_PROVIDER, uses, config));
    }
    all
}

fn parse(config: Pairs<'_>, steps: &[(&str, Pairs<'_>)]) -> Result<Workflow, String> {
    let all = components(config, steps);
    Workflow::parse(&all[0], &all)
}

fn disabling(config: Pairs<'_>) -> Workflow {
    parse(config, &[("disable-user", &[])]).unwrap()
}

fn value(text: &str) -> Result<bool, String> {
    Ok(Expression::<bool>::parse(text, |name| name.parse().ok())?.evaluate(&|call| call.kind))
}

#[test]
fn duration_is_read_in_keycloaks_formats() {
    for (text, millis) in [
        ("90", 90_000),
        ("+5MS", 5),
        ("1h30m", 5_400_000),
        ("1.5s", 1_500),
        ("2D", 172_800_000),
        ("P1DT1M", 86_460_000),
        ("pt0,0019s", 1),
    ] {
        assert_eq!(parse_duration(text), Some(DurationMs(millis)), "{text}");
    }
    for text in
        ["", "s", "P", "PT", "1d2h", "1.5h", "1m1h", "P1M", "1w", " 1", "-1", "-P1D", "-0.5s", "36501d"]
    {
        assert_eq!(parse_duration(text), None, "{text}");
    }
}

#[test]
fn operators_bind_in_the_order_not_and_or() {
    for (text, expected) in [
        ("true or true and false", true),
        ("(true OR true) And false", false),
        ("not false and false", false),
        ("not(false and false)", true),
        ("not not TRUE", true),
        ("false (a \\) or true)", false),
    ] {
        assert_eq!(value(text), Ok(expected), "{text}");
    }
}

#[test]
fn unknown_call_takes_the_value_that_favours_the_expression() {
    for (text, expected) in [
        ("maybe and not maybe", true),
        ("maybe and false", false),
        ("not (maybe or false)", true),
        ("not (not maybe or false)", true),
        ("not (maybe or true)", false),
    ] {
        let expression = Expression::parse(text, |name| Some(name.parse::<bool>().ok())).unwrap();
        assert_eq!(expression.may_hold(&|value| *value), expected, "{text}");
    }
}

#[test]
fn step_precedes_a_removal_unless_that_only_undoes_it() {
    let cases: [((_, Pairs<'_>), _); 4] = [
        (("revoke-role", &[("role", "a")]), false),
        (("revoke-role", &[("role", "b")]), true),
        (("disable-user", &[]), true),
        (("notify-user", &[]), false),
    ];
    for (later, expected) in cases {
        let workflow = parse(&[], &[("grant-role", &[("role", "a")]), later]).unwrap();
        assert_eq!(workflow.precedes_removal(&workflow.steps[0]), expected, "{later:?}");
    }
}

#[test]
fn malformed_expression_is_refused_with_its_position() {
    let nested = |depth| format!("{}true{}", "(".repeat(depth), ")".repeat(depth));
    assert_eq!(value(&nested(10)), Ok(true));
    for (text, expected) in [
        ("true and", "1:8 - mismatched input '<EOF>'"),
        ("true\n x", "2:1 - extraneous input 'x' expecting <EOF>"),
        ("true(a\\)", "1:8 - missing RPAREN"),
        ("!true", "1:0 - mismatched input '!'"),
        ("No_Such", "factory with id: no-such"),
        (nested(11).as_str(), "depth of 10"),
        ("not ".repeat(513).as_str(), "length of 2048"),
    ] {
        let error = value(text).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn any_text_is_parsed_without_a_panic_and_survives_escaping() {
    let pieces = [
        "(",
        ")",
        "\\",
        "'",
        "\"",
        " ",
        "not",
        "or",
        "true",
        "é",
        "9223372036854775807",
        "-",
        "p",
        "t",
        "h",
        "s",
        ".",
    ];
    let mut seed = 7_usize;
    let mut piece = || {
        seed = seed.wrapping_mul(1_103_515_245).wrapping_add(12_345);
        pieces[(seed >> 16) % pieces.len()]
    };
    for length in (1..9).cycle().take(20_000) {
        let text: String = (0..length).map(|_| piece()).collect();
        let _ = (value(&text), parse_duration(&text));
        for written in [escape(&text), parameter::enclose(&text, '\''), parameter::enclose(&text, '"')] {
            let parsed =
                Expression::parse(&format!("has-role({written})"), ConditionKind::from_name).unwrap();
            assert_eq!(parsed.calls()[0].parameter.as_ref(), Some(&text), "{written}");
        }
    }
}

#[test]
fn invalid_definition_is_refused() {
    let user: (_, Pairs<'_>) = ("disable-user", &[]);
    let client: (_, Pairs<'_>) = ("delete-client", &[]);
    for (result, expected) in [
        (parse(&[], &[]), "single type"),
        (parse(&[], &[user, client]), "not compatible with each other"),
        (parse(&[], &[user; 51]), "at most 50 steps"),
        (parse(&[("conditions", "has-role(a)")], &[client]), "workflow type (CLIENTS)"),
        (parse(&[], &[("disable-user", &[("after", "-1d")])]), "cannot be negative"),
        (parse(&[], &[("restart", &[]), user]), "must be the last"),
        (parse(&[], &[user, ("restart", &[])]), "No scheduled step"),
        (parse(&[], &[user, ("restart", &[("position", "2")])]), "invalid position: 2"),
        (parse(&[("schedule.after", "0")], &[user]), "at least one second"),
    ] {
        let error = result.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn sign_in_starts_restarts_or_cancels_by_the_concurrency_settings() {
    let start = Some(Reaction::Start);
    let cancel = Some(Reaction::Cancel);
    let on = ("on", "user-authenticated(app)");
    let restarts = ("restart-in-progress", "true");
    let cancels = ("cancel-in-progress", "user-authenticated");
    // Without a run, with one, and with one whose user fails the condition.
    for (config, expected) in [
        (vec![on], [start, None, None]),
        (vec![on, restarts], [start, start, None]),
        (vec![on, restarts, cancels], [start, start, cancel]),
        (vec![cancels], [None, cancel, cancel]),
        (vec![("on", "not user-created")], [start, None, None]),
        (vec![("on", "user-created"), restarts], [None; 3]),
        (vec![on, cancels, ("enabled", "false")], [None; 3]),
    ] {
        let workflow = disabling(&config);
        let sign_in = Trigger::Event(EventKind::UserAuthenticated, &|client| client == "app");
        let cases = [(false, true), (true, true), (true, false)];
        assert_eq!(cases.map(|(runs, meets)| workflow.react(sign_in, runs, meets)), expected, "{config:?}");
        assert_eq!(workflow.react_to_any_sign_in(), expected[1], "{config:?}");
        assert_eq!(workflow.listens_to(EventKind::UserAuthenticated), expected != [None; 3], "{config:?}");
    }
}

#[test]
fn renaming_keeps_the_outline_whose_format_is_fixed() {
    let mut all =
        components(&[("conditions", "has-role(a) or is-member-of(a)")], &[("grant-role", &[("role", "a")])]);
    for component in &mut all {
        rewrite_names(component, &mut |kind, _| (kind == NameKind::Role).then(|| "b (c)".to_owned()));
    }
    let workflow = Workflow::parse(&all[0], &all).unwrap();

    assert_eq!(workflow.names.iter().map(|(_, name)| name).collect::<Vec<_>>(), ["a", "b (c)", "b (c)"]);
    assert_eq!(
        workflow.outline,
        concat!(
            r#"[["w","default",{"conditions":["has-role(?) or is-member-of(?)"],"name":["n"]}],"#,
            r#"["1","grant-role",{"role":["?"]}]]"#
        )
    );
}

#[test]
fn quotes_are_dropped_only_if_they_enclose_the_whole_parameter() {
    for (written, expected) in [
        ("'gold'", "gold"),
        (r#" "Sales EU" "#, "Sales EU"),
        (r#""O'Brien""#, "O'Brien"),
        (r"'O\'Brien (EU\)'", "O'Brien (EU)"),
        (r"'urn\:x:a'", r"urn\:x:a"),
        (r#""'gold'""#, "'gold'"),
        ("O'Brien", "O'Brien"),
        ("'s-Hertogenbosch", "'s-Hertogenbosch"),
        ("'a', 'b'", "'a', 'b'"),
        (r#"'a""#, r#"'a""#),
        ("''", "''"),
    ] {
        let parsed = Expression::parse(&format!("has-role({written})"), ConditionKind::from_name).unwrap();
        assert_eq!(parsed.calls()[0].parameter.as_deref(), Some(expected), "{written}");
    }
}

#[test]
fn renaming_keeps_the_quotes_and_the_outline() {
    let condition = r#"has-role('a') or has-role(a) or is-member-of( "/a" ) or has-user-attribute('plan')"#;
    let mut all = components(&[("conditions", condition)], &[("disable-user", &[])]);
    let before = Workflow::parse(&all[0], &all).unwrap();

    rewrite_names(&mut all[0], &mut |kind, _| (kind == NameKind::Role).then(|| "'b'".to_owned()));

    let expected =
        r#"has-role('\'b\'') or has-role("'b'") or is-member-of( "/a" ) or has-user-attribute('plan')"#;
    assert_eq!(all[0].config("conditions"), Some(expected));
    let after = Workflow::parse(&all[0], &all).unwrap();
    assert_eq!(after.names.iter().map(|(_, name)| name).collect::<Vec<_>>(), ["/a", "'b'", "'b'"]);
    assert_eq!(after.outline, before.outline);
    // An approval of release 0.3.0, which did not run this workflow, has the quotes in its digest.
    assert!(
        after.outline.contains("has-role(?) or has-role(?) or is-member-of(?) or has-user-attribute(plan)")
    );
}
