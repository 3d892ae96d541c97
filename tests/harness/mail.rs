//! An SMTP server that keeps what it is sent (RFC 5321, as far as a client needs it).
//!
//! It listens on a free port, accepts and records any credential that does not contain `revoked`, and returns messages decoded.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_rustls::TlsAcceptor;

use crate::{certificate::Certificate, eventually, not_yet};

/// A message as it arrived.
#[derive(Clone, Debug, Default)]
pub struct Mail {
    /// The name that the client gave in its last `EHLO`.
    pub hello: String,
    /// The sender of the envelope.
    pub from: String,
    /// The receivers of the envelope.
    pub to: Vec<String>,
    /// The client's decoded credentials; empty if it did not authenticate.
    pub login: String,
    /// Whether it came under TLS.
    pub secret: bool,
    /// The message, headers and all, line ends as `\n`.
    pub raw: String,
}

/// A running server; it ends when the value is dropped.
#[derive(Debug)]
pub struct Mailbox {
    port: u16,
    kept: Arc<Mutex<Kept>>,
    task: JoinHandle<()>,
}

#[derive(Debug, Default)]
struct Kept {
    mails: Vec<Mail>,
    /// The number of messages beyond which the server refuses, and its reply.
    quota: Option<(usize, &'static str)>,
    /// The replies to `RCPT` for the addresses that the server refuses.
    refused_recipients: HashMap<String, &'static str>,
    refusals: usize,
}

impl Mail {
    /// The value of a header, unfolded.
    pub fn header(&self, name: &str) -> Option<String> {
        let head = self.raw.split("\n\n").next().unwrap_or_default().replace("\n ", " ").replace("\n\t", " ");
        let prefix = format!("{}:", name.to_lowercase());
        let line = head.lines().find(|line| line.to_lowercase().starts_with(&prefix))?;
        Some(line[prefix.len()..].trim().to_owned())
    }

    /// The body of a media type, decoded.
    ///
    /// # Errors
    /// There is none, or it is not text.
    pub fn body(&self, media_type: &str) -> Result<String> {
        let at = self.raw.find(&format!("Content-Type: {media_type}")).context("no such body")?;
        let part = &self.raw[at..];
        let (head, rest) = part.split_once("\n\n").context("the part has no body")?;
        // The whole boundary: a line of a wrapped link may begin with two dashes as well.
        let boundary = self.raw.split("boundary=\"").nth(1).and_then(|rest| rest.split('"').next());
        let end = format!("\n--{}", boundary.unwrap_or_default());
        let body = rest.split(&end).next().unwrap_or_default();
        let bytes = match head.to_lowercase() {
            head if head.contains("base64") => {
                STANDARD.decode(body.split_whitespace().collect::<String>())?
            }
            head if head.contains("quoted-printable") => unquote(body),
            _ => body.as_bytes().to_vec(),
        };
        Ok(String::from_utf8(bytes)?)
    }

    /// The sign-in code: the first line of the text that is a number.
    ///
    /// # Errors
    /// There is none.
    pub fn code(&self) -> Result<String> {
        let text = self.body("text/plain")?;
        let code = text.lines().map(str::trim).find(|line| line.parse::<u64>().is_ok());
        code.map(str::to_owned).with_context(|| format!("no code in {text}"))
    }

    /// The first link of the text.
    ///
    /// # Errors
    /// There is none.
    pub fn link(&self) -> Result<String> {
        let text = self.body("text/plain")?;
        let link = text.split_whitespace().find(|word| word.starts_with("http"));
        link.map(str::to_owned).with_context(|| format!("no link in {text}"))
    }
}

impl Mailbox {
    /// Starts a server without TLS on a free port.
    ///
    /// # Errors
    /// There is no port.
    pub async fn start() -> Result<Self> {
        Self::listen(TlsMode::Clear).await
    }

    /// Starts one that offers TLS when asked for it (`STARTTLS`, RFC 3207).
    ///
    /// # Errors
    /// There is no port.
    pub async fn start_with_offer(certificate: &Certificate) -> Result<Self> {
        Self::listen(TlsMode::Offered(certificate.acceptor()?)).await
    }

    /// Starts one that speaks TLS from the first byte (RFC 8314 section 3.3).
    ///
    /// # Errors
    /// There is no port.
    pub async fn start_wrapped(certificate: &Certificate) -> Result<Self> {
        Self::listen(TlsMode::Wrapped(certificate.acceptor()?)).await
    }

    async fn listen(tls_mode: TlsMode) -> Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let port = listener.local_addr()?.port();
        let shared = Arc::<Mutex<Kept>>::default();
        let kept = Arc::clone(&shared);
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let tls_mode = tls_mode.clone();
                let kept = Arc::clone(&kept);
                tokio::spawn(async move {
                    // A client may disconnect at any time.
                    let _ = tls_mode.serve(stream, &kept).await;
                });
            }
        });
        Ok(Self { port, kept: shared, task })
    }

    /// Returns the listening port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The realm's `smtpServer` for this server.
    pub fn settings(&self) -> Value {
        json!({
            "host": "127.0.0.1", "port": self.port.to_string(),
            "from": "door@keyraft.example", "fromDisplayName": "The door",
        })
    }

    /// Every message so far.
    pub fn all(&self) -> Vec<Mail> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).mails.clone()
    }

    /// Accepts `count` messages in all, and gives each further one this reply.
    pub fn limit(&self, count: usize, reply: &'static str) {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).quota = Some((count, reply));
    }

    /// Gives this reply to each `RCPT` for an address.
    pub fn refuse(&self, address: &str, reply: &'static str) {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        kept.refused_recipients.insert(address.to_owned(), reply);
    }

    /// Ends the refusal of an address.
    pub fn accept(&self, address: &str) {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner).refused_recipients.remove(address);
    }

    /// Waits until more than `count` messages have been refused, and returns their number.
    ///
    /// # Errors
    /// They are not in time.
    pub async fn refusals_beyond(&self, count: usize) -> Result<usize> {
        eventually(async || {
            let refusals = self.kept.lock().unwrap_or_else(PoisonError::into_inner).refusals;
            if refusals > count { Ok(refusals) } else { Err(not_yet(format!("{refusals} refusals"))) }
        })
        .await
    }

    /// The `number`th message (from 0), as soon as it is there.
    ///
    /// # Errors
    /// It does not come.
    pub async fn get(&self, number: usize) -> Result<Mail> {
        eventually(async || {
            let all = self.all();
            let count = all.len();
            all.into_iter().nth(number).ok_or_else(|| not_yet(format!("no message {number} among {count}")))
        })
        .await
    }
}

impl Drop for Mailbox {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The server's TLS mode.
#[derive(Clone)]
enum TlsMode {
    Clear,
    Offered(TlsAcceptor),
    Wrapped(TlsAcceptor),
}

impl TlsMode {
    async fn serve(&self, stream: TcpStream, kept: &Mutex<Kept>) -> Result<()> {
        match self {
            Self::Clear => SmtpSession::new(stream, kept).run(Some("220 mailbox"), false).await.map(drop),
            Self::Wrapped(acceptor) => {
                let mut talk = SmtpSession::new(acceptor.accept(stream).await?, kept);
                talk.mail.secret = true;
                talk.run(Some("220 mailbox"), false).await.map(drop)
            }
            Self::Offered(acceptor) => {
                let mut talk = SmtpSession::new(stream, kept);
                if talk.run(Some("220 mailbox"), true).await? {
                    let mut talk = SmtpSession::new(acceptor.accept(talk.stream.into_inner()).await?, kept);
                    talk.mail.secret = true;
                    talk.run(None, false).await?;
                }
                Ok(())
            }
        }
    }
}

/// One connection.
struct SmtpSession<'a, S> {
    stream: BufReader<S>,
    kept: &'a Mutex<Kept>,
    mail: Mail,
}

impl<'a, S: AsyncRead + AsyncWrite + Unpin> SmtpSession<'a, S> {
    fn new(stream: S, kept: &'a Mutex<Kept>) -> Self {
        Self { stream: BufReader::new(stream), kept, mail: Mail::default() }
    }

    async fn line(&mut self) -> Result<Option<String>> {
        let mut line = String::new();
        let read = self.stream.read_line(&mut line).await?;
        Ok((read > 0).then(|| line.trim_end_matches(['\r', '\n']).to_owned()))
    }

    async fn say(&mut self, answer: &str) -> Result<()> {
        self.stream.write_all(format!("{answer}\r\n").as_bytes()).await?;
        Ok(self.stream.flush().await?)
    }

    /// Talks until the client ends it, or (`true`) until both turn to TLS.
    async fn run(&mut self, greeting: Option<&str>, offers_tls: bool) -> Result<bool> {
        if let Some(greeting) = greeting {
            self.say(greeting).await?;
        }
        while let Some(line) = self.line().await? {
            let verb = line.split_whitespace().next().unwrap_or_default().to_uppercase();
            if verb == "EHLO" {
                line.split_whitespace().nth(1).unwrap_or_default().clone_into(&mut self.mail.hello);
            }
            let answer = match verb.as_str() {
                "EHLO" if offers_tls => "250-mailbox\r\n250-8BITMIME\r\n250 STARTTLS",
                "EHLO" => "250-mailbox\r\n250-8BITMIME\r\n250 AUTH PLAIN XOAUTH2",
                "STARTTLS" if offers_tls => {
                    self.say("220 go on").await?;
                    return Ok(true);
                }
                "AUTH" => {
                    let given = line.rsplit(' ').next().unwrap_or_default();
                    let login = String::from_utf8_lossy(&STANDARD.decode(given)?).replace('\0', " ");
                    login.trim().clone_into(&mut self.mail.login);
                    if login.contains("revoked") { "535 refused" } else { "235 fine" }
                }
                "MAIL" => {
                    self.mail.from = address(&line);
                    "250 fine"
                }
                "RCPT" => self.add_recipient(address(&line)),
                "DATA" => {
                    self.say("354 go on").await?;
                    self.keep().await?
                }
                "QUIT" => {
                    self.say("221 bye").await?;
                    return Ok(false);
                }
                _ => "250 fine",
            };
            self.say(answer).await?;
        }
        Ok(false)
    }

    /// Adds a recipient unless it is refused, and returns the reply.
    fn add_recipient(&mut self, address: String) -> &'static str {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(reply) = kept.refused_recipients.get(&address).copied() {
            kept.refusals += 1;
            return reply;
        }
        self.mail.to.push(address);
        "250 fine"
    }

    /// Reads a message, and returns the reply.
    async fn keep(&mut self) -> Result<&'static str> {
        while let Some(line) = self.line().await?.filter(|line| line != ".") {
            self.mail.raw.push_str(line.strip_prefix('.').unwrap_or(&line));
            self.mail.raw.push('\n');
        }
        let hello = self.mail.hello.clone();
        let login = self.mail.login.clone();
        let next = Mail { hello, login, secret: self.mail.secret, ..Mail::default() };
        let whole = std::mem::replace(&mut self.mail, next);
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, reply)) = kept.quota.filter(|(count, _)| kept.mails.len() >= *count) {
            kept.refusals += 1;
            return Ok(reply);
        }
        kept.mails.push(whole);
        Ok("250 kept")
    }
}

fn address(line: &str) -> String {
    let rest = line.split_once('<').map_or("", |(_, rest)| rest);
    rest.split('>').next().unwrap_or_default().to_owned()
}

/// RFC 2045 section 6.7.
fn unquote(text: &str) -> Vec<u8> {
    let text = text.replace("=\n", "");
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let Some((first, tail)) = rest.split_first() {
        let hex = tail.get(..2).and_then(|hex| std::str::from_utf8(hex).ok());
        let byte = hex.filter(|_| *first == b'=').and_then(|hex| u8::from_str_radix(hex, 16).ok());
        bytes.push(byte.unwrap_or(*first));
        rest = if byte.is_some() { &tail[2..] } else { tail };
    }
    bytes
}
