//! A realm's overrides of the built-in texts (`localizationTexts`).

use serde_json::Value;

use crate::{
    Attributes, JsonObject, Realm,
    json_fields::{string_map, to_fields},
};

impl Realm {
    /// The field of a realm representation that holds its texts by locale.
    pub const LOCALIZATION_TEXTS: &str = "localizationTexts";

    /// The locales for which the realm has texts, sorted.
    pub fn localized_locales(&self) -> Vec<&str> {
        let all = self.extra.get(Self::LOCALIZATION_TEXTS).and_then(Value::as_object);
        let mut locales: Vec<_> = all.into_iter().flat_map(JsonObject::keys).map(String::as_str).collect();
        locales.sort_unstable();
        locales
    }

    /// The realm's texts for a locale, by message key.
    pub fn localization_texts(&self, locale: &str) -> Option<Attributes> {
        string_map(self.extra.get(Self::LOCALIZATION_TEXTS)?.get(locale)?)
    }

    /// Replaces the realm's texts for a locale. `None` removes the locale.
    pub fn set_localization_texts(&mut self, locale: &str, texts: Option<&Attributes>) {
        let stored = self.extra.entry(Self::LOCALIZATION_TEXTS).or_insert(Value::Null);
        let mut all = if let Value::Object(all) = stored.take() { all } else { JsonObject::new() };
        match texts {
            Some(texts) => all.insert(locale.to_owned(), to_fields(texts).into()),
            None => all.shift_remove(locale),
        };
        *stored = all.into();
    }
}
