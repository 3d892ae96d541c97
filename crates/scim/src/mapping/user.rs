//! Converts between a stored user and the values that SCIM reads and edits.

use keyraft_management::users::UserInput;
use keyraft_model::{
    JsonObject, MultiAttributes, User, text,
    user::Blocker,
    user_attribute::{SCIM_PREFIX, USERNAME},
};
use keyraft_realm::user_profile::{self, ProfileEditor, UserProfile};

use super::{
    ScimMapping,
    edit::{Changes, first, set},
    render::{Contents, Projection},
};
use crate::error::Error;

const FORMATTED: &str = "name.formatted";
const NAME_PARTS: [&str; 5] =
    ["name.honorificPrefix", "name.givenName", "name.middleName", "name.familyName", "name.honorificSuffix"];

/// The attribute with the username as it was sent. Usernames are stored in lower case, and Entra ID expects its own back.
fn sent_username() -> String {
    format!("{SCIM_PREFIX}userName")
}

fn values_of(user: &User) -> MultiAttributes {
    let mut values = user_profile::values_of(user);
    if let Some(sent) =
        first(&user.attributes, &sent_username()).filter(|sent| text::lower(sent) == user.username)
    {
        set(&mut values, USERNAME, [sent.to_owned()]);
    }
    values
}

impl ScimMapping {
    /// Renders a user without `id`, `meta` and `groups`.
    pub fn render_user(&self, user: &User) -> JsonObject {
        self.render(self.contents_of(user), &Projection::default())
    }

    pub(crate) fn contents_of(&self, user: &User) -> Contents {
        let mut values = values_of(user);
        let formatted = self.attribute_at(FORMATTED);
        if first(&values, formatted).is_none() {
            let name = self.full_name(&values);
            set(&mut values, formatted, [name]);
        }
        Contents { values, active: Some(user.enabled), memberships: Vec::new() }
    }

    /// Builds the input that applies `changes` to a user. For a new user, `stored` is empty.
    pub(crate) fn user_input(
        &self,
        profile: &UserProfile,
        stored: &User,
        changes: &Changes<'_>,
        client: Blocker,
    ) -> Result<UserInput, Error> {
        let before = user_profile::values_of(stored);
        let mut values = values_of(stored);
        if changes.is_whole {
            // A PUT replaces what only the client writes. As in Keycloak, profile attributes that it leaves out stay.
            let external_id = self.attribute_at("externalId");
            values.retain(|name, _| !name.starts_with(SCIM_PREFIX) || name == external_id);
        }
        changes.apply(&mut values)?;
        self.normalize(&before, &mut values)?;
        // The profile would silently drop such a value of a new user.
        let is_changed = |name: &str| name != USERNAME && values.get(name) != before.get(name);
        if let Some(locked) =
            profile.attributes().find(|it| is_changed(&it.name) && !it.may_edit(ProfileEditor::Admin))
        {
            let detail = format!("The user profile does not let administrators edit {}", locked.name);
            return Err(Error::bad_request("mutability", detail));
        }
        let attributes = (values != before).then(|| {
            // An empty value removes an attribute.
            for name in before.keys() {
                values.entry(name.clone()).or_insert_with(|| vec![String::new()]);
            }
            values.into()
        });
        // The `active: true` of a routine update must lift neither a lockout nor another party's block.
        let enabled = changes.active.filter(|active| !*active || stored.may_be_unblocked_by(client));
        let keeps_profile = attributes.is_none();
        Ok(UserInput { attributes, enabled, is_authoritative: true, keeps_profile, ..UserInput::default() })
    }

    /// Brings the username into its stored form, and drops a formatted name that follows from the other names.
    fn normalize(&self, before: &MultiAttributes, values: &mut MultiAttributes) -> Result<(), Error> {
        let sent = first(values, USERNAME).filter(|name| !name.trim().is_empty());
        let sent = sent.ok_or_else(|| Error::syntax("username is required"))?.to_owned();
        let username = text::lower(&sent);
        set(values, &sent_username(), (sent != username).then_some(sent));
        set(values, USERNAME, [username]);
        // Okta writes back the formatted name that it read, also when it changes a part.
        let formatted = self.attribute_at(FORMATTED);
        let is_derived = |name: &str| name == self.full_name(values) || name == self.full_name(before);
        if formatted.starts_with(SCIM_PREFIX) && first(values, formatted).is_some_and(is_derived) {
            set(values, formatted, None);
        }
        Ok(())
    }

    fn attribute_at(&self, path: &str) -> &str {
        self.fields.iter().find(|field| field.path == path).map_or("", |field| field.attribute.as_str())
    }

    fn full_name(&self, values: &MultiAttributes) -> String {
        NAME_PARTS
            .iter()
            .filter_map(|part| first(values, self.attribute_at(part)))
            .collect::<Vec<_>>()
            .join(" ")
    }
}
