//! Identity providers and their mappers.

use anyhow::{Context as _, ensure};
use http::StatusCode;
use keyraft_core::admin::identity_providers;
use serde_json::Value;

use super::{
    catalog::path_of,
    desired::{find, list, text, without},
    diff,
    flows::FLOWS,
    pass::{PLANNED, Pass},
    server::{has_status, segment},
};

/// The path of the identity providers.
pub(super) const PROVIDERS: &str = "identity-provider/instances";
/// The fields that name flows.
pub(super) const FLOW_FIELDS: [&str; 2] = ["firstBrokerLoginFlowAlias", "postBrokerLoginFlowAlias"];
/// Fields that are the server's own or obsolete.
const IGNORED: [&str; 4] = ["internalId", "organizationId", "types", "updateProfileFirstLoginMode"];

pub(super) async fn reconcile(pass: &mut Pass<'_>) -> anyhow::Result<()> {
    let (section, mappers) = (pass.realm.at("identityProviders"), pass.realm.at("identityProviderMappers"));
    if list(section.full).is_empty()
        && list(mappers.full).is_empty()
        && !(pass.prunes && section.is_mentioned())
    {
        return Ok(());
    }
    let has = pass.list(PROVIDERS).await?;
    for provider in section.objects("alias") {
        let alias = provider.text("alias");
        let title = format!("identity provider {alias}");
        let path = if let Some(has) = find(&has, "alias", alias) {
            if let Some(body) = pass.changed(&title, &provider.wanted(&IGNORED), has) {
                check(pass, &title, &body, has).await?;
                put(pass, body).await?;
            }
            path(alias)
        } else if is_available(pass, provider.text("providerId")).await? {
            let body = without(provider.full, &IGNORED);
            check(pass, &title, &body, &Value::Null).await?;
            let id = pass.create(&title, PROVIDERS, &body).await?;
            path(if id == PLANNED { PLANNED } else { alias })
        } else {
            pass.skip(&title, "the server has no such provider");
            continue;
        };
        self::mappers(pass, alias, &path).await?;
    }
    for other in has.iter().filter(|has| find(list(section.full), "alias", text(has, "alias")).is_none()) {
        let alias = text(other, "alias");
        if pass.prunes && section.is_mentioned() {
            pass.delete_last(format!("identity provider {alias}"), path(alias));
        } else if find(list(mappers.full), "identityProviderAlias", alias).is_some() {
            self::mappers(pass, alias, &path(alias)).await?;
        }
    }
    Ok(())
}

fn path(alias: &str) -> String {
    format!("{PROVIDERS}/{}", segment(alias))
}

/// Replaces an identity provider. The server keeps the secrets that the request has masked.
pub(super) async fn put(pass: &mut Pass<'_>, provider: Value) -> anyhow::Result<()> {
    let path = path(text(&provider, "alias"));
    pass.put(&path, "IdentityProviderRepresentation", provider).await
}

async fn is_available(pass: &mut Pass<'_>, kind: &str) -> anyhow::Result<bool> {
    let result = pass.read(&format!("identity-provider/providers/{}", segment(kind))).await;
    if has_status(&result, StatusCode::BAD_REQUEST) { Ok(false) } else { result.map(|_| true) }
}

async fn check(pass: &mut Pass<'_>, title: &str, body: &Value, has: &Value) -> anyhow::Result<()> {
    for field in FLOW_FIELDS {
        let alias = text(body, field);
        if !alias.is_empty()
            && alias != text(has, field)
            && pass.lookup(FLOWS, "alias", alias).await?.is_none()
        {
            pass.missing(title, &format!("the flow {alias}"))?;
        }
    }
    // Keyraft has no validation rules for a provider that only Keycloak has.
    let is_known = identity_providers::provider(text(body, "providerId")).is_some();
    let Some(body) = body.as_object().filter(|_| is_known && pass.validates()) else { return Ok(()) };
    pass.preview.check_identity_provider(body).context(title.to_owned())
}

async fn mappers(pass: &mut Pass<'_>, alias: &str, provider_path: &str) -> anyhow::Result<()> {
    let section = pass.realm.at("identityProviderMappers");
    let path = format!("{provider_path}/mappers");
    let title = |mapper: &Value| format!("mapper {} of identity provider {alias}", text(mapper, "name"));
    let mut unmatched = pass.list(&path).await?;
    // Earlier releases imported mappers without giving them an ID.
    let addressable = |has: &Value| {
        ensure!(has["id"].is_string(), "{} has no ID; `keyraft repair` gives it one", title(has));
        Ok(path_of(&path, has))
    };
    for mapper in list(section.full).iter().filter(|mapper| mapper["identityProviderAlias"] == alias) {
        let wanted = without(mapper, &["id"]);
        let identical = unmatched.iter().position(|has| diff::satisfies(&wanted, has));
        match identical.or_else(|| unmatched.iter().position(|has| has["name"] == mapper["name"])) {
            Some(index) => {
                let has = unmatched.remove(index);
                if let Some(body) = pass.changed(&title(mapper), &wanted, &has) {
                    pass.put(&addressable(&has)?, "IdentityProviderMapperRepresentation", body).await?;
                }
            }
            None => drop(pass.create(&title(mapper), &path, &wanted).await?),
        }
    }
    if pass.prunes && section.is_mentioned() {
        for other in &unmatched {
            pass.delete(&title(other), &addressable(other)?).await?;
        }
    }
    Ok(())
}
