//! Renders the email of a workflow's `notify-user` step.

use askama::Template;
use keyraft_model::workflow::{MessagePart, Notification, StepKind};
use serde_json::json;

use super::{FOR_FREEMARKER, Letterhead, RenderedEmail, custom::paragraphs};
use crate::Html;

#[derive(Template)]
#[template(path = "mail/workflow.html")]
struct HtmlBody<'a> {
    head: &'a Letterhead,
    subject: &'a str,
    lead: &'a str,
    advice: &'a str,
}

impl RenderedEmail {
    /// Renders a notification. The keys and arguments of custom texts are those of Keycloak's template.
    pub fn workflow(head: &Letterhead, notification: &Notification<'_>) -> Self {
        let Notification { subject, reason, next_step, at, days, sign_in_helps, .. } = *notification;
        let (key, lead, is_threat) = match next_step {
            Some(StepKind::DisableUser) => ("accountDisableNotification", "mailNoticeDisable", true),
            Some(StepKind::DeleteUser) => ("accountDeleteNotification", "mailNoticeDelete", true),
            _ => ("accountNotification", "mailNoticeAttention", false),
        };
        let t = &head.t;
        let days_text = days.to_string();
        let arguments = [days_text.as_str(), reason.unwrap_or("inactivity")];
        let custom = |part: &str| t.fill_custom(&format!("{key}{part}"), &arguments, str::to_owned);
        let subject = subject
            .map(|own| t.with(own, &arguments).into_owned())
            .filter(|text| !is_subject_key(text))
            .or_else(|| custom("Subject"))
            .unwrap_or_else(|| {
                t.with("mailEventSubject", &[t.appearance().realm_title.as_str()]).into_owned()
            });
        let email = if let Some(parts) = &notification.message {
            let text = join(parts, str::to_owned);
            let has_markup =
                parts.iter().any(|part| matches!(part, MessagePart::Literal(text) if text.contains('<')));
            // Prevents HTML injection through a user's name or attribute.
            let body = if has_markup {
                join(parts, |value| Html::escaped(value).into_string())
            } else {
                paragraphs(&text, "")
            };
            Self { subject, text, html: String::new() }.with_html(head, body)
        } else {
            let reason = reason.map_or_default(|reason| format!(" ({reason})"));
            let lead =
                custom("Body").unwrap_or_else(|| format!("{}{reason}", t.with(lead, &[&head.time(at)])));
            let advice =
                t.get(if is_threat && sign_in_helps { "mailNoticeSignIn" } else { "askAdministrator" });
            let html = HtmlBody { head, subject: &subject, lead: &lead, advice: &advice }
                .render()
                .unwrap_or_default();
            Self { subject, text: head.frame(&format!("{lead}\n\n{advice}")), html }
        };
        let next_step = next_step.map(StepKind::as_str);
        let fields = || {
            let custom = notification.message.as_ref().map(|parts| {
                json!({"text": join(parts, str::to_owned), "html": join(parts, |value| Html::escaped(value).into_string())})
            });
            let for_freemarker = json!({
                "subjectKey": notification.subject.map_or_else(|| format!("{key}Subject"), str::to_owned),
                "messageKey": if custom.is_some() { "customMessage".to_owned() } else { format!("{key}Body") },
                "customMessage": custom,
                "reason": arguments[1],
            });
            json!({"daysRemaining": days, "reason": reason, "nextStepType": next_step, FOR_FREEMARKER: for_freemarker})
        };
        email.themed(head, "workflow-notification", &fields)
    }
}

/// Whether a subject is a key of Keycloak's messages, such as `accountDisableNotificationSubject`, and not a text.
fn is_subject_key(subject: &str) -> bool {
    subject.starts_with(|first: char| first.is_ascii_lowercase())
        && subject.ends_with("Subject")
        && !subject.contains(char::is_whitespace)
}

fn join(parts: &[MessagePart<'_>], escape: fn(&str) -> String) -> String {
    let text = |part: &MessagePart<'_>| match part {
        MessagePart::Literal(text) => (*text).to_owned(),
        MessagePart::Value(value) => escape(value),
    };
    parts.iter().map(text).collect()
}
