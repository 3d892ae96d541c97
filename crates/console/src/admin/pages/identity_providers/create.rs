//! Adds an identity provider, by hand or from its discovery document.

use keyraft_core::admin::identity_providers::{
    self as providers, IdentityProviderInput, Provider, discovery,
};
use keyraft_model::{EntityKind, JsonObject};

use super::{
    API, PATH, SAML, at_field, config_groups, is_addressable, redirect_uri, saml, with_fields, with_usage,
};
use crate::admin::prelude::*;

/// The configuration key that records the URL of a discovery document.
const SOURCE: &str = "metadataDescriptorUrl";

/// The maximum length of the query that carries an imported configuration to the form.
const MAX_QUERY: usize = 6_000;

pub(super) fn routes() -> Vec<Route> {
    use Permission::ManageIdentityProviders as Manage;
    vec![
        Route::page(format!("{PATH}/new"), Manage, choose),
        Route::action(format!("{PATH}/new/import"), Manage, import)
            .api(["POST identity-provider/import-config"]),
        Route::action(format!("{PATH}/new/{{provider_id}}"), Manage, create)
            .fresh()
            .api([format!("POST {API}"), "GET identity-provider/providers/{provider_id}".to_owned()]),
    ]
}

pub(super) fn page(cx: &Context, lede: impl Into<String>) -> Page {
    Page::new("Add an identity provider", lede).crumb(cx.link("Identity providers", PATH))
}

async fn choose(cx: Context) -> Result<Page, Error> {
    let table = |heading: &str, is_protocol: bool| {
        let kinds = providers::providers().iter().filter(|kind| kind.types.is_empty() != is_protocol);
        let rows =
            kinds.map(|kind| Row::new(cx.link(kind.name, &path!("identity-providers/new/{}", kind.id))));
        Section::new(heading).with(Table::new(heading, [Column::new("Type")]).rows(rows))
    };
    Ok(page(&cx, "Choose the type of provider.")
        .action(cx.link("Import SAML metadata", saml::FROM_METADATA).button())
        .action(cx.link("Import a discovery document", &format!("{PATH}/new/import")).primary())
        .with(Columns::halves().first(table("Protocols", true)).second(table("Public services", false))))
}

/// The configuration that an import left in the query. It never has a secret.
fn imported(cx: &Context, kind: &Provider) -> Value {
    let public = kind.common_settings().filter(|setting| !setting.is_secret);
    let names = public.map(|setting| setting.key).chain([SOURCE]);
    let entries = names.filter_map(|name| Some((name.to_owned(), Value::from(cx.query.filled(name)?))));
    entries.collect::<JsonObject>().into()
}

async fn create(cx: Context) -> Result<Reply, Error> {
    let kind =
        providers::provider(cx.parameter("provider_id")).ok_or(Error::NotFound(EntityKind::ProviderType))?;
    let is_saml = kind.id == SAML;
    let config = if is_saml { saml::fields::defaults() } else { imported(&cx, kind) };
    let form = Form::action("Add identity provider")
        .initial(json!({"alias": kind.id, "providerId": kind.id, "enabled": true, "config": config}))
        .field(alias_field())
        .cancel(cx.link("Cancel", PATH));
    let form = with_fields(&cx, form, config_groups(kind, true), &config);
    let lede = format!("Add a provider of the type {}. Its redirect URI contains the alias.", kind.name);
    let page = with_usage(page(&cx, lede), kind.id, redirect_uri(&cx, kind.id))
        .action(cx.link("Import SAML metadata", saml::FROM_METADATA).button().only_if(is_saml));
    form.serve(&cx, page, async |submission| {
        let input: IdentityProviderInput = submission.input()?;
        if is_saml {
            saml::fields::check_new(&input.config.clone().unwrap_or_default().to_attributes())?;
        }
        add(&cx, &input).await
    })
    .await
}

pub(super) fn alias_field() -> Field {
    Field::text("alias", "Alias").hint("It appears in URLs, and cannot be changed.").required()
}

/// Stores a provider, and redirects to its page.
pub(super) async fn add(cx: &Context, input: &IdentityProviderInput) -> Result<Reply, Error> {
    let alias = input.alias.as_deref().unwrap_or_default();
    cx.core.admin().create_identity_provider(&cx.actor, &cx.realm, input).await.map_err(at_field)?;
    let path = if is_addressable(alias) { path!("identity-providers/{}", alias) } else { PATH.to_owned() };
    Ok(cx.done(&path, format!("The identity provider {alias} is added.")))
}

async fn import(cx: Context) -> Result<Reply, Error> {
    let kinds = ["oidc", "keycloak-oidc", "oauth2"].into_iter().filter_map(providers::provider);
    let form = Form::query("Read the document")
        .initial(json!({"providerId": "oidc"}))
        .field(Field::radios("providerId", "Type", kinds.map(|kind| (kind.id, kind.name))).required())
        .field(
            Field::text("fromUrl", "Discovery URL")
                .hint("It usually ends in /.well-known/openid-configuration."),
        )
        .field(Field::file("file", "Or the document as a file"))
        .cancel(cx.link("Cancel", &format!("{PATH}/new")));
    let page = page(&cx, "Fill in the provider's URLs from its OpenID Connect discovery document.");
    form.serve(&cx, page, async |submission| {
        let kind = submission.text("providerId");
        let (field, config) = match (submission.text("fromUrl"), submission.file("file")) {
            ("", Some(file)) => ("file", discovery::parse(kind, file, cx.core.sessions.view().await?.now())),
            (url, None) if !url.is_empty() => {
                ("fromUrl", cx.core.admin().discover_provider_config(&cx.actor, &cx.realm, kind, url).await)
            }
            _ => return Err(invalid("fromUrl", "Give either a URL or a file.")),
        };
        let config = config.map_err(|error| match error {
            Error::Invalid { rule, .. } => invalid(field, rule),
            other => other,
        })?;
        let pairs =
            config.iter().map(|(name, value)| path!("{}={}", name, value.as_str().unwrap_or_default()));
        let query = pairs.collect::<Vec<_>>().join("&");
        if !config.contains_key("issuer") || query.len() > MAX_QUERY {
            return Err(invalid(
                field,
                "This is not a discovery document: it has no issuer, or its URLs are too long.",
            ));
        }
        let path = format!("{PATH}/new/{kind}?{query}");
        Ok(cx.done(&path, "The document is read. Check its URLs, then add the provider."))
    })
    .await
}
