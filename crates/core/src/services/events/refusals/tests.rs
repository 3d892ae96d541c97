use super::*;

const NOW: UnixMs = UnixMs(1_800_000_000_000);

fn refusal(realm: &str, kind: &str, id: &str) -> Event {
    Event {
        kind: keyraft_model::RecordedEventType::from_name(kind),
        realm_id: realm.into(),
        error: Some("invalid_request".to_owned()),
        error_id: Some(id.to_owned()),
        ..Event::default()
    }
}

fn by_id(id: &str) -> Query {
    Query { realm: None, now: NOW, client_id: None, terms: vec![RefusalSearchTerm::ErrorId(id.to_owned())] }
}

fn held(memory: &Memory) -> usize {
    memory.state().queues.values().map(VecDeque::len).sum()
}

#[test]
fn floods_stay_within_the_limits_and_evict_no_quiet_realm() {
    let memory = Memory::default();
    memory.record(&refusal("quiet", "LOGIN_ERROR", "kept"), NOW);
    for realm in 1..=12 {
        for number in 0..MAX_OF_QUEUE + 5 {
            memory.record(&refusal(&realm.to_string(), "LOGIN_ERROR", &number.to_string()), NOW);
        }
        assert_eq!(held(&memory), (1 + realm * MAX_OF_QUEUE).min(MAX_TOTAL));
    }

    assert_eq!(memory.find(&by_id("kept")).len(), 1);
    assert_eq!(memory.find(&by_id("0")), []);
    assert_eq!(memory.find(&Query { terms: Vec::new(), ..by_id("") }).len(), MAX_FOUND);
    assert_eq!(memory.find(&Query { realm: Some("1".into()), ..by_id("kept") }), []);
}

#[test]
fn refused_tokens_and_unknown_pages_evict_no_sign_in() {
    let memory = Memory::default();
    memory.record(&refusal("shop", "LOGIN_ERROR", "kept"), NOW);
    for number in 0..=MAX_OF_QUEUE {
        let page = refusal("shop", ERROR_PAGE, &number.to_string());
        memory.record(&Event { error: Some("pageNotFound".to_owned()), ..page }, NOW);
        memory.record(&refusal("shop", "REFRESH_TOKEN_ERROR", "other"), NOW);
    }

    assert_eq!(memory.find(&by_id("kept")).len(), 1);
}

#[test]
fn old_refusals_are_hidden_and_then_deleted() {
    let memory = Memory::default();
    let later = NOW.plus(MAX_AGE);
    memory.record(&refusal("shop", "LOGIN_ERROR", "old"), NOW);
    memory.record(&refusal("wiki", "LOGIN_ERROR", "new"), NOW.plus(DurationMs(1)));

    assert_eq!(memory.find(&Query { now: later, ..by_id("old") }), []);
    memory.expire(later);
    assert_eq!(held(&memory), 1);
    assert_eq!(memory.state().total, 1);
}

#[test]
fn error_page_is_recorded_only_if_its_request_has_no_event() {
    let memory = Memory::default();
    for (kind, id) in [("LOGIN_ERROR", "both"), (ERROR_PAGE, "page"), (ERROR_PAGE, "both")] {
        memory.record(&refusal("shop", kind, id), NOW);
    }

    let kinds =
        |id| memory.find(&by_id(id)).into_iter().map(|found| found.kind.to_string()).collect::<Vec<_>>();
    assert_eq!(kinds("both"), ["LOGIN_ERROR"]);
    assert_eq!(kinds("page"), [ERROR_PAGE]);
}

#[test]
fn successes_and_polls_are_no_refusals() {
    for error in [None, Some("authorization_pending".to_owned())] {
        assert_eq!(reduce(&Event { error, ..Event::default() }), None);
    }
}

#[test]
fn refusal_has_a_bounded_size() {
    let long = "€".repeat(5_000);
    let details = DETAILS.iter().map(|name| ((*name).to_owned(), long.clone())).collect();
    let event = Event { client_id: Some(long), details, ..refusal("shop", "LOGIN_ERROR", "id") };

    let kept = reduce(&event).expect("a refusal");
    let sizes: Vec<_> = kept.details.values().chain(&kept.client_id).map(String::len).collect();
    assert!(sizes.iter().all(|size| *size <= MAX_VALUE) && sizes.iter().sum::<usize>() <= MAX_BYTES);
}

#[test]
fn refusal_keeps_no_secret() {
    for (uri, kept) in [
        ("https://a.example/@me", "https://a.example/@me"),
        ("https://a.example/cb?token=secret", "https://a.example/cb?…"),
        ("https://me:secret@a.example/cb#secret", "https://…@a.example/cb#…"),
    ] {
        let details = [("redirect_uri", uri), ("code_id", "secret"), ("refresh_token_id", "secret")];
        let event = Event {
            session_id: Some("secret".to_owned()),
            details: details.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            ..refusal("shop", "LOGIN_ERROR", "id")
        };

        let refusal = reduce(&event).expect("a refusal");
        assert_eq!(refusal.details["redirect_uri"], kept);
        assert!(!format!("{refusal:?}").contains("secret"), "{refusal:?}");
    }
}

#[test]
fn peer_query_keeps_its_format_and_an_unknown_term_gets_no_answer() {
    let memory = Memory::default();
    memory.record(&refusal("shop", "LOGIN_ERROR", "id"), NOW);
    let query = r#"{"realm":"shop","now":1,"terms":[{"UserId":"u"},{"Name":"n"},{"ErrorId":"id"}]}"#;

    let answer = memory.search(query.as_bytes()).expect("an answer");
    assert_eq!(serde_json::from_slice::<Vec<Event>>(&answer).expect("events").len(), 1);
    assert_eq!(memory.search(query.replace("Name", "Later").as_bytes()), None);
}
