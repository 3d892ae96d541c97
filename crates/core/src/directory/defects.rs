//! Runs the checks of a login on a provider's configuration alone.

use keyraft_federation::{
    kerberos::{KerberosError, KerberosService},
    ldap::{Directory, LdapError, expects_referrals, referral_urls, users::LdapUsers},
};
use keyraft_model::Component;
use keyraft_realm::{
    federation::{USER_STORAGE, is_ldap},
    group_index::GroupIndex,
};

use super::{groups::MembershipMapper, kerberos::takes_tickets};
use crate::RealmView;

const REFERRALS: &str = "signs in nobody behind a referral: referral is follow, but referralUrls is empty, and \
    users and groups that a search with a referral misses are kept; list the other servers in referralUrls, or set \
    referral to ignore";

/// Returns what a provider cannot do and why, each as the rest of a sentence that starts with its name.
///
/// `components` and `groups` are those of its realm. No server is contacted, and no file is read.
pub fn defects(provider: &Component, components: &[Component], groups: &GroupIndex) -> Vec<String> {
    let mut found = Vec::new();
    if is_ldap(provider) {
        let mappers: Vec<_> = components.iter().filter(|of| of.parent_id == provider.id.as_str()).collect();
        let errors = Directory::defects(provider).into_iter().chain(LdapUsers::defects(provider, &mappers));
        let of_memberships =
            mappers.iter().filter(|mapper| MembershipMapper::runs(mapper)).filter_map(|mapper| {
                let error =
                    MembershipMapper::new(provider, mapper).and_then(|read| read.check_path(groups)).err()?;
                Some(format!("mapper {:?}: {}", mapper.name.as_deref().unwrap_or_default(), cause(error)))
            });
        found.extend(
            errors.map(cause).chain(of_memberships).map(|why| format!("cannot sign its users in: {why}")),
        );
        let lists_none = expects_referrals(provider) && referral_urls(provider).is_none();
        found.extend(lists_none.then(|| REFERRALS.to_owned()));
    }
    if let Some(why) = super::user_store::defect(provider) {
        found.push(format!("cannot sign its users in: {why}"));
    }
    if takes_tickets(provider)
        && let Err(KerberosError::Misconfigured(why)) = KerberosService::settings(provider)
    {
        found.push(format!("cannot use Kerberos: {why}"));
    }
    found
}

/// Logs the defects that a provider has once it, or one of its mappers, is saved.
///
/// Saving does not refuse them: as with Keycloak, tools create a provider first and complete it later.
pub fn log_defects(realm: &RealmView, saved: &Component) {
    let parent = realm.components.iter().find(|parent| parent.id.as_str() == saved.parent_id);
    let provider = parent.unwrap_or(saved);
    if provider.provider_type != USER_STORAGE {
        return;
    }
    let others =
        realm.components.iter().filter(|of| of.parent_id == provider.id.as_str() && of.id != saved.id);
    let components: Vec<_> = others.chain([saved]).cloned().collect();
    for defect in defects(provider, &components, &realm.groups) {
        tracing::warn!(realm = realm.name, provider = %provider.id, defect, "user federation provider is misconfigured");
    }
}

fn cause(error: LdapError) -> String {
    match error {
        LdapError::Misconfigured(why) => why,
        other => other.to_string(),
    }
}
