//! Determines the items on the consent screen.

use keyraft_model::{Client, ClientScope, Consent, client_attribute, scope_attribute};

use crate::{RealmView, UserRecord, realm::authz};

/// One item that a client asks consent for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsentItem<'a> {
    /// The id that is stored in the consent: a client scope's, or the client's own.
    pub id: &'a str,
    /// The display text, with message keys still unresolved.
    pub text: &'a str,
}

/// Returns the client's scopes that the user may have and that are displayed on the consent screen. As in Keycloak, a
/// client that is itself displayed counts as one more scope.
pub fn items<'a>(
    realm: &RealmView,
    client: &'a Client,
    user: &UserRecord,
    scopes: impl IntoIterator<Item = &'a ClientScope>,
) -> Vec<ConsentItem<'a>> {
    let shown = scopes
        .into_iter()
        .filter(|scope| scope.is_on_consent_screen() && authz::may_have_scope(realm, user, scope))
        .map(|scope| ConsentItem {
            id: scope.id.as_str(),
            text: scope.attribute(scope_attribute::CONSENT_SCREEN_TEXT).unwrap_or(&scope.name),
        });
    let itself = client.is_attribute(client_attribute::DISPLAY_ON_CONSENT_SCREEN).then(|| ConsentItem {
        id: client.id.as_str(),
        text: client.attribute(client_attribute::CONSENT_SCREEN_TEXT).unwrap_or(&client.client_id),
    });
    shown.chain(itself).collect()
}

/// Whether any item still needs consent. Returns `false` if there are no items.
pub fn is_missing(items: &[ConsentItem<'_>], consent: Option<&Consent>) -> bool {
    items.iter().any(|items| {
        !consent.is_some_and(|consent| consent.scopes.iter().any(|scope| scope.as_str() == items.id))
    })
}

#[cfg(test)]
mod tests {
    use keyraft_model::UnixMs;
    use keyraft_store::RealmParts;

    use super::*;

    #[test]
    fn consent_items_are_the_displayed_scopes_and_optionally_the_client() {
        let realm = RealmView::of(RealmParts::default());
        let scope = |id: &str, shown: &str| {
            let attributes = [("display.on.consent.screen".to_owned(), shown.to_owned())];
            ClientScope {
                id: id.into(),
                attributes: attributes.into_iter().collect(),
                ..ClientScope::default()
            }
        };
        let (quiet, loud) = (scope("quiet", "false"), scope("loud", "true"));
        let mut client = Client { id: "shop".into(), ..Client::default() };
        let ids = |client: &Client, scopes: &[&ClientScope]| -> Vec<String> {
            let items = super::items(&realm, client, &UserRecord::default(), scopes.iter().copied());
            items.iter().map(|items| items.id.to_owned()).collect()
        };

        assert_eq!(ids(&client, &[&quiet, &loud]), ["loud"]);
        assert!(ids(&client, &[&quiet]).is_empty());
        client.attributes.insert("display.on.consent.screen".into(), "true".into());
        assert_eq!(ids(&client, &[&quiet]), ["shop"]);
    }

    #[test]
    fn consent_is_not_missing_without_items() {
        let items = [ConsentItem { id: "loud", text: "" }];
        let consent = |scopes: &[&str]| Consent {
            client: "shop".into(),
            scopes: scopes.iter().map(|id| (*id).into()).collect(),
            created: UnixMs(1),
            updated: UnixMs(1),
        };

        assert!(!is_missing(&[], None));
        assert!(is_missing(&items, None) && is_missing(&items, Some(&consent(&["quiet"]))));
        assert!(!is_missing(&items, Some(&consent(&["quiet", "loud"]))));
    }
}
