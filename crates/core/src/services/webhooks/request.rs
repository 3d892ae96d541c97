//! Signs and sends one message, and decides what follows from the response.

use std::time::{Duration, Instant};

use http::{Request, header};
use jiff::fmt::rfc2822::DateTimeParser;
use keyraft_crypto::{digest, encoding, random};
use keyraft_model::{DurationMs, UnixMs};
use keyraft_realm::webhooks::{Webhook, WebhookFormat};
use keyraft_store::webhook_messages::{DeliveryAttempt, MessageState, WebhookMessage};

use crate::{
    Core, RealmView,
    services::{
        outbound::{OutboundError, UrlSource},
        signed_requests::{Signer, describe},
    },
};

/// The counter of webhook attempts.
pub const ATTEMPTS: &str = "keyraft_webhook_attempts_total";
/// The time that an endpoint has to answer. The specification recommends 15 to 30 s.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The pause of an overloaded endpoint that sends no `Retry-After`, in seconds.
const OVERLOAD_PAUSE: i64 = 5;
/// The pause after each failed attempt, in seconds. The attempt after the last pause is the final one.
const PAUSES: [i64; 11] = [2, 10, 60, 300, 1_800, 7_200, 18_000, 36_000, 50_400, 72_000, 86_400];
/// The longest pause that `Retry-After` can ask for, in seconds.
const MAX_RETRY_AFTER: i64 = 3_600;
/// The number of attempts that a message's log keeps.
const LOGGED_ATTEMPTS: usize = 20;

/// The result of one request.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The entry for the delivery log.
    pub attempt: DeliveryAttempt,
    pub(crate) is_accepted: bool,
    /// The pause that the endpoint asked for, in seconds.
    pub(crate) retry_after: i64,
}

impl Outcome {
    /// A failure without a request.
    pub(crate) fn unsent(now: UnixMs, reason: String) -> Self {
        Self {
            attempt: DeliveryAttempt { time: now, error: Some(reason), ..DeliveryAttempt::default() },
            ..Self::default()
        }
    }

    /// Whether the endpoint declines all further messages, which the specification expresses with 410 Gone.
    pub(super) fn is_gone(&self) -> bool {
        self.attempt.status == Some(410)
    }

    /// The time before which the endpoint should get no other message either.
    pub(crate) fn pauses_until(&self) -> Option<UnixMs> {
        let secs = match self.attempt.status? {
            200..300 | 410 => return None,
            _ if self.retry_after > 0 => self.retry_after.min(MAX_RETRY_AFTER),
            429 | 502 | 504 => OVERLOAD_PAUSE,
            _ => return None,
        };
        Some(self.end().plus(DurationMs::from_secs(secs)))
    }

    fn end(&self) -> UnixMs {
        self.attempt.time.plus(DurationMs(self.attempt.duration_ms))
    }
}

/// Reads `Retry-After`, a number of seconds or a date (RFC 9110 section 10.2.3), as seconds from `now`.
fn seconds_asked(value: &str, now: UnixMs) -> Option<i64> {
    let until_date = || Some(DateTimeParser::new().parse_timestamp(value).ok()?.as_second() - now.secs());
    value.parse().ok().or_else(until_date)
}

/// Builds the request for a message in its endpoint's format.
fn signed(
    core: &Core,
    realm: &RealmView,
    webhook: &Webhook,
    message: &WebhookMessage,
    now: UnixMs,
) -> Result<Request<Vec<u8>>, String> {
    let payload = message.payload.clone();
    let WebhookFormat::Bare(secret) = &webhook.format else {
        let signer = Signer::new(core, realm, &webhook.secrets, now)?;
        return signer.post(&webhook.url, &message.id, payload).map_err(|error| describe(&error));
    };
    let mut request = Request::post(webhook.url.as_str()).header(header::CONTENT_TYPE, "application/json");
    if let Some(secret) = secret {
        let secret = core.vault.resolve(&realm.name, secret).map_err(|error| error.to_string())?;
        let signature = digest::hmac_sha256(secret.expose().as_bytes(), payload.as_bytes());
        request = request.header("x-keycloak-signature", encoding::hex(&signature));
    }
    request.body(payload.into_bytes()).map_err(|_| describe(&OutboundError::NotHttp))
}

/// Posts a message through the outbound guard. The response's body is never kept.
pub async fn send(
    core: &Core,
    realm: &RealmView,
    webhook: &Webhook,
    message: &WebhookMessage,
    now: UnixMs,
) -> Outcome {
    match signed(core, realm, webhook, message, now) {
        Ok(request) => exchange(core, request, now).await.0,
        Err(reason) => Outcome::unsent(now, reason),
    }
}

/// Sends a request through the outbound guard, and returns its outcome and the response's body.
pub(crate) async fn exchange(core: &Core, request: Request<Vec<u8>>, now: UnixMs) -> (Outcome, Vec<u8>) {
    let start = Instant::now();
    let response = core.outbound.exchange_within(request, UrlSource::Administrator, TIMEOUT).await;
    let duration_ms = i64::try_from(start.elapsed().as_millis()).unwrap_or(i64::MAX);
    let mut attempt = DeliveryAttempt { time: now, duration_ms, ..DeliveryAttempt::default() };
    match response {
        Ok(response) => {
            let asked = response.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok());
            let end = now.plus(DurationMs(duration_ms));
            let retry_after = asked.and_then(|value| seconds_asked(value, end)).unwrap_or(0);
            attempt.status = Some(response.status().as_u16());
            (
                Outcome { attempt, is_accepted: response.status().is_success(), retry_after },
                response.into_body(),
            )
        }
        Err(error) => {
            attempt.error = Some(describe(&error));
            (Outcome { attempt, ..Outcome::default() }, Vec::new())
        }
    }
}

/// Returns the pause after `failures` earlier failures and this one; `None` if the message is given up.
fn pause(failures: usize, outcome: &Outcome, jitter: u8) -> Option<DurationMs> {
    let secs = PAUSES.get(failures).filter(|_| !outcome.is_gone())?;
    let ms = outcome.retry_after.clamp(0, MAX_RETRY_AFTER).max(*secs) * 1_000;
    // Up to a tenth more, so that messages that failed together do not return together.
    Some(DurationMs(ms + ms * i64::from(jitter) / 2_550))
}

/// Logs an attempt in its message, and sets the message's state and next attempt. `metric` counts it.
pub fn settle(message: &mut WebhookMessage, outcome: Outcome, may_retry: bool, metric: &'static str) {
    let is_accepted = outcome.is_accepted;
    let [jitter] = random::bytes::<1>();
    let next = pause(message.progress.failures, &outcome, jitter).filter(|_| may_retry && !is_accepted);
    message.due = next.map(|pause| outcome.end().plus(pause));
    let (state, failures, label) = match next {
        Some(_) => (MessageState::Pending, message.progress.failures + 1, "retried"),
        None if is_accepted => (MessageState::Delivered, 0, "delivered"),
        None => (MessageState::Failed, 0, "failed"),
    };
    (message.state, message.progress.failures) = (state, failures);
    metrics::counter!(metric, "outcome" => label).increment(1);
    let attempts = &mut message.progress.attempts;
    attempts.push(outcome.attempt);
    if attempts.len() > LOGGED_ATTEMPTS {
        attempts.remove(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn webhook_endpoint_is_paused_by_overload_and_by_retry_after_in_both_forms() {
        for (status, header, expected) in [
            (429, "600", Some(600)),
            (503, "Thu, 01 Jan 1970 00:10:00 GMT", Some(600)),
            (429, "86400", Some(3_600)),
            (429, "soon", Some(5)),
            (502, "-1", Some(5)),
            (500, "", None),
            (202, "600", None),
        ] {
            let retry_after = seconds_asked(header, UnixMs(0)).unwrap_or(0);
            let outcome = Outcome {
                attempt: DeliveryAttempt { status: Some(status), ..DeliveryAttempt::default() },
                is_accepted: false,
                retry_after,
            };
            assert_eq!(
                outcome.pauses_until(),
                expected.map(|secs| UnixMs(secs * 1_000)),
                "{status} {header}"
            );
        }
    }

    #[test]
    fn webhook_pause_follows_the_schedule_and_the_response() {
        for (failures, status, retry_after, jitter, expected) in [
            (0, 500, 0, 0, Some(2_000)),
            (0, 500, 0, 255, Some(2_200)),
            (0, 429, 30, 0, Some(30_000)),
            (0, 429, i64::MAX, 0, Some(3_600_000)),
            (10, 500, 30, 0, Some(86_400_000)),
            (11, 500, 0, 0, None),
            (0, 410, 0, 0, None),
        ] {
            let outcome = Outcome {
                attempt: DeliveryAttempt { status: Some(status), ..DeliveryAttempt::default() },
                is_accepted: false,
                retry_after,
            };
            assert_eq!(pause(failures, &outcome, jitter), expected.map(DurationMs), "{failures} {status}");
        }
    }
}
