//! Reads the journal's new entries together with the parts that they name, in one statement.

use std::collections::{BTreeMap, BTreeSet};

use keyraft_model::RealmId;

use super::{CompositeChange, JournalDelta, JournalPosition, MARK, MAX_ENTRIES, entries_to_read};
use crate::{
    Error, ReadSource, RealmParts,
    columns::col,
    identity_providers,
    realm_parts::Rows,
    source::{Row, args},
    sql::statements,
};

statements! {
    /// The columns are those of [`PARTS`](crate::realm_parts::PARTS). `CROSS JOIN` makes SQLite start from the entries.
    ///
    /// | `part` | `id` | `content` | `number` | `label` | `sublabel` |
    /// |---|---|---|---|---|---|
    /// | `realm` | its id | | its version | | |
    /// | `journal` | the change | the entity | `seq` | the entry's kind | the version that it raised the realm to |
    /// | `link` | the parent role | the child role | 1 if the composite exists | the change | |
    pub(crate) FIND = concat!("WITH entry AS (SELECT seq, id, kind, entity, parent, ver FROM realm_journal \
             WHERE realm_id = $1 AND seq >= $2 AND (seq > $2 OR id = '') ORDER BY seq LIMIT ", entries_to_read!(), "), \
            named AS (SELECT DISTINCT kind, entity FROM entry) \
        SELECT id, '' AS content, ver AS number, 'realm' AS part, '' AS label, '' AS sublabel FROM realm WHERE id = $1 \
        UNION ALL SELECT id, entity, seq, 'journal', kind, CAST(ver AS TEXT) FROM entry \
        UNION ALL SELECT e.parent, e.entity, (SELECT count(*) FROM role_composite x WHERE x.realm_id = $1 \
         AND x.role_id = e.parent AND x.child_id = e.entity), 'link', e.id, '' FROM entry e WHERE e.kind = 'composite' \
        UNION ALL SELECT x.id, x.doc, 0, 'role', '', '' FROM named e CROSS JOIN role x \
         WHERE e.kind = 'entity' AND x.realm_id = $1 AND x.id = e.entity \
        UNION ALL SELECT x.role_id, x.child_id, 0, 'composite', '', '' FROM named e CROSS JOIN role_composite x \
         WHERE e.kind = 'entity' AND x.realm_id = $1 AND x.role_id = e.entity \
        UNION ALL SELECT x.id, x.doc, 0, 'group', '', '' FROM named e CROSS JOIN grp x \
         WHERE e.kind = 'entity' AND x.realm_id = $1 AND x.id = e.entity \
        UNION ALL SELECT x.grp_id, x.role_id, 0, 'group-role', '', '' FROM named e CROSS JOIN grp_role x \
         WHERE e.kind = 'entity' AND x.realm_id = $1 AND x.grp_id = e.entity \
        UNION ALL SELECT x.id, x.doc, 0, 'organization', '', '' FROM named e CROSS JOIN org x \
         WHERE e.kind = 'entity' AND x.realm_id = $1 AND x.id = e.entity \
        UNION ALL SELECT x.alias, x.doc, x.pos, x.list, '', '' FROM named e CROSS JOIN identity_provider x \
         WHERE e.kind = 'provider' AND x.realm_id = $1 AND x.alias = e.entity");
}

/// Reads, from one snapshot, what has changed in a realm since `from`. `None` means that the whole realm must be read.
pub async fn since(
    on: &impl ReadSource,
    realm: &RealmId,
    from: &JournalPosition,
) -> Result<Option<JournalDelta>, Error> {
    let mut rows = Rows::by_part(on.rows(FIND, args![realm.as_str(), from.seq]).await?)?;
    let Some(ver) = rows.list("realm", |row| row.int(col!(FIND.number)))?.pop() else { return Ok(None) };
    let entries = rows.take("journal");
    let Some(Changed { ids, aliases }) = changed(from, ver, &entries)? else { return Ok(None) };
    let mut composites = BTreeMap::new();
    for row in rows.take("link") {
        let parent = row.text(col!(FIND.id))?;
        // A role that is read has its latest composites.
        if !from.pending.contains(&row.text(col!(FIND.label))?) && !ids.contains(&parent) {
            composites.insert((parent, row.text(col!(FIND.content))?), row.int(col!(FIND.number))? > 0);
        }
    }
    let composites = composites
        .into_iter()
        .map(|((parent, child), is_added)| CompositeChange {
            parent: parent.into(),
            child: child.into(),
            is_added,
        })
        .collect();
    let providers = identity_providers::of_aliases(&identity_providers::read(on, realm, &mut rows)?, aliases);
    let RealmParts { mut roles, mut groups, mut organizations, .. } = rows.entities()?;
    roles.retain(|role| ids.contains(role.id.as_str()));
    groups.retain(|group| ids.contains(group.id.as_str()));
    organizations.retain(|organization| ids.contains(organization.id.as_str()));
    let to = JournalPosition::of(ver, &entries)?;
    Ok(Some(JournalDelta { to, ids, roles, groups, organizations, providers, composites }))
}

/// Checks that nothing in a realm has changed since `parts` were read.
///
/// # Errors
/// A stale [`Error::Conflict`] if something may have.
pub async fn require_unchanged(on: &impl ReadSource, parts: &RealmParts) -> Result<(), Error> {
    let from = parts.position.as_ref().ok_or_else(|| Error::stale(FIND))?;
    let delta = since(on, &parts.realm.id, from).await?;
    delta.filter(|delta| delta.size() == 0).map(drop).ok_or_else(|| Error::stale(FIND))
}

/// The entities and the identity providers that entries name.
#[derive(Default)]
struct Changed {
    ids: BTreeSet<String>,
    aliases: BTreeSet<String>,
}

/// Returns what the entries name that `from` lacks, if they continue it and explain everything up to the version `ver`.
fn changed(from: &JournalPosition, ver: i64, entries: &[Row]) -> Result<Option<Changed>, Error> {
    let mut changed = Changed::default();
    let mut marks = BTreeMap::new();
    let mut seen = BTreeSet::new();
    let mut versions = BTreeSet::new();
    for row in entries {
        let id = row.text(col!(FIND.id))?;
        if from.pending.contains(&id) {
            seen.insert(id);
            continue;
        }
        let entity = row.text(col!(FIND.content))?;
        match row.text(col!(FIND.label))?.as_str() {
            MARK => drop(marks.insert(row.int(col!(FIND.number))?, entity)),
            "entity" => drop(changed.ids.insert(entity)),
            "provider" => drop(changed.aliases.insert(entity)),
            "composite" => {}
            // Also a kind of a later release.
            _ => return Ok(None),
        }
        versions.extend(row.text(col!(FIND.sublabel))?.parse::<i64>().ok().filter(|raised| *raised != 0));
    }
    let continues = match marks.first_key_value() {
        Some((1, _)) | None if from.seq == 0 => from.mark.is_empty(),
        first => first == Some((&from.seq, &from.mark)),
    };
    let is_explained = ver >= from.ver && versions.into_iter().eq(from.ver + 1..=ver);
    let is_complete = entries.len() <= MAX_ENTRIES && seen == from.pending;
    Ok((continues && is_explained && is_complete).then_some(changed))
}
