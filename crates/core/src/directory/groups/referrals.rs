//! Keeps the memberships that a search may have missed because their groups are behind a referral.

use keyraft_federation::ldap::users::UserEntry;

use super::{Mapped, Mapper, Memberships, origins::Origins};
use crate::{Core, Error, RealmView, directory::LdapProvider};

impl Core {
    /// Adds to `decided` the memberships that users have, and whose end nothing proves.
    pub(super) async fn keep_unseen_memberships(
        &self,
        realm: &RealmView,
        provider: &LdapProvider,
        mappers: &[Mapper],
        entries: &[UserEntry],
        decided: &mut [Memberships],
    ) -> Result<(), Error> {
        let known = self.imported_users(realm, provider, entries).await?;
        for (entry, Memberships { groups, roles }) in entries.iter().zip(decided) {
            let Some(user) = known.get(&entry.id) else { continue };
            let before = Origins::of(&user.user);
            let (lost_groups, lost_roles) =
                (&before.groups.granted - &groups.granted, &before.roles.granted - &roles.granted);
            let lost: Vec<_> =
                lost_groups.iter().map(Mapped::Group).chain(lost_roles.iter().map(Mapped::Role)).collect();
            for of in lost {
                if of.is_held_by(user) && self.is_unseen(realm, provider, mappers, entry, of).await? {
                    tracing::warn!(
                        realm = realm.name,
                        user = %user.user.id,
                        ?of,
                        "kept a membership whose LDAP group may be behind a referral"
                    );
                    match of {
                        Mapped::Group(id) => groups.add(false, [id.clone()]),
                        Mapped::Role(id) => roles.add(false, [id.clone()]),
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether a membership that was not found could be behind a referral.
    async fn is_unseen(
        &self,
        realm: &RealmView,
        provider: &LdapProvider,
        mappers: &[Mapper],
        entry: &UserEntry,
        of: Mapped<'_>,
    ) -> Result<bool, Error> {
        let (directory, mut is_unseen) = (provider.users.directory(), false);
        for mapper in mappers {
            let Some(name) = self.mapped_name(realm, mapper, of).await? else { continue };
            // Prevents privileges that cannot be revoked: every search from the root of an Active Directory domain holds
            // references. A search of the group's own entry holds none, so it decides.
            for group in mapper.named(directory, name).await? {
                let own = mapper.only(group.dn);
                let found = own.memberships(directory, std::slice::from_ref(entry)).await?;
                if found.groups.is_empty() && !own.is_partial() {
                    return Ok(false);
                }
            }
            is_unseen |= mapper.is_partial();
        }
        Ok(is_unseen)
    }
}
