//! Asks for the admission of a login's user.

use keyraft_core::{
    Error, UserRecord,
    auth::admission::{
        AdmissionEvidence, AdmissionPath, AdmissionRefusal, Admitted, AuthenticationLevel, missing_membership,
    },
};

use super::AuthContext;
use crate::{auth_session::FlowBinding, authenticators::organization, flow::FlowFailure};

impl AuthContext {
    /// The path by which a login whose flow has succeeded gets its session.
    pub(crate) fn path(&self) -> AdmissionPath {
        match self.auth_session.binding {
            FlowBinding::PostBrokerLogin => AdmissionPath::BrokeredLogin,
            _ if self.is_fresh() => AdmissionPath::Login,
            _ => AdmissionPath::SingleSignOn,
        }
    }

    /// Admits the user of a login whose flow has succeeded.
    pub(crate) async fn admit(
        &self,
        path: AdmissionPath,
        user: &UserRecord,
    ) -> Result<Result<Admitted, FlowFailure>, Error> {
        let level = match self.completion.level {
            Some(reached) => AuthenticationLevel { reached, required: self.required_level() },
            // The protocol itself answers an essential `acr` that a flow without levels cannot reach.
            None => AuthenticationLevel { reached: 1, required: self.minimum_level() },
        };
        let provider = self.broker_provider();
        // A user who is not a member yet may still finish a registration or a password reset, but gets no session.
        let requires_membership = self.completion.requires_membership
            || (path != AdmissionPath::RequiredAction
                && organization::browser_flow_requires_membership(self));
        let aliases =
            requires_membership.then(|| self.protocol().organizations(&self.browser, &self.request));
        let evidence = AdmissionEvidence {
            required_memberships: aliases.as_deref(),
            allowed_by: self.allowing_hooks(&user.user.id),
            provider: provider.as_ref(),
            level: Some(level),
            second_factor: self.has_second_factor().into(),
            ..AdmissionEvidence::default()
        };
        let realm = &self.browser.realm;
        let client = &self.browser.client;
        let admitted =
            Box::pin(self.core().admit(path, realm, Some(client), &user.user.id, evidence)).await?;
        Ok(admitted.map_err(|refusal| match (refusal, &aliases) {
            (AdmissionRefusal::NotMember, Some(aliases)) => {
                FlowFailure::NotMember(missing_membership(realm, user, aliases))
            }
            _ => refusal.into(),
        }))
    }
}
