//! No statement writes or returns a number of rows that grows with the users, sessions or events.

use keyraft_store::{migrate, statements};

/// Tables that hold configuration. Nodes load them whole, so their size is limited by memory. Every other table,
/// including any new one, counts as large.
const SMALL: &str = "realm doomed_realm client client_role client_uses_scope client_scope scope_role realm_scope role \
    role_composite grp grp_role flow authenticator_config required_action component org org_domain usr_count data_key \
    cluster_epoch cluster_boot flush_position grp_time scim_token workflow realm_migration identity_provider";

/// Conditions that select one row, or the rows of one user or session or of a fixed number of them.
const KEYS: [&str; 15] = [
    "outbox WHERE expires_ms < $1 AND id IN ($",
    "id = $",
    "usr_id = $",
    "usr_id IN ($",
    "sid = $",
    "sid IN ($",
    "username = $",
    "service_client_id = $",
    "org_id = $2 AND email = $",
    "prefix = $",
    "resource_id = $",
    "target_id = $2 AND subject = $",
    "target_id = $2 AND remote_id = $",
    "server_state WHERE name = $",
    "WHERE name = $1 AND ver = $",
];

/// Statements on large tables that have neither a key nor a limit, each with the reason why it may stay.
const ALLOWED: [(&str, &str); 44] = [
    (
        "agent_access::DELETE_OF_HOLDER",
        "the delegations to one person; it never runs for a client's service account",
    ),
    ("deleted::EXISTING_USERS", "reads 64 users by their primary keys"),
    ("usage::ACTIVE_USERS", COUNT),
    ("usage::DAYS", "sums one row for each process and day of the last 90 days"),
    ("filter::SCAN_MEMBERSHIPS", "at most one row for each group"),
    ("branding_images::LIST", "a realm has at most 200 images, and their data is not read"),
    ("branding_images::NOT_USED_SINCE", "an hourly job reads at most 200 ids for each realm"),
    ("groups::COUNT_MEMBERS", COUNT),
    ("holdings::USERS", "reads 64 users by their primary keys"),
    ("holdings::OF_LDAP_IDS", "reads 64 entry ids, each of which belongs to one user per provider"),
    ("migrated::DELETE", "deletes 64 users by their primary keys"),
    ("migrated::PARTS", "reads the range of one page of users"),
    ("migrated::WRITTEN", "reads the range of one page of users"),
    ("migrated_revocations::COUNT", COUNT),
    ("resource_servers::CLIENTS", "at most one row for each client"),
    ("rows::BROKERED", "reads 250 sessions by their users and ids"),
    ("runs::COUNT", "returns one row for each step of a workflow"),
    ("events::DELETE_UNWATCHED", "the runner's backlog, once, when a realm's last workflow is deleted"),
    ("rows::USERS", "reads 250 users by their primary keys"),
    ("organizations::COUNT_MEMBERS", COUNT),
    ("organizations::MATCHING_MEMBERS", ADMINISTRATORS),
    ("organizations::MATCHING_LINKED", ADMINISTRATORS),
    ("realm_journal::DELETE_EARLIER", "a realm has at most 1,024 such rows"),
    ("realm_journal::NUMBER", "updates the entries of 64 changes"),
    ("realm_journal::TRIM", "deletes the entries of 16 numbers, or the 144 at most of a deleted realm"),
    ("names::FIND_TAKEN", "reads 64 names"),
    ("names::FIND_TAKEN_KEYS", "reads 64 search keys, and returns each once"),
    ("exact::EMAIL_COUNT", COUNT),
    ("exact::USERNAME_COUNT", COUNT),
    ("realm_parts::FIND", "reads the last mark and the pending entries of the journal"),
    ("realm_parts::FIND_BY_NAME", "reads the last mark and the pending entries of the journal"),
    ("restricted::COUNT_AMONG", COUNT),
    ("restricted::COUNT_EXCEPT", COUNT),
    ("search::SEARCH_COUNT", COUNT),
    ("search::ATTRIBUTES_COUNT", COUNT),
    ("search::PATTERNS_COUNT", COUNT),
    ("name_changes::DELETE", "deletes 16 neighbouring rows by their random ids"),
    ("name_changes::REALMS", "returns realms, and reads at most one name change of each"),
    (
        "name_changes::REBUILD_MARKERS",
        "one row for each large import since the last round of the prefix cache job",
    ),
    ("census::COUNT_BY_CLIENT", "returns two rows for each client at most"),
    ("census::COUNT_OF_CLIENT", COUNT),
    (
        "fences::FIND_OVER",
        "the fences of one page of users, and at most two for the realm and for each client",
    ),
    ("reap::DELETE_FENCE", "deletes one row by its key; the subquery stops at the first older session"),
    ("reap::DELETE_FENCE_OF_USER", "deletes one row by its key; the subquery reads one user's sessions"),
];
const COUNT: &str = "a count that an administrator asks for; it returns one row and changes none";
const ADMINISTRATORS: &str =
    "returns the ids of organizations' administrators alone, for a guard that must miss none";

fn large_tables() -> Vec<String> {
    let names = migrate::steps().into_iter().filter_map(|step| {
        let (_, rest) = step.text.split_once("CREATE TABLE IF NOT EXISTS ")?;
        rest.split_whitespace().next().map(str::to_owned)
    });
    names.filter(|name| !SMALL.split_whitespace().any(|small| small == name)).collect()
}

fn is_bounded(text: &str, large: &[String]) -> bool {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ").replace("( ", "(");
    let words: Vec<_> = text.split([' ', '(', ')', ',']).collect();
    let is_large = words.windows(2).any(|pair| {
        ["FROM", "JOIN", "UPDATE"].contains(&pair[0]) && large.iter().any(|name| name == pair[1])
    });
    !is_large || text.contains(" LIMIT ") || KEYS.iter().any(|key| text.contains(&format!(" {key}")))
}

#[test]
fn every_statement_on_a_large_table_has_a_key_or_a_limit() {
    let large = large_tables();
    // The totals of a filter's samples are allowed like the other counts.
    let is_total = |name: &str| name.contains("::filter::") && name.ends_with("_COUNT");
    let unbounded =
        statements().into_iter().filter(|sql| !is_bounded(sql.text, &large) && !is_total(sql.name));
    let mut found: Vec<_> = unbounded
        .map(|sql| {
            let path: Vec<_> = sql.name.split("::").collect();
            path[path.len() - 2..].join("::")
        })
        .collect();
    let mut allowed: Vec<_> = ALLOWED.iter().map(|(name, _)| *name).collect();
    found.sort_unstable();
    allowed.sort_unstable();

    assert_eq!(found, allowed);
}

#[test]
fn bounds_check_rejects_statements_over_all_rows_of_an_owner() {
    for text in [
        "DELETE FROM usr_role WHERE realm_id = $1 AND role_id = $2",
        "DELETE FROM event WHERE realm_id = $1",
        "UPDATE usr SET enabled = false WHERE realm_id = $1",
        "SELECT doc FROM consent WHERE realm_id = $1 AND client_id = $2",
    ] {
        assert!(!is_bounded(text, &large_tables()), "{text}");
    }
}

#[test]
fn deletes_cascade_only_from_one_user_or_to_one_row() {
    // Each of these foreign keys is also its table's primary key.
    let keys = [
        "grp_time_grp FOREIGN KEY (realm_id, grp_id)",
        "branding_image_use_image FOREIGN KEY (realm_id, id)",
        "authz_server_client FOREIGN KEY (realm_id, id)",
        "usr_role_end_role FOREIGN KEY (realm_id, usr_id, role_id)",
        "usr_grp_end_grp FOREIGN KEY (realm_id, usr_id, grp_id)",
        "admin_event_change_event FOREIGN KEY (realm_id, id)",
        "REFERENCES broker_session (realm_id, usr_id, sid, alias)",
        // The exception: a realm has a limited number of tokens.
        "scim_token_realm FOREIGN KEY (realm_id)",
    ];
    let is_one_row = |line: &str| keys.iter().any(|key| line.contains(key));
    for step in migrate::steps() {
        for line in step.text.lines().filter(|line| line.contains("CASCADE") && !is_one_row(line)) {
            assert!(line.contains("REFERENCES usr (realm_id, id)"), "{}: {line}", step.id);
        }
    }
}

/// Before v26.2, CockroachDB assumes that `OFFSET $n` keeps the minimum number of rows of its input
/// (<https://github.com/cockroachdb/cockroach/pull/163500>). That is harmless for an input that may be empty.
#[test]
fn offsets_apply_only_to_inputs_that_may_be_empty() {
    for sql in statements().into_iter().filter(|sql| sql.text.contains("OFFSET")) {
        let always_has_rows = ["VALUES", "count(", "min(", "max(", "sum("];
        assert!(!always_has_rows.iter().any(|word| sql.text.contains(word)), "{}", sql.name);
    }
}
