//! Simulates a browser and its application: authorization request, login page, password, code and tokens.

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use hyper::header;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::{
    http::{Http, HttpRequest, HttpResponse},
    setup::{CALLBACK, Client, Target, USER},
};

/// The PKCE code verifier (RFC 7636), the same for every request.
const VERIFIER: &str = "a-code-verifier-of-at-least-43-characters-0123456789";
/// More redirects than this count as a redirect loop.
const MAX_REDIRECTS: usize = 6;

/// A browser with its own cookie jar, initially empty.
#[derive(Debug, Default)]
pub(crate) struct Browser {
    cookies: Vec<String>,
}

/// The end of a chain of redirects.
enum Destination {
    Page(Url, HttpResponse),
    Code(String),
}

impl Browser {
    /// Opens the login page and returns its URL and HTML.
    pub(crate) async fn open_page(
        &mut self,
        http: &mut Http,
        target: &Target,
        client: Client,
    ) -> Result<(Url, String)> {
        let response = http.get(&request(target, client), HttpRequest::plain()).await?;
        match self.follow(http, request(target, client), response).await? {
            Destination::Page(url, response) => Ok((url, response.ok()?.text()?.to_owned())),
            Destination::Code(_) => anyhow::bail!("a browser without a session received a code"),
        }
    }

    /// Signs a user in at the login page and redeems the code.
    pub(crate) async fn sign_in(
        &mut self,
        http: &mut Http,
        target: &Target,
        client: Client,
        name: &str,
    ) -> Result<Value> {
        let (url, page) = self.open_page(http, target, client).await?;
        let url = url.join(&form_action(&page).context("no form")?)?;
        // Providers use different names for the username field, and ignore unknown fields.
        let form = [("username", name), ("login", name), ("password", USER.1), ("credentialId", "")];
        let response = http.post(&url, HttpRequest::form(&form).with_cookies(&self.cookies)).await?;
        match self.follow(http, url, response).await? {
            Destination::Code(code) => redeem(http, target, client, &code).await,
            Destination::Page(_, response) => anyhow::bail!("login failed with status {}", response.status),
        }
    }

    /// Opens another application; a signed-in user gets a code without a prompt.
    pub(crate) async fn visit(&mut self, http: &mut Http, target: &Target, client: Client) -> Result<Value> {
        let url = request(target, client);
        let response = http.get(&url, HttpRequest::plain().with_cookies(&self.cookies)).await?;
        match self.follow(http, url, response).await? {
            Destination::Code(code) => redeem(http, target, client, &code).await,
            Destination::Page(_, response) => anyhow::bail!("no single sign-on: {}", response.status),
        }
    }

    /// Opens a URL and follows redirects to a page.
    pub(crate) async fn open(&mut self, http: &mut Http, url: &Url) -> Result<(Url, String)> {
        let response = http.get(url, HttpRequest::plain().with_cookies(&self.cookies)).await?;
        self.page(http, url.clone(), response).await
    }

    /// Signs in to the admin console at a URL of it.
    pub(crate) async fn sign_in_to_console(
        &mut self,
        http: &mut Http,
        url: &Url,
        admin: (&str, &str),
    ) -> Result<()> {
        let (url, page) = self.open(http, url).await?;
        let url = url.join(&form_action(&page).context("no form")?)?;
        let form = [("username", admin.0), ("password", admin.1)];
        let response = http.post(&url, HttpRequest::form(&form).with_cookies(&self.cookies)).await?;
        self.page(http, url, response).await.map(drop)
    }

    async fn page(&mut self, http: &mut Http, url: Url, response: HttpResponse) -> Result<(Url, String)> {
        match self.follow(http, url, response).await? {
            Destination::Page(url, response) => Ok((url, response.ok()?.text()?.to_owned())),
            Destination::Code(_) => anyhow::bail!("received a code instead of a page"),
        }
    }

    async fn follow(
        &mut self,
        http: &mut Http,
        mut url: Url,
        mut response: HttpResponse,
    ) -> Result<Destination> {
        for _ in 0..MAX_REDIRECTS {
            self.take_cookies(&response);
            if !response.status.is_redirection() {
                return Ok(Destination::Page(url, response));
            }
            url = url.join(response.headers.get(header::LOCATION).context("no location")?.to_str()?)?;
            if url.as_str().starts_with(CALLBACK) {
                let code = url.query_pairs().find(|(name, _)| name == "code");
                let code = code.with_context(|| format!("the redirect to {url} has no code"))?;
                return Ok(Destination::Code(code.1.into_owned()));
            }
            response = http.get(&url, HttpRequest::plain().with_cookies(&self.cookies)).await?;
        }
        anyhow::bail!("too many redirects")
    }

    /// Signs the user in at an authorization request, and returns the redirect to the client without following it.
    pub(crate) async fn sign_in_at(&mut self, http: &mut Http, url: &Url) -> Result<Url> {
        let (url, page) = self.open(http, url).await?;
        let url = url.join(&form_action(&page).context("no form")?)?;
        let form = [("username", USER.0), ("password", USER.1)];
        let response = http.post(&url, HttpRequest::form(&form).with_cookies(&self.cookies)).await?;
        self.redirected(&response)
    }

    /// Keeps the cookies of a redirect and returns its absolute target.
    pub(crate) fn redirected(&mut self, response: &HttpResponse) -> Result<Url> {
        self.take_cookies(response);
        let location = response.headers.get(header::LOCATION);
        Ok(Url::parse(location.with_context(|| format!("status {}", response.status))?.to_str()?)?)
    }

    /// Returns the cookies, each as `name=value`.
    pub(crate) fn cookies(&self) -> &[String] {
        &self.cookies
    }

    /// Keeps the cookies that a response sets.
    pub(crate) fn take_cookies(&mut self, response: &HttpResponse) {
        let lines = response.headers.get_all(header::SET_COOKIE).iter();
        for line in lines.filter_map(|line| line.to_str().ok()) {
            let pair = line.split(';').next().unwrap_or_default().trim();
            let name = pair.split('=').next().unwrap_or_default();
            self.cookies.retain(|cookie| cookie.split('=').next() != Some(name));
            if pair.split_once('=').is_some_and(|(_, value)| !value.is_empty()) {
                self.cookies.push(pair.to_owned());
            }
        }
    }
}

/// Builds a client's authorization request (RFC 6749 section 4.1.1, RFC 7636 section 4.3).
pub(crate) fn request(target: &Target, client: Client) -> Url {
    let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(VERIFIER));
    let mut url = target.authorization.clone();
    url.query_pairs_mut().extend_pairs([
        ("client_id", client.id),
        ("redirect_uri", CALLBACK),
        ("response_type", "code"),
        ("scope", "openid"),
        ("state", "st"),
        ("code_challenge", &challenge),
        ("code_challenge_method", "S256"),
    ]);
    url
}

/// Redeems an authorization code and returns the tokens.
pub(crate) async fn redeem(http: &mut Http, target: &Target, client: Client, code: &str) -> Result<Value> {
    let form = [
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", CALLBACK),
        ("code_verifier", VERIFIER),
    ];
    let tokens =
        http.post(&target.token, HttpRequest::form(&form).authorized(&client.basic())).await?.ok()?.json()?;
    ensure!(tokens["id_token"].is_string(), "no ID token");
    Ok(tokens)
}

/// Returns the action URL of a page's first form.
pub(crate) fn form_action(page: &str) -> Option<String> {
    let form = &page[page.find("<form")?..];
    let start = form.find("action=\"")? + "action=\"".len();
    let rest = &form[start..];
    Some(rest[..rest.find('"')?].replace("&amp;", "&").replace("&#38;", "&"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_action_is_read_from_the_first_form() {
        let page =
            r#"<p>x</p><form id="a" action="/x?a=1&amp;b=2&#38;c=3" method="post"></form><form action="/y">"#;
        assert_eq!(form_action(page).as_deref(), Some("/x?a=1&b=2&c=3"));
        assert_eq!(form_action("<form>"), None);
    }
}
