//! Builds the fields of a user's form from the realm's user profile.

use std::borrow::Cow;

use keyraft_core::{
    RealmView,
    realm::user_profile::{self, Editor, ROOT, Unmanaged, UserProfile},
};
use keyraft_model::{
    MultiAttributes, User,
    user_attribute::{EMAIL, LOCALE, USERNAME},
};
use keyraft_web::{Locales, Messages, messages::autonym};

use crate::admin::prelude::*;

/// The key of the field with the unmanaged attributes. [`move_unmanaged`] removes it from the body.
const UNMANAGED: &str = "unmanagedAttributes";

/// The values of a user's form: only those that administrators may view.
pub(super) fn values(profile: &UserProfile, user: &User) -> Value {
    let mut values = json!({
        "enabled": user.enabled,
        "emailVerified": user.email_verified,
        "requiredActions": user.required_actions,
        "attributes": profile.visible(user, Editor::Admin),
        UNMANAGED: profile.unmanaged(user, Editor::Admin),
    });
    for (name, list) in user_profile::values_of(user) {
        if name == USERNAME || ROOT.contains(&name.as_str()) && profile.may_view(&name, Editor::Admin) {
            values[name] = json!(list.first());
        }
    }
    values
}

/// Appends the profile's fields under the headings of their attribute groups. `user` is `None` for a new user.
pub(super) fn with_fields<'a>(form: Form<'a>, realm: &RealmView, user: Option<&User>) -> Form<'a> {
    let fields = ProfileFields::new(realm, user);
    let (profile, attributes) = (&*fields.profile, fields.attributes());
    let in_group = |group: &str| -> Vec<Field> {
        let members = attributes.iter().filter(|attribute| text(&attribute["group"]) == group);
        members.filter_map(|attribute| fields.field(attribute)).collect()
    };
    let mut form = form.fields(in_group(""));
    for group in profile.groups.iter().filter(|group| !group.name.is_empty()) {
        let heading = group.display_header.as_deref().filter(|header| !header.is_empty());
        form = form.heading(fields.t.resolve(heading.unwrap_or(&group.name))).fields(in_group(&group.name));
    }
    form.heading("Other attributes").fields(unmanaged_field(profile, user))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

struct ProfileFields<'a> {
    realm: &'a RealmView,
    profile: Cow<'a, UserProfile>,
    is_linked: bool,
    t: Messages,
    /// The user's attributes; `None` for a new user.
    stored: Option<MultiAttributes>,
    is_email_username: bool,
}

impl<'a> ProfileFields<'a> {
    fn new(realm: &'a RealmView, user: Option<&User>) -> Self {
        let english = Locales { chosen: Some("en".to_owned()), ..Locales::default() };
        let is_person = user.is_none_or(|user| user.service_account_client.is_none());
        Self {
            realm,
            profile: user.map_or_else(|| Cow::Borrowed(realm.profile()), |user| realm.profile_of(user)),
            is_linked: user.is_some_and(|user| user.federation_link.is_some()),
            t: Messages::for_locale(&realm.settings, &english),
            stored: user.map(user_profile::values_of),
            is_email_username: realm.registration_email_as_username && is_person,
        }
    }

    fn stored(&self, name: &str) -> &[String] {
        self.stored.as_ref().and_then(|stored| stored.get(name)).map_or(&[], Vec::as_slice)
    }

    /// The `UserProfileAttributeMetadata` of each attribute, with the user's fields that the profile omits.
    fn attributes(&self) -> Vec<Value> {
        let profile = &*self.profile;
        let is_editable =
            !self.is_email_username && (self.stored.is_none() || self.realm.edit_username_allowed);
        let is_empty = profile.attributes().next().is_none();
        let omitted = ROOT.into_iter().filter(|name| profile.attribute(name).is_none());
        let omitted = omitted.filter(|name| is_empty || !self.stored(name).is_empty()).map(|name| {
            let is_username = name == USERNAME;
            json!({
                "name": name, "displayName": format!("${{{name}}}"),
                "required": is_username, "readOnly": is_username && !is_editable,
            })
        });
        let metadata = profile.metadata(Editor::Admin, is_editable);
        let managed = metadata["attributes"].as_array().into_iter().flatten().cloned();
        let mut attributes: Vec<_> = omitted.chain(managed).collect();
        // The metadata starts with the built-in locale.
        attributes.sort_by_key(|attribute| attribute["displayName"] == LOCALE);
        attributes
    }

    /// The field of an attribute; `None` if a new user cannot get a value for it.
    fn field(&self, attribute: &Value) -> Option<Field> {
        let (name, is_read_only) = (text(&attribute["name"]), attribute["readOnly"] == true);
        if is_read_only && self.stored.is_none() {
            return None;
        }
        let hint = match name {
            _ if is_read_only && self.is_linked => {
                "The directory or the user profile does not allow changing this.".to_owned()
            }
            USERNAME if self.is_email_username => "It follows the email address.".to_owned(),
            USERNAME if is_read_only => "The realm does not allow changing usernames.".to_owned(),
            _ if is_read_only => "The user profile does not let administrators change this.".to_owned(),
            EMAIL if self.is_email_username => "This is also the username.".to_owned(),
            _ => self.t.resolve(text(&attribute["annotations"]["inputHelperTextBefore"])).into_owned(),
        };
        let is_required = attribute["required"] == true || name == EMAIL && self.is_email_username;
        let field = self.control(attribute, is_required).read_only(is_read_only);
        let hint = format!("{hint} {}", field.hint).trim().to_owned();
        let default = if self.stored.is_none() { text(&attribute["defaultValue"]) } else { "" };
        let field = field.hint(hint).default(default);
        Some(if is_required { field.required() } else { field })
    }

    fn control(&self, attribute: &Value, is_required: bool) -> Field {
        let name = text(&attribute["name"]);
        let label = match text(&attribute["displayName"]) {
            LOCALE => "Language".into(),
            "" => name.into(),
            display_name => self.t.resolve(display_name),
        };
        let is_root = ROOT.contains(&name);
        let key = if is_root { name.to_owned() } else { Field::key_in("attributes", name) };
        let stored = self.stored(name);
        // A control for one value would hide the others that an import stored.
        let is_list = !is_root && (attribute["multivalued"] == true || stored.len() > 1);
        let has_lines = attribute["annotations"]["inputType"] == "textarea"
            || stored.iter().any(|value| value.contains('\n'));
        let options = self.options(attribute);
        let field = match (is_list, options.is_empty()) {
            (true, true) => Field::lines(key, label).hint("Write one value on each line."),
            (true, false) => Field::checkboxes(key, label, options),
            (false, true) if has_lines => Field::paragraph(key, label),
            (false, true) => Field::text(key, label),
            (false, false) => {
                let unset = (!is_required).then(|| Choice::new("", "Not set"));
                Field::select(key, label, unset.into_iter().chain(options))
            }
        };
        if is_root { field } else { field.in_list() }
    }

    fn options(&self, attribute: &Value) -> Vec<Choice> {
        let annotations = &attribute["annotations"];
        let validator = annotations["inputOptionsFromValidation"].as_str().unwrap_or("options");
        let Some(options) = attribute["validators"][validator]["options"].as_array() else {
            let tags = self.realm.supported_locales.iter().flatten().filter(|_| attribute["name"] == LOCALE);
            return tags.map(|tag| Choice::new(tag, autonym(tag))).collect();
        };
        let label = |option: &str| {
            let prefix = annotations["inputOptionLabelsI18nPrefix"].as_str();
            let key = prefix.map(|prefix| format!("{prefix}.{option}")).filter(|key| self.t.has(key));
            match (annotations["inputOptionLabels"][option].as_str(), key) {
                (Some(label), _) => self.t.resolve(label).into_owned(),
                (None, Some(key)) => self.t.get(&key).into_owned(),
                (None, None) => option.to_owned(),
            }
        };
        options.iter().filter_map(Value::as_str).map(|option| Choice::new(option, label(option))).collect()
    }
}

/// The field for the attributes that the profile does not define; `None` if there is nothing to view or edit.
fn unmanaged_field(profile: &UserProfile, user: Option<&User>) -> Option<Field> {
    let field = Field::attributes(UNMANAGED, "Unmanaged attributes");
    if matches!(profile.unmanaged_attribute_policy, Some(Unmanaged::Enabled | Unmanaged::AdminEdit)) {
        return Some(field);
    }
    let has_any = user.is_some_and(|user| !profile.unmanaged(user, Editor::Admin).is_empty());
    has_any.then(|| field.read_only(true).hint("The user profile does not let administrators change these."))
}

/// Turns the submitted unmanaged attributes into changes of `attributes`, in which `null` removes one.
pub(super) fn move_unmanaged(
    profile: &UserProfile,
    user: Option<&User>,
    mut body: Value,
) -> Result<Value, Error> {
    let Some(Value::Object(submitted)) = body.as_object_mut().and_then(|body| body.shift_remove(UNMANAGED))
    else {
        return Ok(body);
    };
    let stored = user.map(|user| profile.unmanaged(user, Editor::Admin)).unwrap_or_default();
    for name in stored.keys().filter(|name| !submitted.contains_key(*name)) {
        body["attributes"][name] = Value::Null;
    }
    for (name, values) in submitted {
        if stored.get(&name).is_some_and(|stored| json!(stored) == values) {
            continue;
        }
        if profile.attribute(&name).is_some() || ROOT.contains(&name.as_str()) || name == LOCALE {
            return Err(invalid(UNMANAGED, format!("The user profile manages {name}. Remove it here.")));
        }
        body["attributes"][name] = values;
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unmanaged_attributes_become_a_merge_patch() {
        let mut profile = UserProfile::standard();
        profile.unmanaged_attribute_policy = Some(Unmanaged::AdminEdit);
        let attributes = ["kept", "changed", "removed"].map(|name| (name.to_owned(), vec!["1".to_owned()]));
        let user = User { attributes: attributes.into_iter().collect(), ..User::default() };
        let patch = |submitted: Value| move_unmanaged(&profile, Some(&user), json!({ UNMANAGED: submitted }));

        assert_eq!(
            patch(json!({"kept": ["1"], "changed": ["2"], "added": ["3"]})).unwrap(),
            json!({"attributes": {"removed": null, "changed": ["2"], "added": ["3"]}})
        );
        assert!(patch(json!({"email": ["a@example.com"]})).is_err());
    }
}
