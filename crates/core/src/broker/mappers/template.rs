//! Expands the template of `oidc-username-idp-mapper` and `saml-username-idp-mapper`.

use keyraft_federation::identity::Claims;

use super::{attributes::Selector, claims};

/// The prefix of a variable that names a SAML attribute.
const ATTRIBUTE: &str = "ATTRIBUTE.";

/// Whether a template may read the SAML attribute with this name or friendly name.
pub(super) fn may_read(template: &str, name: &str) -> bool {
    template.split(ATTRIBUTE).skip(1).any(|rest| rest.starts_with(name))
}

/// Replaces `${ALIAS}`, `${UUID}`, `${CLAIM.name}` and, for SAML, `${NAMEID}` and `${ATTRIBUTE.name}`, each with an
/// optional `| lowercase`, `| uppercase` or `| localpart`. Returns `None` if a claim is missing. A claim's text is never
/// expanded again.
pub(super) fn expand(template: &str, alias: &str, claims: &Claims) -> Option<String> {
    let mut expanded = String::new();
    let mut rest = template;
    while let Some((before, (inner, after))) =
        rest.split_once("${").and_then(|(before, open)| Some((before, open.split_once('}')?)))
    {
        let (variable, filter) = inner.split_once('|').unwrap_or((inner, ""));
        let value = match variable.trim_end() {
            "ALIAS" => alias.to_owned(),
            "UUID" => keyraft_crypto::random::uuid(),
            "NAMEID" if claims.saml.is_some() => claims.saml.as_ref()?.name_id.as_ref()?.value.clone(),
            name if claims.saml.is_some() && name.starts_with(ATTRIBUTE) => {
                let selector = Selector::Either(name[ATTRIBUTE.len()..].to_owned());
                selector.values(claims).next().filter(|value| !value.trim().is_empty())?.clone()
            }
            name => match name.strip_prefix("CLAIM.") {
                Some(path) => match claims::values(claims::find(claims, path)).as_slice() {
                    [] => return None,
                    [only] => only.clone(),
                    several => format!("[{}]", several.join(", ")),
                },
                None => name.to_owned(),
            },
        };
        expanded.push_str(before);
        expanded.push_str(&match filter.trim() {
            "lowercase" => value.to_lowercase(),
            "uppercase" => value.to_uppercase(),
            "localpart" => value.rsplit_once('@').map_or(value.as_str(), |(local, _)| local).to_owned(),
            _ => value,
        });
        rest = after;
    }
    Some(expanded + rest)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn broker_username_template_expands_each_variable_once() {
        let claims = json!({"id_token": {"email": "Ann@Acme.test", "odd": "${ALIAS}", "one": ["x"]}});
        let claims: Claims = serde_json::from_value(claims).unwrap();
        let expand = |template| expand(template, "acme", &claims);

        assert_eq!(expand("${ALIAS | uppercase}.${CLAIM.email|localpart}").unwrap(), "ACME.Ann");
        assert_eq!(expand("${CLAIM.odd}-${CLAIM.one}-${").unwrap(), "${ALIAS}-x-${");
        assert_eq!(expand("${ALIAS}.${CLAIM.missing}"), None);
    }
}
