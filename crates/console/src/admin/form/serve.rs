//! Shows a form, or validates and saves it.

use std::pin::Pin;

use http::StatusCode;
use keyraft_core::Error;

use super::{
    Form, Kind, Submission,
    draft::Draft,
    field::Control,
    posted::Posted,
    view::{self, Outcome},
};
use crate::admin::{
    context::Context,
    dispatch::is_htmx,
    error::{self, Problem},
    reply::Reply,
    ui::Page,
};

/// The name of the button that shows the preview and the API call without saving.
const PREVIEW: &str = "_preview";

/// The name of the hidden field that holds the fingerprint of the changes that the user has seen.
const REVIEWED: &str = "_reviewed";

/// The value of that field if a script keeps the preview up to date.
const LIVE: &str = "live";

type Saving<'a> = Pin<Box<dyn Future<Output = Result<Reply, Error>> + Send + 'a>>;
type Save<'a> = Box<dyn FnOnce(Submission) -> Saving<'a> + Send + 'a>;

impl Form<'_> {
    /// Appends the form to a page, or passes its valid contents to `save`.
    ///
    /// If `save` fails, the form is shown again with the error and with what the user typed.
    pub(in crate::admin) async fn serve<F, R>(self, cx: &Context, page: Page, save: F) -> Result<Reply, Error>
    where
        F: FnOnce(Submission) -> R + Send,
        R: Future<Output = Result<Reply, Error>> + Send,
    {
        Ok(self.run(cx, page, Box::new(|submission| Box::pin(save(submission)))).await)
    }

    async fn run(&self, cx: &Context, page: Page, save: Save<'_>) -> Reply {
        let draft = Draft::new(self, cx.posted.as_ref());
        let outcome = match &cx.posted {
            None => Outcome::Shown,
            Some(posted) => match self.validate(cx, &draft, posted) {
                Ok(submission) => match save(submission).await {
                    Ok(reply) => return reply,
                    Err(error) => failed(cx, &error),
                },
                Err(outcome) => outcome,
            },
        };
        page.status(outcome.status()).with(view::render(cx, self, &draft, &outcome)).into()
    }

    /// Returns the submission to save, or the reason to show the form again.
    fn validate(&self, cx: &Context, draft: &Draft<'_>, posted: &Posted) -> Result<Submission, Outcome> {
        if self.is_read_only {
            return Err(failed(cx, &Error::Denied("this form is read-only")));
        }
        if is_htmx(&cx.headers) || posted.fields.has(PREVIEW) {
            return Err(Outcome::Preview);
        }
        if draft.entries.iter().any(|entry| entry.is_conflict) {
            return Err(Outcome::Conflict);
        }
        let (body, mut problems) = draft.body();
        for field in self.all_fields().filter(|field| field.control == Control::File && field.is_required) {
            if posted.files.iter().all(|(name, _)| *name != field.key) {
                problems.push(Problem::at(&field.key, "Choose a file that is not empty."));
            }
        }
        if !problems.is_empty() {
            return Err(Outcome::Failed(StatusCode::BAD_REQUEST, problems));
        }
        let body = self.mapped(body).map_err(|error| failed(cx, &error))?;
        if self.kind == Kind::Edit {
            if draft.changes().next().is_none() {
                return Err(Outcome::Unchanged);
            }
            if !posted.fields.all(REVIEWED).any(|seen| seen == LIVE || seen == draft.fingerprint()) {
                return Err(Outcome::Review);
            }
        }
        if cx.route.needs_fresh_sign_in && !cx.session.is_fresh() {
            return Err(Outcome::StaleSignIn);
        }
        Ok(Submission { body, files: posted.files.clone() })
    }
}

fn failed(cx: &Context, error: &Error) -> Outcome {
    let (status, problems) = error::describe(error, cx.id);
    Outcome::Failed(status, problems)
}
