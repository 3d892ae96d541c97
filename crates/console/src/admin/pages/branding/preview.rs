//! Shows sample pages with the values that a branding form holds, in both colour schemes.
//!
//! Each sample is a document of its own in a frame, with the real stylesheets. The frame's `color-scheme` decides the
//! scheme inside it.

use askama::Template;
use keyraft_model::{Client, Realm, branding};
use keyraft_web::{Frame, Locales, Messages};

use crate::admin::prelude::*;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sample {
    SignIn,
    Error,
    Account,
}

#[derive(Template)]
#[template(path = "console/branding-sample.html")]
struct SamplePage<'a> {
    t: &'a Messages,
    frame: &'a Frame<'a>,
    sample: Sample,
}

#[derive(Template)]
#[template(path = "console/branding-preview.html")]
struct Preview {
    /// The reason why the values would be refused.
    problem: Option<String>,
    /// The name and markup of each sample.
    samples: Vec<(&'static str, String)>,
}

/// Appends the preview to a form's page. The account pages never have a client's branding.
pub(in crate::admin::pages) fn append(
    cx: &Context,
    reply: Reply,
    realm: &Realm,
    client: Option<&Client>,
) -> Reply {
    let Reply::Page(page) = reply else { return reply };
    let login = Messages::for_locale(realm, &Locales::default());
    let login = client.into_iter().fold(login, Messages::for_client);
    let name = client.map(|client| login.resolve(client.title()));
    let render = |t: &Messages, sample| {
        let frame = Frame::new(t, realm.title(), cx.origin.admin_root()).to(name.as_deref());
        SamplePage { t, frame: &frame, sample }.render().unwrap_or_default()
    };
    let mut samples =
        vec![("Sign-in", render(&login, Sample::SignIn)), ("Error", render(&login, Sample::Error))];
    if client.is_none() {
        samples
            .push(("Account", render(&Messages::for_account(realm, &Locales::default()), Sample::Account)));
    }
    let attributes = client.map_or(&realm.attributes, |client| &client.attributes);
    let problem = branding::check(attributes).err().map(|fault| fault.message);
    page.with(Preview { problem, samples }).into()
}
