//! Registers the types of identity provider mapper, and reads their settings.

use keyraft_authz::pattern::Pattern;
use keyraft_federation::saml::is_saml;
use keyraft_model::{
    HasSettings as _, IdentityProvider, IdentityProviderMapper, Setting,
    setting::{broker_config::SYNC_MODE, broker_mapper_config as config},
};
use keyraft_realm::settings::broker_mappers::{BROKER_MAPPERS, BrokerMapper, MapperType, UNLISTED};
use keyraft_wire::saml::xpath::XPath;
use serde::Deserialize;

use super::{
    Rule,
    attributes::Selector,
    claims::Expected,
    grants::{Condition, Grant, Granted},
    notes,
    user::{Importer, Source, Target, Username},
};

/// The maximum number of claims that one mapper compares.
const MAX_CONDITIONS: usize = 64;

/// The logins at which a provider or mapper changes a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncMode {
    /// Only the first.
    Import,
    /// As each mapper did before Keycloak had sync modes.
    Legacy,
    /// All.
    Force,
}

impl SyncMode {
    pub(crate) fn of(provider: &IdentityProvider) -> Result<Self, String> {
        Self::parse(provider.config(SYNC_MODE.key).filter(|mode| !mode.is_empty()).unwrap_or("LEGACY"))
    }

    fn parse(text: &str) -> Result<Self, String> {
        match text {
            "IMPORT" => Ok(Self::Import),
            "LEGACY" => Ok(Self::Legacy),
            "FORCE" => Ok(Self::Force),
            other => Err(format!("the sync mode {other:?} is unknown")),
        }
    }
}

/// A mapper that is ready to run.
pub(super) struct Mapper {
    pub(super) mode: SyncMode,
    pub(super) rule: Box<dyn Rule>,
}

#[derive(Deserialize)]
struct Pair {
    key: String,
    value: String,
}

impl Mapper {
    /// Reads a mapper. The error says why it cannot run.
    pub(super) fn read(provider: &IdentityProvider, mapper: &IdentityProviderMapper) -> Result<Self, String> {
        let mode = match mapper.config(SYNC_MODE.key).filter(|mode| !mode.is_empty()) {
            Some("INHERIT") => SyncMode::of(provider)?,
            // Keycloak's default for a mapper that predates sync modes.
            None => SyncMode::Legacy,
            Some(own) => SyncMode::parse(own)?,
        };
        let kind = mapper.identity_provider_mapper.as_deref().unwrap_or_default();
        if kind.starts_with("saml-") && !is_saml(provider) {
            return Err(format!("the type {kind:?} needs a SAML provider"));
        }
        let known = MapperType::find(BROKER_MAPPERS, kind).or_else(|| MapperType::find(UNLISTED, kind));
        let known = known.ok_or_else(|| format!("the type {kind:?} is not available in this release"))?;
        Ok(Self { mode, rule: rule(known.kind, mapper, &provider.alias)? })
    }
}

/// Returns the implementation of a mapper of the provider `alias`.
fn rule(kind: BrokerMapper, mapper: &IdentityProviderMapper, alias: &str) -> Result<Box<dyn Rule>, String> {
    use BrokerMapper as M;
    let text = |setting: Setting| mapper.config(setting.key).unwrap_or_default().to_owned();
    let filled = |setting| Some(text(setting)).filter(|value| !value.trim().is_empty());
    let name = filled(config::ATTRIBUTE_NAME);
    let friendly_name = filled(config::ATTRIBUTE_FRIENDLY_NAME);
    let claims = || expectations(mapper, config::CLAIMS.key, config::ARE_CLAIM_VALUES_REGEX);
    let clears = mapper.setting(config::ALLOW_NULLABLE_PROPERTY);
    let importer = |to, source| Box::new(Importer { name: text(to).trim().to_owned(), source, clears });
    let role = |condition| Box::new(Grant(Granted::Role(text(config::ROLE)), condition));
    let group = |condition| {
        let path = text(config::GROUP);
        let granted = if text(config::GROUP_TYPE) == "ORGANIZATION" {
            Granted::OrganizationGroup { organization: filled(config::ORGANIZATION_ID).map(Into::into), path }
        } else {
            Granted::Group(path)
        };
        Box::new(Grant(granted, condition))
    };
    Ok(match kind {
        M::AttributeImporter => {
            let selector = Selector::Either(name.or(friendly_name).unwrap_or_default());
            importer(config::USER_ATTRIBUTE, Source::Attributes(selector))
        }
        M::AttributeToRole => {
            let expected = Expected::Equal(text(config::ATTRIBUTE_VALUE));
            role(Condition::Attributes(vec![(Selector::Both { name, friendly_name }, expected)]))
        }
        M::AttributesToGroup => group(attribute_condition(mapper)?),
        M::AttributesToRole => role(attribute_condition(mapper)?),
        M::ClaimImporter => importer(config::USER_ATTRIBUTE, Source::Claim(text(config::CLAIM))),
        M::ClaimToRole => {
            role(Condition::Claims(vec![(text(config::CLAIM), Expected::Equal(text(config::CLAIM_VALUE)))]))
        }
        M::ClaimsToGroup => group(Condition::Claims(claims()?)),
        M::ClaimsToNotes => Box::new(notes::FromClaims(claims()?)),
        M::ClaimsToRole => role(Condition::Claims(claims()?)),
        M::ExternalRole => role(Condition::ExternalRole(text(config::EXTERNAL_ROLE))),
        M::HardcodedAttribute => importer(config::ATTRIBUTE, Source::Fixed(text(config::ATTRIBUTE_VALUE))),
        M::HardcodedGroup => group(Condition::Always),
        M::HardcodedNote => {
            Box::new(notes::Hardcoded { name: text(config::ATTRIBUTE), value: text(config::ATTRIBUTE_VALUE) })
        }
        M::HardcodedRole => role(Condition::Always),
        M::ProfileImporter => {
            importer(config::SOCIAL_USER_ATTRIBUTE, Source::Profile(text(config::JSON_FIELD)))
        }
        M::Username => Box::new(Username {
            template: mapper.config(config::TEMPLATE.key).ok_or("it has no template")?.to_owned(),
            target: match text(config::TARGET).as_str() {
                "" | "LOCAL" => Target::Local,
                "BROKER_ID" => Target::BrokerId,
                "BROKER_USERNAME" => Target::BrokerUsername,
                other => return Err(format!("the target {other:?} is unknown")),
            },
            provider_alias: alias.to_owned(),
        }),
        M::XPathImporter => {
            let all = Selector::Both { name: None, friendly_name: None };
            let selector = name.or(friendly_name).map_or(all, Selector::Either);
            let xpath = XPath::parse(&text(config::ATTRIBUTE_XPATH)).map_err(|error| error.to_string())?;
            importer(config::USER_ATTRIBUTE, Source::XPath(selector, xpath))
        }
    })
}

fn attribute_condition(mapper: &IdentityProviderMapper) -> Result<Condition, String> {
    let all = expectations(mapper, config::ATTRIBUTES.key, config::ARE_ATTRIBUTE_VALUES_REGEX)?.into_iter();
    Ok(Condition::Attributes(all.map(|(name, expected)| (Selector::Either(name), expected)).collect()))
}

/// Reads a JSON list of keys and values.
fn expectations(
    mapper: &IdentityProviderMapper,
    list: &str,
    regex_flag: Setting<bool>,
) -> Result<Vec<(String, Expected)>, String> {
    let pairs: Vec<Pair> = serde_json::from_str(mapper.config(list).unwrap_or("[]"))
        .map_err(|_| format!("its {list} are not a JSON list of keys and values"))?;
    if pairs.len() > MAX_CONDITIONS {
        return Err(format!("it compares more than {MAX_CONDITIONS} {list}"));
    }
    let count = pairs.len();
    let are_patterns = mapper.setting(regex_flag);
    let expect = |Pair { key, value }| {
        if !are_patterns {
            return Ok((key, Expected::Equal(value)));
        }
        let pattern = Pattern::one_of(count, &value);
        let pattern = pattern.ok_or_else(|| format!("the pattern {value:?} is invalid or not supported"))?;
        Ok((key, Expected::Matching(pattern)))
    };
    pairs.into_iter().map(expect).collect()
}
