//! Sends a message to a client through the browser.

use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use keyraft_cluster::session::InternalSid;
use keyraft_core::{Core, Error, RealmView};
use keyraft_model::Client;
use keyraft_web::{Frame, Locales, Messages, Page, RequestOrigin, page::redirect, pages::FormPostPage};
use keyraft_wire::saml::{
    binding::{Binding, MessageParameter, OutgoingMessage},
    xml::Element,
};
use url::Url;

use crate::{artifacts, client, consumer};

/// The receiver of a message, and the way to it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delivery<'a> {
    pub(crate) realm: &'a RealmView,
    pub(crate) origin: &'a RequestOrigin,
    pub(crate) client: &'a Client,
    /// Redirect, POST or artifact.
    pub(crate) binding: Binding,
    /// A URL that is registered for the client.
    pub(crate) url: &'a str,
    pub(crate) relay_state: Option<&'a str>,
}

impl Delivery<'_> {
    /// Returns the form of the POST binding, or else the redirect, with the message itself.
    pub(crate) fn send_directly(
        self,
        locales: &Locales,
        parameter: MessageParameter,
        message: Element,
    ) -> Result<Response, Error> {
        let url = self.checked_url()?;
        let signer = client::document_signer(self.realm, self.client).map_err(unwritable)?;
        let outgoing =
            OutgoingMessage { parameter, message, relay_state: self.relay_state, signer: signer.as_ref() };

        if self.binding != Binding::Post {
            // The `Location` header holds only ASCII. The parsed URL has been converted to it.
            let endpoint = if self.url.is_ascii() { self.url } else { url.as_str() };
            return Ok(redirect(StatusCode::FOUND, &outgoing.into_url(endpoint).map_err(unwritable)?));
        }

        let fields = outgoing.into_fields().map_err(unwritable)?;
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        Ok(self.form(locales, &fields))
    }

    /// Stores the message, and returns the form of the POST binding, or else the redirect, with its artifact.
    ///
    /// With a `sid`, the artifact stands for a login, and is refused once the access of that login has ended.
    pub(crate) async fn send_artifact(
        self,
        core: &Core,
        locales: &Locales,
        message: &Element,
        sid: Option<&InternalSid>,
    ) -> Result<Response, Error> {
        let mut url = self.checked_url()?;
        let issuer = self.origin.issuer(&self.realm.settings);
        let mailbox = artifacts::Mailbox { core, realm: self.realm, client: self.client };
        let artifact = mailbox.put(&issuer, message, sid).await?.encode();

        let mut fields = vec![("SAMLart", artifact.as_str())];
        fields.extend(self.relay_state.map(|text| ("RelayState", text)));
        if self.binding == Binding::Post {
            return Ok(self.form(locales, &fields));
        }
        url.query_pairs_mut().extend_pairs(fields);
        Ok(redirect(StatusCode::FOUND, url.as_str()))
    }

    fn checked_url(self) -> Result<Url, Error> {
        match Url::parse(self.url) {
            Ok(url) if consumer::is_safe(self.url) => Ok(url),
            _ => Err(Error::Internal(format!("a browser cannot be sent to the URL {:?}", self.url))),
        }
    }

    fn form(self, locales: &Locales, fields: &[(&str, &str)]) -> Response {
        let t = Messages::for_locale(&self.realm.settings, locales).for_client(self.client);
        let name = t.resolve(self.client.title());
        let frame = Frame::new(&t, self.realm.title(), &self.origin.root).to(Some(&name));
        Page::built_in(&FormPostPage { t: &t, frame: &frame, action: self.url, fields }, &t).into_response()
    }
}

/// Returns the error for a message that cannot be written, such as with an unusable key or setting.
#[expect(clippy::needless_pass_by_value, reason = "the argument of `map_err`")]
pub(crate) fn unwritable(error: keyraft_wire::saml::Error) -> Error {
    Error::Internal(error.to_string())
}
