//! The parity suite: replays requests recorded against Keycloak 26.7.3 and compares the responses.
//!
//! Starts the binary (or takes the server at `KEYRAFT_PARITY_URL`), sends the recorded requests in
//! their order, and fails on every answer that differs and is on no list. `README.md` says how.

#![expect(clippy::disallowed_methods, reason = "a suite serves no requests: it may wait, and read files")]

mod checks;
mod compare;
mod decoded;
mod directory;
mod fresh;
mod http;
mod listener;
mod lists;
mod outcome;
mod page;
mod pages;
mod pattern;
mod record;
mod replay;
mod report;
mod responses;
mod saml;
mod server;
mod sign;
mod steps;
mod text;
mod tokens;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use keyraft_harness::{Mailbox, folder as suites};
use serde_json::Value;

use crate::{
    http::Origin,
    listener::Listener,
    lists::{List, Subject},
    pattern::Placeholders,
    replay::{Outcome, Replay},
    report::{Lists, Report, Verdict},
    responses::CompareOptions,
    server::Server,
    steps::Steps,
};

/// The areas that create their own realms, each in the recording of its name.
const STANDALONE: [&str; 3] = [saml::AREA, "scim", "workflows"];
/// The time that a server has for the background work whose effect an `eventually` exchange reads.
const SETTLING_TIME: Duration = Duration::from_secs(10);

fn main() -> ExitCode {
    match run() {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            say(&format!("parity: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<bool> {
    checks::run()?;
    let folder = folder();
    let mut differences = read(&folder, "differences.toml")?;
    if nodes()?.is_some() {
        differences.push_str(&read(&folder, "nodes.toml")?);
    }
    let lists = Lists {
        differences: List::parse(&differences, "differences.toml")?.exact(),
        pending: List::parse(&read(&folder, "pending.toml")?, "pending.toml")?,
        unreplayable: List::parse(&read(&folder, "unreplayable.toml")?, "unreplayable.toml")?,
    };
    let server = match (std::env::var_os("KEYRAFT_PARITY_URL"), nodes()?) {
        (None, None) => Some(Server::start(&binary()?)?),
        (None, Some(count)) => Some(Server::start_nodes(&binary()?, count)?),
        (Some(_), _) => None,
    };
    let (base, management) = if let Some(server) = &server {
        (server.base.clone(), server.management.clone())
    } else {
        let base = std::env::var("KEYRAFT_PARITY_URL")?.trim_end_matches('/').to_owned();
        let management = std::env::var("KEYRAFT_PARITY_MANAGEMENT_URL").unwrap_or_else(|_| above(&base));
        (base, management)
    };
    let listener = Listener::start()?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mailbox = runtime.block_on(Mailbox::start())?;
    let ports = server.as_ref().map_or_default(Server::ports);
    let mut replay = Replay::new(Origin::new(&base)?.of_nodes(&ports), management, listener.port)?;
    replay.vars.insert("smtp_port".into(), mailbox.port().to_string());
    let directory = if is_standalone() { None } else { runtime.block_on(directory::start())? };
    replay.vars.extend(directory.iter().map(|directory| ("ldap_url".into(), directory.url().to_owned())));
    if server.is_none() {
        clear(&mut replay, &requests(&folder)?)?;
    }
    let mut report = Report::default();
    let only = std::env::var("KEYRAFT_PARITY_ONLY").unwrap_or_default();
    let runs = |part: &str| (only.is_empty() || only == part) && (part == "exchanges" || !is_standalone());
    if runs("fresh") {
        let files = [
            ("demo", read(&folder, "data/fresh-demo.json")?),
            ("master", read(&folder, "data/fresh-master.json")?),
        ];
        fresh::run(&mut replay, files, &lists, &mut report)?;
    }
    if runs("exchanges") {
        exchanges(&mut replay, &listener, &folder, &lists, &mut report)?;
    }
    if runs("tokens") {
        let script = read(&folder, "tokens.toml")?;
        let lines = read(&folder, "data/tokens.jsonl")?;
        tokens::run(&mut replay, &listener, &script, &lines, &lists, &mut report)?;
    }
    if runs("pages") {
        let script = read(&folder, "pages.toml")?;
        let pages = read(&folder, "data/pages.json")?;
        pages::run(&mut replay, &script, &pages, &lists, &mut report)?;
    }
    let areas = wanted();
    // The lists describe this tree's binary, so another server cannot show them to be stale.
    if areas.is_empty() && only.is_empty() && server.is_some() && directory.is_some() {
        report.stale = lists.stale();
    }
    report.items.retain(|item| areas.is_empty() || areas.contains(&item.subject.area));
    publish(&report, &lists)?;
    if replay.origin.doubts() > 0 {
        say(&format!(
            "{} times a node said that it could not know just then, and was asked again",
            replay.origin.doubts()
        ));
    }
    drop(server);
    Ok(report.holds() || is_recording())
}

/// Returns the exchanges to send, one per line.
fn requests(folder: &Path) -> Result<String> {
    if let Some(path) = std::env::var_os("KEYRAFT_PARITY_REQUESTS") {
        return Ok(std::fs::read_to_string(path)?);
    }
    let all = ["exchanges", "more", "federation", "authorization"].into_iter().chain(STANDALONE);
    let names = if is_standalone() { wanted() } else { all.map(str::to_owned).collect() };
    names.iter().map(|name| read(folder, &format!("data/{name}.jsonl"))).collect()
}

/// Removes what an earlier run left on the server: every realm but `master`, or only those of the standalone areas.
fn clear(replay: &mut Replay, requests: &str) -> Result<()> {
    let is_ours = |realm: &str| !is_standalone() || requests.contains(&format!(r#""realm":"{realm}""#));
    let answer = replay.admin("GET", "/admin/realms?briefRepresentation=true", None)?;
    let realms: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    for realm in realms.as_array().into_iter().flatten().filter_map(|r| r["realm"].as_str()) {
        if realm != "master" && is_ours(realm) {
            replay.admin(
                "DELETE",
                &format!("/admin/realms/{}", http::encode(realm).replace('+', "%20")),
                None,
            )?;
        }
    }
    Ok(())
}

/// Sends every recorded exchange and compares the responses.
fn exchanges(
    replay: &mut Replay,
    listener: &Listener,
    folder: &Path,
    lists: &Lists,
    report: &mut Report,
) -> Result<()> {
    let steps = Steps::parse(&read(folder, "steps.toml")?)?;
    let place = Placeholders { base: replay.origin.base.clone(), host: replay.origin.host.clone() };
    let requests = requests(folder)?;
    let mut parties = saml::Parties::new(replay, listener)?;
    let mut recorded = String::new();
    for line in requests.lines() {
        let exchange: Value = serde_json::from_str(line)?;
        let subject = subject(&exchange);
        if directory::AREAS.contains(&subject.area.as_str()) && !replay.vars.contains_key("ldap_url") {
            ensure!(!is_recording(), "recording LDAP exchanges needs slapd");
            continue;
        }
        let reduce = steps.of(subject.n).find_map(|s| s.reduce.as_deref());
        let set = !sorted(&subject.request) || steps.of(subject.n).any(|s| s.set);
        let ordered =
            subject.request.contains("/openid-connect/token") || subject.request.contains("/.well-known/");
        let mut attempt = || {
            let outcome = if subject.area == saml::AREA {
                parties.run(replay, &exchange)
            } else {
                replay.run(&exchange, &steps)
            };
            let found = match &outcome {
                Outcome::Answered(read) => responses::compare_response(
                    &place,
                    &exchange["response"],
                    read,
                    CompareOptions { ordered, set, reduce },
                ),
                Outcome::Blocked(why) => vec![compare::Difference {
                    fact: "blocked".into(),
                    expected: exchange["response"]["status"].to_string(),
                    got: why.clone(),
                    soft: false,
                }],
            };
            (outcome, found)
        };
        let is_eventual = exchange["eventually"] == true;
        if is_eventual && is_recording() {
            std::thread::sleep(SETTLING_TIME);
        }
        let began = Instant::now();
        let (outcome, found) = loop {
            let (outcome, found) = attempt();
            let is_settled = found.iter().all(|difference| difference.fact.starts_with("header:"));
            if !is_eventual || is_settled || is_recording() || began.elapsed() > SETTLING_TIME {
                break (outcome, found);
            }
            std::thread::sleep(Duration::from_millis(50));
        };
        if let Outcome::Answered(read) = &outcome {
            recorded.push_str(&record::line(&exchange, read, &place).to_string());
            recorded.push('\n');
        }
        report.items.push(lists.verdict(subject, found));
    }
    if let Some(path) = std::env::var_os("KEYRAFT_PARITY_RECORD") {
        if let Some(folder) = Path::new(&path).parent() {
            std::fs::create_dir_all(folder)?;
        }
        std::fs::write(path, recorded)?;
    }
    Ok(())
}

/// Lists that Keycloak sorts; the order of the others differs from run to run.
fn sorted(request: &str) -> bool {
    const SORTED: [&str; 9] = [
        "users",
        "groups",
        "children",
        "clients",
        "organizations",
        "members",
        "executions",
        "events",
        "admin-events",
    ];
    let path = request.split('?').next().unwrap_or_default();
    SORTED.iter().any(|name| path.rsplit('/').next() == Some(name))
}

fn subject(exchange: &Value) -> Subject {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let request = &exchange["request"];
    Subject {
        n: exchange["n"].as_u64().unwrap_or_default(),
        area: text(&exchange["area"]),
        name: text(&exchange["name"]),
        request: format!("{} {}", text(&request["method"]), text(&request["path"])),
    }
}

fn publish(report: &Report, lists: &Lists) -> Result<()> {
    let path = std::env::var_os("KEYRAFT_PARITY_REPORT")
        .map_or_else(|| suites().join("../target/parity.txt"), PathBuf::from);
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    std::fs::write(&path, report.full(lists))?;
    let limit = std::env::var("KEYRAFT_PARITY_LIMIT").ok().and_then(|l| l.parse().ok()).unwrap_or(20);
    say(&report.table());
    say(&report.failures(limit));
    say(&format!("whole report: {}", path.display()));
    say(&format!(
        "REPORT: {} recorded responses; unexplained differences: {}, not supported: {}, stale rules: {}",
        report.items.len(),
        report.count(Verdict::Failed),
        report.count(Verdict::Pending),
        report.stale.len(),
    ));
    Ok(())
}

/// The binary to start: the one that this build made, or another one.
fn binary() -> Result<String> {
    let built = option_env!("CARGO_BIN_EXE_keyraft").map(str::to_owned);
    std::env::var("KEYRAFT_PARITY_BINARY")
        .ok()
        .or(built)
        .context("set KEYRAFT_PARITY_BINARY or KEYRAFT_PARITY_URL")
}

/// Returns the number of cluster nodes, or `None` for a single process.
fn nodes() -> Result<Option<usize>> {
    let Ok(text) = std::env::var("KEYRAFT_PARITY_NODES") else { return Ok(None) };
    text.parse().map(Some).context("KEYRAFT_PARITY_NODES is a number")
}

/// Returns the areas to check; empty means all.
fn wanted() -> Vec<String> {
    let areas = std::env::var("KEYRAFT_PARITY_AREAS").unwrap_or_default();
    areas.split(',').map(str::trim).filter(|a| !a.is_empty()).map(str::to_owned).collect()
}

/// Whether only standalone areas are checked, so that nothing else needs to be sent.
fn is_standalone() -> bool {
    let areas = wanted();
    !areas.is_empty() && areas.iter().all(|area| STANDALONE.contains(&area.as_str()))
}

fn is_recording() -> bool {
    std::env::var_os("KEYRAFT_PARITY_RECORD").is_some()
}

/// By default the management port is the main port plus 1000.
fn above(base: &str) -> String {
    let (host, port) = base.rsplit_once(':').unwrap_or((base, "8080"));
    format!("{host}:{}", port.parse::<u16>().map_or(9000, |p| p.saturating_add(1000)))
}

fn folder() -> PathBuf {
    let here = suites().join("parity");
    std::env::var_os("KEYRAFT_PARITY_FOLDER").map_or(here, PathBuf::from)
}

fn read(folder: &Path, name: &str) -> Result<String> {
    std::fs::read_to_string(folder.join(name)).with_context(|| folder.join(name).display().to_string())
}

#[expect(clippy::print_stdout, reason = "the suite's table is its output")]
fn say(text: &str) {
    println!("{text}");
}
