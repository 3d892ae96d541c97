//! Generates browser logins, each with its own connection and client IP address, and counts their outcomes.

use std::{
    net::Ipv4Addr,
    num::NonZero,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result};
use futures::future::join_all;
use hyper::{StatusCode, header};
use tokio::time::Instant;

use super::{Deployment, Timed, open_loop, timed};
use crate::{
    browser::{self, Browser},
    http::{HttpRequest, HttpResponse},
    setup::{BENCH, USER, numbered_username},
};

/// Concurrent logins per core that keep every hashing thread busy without filling a queue.
const BROWSERS_PER_CORE: usize = 12;
/// The start of the range for benchmarks (RFC 2544). Its addresses appear only in `X-Forwarded-For`.
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);

enum Outcome {
    Completed,
    Shed { has_retry_after: bool },
}

/// The logins of one phase.
#[derive(Default)]
pub(super) struct Logins {
    pub(super) offered: usize,
    /// How late the load generator started each login.
    pub(super) start_delays: Vec<Duration>,
    pub(super) completed: Vec<Duration>,
    /// Without those that were still queued when the phase ended.
    pub(super) completed_in_time: usize,
    pub(super) shed: Vec<Duration>,
    pub(super) shed_without_retry_after: usize,
    pub(super) errors: Vec<String>,
}

impl Logins {
    fn count(all: impl IntoIterator<Item = Timed<Outcome>>, end: Instant) -> Self {
        let mut logins = Self::default();
        for Timed { due, started, ended, result } in all {
            logins.offered += 1;
            logins.start_delays.push(started - due);
            match result {
                Ok(Outcome::Completed) => {
                    logins.completed.push(ended - due);
                    logins.completed_in_time += usize::from(ended <= end);
                }
                Ok(Outcome::Shed { has_retry_after: true }) => logins.shed.push(ended - due),
                Ok(Outcome::Shed { has_retry_after: false }) => logins.shed_without_retry_after += 1,
                Err(error) => logins.errors.push(format!("{error:#}")),
            }
        }
        logins
    }
}

/// Signs in as fast as the nodes answer.
pub(super) async fn saturate(deployment: &Arc<Deployment>, span: Duration) -> Logins {
    let end = Instant::now() + span;
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let browsers = (0..cores * BROWSERS_PER_CORE).map(|_| async {
        let mut ended = Vec::new();
        while Instant::now() < end {
            ended.push(timed(Instant::now(), sign_in(Arc::clone(deployment))).await);
        }
        ended
    });
    Logins::count(join_all(browsers).await.into_iter().flatten(), end)
}

/// Starts `rate` logins per second, however the nodes answer.
pub(super) async fn offer(deployment: &Arc<Deployment>, rate: f64, span: Duration) -> Logins {
    let end = Instant::now() + span;
    Logins::count(open_loop(rate, span, |_| sign_in(Arc::clone(deployment))).await, end)
}

/// Signs the next user in at the next node.
async fn sign_in(deployment: Arc<Deployment>) -> Result<Outcome> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let mut http = deployment.connect(number);
    let mut browser = Browser::default();
    let url = browser::request(&deployment.target, BENCH);
    let page = http.get(&url, HttpRequest::plain()).await?;
    if let Some(shed) = shed(&page) {
        return Ok(shed);
    }
    browser.take_cookies(&page);
    let action = url.join(&browser::form_action(page.ok()?.text()?).context("no form")?)?;
    let name = numbered_username((number % deployment.users).into());
    let mut form =
        HttpRequest::form(&[("username", &name), ("password", USER.1)]).with_cookies(browser.cookies());
    let address = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + number % (1 << 17));
    form.headers.push(("x-forwarded-for", address.to_string()));
    let answer = http.post(&action, form).await?;
    if let Some(shed) = shed(&answer) {
        return Ok(shed);
    }
    let callback = browser.redirected(&answer)?;
    let (_, code) = callback.query_pairs().find(|(name, _)| name == "code").context("no code")?;
    browser::redeem(&mut http, &deployment.target, BENCH, &code).await?;
    Ok(Outcome::Completed)
}

fn shed(response: &HttpResponse) -> Option<Outcome> {
    let has_retry_after = response.headers.contains_key(header::RETRY_AFTER);
    (response.status == StatusCode::SERVICE_UNAVAILABLE).then_some(Outcome::Shed { has_retry_after })
}
