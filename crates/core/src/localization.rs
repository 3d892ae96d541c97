//! A realm's own texts, by locale: what its pages say instead of what they say otherwise.

use keyraft_model::{Realm, Rest};
use serde_json::Value;

use crate::{Core, Error, RealmView, overlay::fits};

/// Where a realm keeps them.
const TEXTS: &str = "localizationTexts";

/// Longest name of a locale, and of a text.
const MAX_NAME: usize = 255;

/// The locales for which a realm has texts, by name.
pub fn locales(realm: &Realm) -> Vec<&str> {
    let mut locales: Vec<&str> = all(realm).into_iter().flat_map(Rest::keys).map(String::as_str).collect();
    locales.sort_unstable();
    locales
}

/// The texts of a locale.
pub fn texts<'a>(realm: &'a Realm, locale: &str) -> Option<&'a Rest> {
    all(realm)?.get(locale)?.as_object()
}

fn all(realm: &Realm) -> Option<&Rest> {
    realm.rest.get(TEXTS)?.as_object()
}

/// The texts of a locale, to change; made if they are not there.
fn texts_mut<'a>(realm: &'a mut Realm, locale: &str) -> Option<&'a mut Rest> {
    let all = realm.rest.entry(TEXTS).or_insert_with(|| Rest::new().into());
    all.as_object_mut()?.entry(locale).or_insert_with(|| Rest::new().into()).as_object_mut()
}

impl Core {
    /// Adds texts to those of a locale: one of the same name is replaced, one that is nothing removed.
    ///
    /// # Errors
    /// [`Error::Invalid`] for a name that is too long.
    pub async fn put_texts(&self, view: &RealmView, locale: &str, given: &Rest) -> Result<(), Error> {
        fits("locale", locale, MAX_NAME)?;
        for name in given.keys() {
            fits("key", name, MAX_NAME)?;
        }
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let texts = texts_mut(realm, locale);
            let texts = texts.ok_or_else(|| Error::Internal("a realm's texts are no object".into()))?;
            for (name, text) in given {
                match text {
                    Value::Null => drop(texts.shift_remove(name)),
                    text => drop(texts.insert(name.clone(), text.clone())),
                }
            }
            Ok(())
        })
        .await
    }

    /// Removes a text.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn remove_text(&self, view: &RealmView, locale: &str, name: &str) -> Result<(), Error> {
        let missing = Error::NotFound("localization text");
        texts(&view.realm, locale).filter(|texts| texts.contains_key(name)).ok_or(missing)?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let removed = texts_mut(realm, locale).and_then(|texts| texts.shift_remove(name));
            removed.map(drop).ok_or(Error::NotFound("localization text"))
        })
        .await
    }

    /// Removes the texts of a locale.
    ///
    /// # Errors
    /// [`Error::NotFound`].
    pub async fn remove_texts(&self, view: &RealmView, locale: &str) -> Result<(), Error> {
        texts(&view.realm, locale).ok_or(Error::NotFound("locale"))?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            let all = realm.rest.get_mut(TEXTS).and_then(Value::as_object_mut);
            let removed = all.and_then(|all| all.shift_remove(locale));
            removed.map(drop).ok_or(Error::NotFound("locale"))
        })
        .await
    }
}
