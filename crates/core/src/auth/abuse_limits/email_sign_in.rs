//! Limits the emails with which users sign in.

use std::net::IpAddr;

use keyraft_model::UserId;

use super::{Action, Request, settings::Limit};
use crate::{Core, Error, RealmView};

impl Core {
    /// Counts a request for a code or link against its IP address, and returns whether it may go on.
    ///
    /// To prevent account enumeration, call it for unknown usernames too.
    pub async fn may_request_sign_in_mail(&self, realm: &RealmView, ip: IpAddr) -> Result<bool, Error> {
        let request = Request { action: Action::SignInMail, realm, ip, user: None };
        self.count_within(request, &[Limit::AddressMails]).await
    }

    /// Counts an email with a code or link against its recipient, and returns whether it may be sent.
    ///
    /// For an unauthenticated caller, call it after the response, whose timing must not reveal the account.
    pub async fn may_send_sign_in_mail(
        &self,
        realm: &RealmView,
        user: &UserId,
        ip: IpAddr,
    ) -> Result<bool, Error> {
        let request = Request { action: Action::SignInMail, realm, ip, user: Some(user) };
        self.count_within(request, &[Limit::UserMailsFromAddress, Limit::UserMails]).await
    }
}
