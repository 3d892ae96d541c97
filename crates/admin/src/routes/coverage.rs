//! Counts the implemented operations of Keycloak's admin API and checks the counts in `docs/compatibility.md`.
//!
//! An operation counts when one of Keycloak's stock clients read back what it had written: which ones did, the tests in
//! `tests/clients` find out by watching the clients, and keep in the lists that are read here.

#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a test that reads a page of the docs and prints what it counts"
)]

use std::collections::HashSet;

use super::{Match, find, specification};

const BEGIN: &str = "<!-- operations: KEYRAFT_README=write cargo test -p keyraft-admin coverage -->\n";
const END: &str = "\n<!-- /operations -->";

/// What the clients have shown to work, one operation a line.
const SHOWN: [&str; 3] = [
    include_str!("../../../../tests/clients/keycloak_crate/shown.txt"),
    include_str!("../../../../tests/clients/node/shown.txt"),
    include_str!("../../../../tests/clients/python/shown.txt"),
];

/// Operations that are there and that none of those clients can show to work.
const SILENT: [&str; 8] = [
    // No client sends what it reads.
    "POST ~/client-description-converter",
    // They have nothing to say, here and in a Keycloak with the features that it comes with.
    "GET ~/clients/{client-uuid}/client-secret/rotated",
    "GET ~/identity-provider/instances/{alias}/export",
    "GET ~/identity-provider/instances/{alias}/reload-keys",
    "GET ~/users/{user-id}/configured-user-storage-credential-types",
    "PUT ~/users/{user-id}/disable-credential-types",
    // The description is of a later release than the one that is followed: both answer 405.
    "PUT ~/organizations/{org-id}/identity-providers/{alias}",
    "PUT ~/organizations/{org-id}/members/{member-id}/membership-type",
];

/// Operations by what is known of them.
#[derive(Default)]
struct Count {
    shown: usize,
    silent: usize,
    unbuilt: usize,
}

fn count() -> Count {
    let shown: HashSet<&str> = SHOWN.iter().flat_map(|list| list.lines()).collect();
    let mut count = Count::default();
    for described in specification::all() {
        let path = described.path.replacen('~', "/admin/realms/{realm}", 1);
        let path: Vec<String> = path.split('/').skip(1).map(str::to_owned).collect();
        let Match::Row(route, _) = find(described.method, &path) else {
            panic!("no row for {} {}", described.method, described.path)
        };
        let name = format!("{} {}", route.method, route.path);
        let (is_shown, is_silent) = (shown.contains(&*name), SILENT.contains(&&*name));
        match (route.is_built(), is_shown, is_silent) {
            (true, true, false) => count.shown += 1,
            (true, false, true) => count.silent += 1,
            (true, false, false) => panic!("no client has read back what {name} did"),
            (true, true, true) => panic!("{name} is shown to work: it is not silent"),
            (false, false, false) => {
                println!("not built: {name}");
                count.unbuilt += 1;
            }
            (false, ..) => panic!("{name} is on a list, and not built"),
        }
    }
    count
}

#[test]
fn compatibility_page_states_the_operation_counts() {
    let file = "../../docs/compatibility.md";
    let page = std::fs::read_to_string(file).expect("the compatibility page");
    let (before, rest) = page.split_once(BEGIN).expect("a mark");
    let (said, after) = rest.split_once(END).expect("its end");
    let Count { shown, silent, unbuilt } = count();

    let sentence = format!(
        "Keycloak's admin REST API describes {} operations. {shown} are verified with Keycloak client libraries, which \
         read\nback what they wrote. {silent} more are implemented but cannot be verified that way, and {unbuilt} \
         return 501.",
        shown + silent + unbuilt
    );
    println!("{sentence}");

    if std::env::var("KEYRAFT_README").is_ok_and(|what| what == "write") {
        std::fs::write(file, format!("{before}{BEGIN}{sentence}{END}{after}")).expect("written");
    } else {
        assert_eq!(said, sentence, "run this test with KEYRAFT_README=write to update the page");
    }
}
