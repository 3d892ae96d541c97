//! The form of a user's profile: builds its fields from the realm's user profile, and reads what was submitted.
//!
//! Registration, the required actions and the account pages share it. Fields render with `login/profile_field.html`.

mod untouched;

use std::collections::BTreeSet;

use keyraft_model::{MultiAttributes, user_attribute};
use keyraft_realm::user_profile::{Attribute, ProfileEditor, ProfileFault, UserProfile};
use keyraft_web::{Fields, Messages};
use serde_json::Value;

use crate::pages::{FieldGroup, FieldOption, ProfileControl, ProfileField};

/// The start of a field's name by which themes for Keycloak 23 and earlier post a custom attribute.
pub(crate) const ATTRIBUTE_PREFIX: &str = "user.attributes.";

/// The longest name of an undeclared attribute, in bytes.
const MAX_NAME: usize = 255;

/// The types of `<input>` that `inputType` may name, with or without the prefix `html5-`. Any other is `text`.
const INPUT_TYPES: [&str; 12] = [
    "email",
    "tel",
    "url",
    "number",
    "range",
    "date",
    "datetime-local",
    "month",
    "week",
    "time",
    "color",
    "password",
];

/// The annotations that become HTML attributes, by the element that has them.
const OF_INPUT: &[(&str, &str)] = &[
    ("inputTypePlaceholder", "placeholder"),
    ("inputTypePattern", "pattern"),
    ("inputTypeSize", "size"),
    ("inputTypeMaxlength", "maxlength"),
    ("inputTypeMinlength", "minlength"),
    ("inputTypeMax", "max"),
    ("inputTypeMin", "min"),
    ("inputTypeStep", "step"),
];
const OF_TEXT_AREA: &[(&str, &str)] =
    &[("inputTypeCols", "cols"), ("inputTypeRows", "rows"), ("inputTypeMaxlength", "maxlength")];
const OF_SELECT: &[(&str, &str)] = &[("inputTypeSize", "size")];

/// The content of a profile form.
#[derive(Clone, Copy, Debug)]
pub struct ProfileForm<'a> {
    /// The stored or submitted attributes.
    pub values: &'a MultiAttributes,
    /// The validation errors.
    pub faults: &'a [ProfileFault],
    /// The names of the requested client scopes, for attributes that depend on them.
    pub scopes: &'a [String],
    /// Whether the username has a field.
    pub has_username: bool,
}

/// Returns the fields that the user may view, in the order of `profile` (see `RealmView::profile`).
pub fn fields(profile: &UserProfile, t: &Messages, form: &ProfileForm<'_>) -> Vec<ProfileField> {
    let shown = profile.attributes().filter(|attribute| {
        attribute.may_view(ProfileEditor::User)
            && attribute.is_selected(ProfileEditor::User, form.scopes)
            && (form.has_username || attribute.name != user_attribute::USERNAME)
    });
    let mut current_group = None;
    let with_group = |attribute: &Attribute| {
        let mut field = field(attribute, t, form);
        if attribute.group != current_group {
            current_group.clone_from(&attribute.group);
            field.group = attribute.group.as_deref().and_then(|name| group(profile, name, t));
        }
        field
    };
    shown.map(with_group).collect()
}

/// Merges a submitted form into the stored attributes. Omitted and untouched attributes are kept, and fields that the
/// user may not edit are ignored.
pub fn read(profile: &UserProfile, stored: &MultiAttributes, form: &Fields) -> MultiAttributes {
    let mut merged = stored.clone();
    let editable = profile.attributes().filter(|attribute| attribute.may_edit(ProfileEditor::User));
    for name in editable.map(|attribute| attribute.name.as_str()).chain(unmanaged(profile, form)) {
        let Some(values) = submitted(form, name) else { continue };
        let input_type = profile.attribute(name).and_then(|attribute| annotation(attribute, "inputType"));
        let input_type = input_type.unwrap_or_default();
        if !stored.get(name).is_some_and(|stored| untouched::is_submitted_as(stored, &values, &input_type)) {
            merged.insert(name.to_owned(), values);
        }
    }
    merged
}

/// Returns the values of an attribute in a form, without empty ones; `None` if the form lacks the attribute.
pub(crate) fn submitted(form: &Fields, name: &str) -> Option<Vec<String>> {
    let prefixed = format!("{ATTRIBUTE_PREFIX}{name}");
    let field = [name, &prefixed].into_iter().find(|field| form.has(field))?;
    Some(form.all(field).map(str::trim).filter(|value| !value.is_empty()).map(str::to_owned).collect())
}

/// Returns the names of the undeclared attributes in a form that the profile accepts.
pub(crate) fn unmanaged<'a>(profile: &UserProfile, form: &'a Fields) -> BTreeSet<&'a str> {
    // Prevents a theme's own field for a repeated password, or a captcha's token, from being stored in the clear.
    let password = form.filled("password").map(str::trim);
    let is_secret = |field: &str| {
        ["password", "captcha", "turnstile"].iter().any(|part| field.to_lowercase().contains(part))
            || form.all(field).any(|value| Some(value.trim()) == password)
    };
    let names = form.iter().filter(|(field, _)| !is_secret(field));
    let names = names.filter_map(|(field, _)| field.strip_prefix(ATTRIBUTE_PREFIX));
    names.filter(|name| name.len() <= MAX_NAME && profile.accepts_unmanaged(name)).collect()
}

/// Returns the localized text of a validation error.
pub fn error_text(t: &Messages, fault: &ProfileFault) -> String {
    // `{0}` of these texts is the field's name.
    let arguments: Vec<String> =
        std::iter::once(fault.field.clone()).chain(fault.params.iter().map(plain)).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    t.with(&fault.message, &arguments).into_owned()
}

/// Formats a JSON value, a string without its quotes.
pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn field(attribute: &Attribute, t: &Messages, form: &ProfileForm<'_>) -> ProfileField {
    let name = &attribute.name;
    let values = form.values.get(name).map_or_default(Vec::as_slice);
    let label = t.resolve(attribute.display_name.as_deref().unwrap_or(name));
    let text = |key| annotation(attribute, key).map(|text| t.resolve(&text).into_owned());
    let mut field = ProfileField {
        required: attribute.is_required(ProfileEditor::User, form.scopes),
        read_only: !attribute.may_edit(ProfileEditor::User),
        hint: text("inputHelperTextBefore"),
        hint_after: text("inputHelperTextAfter"),
        error: form.faults.iter().find(|fault| fault.field == *name).map(|fault| error_text(t, fault)),
        more_values: values.iter().skip(1).cloned().collect(),
        ..ProfileField::text(name, &label, values.first().map_or("", String::as_str))
    };
    let input_type = annotation(attribute, "inputType").unwrap_or_default();
    let (control, annotations) = match input_type.as_str() {
        // An error needs a field in which it can be corrected.
        "hidden" if field.error.is_none() => (ProfileControl::Hidden, &[][..]),
        "textarea" if values.len() < 2 => (ProfileControl::TextArea, OF_TEXT_AREA),
        "select" => (ProfileControl::Select, OF_SELECT),
        "multiselect" => (ProfileControl::MultiSelect, OF_SELECT),
        "select-radiobuttons" => (ProfileControl::Radios, &[][..]),
        "multiselect-checkboxes" => (ProfileControl::Checkboxes, &[][..]),
        _ => (ProfileControl::Input, OF_INPUT),
    };
    if control.has_options() && field.read_only {
        // HTML has no read-only choice, so the chosen labels are shown as text.
        let labels: Vec<_> = values.iter().map(|value| option_label(attribute, value, t)).collect();
        return ProfileField {
            value: labels.join(", "),
            more_values: Vec::new(),
            fixed_choices: values.to_vec(),
            ..field
        };
    }
    field.control = control;
    field.html_attributes = annotations.iter().filter_map(|(key, html)| Some((*html, text(key)?))).collect();
    if control.has_options() {
        field.options = options(attribute, t);
        // A value that has no option would be dropped by the next save, without the user seeing it.
        for value in values.iter().filter(|value| !value.is_empty()) {
            if field.options.iter().all(|option| option.value != *value) {
                field
                    .options
                    .push(FieldOption { label: option_label(attribute, value, t), value: value.clone() });
            }
        }
    } else if control == ProfileControl::Input {
        let named = input_type.strip_prefix("html5-").unwrap_or(&input_type);
        field.kind = INPUT_TYPES.into_iter().find(|known| *known == named).unwrap_or(field.kind);
        if !untouched::keeps_values(&field) {
            field.kind = "text";
        }
        // One empty input adds a value without JavaScript. These two types cannot be empty.
        let may_grow = attribute.multivalued && !field.read_only && !matches!(field.kind, "range" | "color");
        field.more_values.extend(may_grow.then(String::new));
    }
    field
}

fn annotation(attribute: &Attribute, key: &str) -> Option<String> {
    let value = attribute.annotations.get(key).filter(|value| !value.is_null());
    value.map(plain).filter(|text| !text.is_empty())
}

/// Returns the options of the validator that `inputOptionsFromValidation` names, or else of `options`.
fn options(attribute: &Attribute, t: &Messages) -> Vec<FieldOption> {
    let of = |validator: &str| attribute.validations.get(validator)?.get("options")?.as_array();
    let named = annotation(attribute, "inputOptionsFromValidation").and_then(|validator| of(&validator));
    let values = named.or_else(|| of("options")).into_iter().flatten().map(plain);
    values.map(|value| FieldOption { label: option_label(attribute, &value, t), value }).collect()
}

fn option_label(attribute: &Attribute, value: &str, t: &Messages) -> String {
    if let Some(labels) = attribute.annotations.get("inputOptionLabels") {
        return t.resolve(labels.get(value).and_then(Value::as_str).unwrap_or(value)).into_owned();
    }
    let key = annotation(attribute, "inputOptionLabelsI18nPrefix").map(|prefix| format!("{prefix}.{value}"));
    key.filter(|key| t.has(key)).map_or_else(|| value.to_owned(), |key| t.get(&key).into_owned())
}

fn group(profile: &UserProfile, name: &str, t: &Messages) -> Option<FieldGroup> {
    let group = profile.groups.iter().find(|group| group.name == name)?;
    let text =
        |text: Option<&str>| text.filter(|text| !text.is_empty()).map(|text| t.resolve(text).into_owned());
    Some(FieldGroup {
        header: text(group.display_header.as_deref()).unwrap_or_else(|| name.to_owned()),
        description: text(group.display_description.as_deref()),
    })
}
