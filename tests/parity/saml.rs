//! Sends the exchanges of `data/saml.jsonl` and decodes the SAML content of their responses.
//!
//! `README.md` describes the fields of these exchanges and the facts of their responses.

mod archive;
mod carried;
pub(crate) mod checks;
mod labels;
mod message;
mod xml;

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use keyraft_harness::saml::Keys;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use self::carried::Carried;
use self::labels::Labels;
use self::message::Message;
use crate::http::{self, Answer, Jar, Request};
use crate::listener::{Listener, PORT};
use crate::replay::{Outcome, Replay};
use crate::responses::Read;
use crate::text::captured;

/// The area of these exchanges, which depend on no others.
pub(crate) const AREA: &str = "saml";
/// The most requests that a browser sends for one exchange.
const MAX_REQUESTS: usize = 24;
/// The password of every user who signs in.
const PASSWORD: &str = "pw";
/// The time to wait for a back-channel request.
const BACK_CHANNEL_WAIT: Duration = Duration::from_secs(10);

/// The service providers and identity providers that the suite plays.
pub(crate) struct Parties {
    labels: Labels,
    listener: Listener,
}

impl Parties {
    pub(crate) fn new(replay: &mut Replay, listener: &Listener) -> Result<Self> {
        let mut labels = Labels::default();
        for (number, name) in ["certificate", "other_certificate"].into_iter().enumerate() {
            let certificate = Keys::shared(number)?.certificate().to_owned();
            labels.sent(&certificate, name.to_owned());
            replay.vars.insert(name.to_owned(), certificate);
        }
        Ok(Self { labels, listener: listener.clone() })
    }

    /// Sends an exchange after the requests that prepare it.
    pub(crate) fn run(&mut self, replay: &mut Replay, exchange: &Value) -> Outcome {
        match self.send_all(replay, exchange) {
            Ok(read) => Outcome::Answered(Box::new(read)),
            Err(error) => Outcome::Blocked(format!("{error:#}")),
        }
    }

    fn send_all(&mut self, replay: &mut Replay, exchange: &Value) -> Result<Read> {
        for (at, step) in exchange["before"].as_array().into_iter().flatten().enumerate() {
            self.labels.exchange = format!("{}.before[{at}]", exchange["n"]);
            let read = self.send(replay, step).with_context(|| format!("before[{at}]"))?;
            ensure!(read.status < 400, "before[{at}]: {} {}", read.status, read.body);
        }
        self.labels.exchange = exchange["n"].to_string();
        self.send(replay, exchange)
    }

    fn send(&mut self, replay: &mut Replay, exchange: &Value) -> Result<Read> {
        let mut request = replay.request(&exchange["request"], None, false)?;
        if let Some(message) = exchange["request"].get("saml") {
            Message::deserialize(message)?.put(&mut request, replay, &mut self.labels)?;
        }
        self.listener.clear();
        let (answer, logins) = browse(replay, exchange, request)?;
        let mut read = Read::new(&answer);
        capture(replay, exchange, &answer, &read);
        read = decode(&answer, read, exchange["follow"] == true, &mut self.labels);
        if let Some(body) = read.body.as_object_mut().filter(|_| logins > 0) {
            body.insert("logins".into(), json!(logins));
        }
        if let Some(path) = exchange["backChannel"].as_str() {
            read.body = json!({ "browser": read.body, "backChannel": self.back_channel(path) });
        }
        Ok(read)
    }

    /// Returns the facts of the request that the server sent to the listener at `path`.
    fn back_channel(&mut self, path: &str) -> Value {
        let Some((kind, body)) = self.listener.take(path, BACK_CHANNEL_WAIT) else { return Value::Null };
        let facts = if kind.contains("xml") {
            xml::facts(&body, &mut self.labels)
        } else {
            let parameters = http::parameters(&format!("?{body}"));
            Carried { is_posted: true, url: path.to_owned(), parameters }.facts(&mut self.labels)
        };
        let actual = format!("localhost:{}", self.listener.port);
        let recorded = format!("localhost:{PORT}");
        serde_json::from_str(&facts.to_string().replace(&actual, &recorded)).unwrap_or_default()
    }
}

/// Sends a request and, with `follow`, those that a browser sends next within the server. Counts the logins.
fn browse(replay: &mut Replay, exchange: &Value, mut request: Request) -> Result<(Answer, usize)> {
    let mut empty = Jar::default();
    let jar = match exchange["jar"].as_str() {
        Some(name) => replay.jars.entry(name.to_owned()).or_default(),
        None => &mut empty,
    };
    let is_own = |url: &str| url.starts_with(&replay.origin.base) || url.starts_with('/');
    let mut logins = 0;
    for _ in 0..MAX_REQUESTS {
        let answer = replay.origin.send(&request, Some(jar))?;
        let read = Read::new(&answer);
        let user = exchange["signIn"].as_str().filter(|_| logins == 0 && field(&read, "password").is_some());
        request = if exchange["follow"] != true {
            return Ok((answer, logins));
        } else if let Some(url) = read.header("location").filter(|url| is_own(url)) {
            Request { method: "GET".into(), path: url.to_owned(), ..Request::default() }
        } else if let Some(form) = Carried::of(&read).filter(|form| is_own(&form.url)) {
            post(&form.url, form.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())))
        } else if let Some(user) = user {
            logins += 1;
            let action = captured("form.action", &read).context("no form on the login page")?;
            post(&action, [("username", user), ("password", PASSWORD)])
        } else {
            return Ok((answer, logins));
        };
    }
    bail!("more than {MAX_REQUESTS} requests within the server")
}

fn post<'a>(url: &str, form: impl IntoIterator<Item = (&'a str, &'a str)>) -> Request {
    let headers = vec![("Content-Type".into(), "application/x-www-form-urlencoded".into())];
    Request { method: "POST".into(), path: url.to_owned(), headers, body: http::form(form).into_bytes() }
}

fn field<'a>(read: &'a Read, name: &str) -> Option<&'a Value> {
    let forms = read.body["page"]["forms"].as_array()?;
    forms.iter().filter_map(|form| form["fields"].as_array()).flatten().find(|field| field["name"] == name)
}

/// Sets the exchange's variables. `saml.NAME` is a parameter, an attribute or an element's text.
fn capture(replay: &mut Replay, exchange: &Value, answer: &Answer, read: &Read) {
    for (name, from) in exchange["capture"].as_object().into_iter().flatten() {
        let from = from.as_str().unwrap_or_default();
        let value = match (from.strip_prefix("saml."), Carried::of(read)) {
            (Some(part), Some(carried)) => {
                carried.parameter(part).map(str::to_owned).or_else(|| xml::find(&carried.xml()?, part))
            }
            (Some(part), None) => xml::find(&answer.text(), part),
            (None, _) => captured(from, read),
        };
        match value {
            Some(value) => replay.vars.insert(name.clone(), value),
            None => replay.vars.remove(name),
        };
    }
}

/// Replaces a response's body with its facts. After `follow`, only the outcome is left.
fn decode(answer: &Answer, mut read: Read, followed: bool, labels: &mut Labels) -> Read {
    let body = if let Some(carried) = Carried::of(&read) {
        carried.facts(labels)
    } else if let Some(files) = archive::files(&answer.body) {
        let files: Map<_, _> =
            files.into_iter().map(|(name, text)| (name, document(&text, labels))).collect();
        json!({ "files": files })
    } else if let Some(text) = read.body.as_str() {
        document(text, labels)
    } else if read.body["page"].is_object() && followed {
        page(&read)
    } else if followed {
        return crate::outcome::of(read);
    } else {
        labels.json("", &mut read.body);
        return read;
    };
    if followed {
        read.headers.clear();
        read.cookies.clear();
    }
    Read { body, ..read }
}

fn document(text: &str, labels: &mut Labels) -> Value {
    if text.trim_start().starts_with('<') {
        return xml::facts(text.trim_start(), labels);
    }
    json!(labels.text(text).split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Reduces a page to the field that it asks for and the prefilled username, or to its message.
fn page(read: &Read) -> Value {
    let mut names = crate::outcome::FIELDS.into_iter().chain(["accept", "confirmLogout"]);
    if let Some(asks) = names.find(|name| field(read, name).is_some()) {
        let username = field(read, "username").and_then(|field| field["value"].as_str());
        return json!({ "asks": asks, "username": username.unwrap_or_default() });
    }
    json!({ "page": { "by_id": read.body["page"]["by_id"], "text": read.body["page"]["text"] } })
}
