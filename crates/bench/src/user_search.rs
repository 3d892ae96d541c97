//! Measures latency in a realm with very many users: a page of a prefix search, the user count and one user by id in
//! the admin API, and the pages of the admin console that list users.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use url::Url;

use crate::{
    browser::Browser,
    http::{Http, HttpRequest},
    peer::Peer,
    print_line, process, setup,
};

/// Users per page.
const PAGE: usize = 100;
/// The number of warm-up requests and of measured requests, per kind.
const TIMES: (usize, usize) = (20, 200);

/// The syllables of generated names. As in real names, some prefixes are common and some are rare.
const SYLLABLES: [&str; 24] = [
    "ma", "an", "jo", "sa", "el", "li", "ka", "da", "ro", "be", "te", "ni", "cha", "gu", "fe", "hi", "pa",
    "vi", "lu", "os", "wen", "ya", "iv", "zo",
];

/// Returns a user's first and last name, out of 576 first and 13,824 last names. Earlier names are far more frequent
/// than later ones.
pub(crate) fn names(number: usize) -> (String, String) {
    let spread = mixed(number as u64);
    let syllable = |digit: usize| {
        let drawn = usize::from(spread.to_le_bytes()[digit]);
        SYLLABLES[drawn * drawn * SYLLABLES.len() / (256 * 256)]
    };
    let name = |digits: std::ops::Range<usize>| {
        let name: String = digits.map(syllable).collect();
        name[..1].to_uppercase() + &name[1..]
    };
    (name(0..2), name(2..5))
}

/// Spreads consecutive numbers over all bits, so that last names are independent of first names. This is the finalizer
/// of `SplitMix64`.
fn mixed(number: u64) -> u64 {
    let number = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

/// Returns a user's username.
pub(crate) fn username(number: usize) -> String {
    let (first, last) = names(number);
    format!("{first}.{last}{number}").to_lowercase()
}

/// Queries a server whose realm `crowd` has `users` users, and prints the latency of each kind of request.
pub(crate) async fn measure(server: &Peer, admin: (&str, &str), users: usize) -> Result<()> {
    let mut admin_client = AdminClient::open(server, admin).await?;
    let page = |begins: &str| format!("users?search={begins}&max={PAGE}&briefRepresentation=true");
    let begins = |letters: usize| move |number: usize| page(&names(number).1.to_lowercase()[..letters]);
    let first = admin_client.get(&begins(3)(0)).await?;
    let first = first.as_array().filter(|first| !first.is_empty()).context("the search found no users")?;
    let ids: Vec<_> = first.iter().filter_map(|person| person["id"].as_str()).collect();
    let count = admin_client.get("users/count").await?;
    ensure!(count == users, "found {count} users, expected {users}");

    for letters in 1..=5 {
        let what = format!("a page of 100 by the first {letters} letters of a name");
        admin_client.time(&what, begins(letters)).await?;
    }
    admin_client.time("a page of 100 by username", |number| page(&username(number))).await?;
    admin_client.time("user count", |_| "users/count".to_owned()).await?;
    admin_client.time("one user by id", |number| format!("users/{}", ids[number % ids.len()])).await?;

    let mut http = Http::default();
    let mut browser = Browser::default();
    let console = Url::parse(&format!("{}/admin/master/console/crowd/", server.url))?;
    browser.sign_in_to_console(&mut http, &console.join("users")?, admin).await?;
    for (path, expected) in
        [("users", "<tbody>"), ("users?q=mar", "<tbody>"), ("find?q=mar", "/users/"), ("home", "lede")]
    {
        let url = console.join(path)?;
        time(server, &format!("the console's page {path}"), async |_| {
            let (_, page) = browser.open(&mut http, &url).await?;
            ensure!(page.contains(expected), "{path} lacks {expected}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// Repeats a request and prints its latency.
async fn time(server: &Peer, what: &str, mut request: impl AsyncFnMut(usize) -> Result<()>) -> Result<()> {
    let (before, counted) = TIMES;
    for number in 0..before {
        request(number).await?;
    }
    let mut took = Vec::new();
    let cpu = process::cpu_seconds(server.pid)?;
    for number in before..before + counted {
        let began = Instant::now();
        request(number).await?;
        took.push(began.elapsed());
    }
    let cpu = (process::cpu_seconds(server.pid)? - cpu) / counted as f64;
    took.sort_unstable();
    let millis = |took: Duration| took.as_secs_f64() * 1e3;
    print_line(&format!(
        "  {what}: p50 {:.2} ms, p99 {:.2} ms, server CPU time {:.2} ms",
        millis(took[counted / 2]),
        millis(took[counted * 99 / 100]),
        cpu * 1e3
    ));
    Ok(())
}

/// An admin API client that sends one request at a time.
struct AdminClient<'a> {
    http: Http,
    server: &'a Peer,
    admin: (&'a str, &'a str),
    token: String,
}

impl<'a> AdminClient<'a> {
    async fn open(server: &'a Peer, admin: (&'a str, &'a str)) -> Result<Self> {
        let mut admin_client = Self { http: Http::default(), server, admin, token: String::new() };
        admin_client.sign_in().await?;
        Ok(admin_client)
    }

    /// Obtains an admin token, which is valid for a minute.
    async fn sign_in(&mut self) -> Result<()> {
        let token = setup::admin_token(&mut self.http, &self.server.url, self.admin).await?;
        self.token = format!("Bearer {token}");
        Ok(())
    }

    async fn get(&mut self, path: &str) -> Result<Value> {
        let url = Url::parse(&format!("{}/admin/realms/crowd/{path}", self.server.url))?;
        let response = self.http.get(&url, HttpRequest::plain().authorized(&self.token)).await?;
        response.ok().with_context(|| path.to_owned())?.json()
    }

    async fn time(&mut self, what: &str, path: impl Fn(usize) -> String) -> Result<()> {
        self.sign_in().await?;
        time(self.server, what, async |number| self.get(&path(number)).await.map(drop)).await
    }
}
