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

/// Sample pages at a readable size.
#[derive(Template)]
#[template(path = "console/branding-preview.html")]
pub(in crate::admin::pages) struct Preview {
    /// The reason why the values would be refused.
    problem: Option<String>,
    /// The name and markup of each sample.
    samples: Vec<(&'static str, String)>,
}

/// The sign-in page, small enough to stay in view beside the fields.
#[derive(Template)]
#[template(path = "console/branding-thumbnails.html")]
pub(in crate::admin::pages) struct Thumbnails {
    problem: Option<String>,
    html: String,
}

impl Preview {
    /// Renders the samples. The account pages never have a client's branding.
    pub(in crate::admin::pages) fn new(cx: &Context, realm: &Realm, client: Option<&Client>) -> Self {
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
            samples.push((
                "Account",
                render(&Messages::for_account(realm, &Locales::default()), Sample::Account),
            ));
        }
        let attributes = client.map_or(&realm.attributes, |client| &client.attributes);
        let problem = branding::check(attributes).err().map(|fault| fault.message);
        Self { problem, samples }
    }

    pub(in crate::admin::pages) fn thumbnails(&self) -> Thumbnails {
        let html = self.samples.first().map(|(_, html)| html.clone()).unwrap_or_default();
        Thumbnails { problem: self.problem.clone(), html }
    }

    /// Appends the samples to a form's page.
    pub(in crate::admin::pages) fn below(self, reply: Reply) -> Reply {
        let Reply::Page(page) = reply else { return reply };
        page.with(self).into()
    }
}
