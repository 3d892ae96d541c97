//! The parts of a form that sends invitations.

use keyraft_management::user_jobs::Invitation;
use keyraft_model::setting::smtp_config;

use crate::{admin::prelude::*, spreadsheet};

const LIFESPAN_FIELD: &str = "lifespan";

pub(super) fn lifespan_field(cx: &Context) -> Field {
    Field::duration(LIFESPAN_FIELD, "Link is valid for")
        .default(cx.realm.action_token_generated_by_admin_lifespan.to_string())
}

/// The invitation that a form with [`lifespan_field`] describes.
pub(super) fn of(body: &Value) -> Invitation {
    spreadsheet::invitation(body[LIFESPAN_FIELD].as_i64())
}

/// The warning for a realm that cannot send email.
pub(super) fn warning(cx: &Context) -> Option<Notice> {
    let text = Text::from("Invitations need an email server. ") + cx.link("Set up email", "settings/email");
    cx.realm
        .smtp_server
        .get(smtp_config::HOST.key)
        .is_none_or(String::is_empty)
        .then(|| Notice::warning(text))
}
