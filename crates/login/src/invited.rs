//! Looks up an invitation to an organization that can be accepted now.

use keyraft_core::{Core, Error, RealmView, auth::action_tokens::ActionToken};
use keyraft_macros::boxed_future;
use keyraft_model::{Invitation, InvitationId, MultiAttributes, PageError, UnixMs, name_forms};

/// An invitation that can be accepted now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Invited {
    /// The invitation.
    pub(crate) invitation: Invitation,
    /// The organization's name.
    pub(crate) organization: String,
}

impl Invited {
    /// Finds an invitation that can be accepted.
    #[boxed_future]
    pub(crate) async fn find(
        core: &Core,
        realm: &RealmView,
        id: &InvitationId,
        now: UnixMs,
    ) -> Result<Result<Self, PageError>, Error> {
        let invitation = core.invitation(realm, id).await?.filter(|found| !found.is_expired(now));
        let found = invitation.filter(|_| realm.organizations_enabled()).and_then(|invitation| {
            let organization = realm.organizations.find(&invitation.organization)?;
            Some((invitation, organization))
        });
        Ok(match found {
            None => Err(PageError::StaleInviteOrgLink),
            Some((_, organization)) if !organization.enabled => Err(PageError::OrgDisabled),
            Some((invitation, organization)) => {
                Ok(Self { invitation, organization: organization.name.clone() })
            }
        })
    }

    /// Finds the invitation of a link, whose organization and email address must match too.
    pub(crate) async fn of_link(
        core: &Core,
        realm: &RealmView,
        token: &ActionToken,
        now: UnixMs,
    ) -> Result<Result<Self, PageError>, Error> {
        let found = Self::find(core, realm, &InvitationId::from(token.jti.as_str()), now).await?;
        Ok(found.and_then(|found| {
            let invitation = &found.invitation;
            let is_same = token.org_id.as_ref() == Some(&invitation.organization)
                && token.eml.as_ref() == Some(&invitation.email);
            if is_same { Ok(found) } else { Err(PageError::StaleInviteOrgLink) }
        }))
    }

    /// Whether it was sent to this email address, ignoring case and the form of the domain.
    pub(crate) fn is_for(&self, email: &str) -> bool {
        name_forms::is_same_mailbox(email, &self.invitation.email)
    }

    /// Returns the initial attributes of a new account.
    pub(crate) fn values(&self) -> MultiAttributes {
        let Invitation { email, first_name, last_name, .. } = &self.invitation;
        let known =
            [("email", Some(email)), ("firstName", first_name.as_ref()), ("lastName", last_name.as_ref())];
        known.into_iter().filter_map(|(name, value)| Some((name.to_owned(), vec![value?.clone()]))).collect()
    }
}
