//! Links the signed-in user to an account at an identity provider, once the provider has answered.

use std::sync::Arc;

use axum::response::Response;
use http::StatusCode;
use keyraft_core::{Error, UserRecord, broker::links, realm::required_actions::Action};
use keyraft_federation::identity::BrokeredIdentity;
use keyraft_model::{EventType, IdentityProvider};

use crate::{
    actions::{self, idp_link},
    auth_context::AuthContext,
    required_action,
    view::{self, Notice},
};

const TAKEN: &str = "identityProviderAlreadyLinkedMessage";
const HAS_OTHER: &str = "identityProviderAlreadyLinkedToCurrentUserMessage";

impl AuthContext {
    /// Ends a request with [`super::Purpose::Link`]. The error is the provider's error code, such as `access_denied`.
    pub(crate) async fn conclude_link(
        &mut self,
        provider: &IdentityProvider,
        answer: Result<BrokeredIdentity, String>,
    ) -> Result<Response, Error> {
        if required_action::is_page_expired(self) {
            self.enter_new_tab(crate::FlowBinding::SignIn);
            return Box::pin(self.next_with_notice(Notice::Expired)).await;
        }
        // The user may have signed out, changed or lost a role while the browser was at the provider.
        let Some(user) = self.confirmed_user(provider).await? else {
            return Ok(self.link_failed(provider, "expiredActionMessage"));
        };
        if let Some(refusal) = idp_link::refusal(self, provider, &user).await? {
            return Ok(self.with_cookies(refusal));
        }
        match answer {
            Ok(identity) => {
                if let Err(key) = self.add_link(provider, &identity, &user).await? {
                    return Ok(self.link_failed(provider, key));
                }
                self.note_done(Action::IdpLink.alias());
            }
            Err(code) if code == "access_denied" => {
                self.note_done(Action::IdpLink.alias());
                self.auth_session.action_status = Some("cancelled".to_owned());
            }
            Err(_) => return Ok(self.link_failed(provider, "identityProviderUnexpectedErrorMessage")),
        }
        Box::pin(self.next_with_notice(Notice::None)).await
    }

    /// Returns the login's user, if they are authenticated and have confirmed linking this provider.
    async fn confirmed_user(
        &mut self,
        provider: &IdentityProvider,
    ) -> Result<Option<Arc<UserRecord>>, Error> {
        if !self.is_done().await? {
            return Ok(None);
        }
        let Some(user) = self.user.clone() else { return Ok(None) };
        let is_due = actions::due(self, &user).await? == Ok(Some(Action::IdpLink));
        let is_named = self.request.action_parameter() == Some(&provider.alias);
        Ok((is_due && is_named && idp_link::take_confirmation(self, &user)).then_some(user))
    }

    /// Stores the link and its tokens. The inner error is a message key.
    async fn add_link(
        &mut self,
        provider: &IdentityProvider,
        identity: &BrokeredIdentity,
        user: &UserRecord,
    ) -> Result<Result<(), &'static str>, Error> {
        if !self.take_link().await? {
            return Ok(Err("expiredActionMessage"));
        }
        let (core, realm, id) = (self.core(), &self.browser.realm, &user.user.id);
        let linked = match core.brokered_user(realm, &provider.alias, &identity.subject).await? {
            Some(owner) if owner.user.id == *id => owner,
            Some(_) => return Ok(Err(TAKEN)),
            None => match core.link_brokered_user(realm, provider, identity, id, false).await {
                Ok(linked) => linked,
                Err(Error::Conflict { .. }) => {
                    let mut own = user.user.federated_identities();
                    let has_other = own.any(|link| link.identity_provider == provider.alias);
                    return Ok(Err(if has_other { HAS_OTHER } else { TAKEN }));
                }
                Err(error) => return Err(error),
            },
        };
        core.store_broker_tokens(realm, provider, identity, id).await?;
        let synced = match core.sync_brokered_user(realm, provider, identity, id).await {
            Ok(synced) => synced,
            // The link stands even if the provider's email address belongs to another user.
            Err(Error::Conflict { .. }) => linked,
            Err(error) => return Err(error),
        };
        self.user = Some(synced);
        let details = [
            ("identity_provider", provider.alias.as_str()),
            ("identity_provider_identity", &identity.username),
            ("username", &user.user.username),
        ];
        self.event(EventType::FederatedIdentityLink, None, &details);
        Ok(Ok(()))
    }

    /// Shows an error page. As in Keycloak, the event's error is the message key.
    fn link_failed(&mut self, provider: &IdentityProvider, key: &str) -> Response {
        idp_link::emit_error(self, key);
        self.save_auth_session();
        let t = view::texts(self);
        let name = t.resolve(links::display_name(provider));
        self.with_cookies(view::error_naming(self, StatusCode::BAD_REQUEST, key, &name))
    }
}
