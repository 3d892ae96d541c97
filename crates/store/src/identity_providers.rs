//! Changes one identity provider inside its realm's document. The other entries are copied as text: they are neither
//! parsed nor sealed again.

use indexmap::IndexMap;
use keyraft_model::{
    IdentityProvider, IdentityProviderMapper, JsonList, ListKey, Listed, OrganizationId, ProviderEntries,
    RealmId,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use crate::{Error, ReadSource, Tx, doc, source::args, sql::statements};

statements! {
    FIND = "SELECT doc, ver FROM realm WHERE id = $1";
    UPDATE = "UPDATE realm SET doc = $3, ver = ver + 1 WHERE id = $1 AND ver = $2 RETURNING ver";
}

/// Changes the provider and the mappers of one alias, and returns whether the realm exists. `edit` must give no entry
/// another alias.
///
/// # Errors
/// That of `edit`; [`Error::Unavailable`], [`Error::Seal`].
pub async fn change<E: From<Error>>(
    tx: &Tx,
    realm: &RealmId,
    alias: &str,
    edit: &(dyn Fn(&mut ProviderEntries) -> Result<(), E> + Sync),
) -> Result<bool, E> {
    let id = realm.as_str();
    let Some(row) = tx.row(FIND, args![id]).await? else { return Ok(false) };
    let text = row.text(FIND, 0)?;
    let ver = row.int(FIND, 1)?;
    let mut document = Document::split(&text)?;
    let (provider_places, providers) = document.select(IdentityProvider::LIST, ListKey::Alias, alias)?;
    let (mapper_places, mappers) = document.select(IdentityProviderMapper::LIST, ListKey::Alias, alias)?;

    let stored = ProviderEntries { alias: alias.to_owned(), providers, mappers };
    let mut entries = doc::open(tx.sealer(), "realm", id, stored)?;
    edit(&mut entries)?;
    let sealed = doc::seal(tx.sealer(), "realm", id, entries)?;

    document.splice(IdentityProvider::LIST, &provider_places, &sealed.providers);
    document.splice(IdentityProviderMapper::LIST, &mapper_places, &sealed.mappers);
    let changed = doc::write(&document)?;
    let row = tx.row(UPDATE, args![id, ver, changed]).await?.ok_or_else(|| Error::stale(UPDATE))?;
    tx.changed_provider(id, row.int(UPDATE, 0)?, sealed);
    Ok(true)
}

/// Unlinks all identity providers of an organization.
pub async fn unlink_all(tx: &Tx, realm: &RealmId, organization: &OrganizationId) -> Result<(), Error> {
    let Some(row) = tx.row(FIND, args![realm.as_str()]).await? else { return Ok(()) };
    let text = row.text(FIND, 0)?;
    let (_, linked) = Document::split(&text)?.select::<IdentityProvider>(
        IdentityProvider::LIST,
        ListKey::Organization,
        organization.as_str(),
    )?;
    let aliases: Vec<_> = linked.iter().map(|provider| provider.alias.as_str()).collect();
    for alias in aliases {
        change::<Error>(tx, realm, alias, &|entries| {
            entries
                .providers
                .edit(|provider| drop(provider.organization_id.take_if(|id| id == organization)));
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// A realm's document, split into its fields and the entries of the two lists.
#[derive(Serialize)]
struct Document<'a>(IndexMap<String, Piece<'a>>);

#[derive(Serialize)]
#[serde(untagged)]
enum Piece<'a> {
    Unchanged(&'a RawValue),
    New(Value),
    List(Vec<Self>),
}

impl<'a> Document<'a> {
    fn split(text: &'a str) -> Result<Self, Error> {
        let mut fields = IndexMap::new();
        for (name, value) in parse::<IndexMap<String, &RawValue>>(text)? {
            let is_list = [IdentityProvider::LIST, IdentityProviderMapper::LIST].contains(&name.as_str());
            let piece = if is_list && value.get().starts_with('[') {
                Piece::List(parse::<Vec<_>>(value.get())?.into_iter().map(Piece::Unchanged).collect())
            } else {
                Piece::Unchanged(value)
            };
            fields.insert(name, piece);
        }
        Ok(Self(fields))
    }

    /// Returns the places and the entries of a list that have this value of a key.
    fn select<T: Listed>(
        &self,
        list: &str,
        key: ListKey,
        text: &str,
    ) -> Result<(Vec<usize>, JsonList<T>), Error> {
        // An entry without the field has the empty value.
        let marker = if text.is_empty() { String::new() } else { doc::write(&text)? };
        let mut places = Vec::new();
        let mut found = Vec::new();
        if let Some(Piece::List(entries)) = self.0.get(list) {
            for (place, entry) in entries.iter().enumerate() {
                if let Piece::Unchanged(entry) = entry
                    && entry.get().contains(&marker)
                    && parse::<T>(entry.get()).is_ok_and(|entity| entity.keys().contains(&(key, text)))
                {
                    places.push(place);
                    found.push(parse::<Value>(entry.get())?);
                }
            }
        }
        Ok((places, Value::from(found).into()))
    }

    /// Replaces entries as [`keyraft_model::Realm::replace_provider_entries`] does.
    fn splice<T: Listed>(&mut self, list: &str, places: &[usize], new: &JsonList<T>) {
        let mut pieces = new.stored().cloned().map(Piece::New);
        if let Some(Piece::List(entries)) = self.0.get_mut(list) {
            let old = std::mem::take(entries).into_iter().enumerate();
            entries.extend(old.filter_map(|(place, entry)| {
                if places.binary_search(&place).is_ok() { pieces.next() } else { Some(entry) }
            }));
            entries.extend(pieces);
        } else if !new.is_empty() {
            self.0.insert(list.to_owned(), Piece::List(pieces.collect()));
        }
    }
}

fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, Error> {
    serde_json::from_str(text)
        .map_err(|source| Error::Corrupt { statement: FIND.name, source: Box::new(source) })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the entries of the alias, and the document with `new` in their place.
    fn spliced(text: &str, alias: &str, new: Value) -> (Value, String) {
        let mut document = Document::split(text).unwrap();
        let (places, old) =
            document.select::<IdentityProvider>(IdentityProvider::LIST, ListKey::Alias, alias).unwrap();
        document.splice::<IdentityProvider>(IdentityProvider::LIST, &places, &new.into());
        (json!(old), doc::write(&document).unwrap())
    }

    #[test]
    fn only_the_entries_of_the_alias_are_replaced() {
        let text = r#"{"z":1.50,"identityProviders":[7,{"alias":"é\""},{ "alias":"b","displayName":"é\""},{"alias":"é\""}],"a":{}}"#;

        let (old, changed) = spliced(text, "é\"", json!([{"alias": "é\"", "enabled": false}]));

        assert_eq!(old, json!([{"alias": "é\""}, {"alias": "é\""}]));
        assert_eq!(
            changed,
            r#"{"z":1.50,"identityProviders":[7,{"alias":"é\"","enabled":false},{ "alias":"b","displayName":"é\""}],"a":{}}"#
        );
    }

    #[test]
    fn missing_list_is_created_only_for_a_new_entry() {
        for text in ["{}", r#"{"identityProviders":null}"#, r#"{"identityProviders":[]}"#] {
            assert_eq!(spliced(text, "a", json!([])).1, text);
            assert_eq!(
                spliced(text, "a", json!([{"alias": "a"}])).1,
                r#"{"identityProviders":[{"alias":"a"}]}"#
            );
        }
    }
}
