//! Indexes users' federated identities in rows that are derived from their documents.

use keyraft_model::{RealmId, User, UserId, workflow::EventKind};

use crate::{Error, ReadSource, Tx, source::args, sql::statements, workflows};

statements! {
    INSERT = "INSERT INTO usr_link (realm_id, usr_id, alias, subject) VALUES ($1, $2, $3, $4) \
              ON CONFLICT (realm_id, usr_id, alias) DO UPDATE SET subject = excluded.subject";
    DELETE = "DELETE FROM usr_link WHERE realm_id = $1 AND usr_id = $2 RETURNING alias";
    LINKED = "SELECT usr_id FROM usr_link WHERE realm_id = $1 AND alias = $2 AND ($3 = '' OR subject = $3) \
              ORDER BY alias, subject, usr_id LIMIT $4";
    LINKED_ANYWHERE = "SELECT usr_id FROM usr_link WHERE realm_id = $1 AND subject = $2 ORDER BY usr_id LIMIT $3";
}

/// Replaces a user's index rows with the federated identities in their document, and deletes the stored tokens of
/// those that are gone.
pub(super) async fn replace(tx: &Tx, realm: &RealmId, user: &User, is_new: bool) -> Result<(), Error> {
    let id = user.id.as_str();
    let rows = if is_new { Vec::new() } else { tx.rows(DELETE, args![realm.as_str(), id]).await? };
    let mut gone = rows.iter().map(|row| row.text(DELETE, 0)).collect::<Result<Vec<_>, _>>()?;
    let had_links = !gone.is_empty();
    for identity in user.federated_identities() {
        let alias = identity.identity_provider.as_str();
        let subject = identity.user_id.as_deref().unwrap_or_default();
        if !alias.is_empty() {
            tx.exec(INSERT, args![realm.as_str(), id, alias, subject]).await?;
            if let Some(kept) = gone.iter().position(|earlier| earlier == alias) {
                gone.swap_remove(kept);
            } else {
                workflows::events::record(tx, realm, EventKind::UserFederatedIdentityAdded, id, alias)
                    .await?;
            }
        }
    }
    for alias in &gone {
        workflows::events::record(tx, realm, EventKind::UserFederatedIdentityRemoved, id, alias).await?;
    }
    if had_links {
        crate::broker_tokens::delete_unlinked(tx, realm, &user.id).await?;
    }
    Ok(())
}

/// Returns up to `max` users with a federated identity at the provider `alias` and with the id `subject` there. An
/// empty value matches any.
pub async fn linked(
    on: &impl ReadSource,
    realm: &RealmId,
    alias: &str,
    subject: &str,
    max: i64,
) -> Result<Vec<UserId>, Error> {
    let (sql, rows) = if alias.is_empty() {
        (LINKED_ANYWHERE, on.rows(LINKED_ANYWHERE, args![realm.as_str(), subject, max]).await?)
    } else {
        let args = args![realm.as_str(), alias, subject, max];
        (LINKED, on.rows(LINKED.uncached(), args).await?)
    };
    rows.iter().map(|row| row.id(sql, 0)).collect()
}
