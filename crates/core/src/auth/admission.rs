//! Decides whether a user gets a session, a token, an assertion or a protected page.
//!
//! [`Core::admit`] gathers the facts about the user and checks each [`Rule`] that applies to the request's
//! [`AdmissionPath`]. [`AdmissionPath::treatment`] lists the exemptions. `admit` is the only source of an
//! [`Admitted`], and all code that starts a session or issues one of these things requires an `Admitted`.
//!
//! For a local user, admission reads only caches and the replicated state, so it works while the database is
//! unavailable.
//!
//! Logout and revocation need no admission, so that access can always be ended.
//!
//! Terms in this file:
//!
//! - A *source* is something without which a session or a key would not have been issued, such as a link to
//!   an identity provider or a membership. See [`sources`].
//! - A *host* is an organization that has the user as a guest.
//! - A *customer* is an organization's own administrator, as opposed to the realm's.

mod decision;
mod table;

use std::{ops::Deref, sync::Arc};

use keyraft_cluster::{
    command::{AttachClient, StartSession},
    session::{SessionKind, SessionNotes, UserSession},
};
use keyraft_macros::boxed_future;
use keyraft_model::{IdentityProvider, Realm, RealmId, UnixMs, UserId, realm_attribute, user::AgentAccess};

use self::decision::Facts;
pub use self::{
    decision::{AdmissionRefusal, missing_membership, not_before, not_before_policy},
    table::{AdmissionPath, Rule, Treatment},
};
use super::{
    account_setup::FlowLogin,
    organization_rules::{self, LoginProvider},
    second_factor,
    sources::{self, Presented, Sources, membership},
};
use crate::{ClientView, Core, Error, RealmView, UserRecord, directory::ReadPurpose};

/// The facts that a request has established about its user.
///
/// A rule that is checked without the evidence that it needs refuses the user.
#[derive(Clone, Copy, Debug, Default)]
pub struct AdmissionEvidence<'a> {
    /// The identity provider that vouches for the user.
    pub provider: Option<&'a IdentityProvider>,
    /// The identity provider at which the user has signed in, now or earlier in the session.
    pub login_provider: LoginProvider<'a>,
    /// The presented session, code or key, whose [`sources`] must still be valid.
    pub presented: Option<Presented<'a>>,
    /// Whether an earlier admission in this request has left out the user's *demanding hosts*: the
    /// organizations that have the user as a guest and require a second factor that the user lacks.
    ///
    /// This admission then leaves them out too.
    pub is_without_hosts: bool,
    /// The time at which the presented code, approval, token or cookie was issued.
    pub issued: Option<UnixMs>,
    /// The start of the offline session that the presented token belongs to.
    pub offline_since: Option<UnixMs>,
    /// The level of authentication.
    pub level: Option<AuthenticationLevel>,
    /// The second factor.
    pub second_factor: SecondFactor,
    /// The facts of a login that has run a flow.
    pub login: Option<FlowLogin<'a>>,
    /// The aliases of the requested organizations, if the flow admits only members of an organization.
    pub required_memberships: Option<&'a [String]>,
    /// The names of the login hooks that have allowed this request.
    pub allowed_by: &'a [String],
}

/// Returns the name of the hook that the realm asks at every login.
pub fn login_hook(realm: &Realm) -> Option<&str> {
    realm.attribute(realm_attribute::LOGIN_HOOK.key).filter(|name| !name.is_empty())
}

/// The level of authentication that a login has reached, and the one that it needs.
#[derive(Clone, Copy, Debug)]
pub struct AuthenticationLevel {
    /// The reached level.
    pub reached: i64,
    /// The required level.
    pub required: Option<i64>,
}

/// The evidence of a second factor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SecondFactor {
    /// There is none.
    #[default]
    Missing,
    /// This login or its session has verified one.
    Verified,
    /// The token has no session that could record a second factor. If one was required, the token would not
    /// have been issued without it, so the requirement counts as met.
    AsRequired,
}

impl From<bool> for SecondFactor {
    fn from(is_verified: bool) -> Self {
        if is_verified { Self::Verified } else { Self::Missing }
    }
}

impl<'a> AdmissionEvidence<'a> {
    /// Returns the evidence of something that was issued at this time in a session, when only the session's
    /// notes are available.
    pub fn of_session(notes: &'a SessionNotes, issued: UnixMs) -> Self {
        let login_provider = LoginProvider::of_session(notes);
        Self {
            issued: Some(issued),
            login_provider,
            presented: Some(Presented::Code { session_notes: notes, code_notes: None, issued }),
            second_factor: second_factor::is_noted(notes).into(),
            ..Self::default()
        }
    }

    /// Returns the evidence of an authorization code that was issued at this time.
    pub fn of_code(session_notes: &'a SessionNotes, code_notes: &'a SessionNotes, issued: UnixMs) -> Self {
        let presented = Some(Presented::Code { session_notes, code_notes: Some(code_notes), issued });
        Self { presented, ..Self::of_session(session_notes, issued) }
    }

    /// Returns the evidence of a token that was issued at this time in an online or offline session.
    pub fn of_token(session: &'a UserSession, issued: UnixMs) -> Self {
        let offline_since = (session.kind == SessionKind::Offline).then_some(session.started);
        let presented = Some(Presented::Token(session, issued));
        Self { presented, offline_since, ..Self::of_session(&session.notes, issued) }
    }

    /// Returns the evidence of a SAML artifact that was issued at this time.
    pub fn of_artifact(session: &'a UserSession, issued: UnixMs) -> Self {
        let presented = Some(Presented::Artifact(session, issued));
        Self { presented, ..Self::of_session(&session.notes, issued) }
    }

    /// Returns the evidence of an API key. `notes` are those that the key copied from its session.
    pub fn of_api_key(access: &'a AgentAccess, notes: &'a SessionNotes) -> Self {
        Self { presented: Some(Presented::AgentAccess(access)), ..Self::of_session(notes, access.issued()) }
    }

    /// Returns the evidence of an identity provider's assertion.
    pub fn of_provider(realm: &RealmView, provider: &'a IdentityProvider) -> Self {
        let second_factor = second_factor::trusts_provider(realm, &provider.alias).into();
        let login_provider = LoginProvider::Alias(&provider.alias);
        Self { provider: Some(provider), login_provider, second_factor, ..Self::default() }
    }
}

/// Proof that a user has passed admission. It dereferences to the user's current record.
#[derive(Clone, Debug)]
pub struct Admitted {
    realm: RealmId,
    record: Arc<UserRecord>,
    has_second_factor: bool,
    /// The alias of the provider that the user's organization requires, if this admission has met the
    /// requirement.
    required_provider: Option<String>,
    /// The note that tells a client session or an API key whether it depends on an organization membership.
    pub(super) membership_note: Option<String>,
    /// See [`AdmissionEvidence::is_without_hosts`].
    is_without_hosts: bool,
    /// The time of the admission.
    time: UnixMs,
}

impl Admitted {
    /// Returns the evidence for admitting the same authentication to another client or path.
    pub fn evidence(&self) -> AdmissionEvidence<'_> {
        let login_provider =
            self.required_provider.as_deref().map_or(LoginProvider::Missing, LoginProvider::Alias);
        AdmissionEvidence {
            login_provider,
            second_factor: self.has_second_factor.into(),
            is_without_hosts: self.is_without_hosts,
            ..AdmissionEvidence::default()
        }
    }

    /// Checks that a new session is this user's, and records their evidence and sources in its notes.
    pub(super) fn stamp_start(&self, start: &mut StartSession) -> Result<(), Error> {
        if let Some(client) = &mut start.client {
            self.stamp_membership(&mut client.notes);
        }
        if let Some(code) = &mut start.code {
            self.stamp_membership(&mut code.notes);
        }
        self.stamp(&start.realm, &start.user, &mut start.notes)
    }

    /// As [`Self::stamp_start`], for a client that joins a session.
    pub(super) fn stamp_attach(&self, attach: &mut AttachClient) -> Result<(), Error> {
        self.stamp_membership(&mut attach.client.notes);
        if let Some(code) = &mut attach.code {
            self.stamp_membership(&mut code.notes);
        }
        self.stamp(&attach.realm, &attach.user, &mut attach.notes)
    }

    /// Records in the notes of a client session or a code whether it depends on an organization membership.
    fn stamp_membership(&self, notes: &mut SessionNotes) {
        if let Some(note) = &self.membership_note {
            notes.insert(membership::NOTE.to_owned(), note.clone());
        }
    }

    /// Checks that a session is for the admitted user, and records in its notes what this admission has
    /// proved.
    fn stamp(&self, realm: &RealmId, user: &UserId, notes: &mut SessionNotes) -> Result<(), Error> {
        if *realm != self.realm || *user != self.record.account.id {
            return Err(Error::Internal("a session was requested for a user who was not admitted".into()));
        }

        sources::note_provider_login(notes, self.time);
        if self.has_second_factor {
            notes.insert(second_factor::NOTE.to_owned(), "true".to_owned());
        }
        if let Some(alias) = &self.required_provider {
            notes.insert(organization_rules::NOTE.to_owned(), alias.clone());
        }
        Ok(())
    }
}

impl Deref for Admitted {
    type Target = Arc<UserRecord>;

    fn deref(&self) -> &Self::Target {
        &self.record
    }
}

impl Core {
    /// Loads a user and checks every rule that applies to the path.
    ///
    /// # Errors
    /// [`Error::Unavailable`]. The inner error is the first rule that refuses.
    pub async fn admit(
        &self,
        path: AdmissionPath,
        realm: &RealmView,
        client: Option<&ClientView>,
        user: &UserId,
        evidence: AdmissionEvidence<'_>,
    ) -> Result<Result<Admitted, AdmissionRefusal>, Error> {
        // The purpose decides whether the user's directory, such as LDAP, is asked about the user again.
        let purpose = match path {
            AdmissionPath::AccessToken | AdmissionPath::Audience | AdmissionPath::UmaGrant => {
                ReadPurpose::Token
            }
            _ => ReadPurpose::Session,
        };
        let Some(record) = self.current_user(realm, user, purpose).await? else {
            return Ok(Err(AdmissionRefusal::NoUser));
        };

        // Reading a directory user may have created groups or roles that the caller's view of the realm
        // lacks.
        let reloaded = self.realm_with_memberships(realm, &record).await?;
        let realm = reloaded.as_deref().unwrap_or(realm);

        // In a few cases a guest who lacks a host's second factor is admitted without that membership,
        // instead of being refused. All rules then see the reduced record, and so does the caller.
        let reduced = self.without_demanding_hosts(path, realm, &record, &evidence).await?;
        let is_without_hosts = reduced.is_some();
        let record = reduced.map_or(record, Arc::new);

        let facts = self.gather_admission_facts(path, realm, client, user, &record, &evidence).await?;
        if let Err(refusal) = facts.decide(path) {
            tracing::debug!(?path, %refusal, "admission refused");
            return Ok(Err(refusal));
        }

        // The user is admitted. The rest computes what a session or an API key will note about this
        // admission.
        let has_second_factor = match evidence.second_factor {
            SecondFactor::Missing => false,
            SecondFactor::Verified => true,
            // The factor is known to have been presented only if it is required of this user.
            SecondFactor::AsRequired => facts.needs_second_factor,
        };
        let required_provider = met_provider_requirement(path, realm, &record, evidence.login_provider);
        let needs_membership = needs_membership(client, &evidence);
        let admitted_at = self.store.now();

        Ok(Ok(Admitted {
            realm: realm.id.clone(),
            membership_note: membership::note(realm, &record.account, needs_membership, admitted_at),
            record,
            has_second_factor,
            required_provider,
            is_without_hosts,
            time: admitted_at,
        }))
    }

    /// Loads everything that the rules need, so that the decision itself is a pure function.
    async fn gather_admission_facts<'a>(
        &self,
        path: AdmissionPath,
        realm: &'a RealmView,
        client: Option<&'a ClientView>,
        user: &UserId,
        record: &'a UserRecord,
        evidence: &AdmissionEvidence<'a>,
    ) -> Result<Facts<'a>, Error> {
        let client_settings = client.map(|view| &view.settings);

        let is_locked_out = path.checks(Rule::Lockout) && self.is_locked_out(realm, user).await?;

        // A CIBA request gets no tokens if its user was signed out everywhere after approving it, or has
        // revoked their consent. That needs a check of its own: an approval has no session that either would
        // have ended, and the user's not-before time is too coarse, because it counts only whole seconds.
        let is_signed_out = match (evidence.issued, client_settings) {
            (Some(approved), Some(client)) if path == AdmissionPath::CibaGrant => {
                self.sessions.view().await?.is_client_access_void(&realm.id, user, &client.id, approved)
            }
            _ => false,
        };

        // The check of the sources is part of the rule `NotBefore`.
        let lost_source = match evidence.presented {
            Some(presented) if path.checks(Rule::NotBefore) => {
                self.lost_source(realm, client, record, presented).await?
            }
            _ => None,
        };

        let access = match client_settings {
            Some(client) => self.check_client_access(realm, client, record).await?,
            None => Ok(()),
        };

        // An identity provider that a customer has set up may sign in only users of the customer's domains
        // who have no admin permissions. Any other user is beyond its reach.
        let is_beyond_provider = match evidence.provider {
            Some(provider) => !self.is_in_reach_of(realm, provider, record).await?,
            None => false,
        };
        let lacks_provider = self.missing_provider(realm, record, evidence.login_provider).await?.is_some();

        let needs_second_factor = evidence.second_factor != SecondFactor::Verified
            && self.requires_second_factor(realm, client_settings, record).await?;

        Ok(Facts {
            realm,
            client,
            user: record,
            evidence: *evidence,
            is_locked_out,
            is_signed_out,
            lost_source,
            access,
            is_beyond_provider,
            lacks_provider,
            needs_second_factor,
        })
    }

    /// Returns the user's record without the organizations that have the user as a guest and require a second
    /// factor that is missing. Returns `None` if the full record applies.
    ///
    /// Usually the full record applies, and the user is refused for lack of the factor. But then a customer
    /// could block access that is not theirs to control, just by requiring a factor of their guests.
    ///
    /// So there are two exceptions, in which the user is admitted without those memberships: the guest's API
    /// keys, and the tokens of a realm's administrator.
    async fn without_demanding_hosts(
        &self,
        path: AdmissionPath,
        realm: &RealmView,
        record: &UserRecord,
        evidence: &AdmissionEvidence<'_>,
    ) -> Result<Option<UserRecord>, Error> {
        if evidence.second_factor != SecondFactor::Missing {
            return Ok(None);
        }
        let Some(reduced) = organization_rules::without_demanding_hosts(realm, record) else {
            return Ok(None);
        };

        if path == AdmissionPath::ApiKey || evidence.is_without_hosts {
            return Ok(Some(reduced));
        }

        // A realm's administrator is excepted only on the paths without a browser. In a browser, the
        // administrator can enrol a second factor instead. `is_beyond_customers` recognizes such a user by a
        // permission that no customer has.
        let cannot_enrol = matches!(
            path,
            AdmissionPath::AccessToken | AdmissionPath::Refresh | AdmissionPath::PasswordGrant
        );
        if cannot_enrol && self.is_beyond_customers(realm, record).await? {
            return Ok(Some(reduced));
        }
        Ok(None)
    }

    /// Checks that an admitted user's tokens may be meant for another client.
    ///
    /// # Errors
    /// As [`Core::admit`].
    #[boxed_future]
    pub async fn admit_audience(
        &self,
        realm: &RealmView,
        audience: &ClientView,
        user: &Admitted,
    ) -> Result<Result<Admitted, AdmissionRefusal>, Error> {
        self.admit(AdmissionPath::Audience, realm, Some(audience), &user.account.id, user.evidence()).await
    }

    /// Whether brute-force detection refuses a user for now.
    pub async fn is_locked_out(&self, realm: &RealmView, user: &UserId) -> Result<bool, Error> {
        if !realm.brute_force_protected {
            return Ok(false);
        }

        let view = self.sessions.view().await?;
        let failures = super::attempts::failures(&view, realm, user);
        // `not_before` is the end of the lockout.
        Ok(failures.is_some_and(|failures| view.now() < failures.not_before))
    }
}

/// Returns the alias of the provider that the user's organization requires, if the login has passed through
/// that provider or the path is exempt from the requirement.
fn met_provider_requirement(
    path: AdmissionPath,
    realm: &RealmView,
    record: &UserRecord,
    login_provider: LoginProvider<'_>,
) -> Option<String> {
    let alias = organization_rules::provider_of(realm, record)?;

    let is_met = login_provider.meets(alias) || !path.checks(Rule::RequiredProvider);
    is_met.then(|| alias.to_owned())
}

/// Whether the things that are issued after this admission depend on an organization membership.
fn needs_membership(client: Option<&ClientView>, evidence: &AdmissionEvidence<'_>) -> bool {
    // The login's flow admits only members of an organization.
    if evidence.required_memberships.is_some() {
        return true;
    }

    // An API key inherits the need for a membership from the login in which the key is created.
    let Some(presented) = evidence.presented else { return false };
    let sources = Sources::of(presented, client.map(|view| &view.settings.id));
    sources.membership.is_some_and(membership::MembershipNeed::is_required)
}
