//! Tests which users a search finds, and in which order.

use std::collections::BTreeSet;

use keyraft_model::{User, text};
use keyraft_store::{UserQuery, users};

use super::{add, names, user, with_realm};
use crate::support;

#[tokio::test]
async fn user_search_finds_a_name_of_several_words() {
    for fresh in support::each().await {
        let id = with_realm(&fresh).await;
        let jan = User {
            first_name: Some("Albert Jan".into()),
            last_name: Some("de Bruin".into()),
            ..user("1", "e1")
        };
        add(&fresh.db, &id, &jan).await;

        for (search, is_found) in [
            ("de Bruin", true),
            ("albert jan de bru", true),
            ("de ruin", false),
            ("de \"bruin\"", false),
            ("bruin", false),
        ] {
            let query = UserQuery { search: Some(search.into()), ..UserQuery::default() };
            assert_eq!(names(&fresh.db, &id, &query).await.len(), usize::from(is_found), "{search}");
            assert_eq!(users::search::matches(&query, &jan), is_found, "{search}");
        }
    }
}

#[tokio::test]
async fn name_is_found_in_its_other_forms() {
    for fresh in support::each().await {
        let id = with_realm(&fresh).await;
        let email = Some("j@xn--bcher-kva.example".to_owned());
        add(&fresh.db, &id, &User { email, ..user("1", "ju\u{308}rgen") }).await;

        let by_name = users::find_by_any_username_form(&fresh.db, &id, "Jürgen").await.expect("reads");
        let by_email = users::find_by_email(&fresh.db, &id, "j@bücher.example").await.expect("reads");
        let lookalike = users::find_by_any_username_form(&fresh.db, &id, "ｊürgen").await.expect("reads");
        let taken = users::names::taken(&fresh.db, &id, &["jürgen", "jörg", "j@bücher.example"]).await;

        assert!(by_name.is_some() && by_email.is_some() && lookalike.is_none());
        assert_eq!(taken.expect("reads"), ["jürgen", "j@bücher.example"]);
    }
}

#[tokio::test]
async fn user_search_matches_keycloak() {
    for fresh in support::each().await {
        let id = with_realm(&fresh).await;
        let db = &fresh.db;
        let id = &id;
        let person = |id: &str, name: &str, first: &str, last: &str| User {
            email: Some(format!("{name}@example.com")),
            first_name: Some(first.into()),
            last_name: Some(last.into()),
            created_timestamp: 5,
            ..user(id, name)
        };
        let mut alice = person("1", "alice", "Alice", "Adams");
        alice.attributes.insert("dept".into(), vec!["Night Shift".into(), "b".into()]);
        add(db, id, &alice).await;
        add(db, id, &User { enabled: false, ..person("2", "bob", "Bob", "Alister") }).await;
        add(db, id, &User { service_account_client: Some("c".into()), ..user("3", "service-account-web") })
            .await;
        let search = |text: &str| UserQuery { search: Some(text.into()), ..UserQuery::default() };
        let by = |name: &str, exact| UserQuery {
            username: Some(name.into()),
            exact,
            service_accounts: true,
            ..UserQuery::default()
        };

        assert_eq!(names(db, id, &UserQuery::default()).await, ["alice", "bob"]);
        assert_eq!(names(db, id, &search("ALI")).await, ["alice", "bob"]);
        assert_eq!(names(db, id, &search("lic")).await, [""; 0]);
        assert_eq!(names(db, id, &search("*lic")).await, ["alice"]);
        assert_eq!(names(db, id, &search("\"alice\"")).await, ["alice"]);
        assert_eq!(names(db, id, &search("alice adams")).await, ["alice"]);
        assert_eq!(names(db, id, &search("bob adams")).await, [""; 0]);
        assert_eq!(names(db, id, &search("*example*")).await, ["alice", "bob"]);
        assert_eq!(names(db, id, &search("%")).await, [""; 0]);
        assert_eq!(names(db, id, &search("_")).await, [""; 0]);
        assert_eq!(names(db, id, &search("service")).await, [""; 0]);
        let disabled = UserQuery { enabled: Some(false), ..search("ali") };
        assert_eq!(names(db, id, &disabled).await, ["bob"]);
        assert_eq!(names(db, id, &by("li", None)).await, ["alice"]);
        assert_eq!(names(db, id, &by("%", None)).await.len(), 3);
        assert_eq!(names(db, id, &by("a_ice", None)).await, ["alice"]);
        assert_eq!(names(db, id, &by("a_ice", Some(true))).await, [""; 0]);
        assert_eq!(names(db, id, &by("ALICE", Some(true))).await, ["alice"]);
        assert_eq!(names(db, id, &by("service-account-web", None)).await, ["service-account-web"]);
        let attribute = |name: &str, value: &str, exact| UserQuery {
            attributes: vec![(name.into(), value.into())],
            exact,
            ..UserQuery::default()
        };
        assert_eq!(names(db, id, &attribute("dept", "Night Shift", None)).await, ["alice"]);
        assert_eq!(names(db, id, &attribute("dept", "night", None)).await, [""; 0]);
        assert_eq!(names(db, id, &attribute("dept", "night", Some(false))).await, ["alice"]);
        assert_eq!(names(db, id, &attribute("dept", "", Some(false))).await, ["alice"]);
        let late = UserQuery { created_after: Some(6), ..UserQuery::default() };
        assert_eq!(names(db, id, &late).await, [""; 0]);
    }
}

#[tokio::test]
async fn prefix_search_finds_every_name_in_username_order() {
    // Usernames that imply all of the other names, some of them, or less than they seem to.
    let people = [
        ("an", "ann@example.com", "Ann", "An"),
        ("anna", "anna@example.com", "Anna", "Berg"),
        ("anna.berg", "anna.berg@example.com", "Anna", "Berg"),
        ("bea", "", "", ""),
        ("berg", "b@example.com", "Bergan", "Anna"),
        ("bob@example.com", "bob@example.com", "Bob", "Annan"),
        ("bob@ex", "bob@example.org", "Bo", "B"),
        ("carl", "carl@berg.example", "Karl", "Carlsson"),
        ("e1007", "carl.berg@example.com", "Carl", "Berg"),
        ("e1008", "e1008", "E", "Eb"),
        ("e\u{301}va", "eva@example.com", "E", "E\u{301}"),
        ("\u{ff41}nnika", "annika@example.com", "Annika", "\u{c5}berg"),
    ];
    for fresh in support::each().await {
        let id = with_realm(&fresh).await;
        for (username, email, first, last) in people {
            let text = |text: &str| (!text.is_empty()).then(|| text.to_owned());
            let email = text(email);
            let first_name = text(first);
            let last_name = text(last);
            add(&fresh.db, &id, &User { email, first_name, last_name, ..user(username, username) }).await;
        }
        let names_of = |(username, email, first, last)| [username, email, first, last].map(text::search_key);
        let prefixes: BTreeSet<_> =
            people.into_iter().flat_map(names_of).flat_map(|name| prefixes(&name)).collect();
        for start in &prefixes {
            let has_it = |names: &[String; 4]| names.iter().any(|name| name.starts_with(start));
            let mut expected: Vec<_> =
                people.iter().filter(|of| has_it(&names_of(**of))).map(|of| of.0).collect();
            expected.sort_unstable();
            let query = UserQuery { search: Some(start.clone()), ..UserQuery::default() };
            let filtered = UserQuery { enabled: Some(true), ..query.clone() };

            assert_eq!(names(&fresh.db, &id, &query).await, expected, "{start}");
            assert_eq!(names(&fresh.db, &id, &filtered).await, expected, "{start}");
            for query in [query, filtered] {
                // Pages beyond the first ones use another code path.
                let all = users::search(&fresh.db, &id, &query, 0, 1_000).await.expect("reads");
                assert_eq!(
                    all.iter().map(|user| &user.value.username).collect::<Vec<_>>(),
                    expected,
                    "{start}"
                );
                for (position, name) in expected.iter().enumerate() {
                    let position = i64::try_from(position).expect("fits");
                    let page = users::search(&fresh.db, &id, &query, position, 1).await.expect("reads");
                    assert_eq!(page.first().map(|user| user.value.username.as_str()), Some(*name), "{start}");
                }
            }
        }
    }
}

fn prefixes(name: &str) -> Vec<String> {
    name.char_indices().map(|(at, letter)| name[..at + letter.len_utf8()].to_owned()).collect()
}

#[tokio::test]
async fn user_pages_have_no_gaps_or_duplicates() {
    for fresh in support::each().await {
        let id = with_realm(&fresh).await;
        for number in 0..25 {
            add(&fresh.db, &id, &user(&format!("id{number}"), &format!("u{number:02}"))).await;
        }
        // Matches as "u05", but sorts by the stored username.
        add(&fresh.db, &id, &user("wide", "\u{ff55}05")).await;
        let query = UserQuery { search: Some("u".into()), ..UserQuery::default() };

        let mut seen = Vec::new();
        for first in [0, 10, 20] {
            let page = users::search(&fresh.db, &id, &query, first, 10).await.expect("reads");
            seen.extend(page.into_iter().map(|user| user.value.username));
        }

        let all = (0..25).map(|number| format!("u{number:02}")).chain(["\u{ff55}05".to_owned()]);
        assert_eq!(seen, all.collect::<Vec<_>>());
        assert_eq!(users::list_after(&fresh.db, &id, "u23", 10).await.expect("reads").len(), 2);
    }
}
