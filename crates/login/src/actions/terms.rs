//! `TERMS_AND_CONDITIONS`: the user accepts or declines the terms.

use keyraft_core::{Error, UserRecord};
use keyraft_model::{EventType, action_id, user_attribute};
use keyraft_web::Fields;

use super::Done;
use crate::{journey::Journey, protocol::Refused, view::Notice};

/// The details of its events.
const TOLD: [(&str, &str); 1] = [("custom_required_action", action_id::TERMS_AND_CONDITIONS)];

pub(super) async fn submit(journey: &mut Journey, user: &UserRecord, form: &Fields) -> Result<Done, Error> {
    if form.has("cancel") {
        journey.event(EventType::CustomRequiredActionError, Some("rejected_by_user"), &TOLD);
        return Ok(Done::Answered(Box::new(journey.tell(Refused::TermsDeclined).await)));
    }
    if !form.has("accept") {
        return Ok(Done::Again(Notice::Due));
    }
    if !journey.take_link().await? {
        return Ok(Done::Stale);
    }
    let realm = journey.browser.realm.clone();
    let at = journey.now.secs().to_string();
    let accept = |user: &mut keyraft_model::User| {
        user.attributes.insert(user_attribute::TERMS_ACCEPTED.to_owned(), vec![at.clone()]);
    };
    journey.core().change_user(&realm, &user.user.id, accept).await?;
    journey.event(EventType::CustomRequiredAction, None, &TOLD);
    Ok(Done::Yes)
}
