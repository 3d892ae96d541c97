//! Identity providers of a realm as data: instances and mappers, kept and given back. No login goes through one yet.
//!
//! A mapper that gives a role or a group gives it to whoever comes in that way: it may name only what its maker may
//! give.

mod check;
pub mod discovery;
mod mappers;
mod providers;

use keyraft_model::{OrganizationId, Realm, Rest};
use serde_json::{Value, json};

pub(crate) use self::check::unaddressable;
pub use self::{
    mappers::{find_mapper, mappers_of},
    providers::{MapperType, Provider, mapper_type, mapper_types, provider, providers},
};
use crate::{
    Core, Error, RealmView, organizations,
    overlay::{invalid, text},
    realms::MASKED,
};

/// Where a realm keeps its providers.
const INSTANCES: &str = "identityProviders";

/// The booleans that are shown only if they were given.
const SWITCHES: [&str; 6] = [
    "trustEmail",
    "storeToken",
    "addReadTokenRoleOnCreate",
    "authenticateByDefault",
    "linkOnly",
    "hideOnLogin",
];

/// The fields of a representation that are derived or obsolete.
const NOT_STORED: [&str; 3] = ["types", "updateProfileFirstLogin", "updateProfileFirstLoginMode"];

/// Members of a configuration that are never shown.
const SECRETS: [&str; 2] = ["clientSecret", "signingKey"];

/// Members of a configuration that say to whom a client's secret is sent.
const RECEIVERS: [&str; 5] = ["tokenUrl", "tokenIntrospectionUrl", "userInfoUrl", "baseUrl", "apiUrl"];

/// A realm's providers, by alias.
pub fn all(realm: &Realm) -> Vec<&Rest> {
    let mut all: Vec<&Rest> = list(realm, INSTANCES).collect();
    all.sort_by(|a, b| alias(a).cmp(alias(b)));
    all
}

/// The provider of that alias.
pub fn find<'a>(realm: &'a Realm, wanted: &str) -> Option<&'a Rest> {
    list(realm, INSTANCES).find(|broker| alias(broker) == wanted)
}

/// The identity provider with that alias, or else with that `internalId`.
pub fn find_by_alias_or_id<'a>(realm: &'a Realm, wanted: &str) -> Option<&'a Rest> {
    find(realm, wanted)
        .or_else(|| list(realm, INSTANCES).find(|broker| text(broker, "internalId") == Some(wanted)))
}

/// The identity provider with that alias, unless it is disabled.
pub fn find_enabled<'a>(realm: &'a Realm, wanted: &str) -> Option<&'a Rest> {
    all(realm).into_iter().find(|broker| alias(broker) == wanted && is_on(broker, "enabled", true))
}

/// The same, to change.
pub(crate) fn find_mut<'a>(realm: &'a mut Realm, wanted: &str) -> Result<Option<&'a mut Rest>, Error> {
    let brokers = list_mut(realm, INSTANCES)?.iter_mut().filter_map(Value::as_object_mut);
    Ok(brokers.into_iter().find(|broker| alias(broker) == wanted))
}

/// Gives the providers that are an organization's back to the realm. Says whether there were any.
pub(crate) fn release(realm: &mut Realm, is_its: impl Fn(&Rest) -> bool) -> Result<bool, Error> {
    let mut was_any = false;
    for broker in list_mut(realm, INSTANCES)?.iter_mut().filter_map(Value::as_object_mut) {
        if is_its(broker) {
            broker.shift_remove(organizations::OF_BROKER);
            was_any = true;
        }
    }
    Ok(was_any)
}

/// Points the providers that use the flow `was` to its new alias. Returns whether there were any.
pub(crate) fn rename_flow(realm: &mut Realm, was: &str, is: &str) -> Result<bool, Error> {
    let mut was_any = false;
    for broker in list_mut(realm, INSTANCES)? {
        for binding in ["firstBrokerLoginFlowAlias", "postBrokerLoginFlowAlias"] {
            if let Some(alias) = broker.get_mut(binding).filter(|alias| *alias == was) {
                *alias = is.into();
                was_any = true;
            }
        }
    }
    Ok(was_any)
}

fn list<'a>(realm: &'a Realm, name: &str) -> impl Iterator<Item = &'a Rest> + use<'a> {
    realm.rest.get(name).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_object)
}

/// A list that a realm keeps, to change.
fn list_mut<'a>(realm: &'a mut Realm, name: &str) -> Result<&'a mut Vec<Value>, Error> {
    let list = realm.rest.entry(name).or_insert_with(|| json!([]));
    list.as_array_mut().ok_or_else(|| Error::Internal(format!("the realm's {name} are no list")))
}

/// What a provider is called in addresses.
pub fn alias(broker: &Rest) -> &str {
    text(broker, "alias").unwrap_or_default()
}

/// Of which kind a provider is.
pub fn kind(broker: &Rest) -> &str {
    text(broker, "providerId").unwrap_or_default()
}

/// The kinds of use that a provider has.
pub fn types(broker: &Rest) -> &'static [String] {
    provider(kind(broker)).map_or(&[], |provider| provider.types.as_slice())
}

/// A provider as Keycloak's `IdentityProviderRepresentation`, its secrets masked; in lists also in brief.
pub fn shown(broker: &Rest, brief: bool) -> Rest {
    let mut shown = Rest::new();
    let mut put = |name: &str, value: Option<Value>| {
        shown.extend(value.filter(|value| !value.is_null()).map(|value| (name.to_owned(), value)));
    };
    let of = |name: &str| broker.get(name).cloned();
    for name in ["alias", "displayName", "internalId", "providerId"] {
        put(name, of(name));
    }
    put("enabled", Some(json!(is_on(broker, "enabled", true))));
    if brief {
        put("config", Some(json!({})));
        return shown;
    }
    let provider = provider(kind(broker));
    for name in SWITCHES {
        let fixed = name == "hideOnLogin" && kind(broker) == "kubernetes";
        put(name, if fixed { Some(json!(true)) } else { of(name).filter(Value::is_boolean) });
    }
    for name in ["firstBrokerLoginFlowAlias", "postBrokerLoginFlowAlias", "organizationId"] {
        put(name, of(name));
    }
    let mut config = config(broker);
    for (name, value) in &mut config {
        if SECRETS.contains(&name.as_str()) {
            *value = MASKED.into();
        }
    }
    if let Some(issuer) = check::usual_issuer(kind(broker))
        && (kind(broker) == "google" || text(&config, "issuer").is_none_or(str::is_empty))
    {
        config.insert("issuer".into(), json!(issuer));
    }
    put("config", Some(config.into()));
    put("types", Some(json!(provider.map(|provider| &provider.types))));
    shown
}

fn is_on(broker: &Rest, name: &str, absent: bool) -> bool {
    broker.get(name).and_then(Value::as_bool).unwrap_or(absent)
}

/// What a provider is configured with.
pub fn config(broker: &Rest) -> Rest {
    broker.get("config").and_then(Value::as_object).cloned().unwrap_or_default()
}

/// A provider as a realm keeps it, from a representation; `was`: what it is instead of.
fn stored(given: &Rest, was: Option<&Rest>) -> Rest {
    let mut broker = given.clone();
    broker.retain(|name, value| {
        !value.is_null() && !NOT_STORED.contains(&name.as_str()) && !name.starts_with('_')
    });
    let id = was.and_then(|was| was.get("internalId")).or_else(|| given.get("internalId")).cloned();
    let id = id.filter(Value::is_string).unwrap_or_else(|| json!(keyraft_crypto::random::uuid()));
    broker.insert("internalId".into(), id);
    broker.entry("enabled").or_insert(json!(true));
    let before = was.map(config).unwrap_or_default();
    let mut config = config(given);
    config.retain(|_, value| value.as_str().is_some_and(|value| !value.is_empty()));
    // The form of `hideOnLogin` before Keycloak 26.
    if let Some(Value::String(hidden)) = config.shift_remove("hideOnLoginPage") {
        broker.insert("hideOnLogin".into(), hidden.eq_ignore_ascii_case("true").into());
    }
    for name in SECRETS {
        if config.get(name).is_some_and(|value| value == MASKED) {
            config.shift_remove(name);
            config.extend(before.get(name).map(|secret| (name.to_owned(), secret.clone())));
        }
    }
    broker.insert("config".into(), config.into());
    broker
}

/// Refuses a masked secret for another receiver than the one that it is stored for: whoever may change a provider
/// would be sent a secret that he cannot read.
fn check_receiver(given: &Rest, was: &Rest) -> Result<(), Error> {
    let (now, before) = (config(given), config(was));
    let said = |config: &Rest, name: &str| text(config, name).unwrap_or_default().to_owned();
    let is_same =
        kind(given) == kind(was) && RECEIVERS.iter().all(|name| said(&now, name) == said(&before, name));
    if said(&now, "clientSecret") == MASKED && before.contains_key("clientSecret") && !is_same {
        let rule = "The client secret must be given again when the URLs that it is sent to change";
        return Err(invalid("clientSecret", rule));
    }
    Ok(())
}

/// A provider as an import brings it.
///
/// # Errors
/// As [`Core::create_broker`].
pub(crate) fn imported(view: &RealmView, given: &Rest) -> Result<Rest, Error> {
    let broker = stored(given, None);
    check::all(view, given, &broker)?;
    Ok(broker)
}

/// Gives an id to each provider and mapper of an imported realm that has none, so that the admin API can address it.
pub(crate) fn assign_ids(realm: &mut Realm) {
    for (list, field) in [(INSTANCES, "internalId"), (mappers::MAPPERS, "id")] {
        let entries = realm.rest.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for entry in entries.filter_map(Value::as_object_mut) {
            if text(entry, field).is_none_or(str::is_empty) {
                entry.insert(field.to_owned(), keyraft_crypto::random::uuid().into());
            }
        }
    }
}

/// A mapper as an import brings it.
pub(crate) fn imported_mapper(given: &Rest) -> Rest {
    let id = text(given, "id").filter(|id| !id.is_empty()).map(str::to_owned);
    mappers::stored(given, &id.unwrap_or_else(keyraft_crypto::random::uuid))
}

/// Puts providers and mappers into a realm, instead of those of the same alias or name.
pub(crate) fn put(realm: &mut Realm, brokers: &[Rest], mappers: &[Rest]) -> Result<(), Error> {
    let list = list_mut(realm, INSTANCES)?;
    list.retain(|old| brokers.iter().all(|new| old["alias"] != new["alias"]));
    list.extend(brokers.iter().cloned().map(Value::from));
    let is_same = |old: &Value, new: &Rest| {
        old["name"] == new["name"] && Some(&old["identityProviderAlias"]) == new.get("identityProviderAlias")
    };
    let list = list_mut(realm, mappers::MAPPERS)?;
    list.retain(|old| mappers.iter().all(|new| !is_same(old, new)));
    list.extend(mappers.iter().cloned().map(Value::from));
    Ok(())
}

impl Core {
    /// Adds a provider.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the alias is taken; [`Error::Invalid`] with Keycloak's sentence; [`Error::Internal`] for
    /// a flow that is not there, which is Keycloak's answer.
    pub async fn create_broker(&self, view: &RealmView, given: &Rest) -> Result<(), Error> {
        let broker = stored(given, None);
        check::all(view, given, &broker)?;
        let Some(name) = text(given, "alias") else { return Err(invalid("alias", "path is null")) };
        if find(&view.realm, name).is_some() {
            return Err(Error::Conflict { what: "identity provider", name: name.to_owned() });
        }
        // TODO-AUDIT audit::named(name);
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            if find(realm, name).is_some() {
                return Err(Error::Conflict { what: "identity provider", name: name.to_owned() });
            }
            list_mut(realm, INSTANCES)?.push(broker.clone().into());
            Ok(())
        })
        .await
    }

    /// Replaces a provider; a masked secret means the one that is stored.
    ///
    /// # Errors
    /// As [`Core::create_broker`]; [`Error::NotFound`].
    pub async fn update_broker(&self, view: &RealmView, name: &str, given: &Rest) -> Result<(), Error> {
        let was = find(&view.realm, name).ok_or(Error::NotFound("identity provider"))?;
        check::all(view, given, &stored(given, Some(was)))?;
        check_receiver(given, was)?;
        if text(given, "alias").is_some_and(|given| given != name) {
            return Err(invalid("alias", "Identity Provider alias cannot be changed"));
        }
        let domain = text(&config(given), "kc.org.domain").map(str::to_owned);
        let organization = organizations::of_broker(was).map(OrganizationId::from);
        let organization = organization.and_then(|id| view.organizations.find(&id));
        if let (Some(domain), Some(organization)) = (domain.filter(|domain| domain != "ANY"), organization)
            && organization.domains.iter().all(|own| own.name != domain)
        {
            return Err(invalid("config", "Domain does not match any domain from the organization"));
        }
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let is_it = |broker: &&mut Value| broker["alias"] == name;
            let found = list_mut(realm, INSTANCES)?.iter_mut().find(is_it);
            let found = found.ok_or(Error::NotFound("identity provider"))?;
            found.as_object().map_or(Ok(()), |was| check_receiver(given, was))?;
            let mut renewed = stored(given, found.as_object());
            renewed.insert("alias".into(), json!(name));
            *found = renewed.into();
            Ok(())
        })
        .await
    }

    /// Removes a provider with its mappers, and the links of users with it.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn delete_broker(&self, view: &RealmView, name: &str) -> Result<(), Error> {
        find(&view.realm, name).ok_or(Error::NotFound("identity provider"))?;
        // Links go first: after a failure, none may be left for a later provider with the same alias.
        self.unlink_all(view, name).await?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            list_mut(realm, INSTANCES)?.retain(|broker| broker["alias"] != name);
            list_mut(realm, mappers::MAPPERS)?.retain(|mapper| mapper["identityProviderAlias"] != name);
            Ok(())
        })
        .await?;
        // Those that were added in between.
        self.unlink_all(view, name).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(value: &Value) -> Rest {
        value.as_object().cloned().unwrap_or_default()
    }

    #[test]
    fn a_secret_is_shown_masked_and_kept_when_it_comes_back_so() {
        let body =
            json!({"alias": "up", "providerId": "oidc", "config": {"clientSecret": "s", "clientId": ""}});
        let broker = stored(&given(&body), None);
        assert_eq!(broker["config"], json!({"clientSecret": "s"}));
        assert_eq!(shown(&broker, false)["config"]["clientSecret"], MASKED);

        let again = stored(&shown(&broker, false), Some(&broker));
        assert_eq!(again["config"]["clientSecret"], "s");
        assert_eq!(again["internalId"], broker["internalId"]);
        let without = given(&json!({"providerId": "oidc", "config": {"clientId": "c"}}));
        assert_eq!(stored(&without, Some(&broker))["config"], json!({"clientId": "c"}));
    }

    #[test]
    fn a_masked_secret_stays_with_its_receiver() {
        let broker = |secret: &str, url: &str| {
            let config = json!({"clientSecret": secret, "tokenUrl": url, "clientId": "c"});
            given(&json!({"alias": "up", "providerId": "oidc", "config": config}))
        };
        let was = broker("s", "https://up.test/token");

        assert!(check_receiver(&broker(MASKED, "https://up.test/token"), &was).is_ok());
        assert!(check_receiver(&broker("t", "https://evil.test/token"), &was).is_ok());
        assert!(check_receiver(&broker(MASKED, "https://evil.test/token"), &was).is_err());
        let mut other = broker(MASKED, "https://up.test/token");
        other.insert("providerId".into(), json!("github"));
        assert!(check_receiver(&other, &was).is_err());
    }

    #[test]
    fn booleans_are_shown_as_they_were_given() {
        let shown = |body: Value| shown(&given(&body), false);

        let plain = shown(json!({"alias": "g", "providerId": "google", "trustEmail": false}));
        assert_eq!((plain.get("trustEmail"), plain.get("linkOnly")), (Some(&json!(false)), None));
        assert_eq!(plain["config"]["issuer"], "https://accounts.google.com");
        assert_eq!(plain["types"], json!([]));
        let full = shown(json!({"alias": "o", "providerId": "oidc", "trustEmail": true, "enabled": false}));
        assert_eq!((&full["trustEmail"], &full["enabled"]), (&json!(true), &json!(false)));
    }
}
