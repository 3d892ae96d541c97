//! What the browser keeps of a login in progress: its random cookie, and one for each tab.

use axum::response::Response;
use keyraft_crypto::digest;
use keyraft_web::cookies::Lifetime;

use super::Journey;
use crate::{
    auth_session,
    login::{BROWSER, TAB},
};

/// The most tabs of one browser whose progress is kept.
const MAX_TABS: usize = 5;

impl Journey {
    /// The code that forms of this step carry.
    pub(crate) fn session_code(&self) -> String {
        self.login.parts().sealing.session_code(self.place(), self.at(), &self.tab)
    }

    /// Whether the code that a form brought is this login's present one: the form was made for it and is not stale.
    pub(crate) fn is_session_code(&self, code: Option<&str>) -> bool {
        let code = code.unwrap_or_default();
        digest::constant_time_eq(code.as_bytes(), self.session_code().as_bytes())
    }

    /// Makes sure that the browser has its random cookie.
    pub(crate) fn keep_browser(&mut self) {
        if self.browser.cookies.get(BROWSER) != Some(self.browser_id.as_str()) {
            self.browser.cookies.set(BROWSER, &self.browser_id, Lifetime::Browser);
        }
    }

    /// Writes the tab's progress into its cookie; the oldest beyond the fifth is forgotten.
    pub(crate) fn keep_tab(&mut self) {
        if self.tab.is_blank() {
            return;
        }
        if self.tab.expires <= self.now {
            let secs = self.browser.realm.realm.access_code_lifespan_login;
            self.tab.expires = self.now.plus(auth_session::tab_lifespan(secs));
        }
        let Some(sealed) = self.login.parts().sealing.seal_tab(self.place(), self.at(), &self.tab) else {
            return;
        };
        let others: Vec<_> =
            self.browser.cookies.parts(TAB).into_iter().filter(|part| *part != self.tab_id).collect();
        for old in others.iter().take((others.len() + 1).saturating_sub(MAX_TABS)) {
            self.browser.cookies.clear_part(TAB, old);
        }
        let tab_id = self.tab_id.clone();
        self.browser.cookies.set_part(TAB, &tab_id, &sealed, Lifetime::Browser);
    }

    /// Drops the tab's cookie.
    pub(crate) fn forget_tab(&mut self) {
        let tab_id = self.tab_id.clone();
        if self.browser.cookies.get_part(TAB, &tab_id).is_some() {
            self.browser.cookies.clear_part(TAB, &tab_id);
        }
    }

    pub(crate) fn with_cookies(&self, mut response: Response) -> Response {
        self.browser.cookies.apply(response.headers_mut());
        response
    }
}
