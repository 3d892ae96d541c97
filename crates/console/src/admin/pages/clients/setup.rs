//! The Setup tab: the configuration of a client's application, ready to copy.

mod libraries;
mod proxies;
mod quote;

use keyraft_core::auth::forward_auth;
use keyraft_model::{Client, EntityKind, client_attribute as names};
use keyraft_oidc::installation::{self, FORMATS};

use self::libraries::{Library, Values};
use super::{below, client_path, credentials, frame, kind::Kind, operation, saml};
use crate::admin::prelude::*;

/// The text that stands for a secret that is not shown.
const SECRET: &str = "YOUR-CLIENT-SECRET";

/// The redirect URI in the configuration of a client that has no exact one.
const REDIRECT_URI: &str = "https://app.example.com/callback";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::page(below("setup"), Permission::ViewClients, setup),
        Route::page(below("setup/{providerId}"), Permission::ViewClients, download)
            .fresh()
            .api([operation("GET", "installation/providers/{providerId}")]),
    ]
}

async fn setup(cx: Context) -> Result<Page, Error> {
    let view = cx.client().await?;
    let client = &cx.core.admin().view_client(&cx.actor, &cx.realm, &view.client).await?.client;
    let page = frame(&cx, &view).await?;
    if !client.is_openid_connect() {
        return Ok(saml::setup::show(&cx, client, page));
    }
    if forward_auth::is_enabled(client) {
        return Ok(page.with(proxies::section(&cx, client)));
    }
    let (secret, notice) = match credentials::readable_secret(&cx, &view.client).await? {
        _ if client.public_client || client.secret.is_none() => (None, None),
        Some(secret) if keyraft_model::secrets::vault_key(&secret).is_some() => {
            (None, Some(Text::from(format!("Replace {SECRET} with the vault's entry for {secret}."))))
        }
        Some(secret) if cx.session.is_fresh() => (Some(secret), None),
        Some(_) => {
            let link = Link::to("Sign in again", cx.fresh_sign_in_url(&cx.here_with(&[])));
            (None, Some(Text::from(link) + format!(" to see the secret in place of {SECRET}.")))
        }
        None => (None, Some(credentials::HIDDEN.into())),
    };
    let issuer = cx.origin.issuer(&cx.realm.settings);
    let facts = Facts::new()
        .with("Issuer", Text::code(&issuer))
        .with("Discovery document", Text::code(format!("{issuer}/.well-known/openid-configuration")))
        .with("Client ID", Text::code(&client.client_id))
        .with("Client secret", secret.as_deref().map(Text::code));
    let values = Values {
        server: cx.origin.realm_base(&cx.realm.settings),
        realm: &cx.realm.name,
        issuer: &issuer,
        client_id: &client.client_id,
        secret: (!client.public_client).then(|| secret.as_deref().unwrap_or(SECRET)),
        is_secret_in_body: client.attribute(names::SECRET_AUTHENTICATION_ALLOWED_METHOD)
            == Some("client_secret_post"),
        requires_pkce: client.attribute(names::PKCE_CODE_CHALLENGE_METHOD).is_some(),
        redirect_uri: REDIRECT_URI,
    };
    let download = |format: &installation::Format| {
        cx.link(format.filename, &client_path(client, &path!("/setup/{}", format.id))).button()
    };
    let adapters = Rows::default()
        .with("Files for Keycloak's own Java and Node.js adapters.", FORMATS.iter().map(download));
    Ok(page
        .with_all(notice.map(Notice::warning))
        .with(facts)
        .with(configuration(&cx, client, values))
        .with(Section::new("Adapter files").with(adapters)))
}

/// The section with the configuration of the library that the query parameter `library` selects.
fn configuration(cx: &Context, client: &Client, values: Values<'_>) -> Section {
    let section = Section::new("Configuration");
    let fitting = libraries::fitting(client);
    let chosen = fitting.iter().find(|library| cx.query.get("library") == Some(library.id));
    let Some(library) = chosen.or(fitting.first()) else {
        let sentence = "There is no example for this client's grants and authenticator. Give your library the issuer \
                        and the client ID.";
        return section.with(Paragraph::new(sentence));
    };
    let facets = fitting
        .iter()
        .enumerate()
        .map(|(index, library)| (if index == 0 { "" } else { library.id }, library.name));
    let (redirect_uri, is_registered) = redirect_uri(client, library);
    let missing = (!is_registered).then(|| {
        let settings = cx.link("redirect URIs", &client_path(client, ""));
        Text::from(format!("{} needs a URI such as ", library.name))
            + Text::code(&redirect_uri)
            + " among the "
            + settings
            + "."
    });
    let audience = (Kind::of(client) == Kind::Api).then_some(
        "The API accepts a token only if its audience has this client ID. Give the user one of this client's roles, or \
         add an audience mapper to the client that calls the API.",
    );
    let code = (library.write)(&Values { redirect_uri: &redirect_uri, ..values });
    section
        .with(Filters::new(cx).facets("library", facets))
        .with_all(missing.map(Notice::warning))
        .with_all(audience.map(Paragraph::new))
        .with_all(
            code.into_iter().map(|code| Code::new(format!("the configuration for {}", library.name), code)),
        )
}

/// Returns the redirect URI for a library, and whether the client allows it.
fn redirect_uri(client: &Client, library: &Library) -> (String, bool) {
    let Some(path) = library.callback else { return (String::new(), true) };
    let root = client.root_url.as_deref().unwrap_or_default().trim_end_matches('/');
    let absolute = |uri: &String| if uri.starts_with('/') { format!("{root}{uri}") } else { uri.clone() };
    let uris: Vec<_> = client.redirect_uris.iter().map(absolute).collect();
    if let Some(uri) = uris.iter().find(|uri| uri.contains(":/") && !uri.contains('*') && uri.ends_with(path))
    {
        return (uri.clone(), true);
    }
    let path = if path.is_empty() { "/callback" } else { path };
    let base = |uri: &String| {
        uri.strip_suffix("/*").filter(|base| base.contains("://") && !base.contains('*')).map(str::to_owned)
    };
    if let Some(base) = uris.iter().find_map(base) {
        return (base + path, true);
    }
    let first = uris.iter().find(|uri| uri.starts_with("http") && !uri.contains('*'));
    let (origin, _) = libraries::split_origin(first.map_or(REDIRECT_URI, String::as_str));
    (format!("{origin}{path}"), false)
}

async fn download(cx: Context) -> Result<Reply, Error> {
    let view = cx.client().await?;
    let visible = cx.core.admin().visible_client(&cx.actor, &cx.realm, &view.client).await?;
    if view.client.is_saml() {
        return saml::setup::download(&cx, &visible.client);
    }
    let format = FORMATS.iter().find(|format| format.id == cx.parameter("providerId"));
    let format = format.ok_or(Error::NotFound(EntityKind::Format))?;
    let (name, media_type, write) = (format.filename, format.media_type, format.write);
    Ok(Reply::download(
        name,
        media_type,
        write(&installation::settings(&cx.realm, &cx.origin, &visible.client)),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirect_uri_is_one_that_the_library_can_serve() {
        let cases: [(&[&str], &str, bool); 4] = [
            (&["https://a.test/x", "https://b.test/oauth2/callback"], "https://b.test/oauth2/callback", true),
            (&["/*"], "https://root.test/oauth2/callback", true),
            (&["https://a.test/x"], "https://a.test/oauth2/callback", false),
            (&[], "https://app.example.com/oauth2/callback", false),
        ];
        for (uris, expected, is_registered) in cases {
            let client =
                json!({"standardFlowEnabled": true, "rootUrl": "https://root.test/", "redirectUris": uris});
            let client: Client = serde_json::from_value(client).unwrap();
            let library =
                libraries::fitting(&client).into_iter().find(|library| library.id == "oauth2-proxy");
            assert_eq!(redirect_uri(&client, library.unwrap()), (expected.to_owned(), is_registered));
        }
    }
}
