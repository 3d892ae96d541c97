//! The templates of the account pages and their data.

use askama::Template;
use keyraft_web::{Frame, Messages, Notice};

/// An entry of the navigation bar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NavTab {
    /// The label.
    pub text: String,
    /// The link target.
    pub href: String,
    /// Whether it is the current page.
    pub current: bool,
}

/// The navigation bar above every account page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NavBar {
    /// The display name of the signed-in user.
    pub person: String,
    /// The URL of the logout confirmation page.
    pub sign_out: String,
    /// The pages.
    pub tabs: Vec<NavTab>,
}

/// The verification status of a profile field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldStatus {
    /// The label.
    pub text: String,
    /// Whether it is verified.
    pub good: bool,
}

/// A field of the user's profile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProfileField {
    /// The label.
    pub name: String,
    /// The value; empty if it is not set.
    pub value: String,
    /// The verification status, if the field has one.
    pub state: Option<FieldStatus>,
}

/// The profile page.
#[derive(Debug, Template)]
#[template(path = "account/profile.html")]
pub struct ProfilePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The navigation bar.
    pub bar: &'a NavBar,
    /// The fields, in the order of the realm's user profile.
    pub facts: &'a [ProfileField],
}

/// A user session, shown as the device that it runs on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// A digest of the session id, which identifies the session without revealing its id.
    pub id: String,
    /// The browser and operating system, as reported by the user agent.
    pub name: String,
    /// The IP address of the login.
    pub address: String,
    /// The time of the login.
    pub since: String,
    /// The time of the last use.
    pub used: String,
    /// The applications that it uses.
    pub applications: String,
    /// Whether it is the session of this request.
    pub current: bool,
}

/// The devices page.
#[derive(Debug, Template)]
#[template(path = "account/devices.html")]
pub struct DevicesPage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout.
    pub frame: &'a Frame<'a>,
    /// The navigation bar.
    pub bar: &'a NavBar,
    /// The result of the previous action.
    pub notice: Option<Notice<'a>>,
    /// The devices, this one first.
    pub devices: &'a [Device],
    /// The URL for changing the password.
    pub password: &'a str,
    /// The CSRF token.
    pub token: &'a str,
}

impl DevicesPage<'_> {
    fn count(&self) -> String {
        self.devices.len().to_string()
    }
}

/// The page at `/` of a server in development.
#[derive(Debug, Template)]
#[template(path = "account/welcome.html")]
pub struct WelcomePage<'a> {
    /// The localized messages.
    pub t: &'a Messages,
    /// The page layout, for the realm that the page describes.
    pub frame: &'a Frame<'a>,
    /// The realm's issuer.
    pub issuer: &'a str,
    /// The URL of the account pages.
    pub account: &'a str,
    /// The URL of the admin console.
    pub console: &'a str,
}

#[cfg(test)]
mod tests;
