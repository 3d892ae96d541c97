//! Invitations to organizations: one for each address. Whoever accepts one takes its row, so that nobody can do it twice.

use keyraft_model::{Invitation, InvitationId, OrganizationId, RealmId, UnixMs, text};

use crate::{Error, Source, Tx, doc, source::args, sql::statements, users::search};

statements! {
    FIND = "SELECT doc FROM org_invitation WHERE realm_id = $1 AND id = $2";
    FIND_BY_EMAIL = "SELECT doc FROM org_invitation WHERE realm_id = $1 AND org_id = $2 AND email = $3";
    LIST = "SELECT doc FROM org_invitation WHERE realm_id = $1 AND org_id = $2 \
            AND ($3 = '' OR email = $3) AND ($4 = '' OR first_key = $4) AND ($5 = '' OR last_key = $5) \
            AND ($6 = '' OR email LIKE $6 ESCAPE '!' OR first_key LIKE $6 ESCAPE '!' OR last_key LIKE $6 ESCAPE '!') \
            AND expires_ms > $7 AND expires_ms <= $8 ORDER BY id LIMIT $9 OFFSET $10";
    INSERT = "INSERT INTO org_invitation (realm_id, id, org_id, email, first_key, last_key, expires_ms, doc) \
              VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";
    DELETE = "DELETE FROM org_invitation WHERE realm_id = $1 AND org_id = $2 AND id = $3";
}

/// Which invitations of an organization are asked for. What is empty asks for nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InvitationQuery {
    /// Text in the address or in one of the names, case ignored and `*` standing for any.
    pub search: String,
    /// The address as a whole, case ignored.
    pub email: String,
    /// The first name as a whole, case ignored.
    pub first_name: String,
    /// The last name as a whole, case ignored.
    pub last_name: String,
    /// Those alone that are void at this time (`true`), or those that are not.
    pub expired: Option<(bool, UnixMs)>,
}

/// The invitation of that id.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn find(on: &impl Source, realm: &RealmId, id: &InvitationId) -> Result<Option<Invitation>, Error> {
    let row = on.row(FIND, args![realm.as_str(), id.as_str()]).await?;
    row.map(|row| doc::read(FIND, &row, 0)).transpose()
}

/// The invitation of an address to an organization, case ignored; expired or not.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn find_by_email(
    on: &impl Source,
    realm: &RealmId,
    organization: &OrganizationId,
    email: &str,
) -> Result<Option<Invitation>, Error> {
    let args = args![realm.as_str(), organization.as_str(), text::lower(email)];
    let row = on.row(FIND_BY_EMAIL, args).await?;
    row.map(|row| doc::read(FIND_BY_EMAIL, &row, 0)).transpose()
}

/// A page of the invitations to an organization, by id.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn list(
    on: &impl Source,
    realm: &RealmId,
    organization: &OrganizationId,
    query: &InvitationQuery,
    (first, max): (i64, i64),
) -> Result<Vec<Invitation>, Error> {
    let (after, until) = match query.expired {
        None => (-1, i64::MAX),
        Some((true, now)) => (-1, now.0),
        Some((false, now)) => (now.0, i64::MAX),
    };
    let args = args![
        realm.as_str(),
        organization.as_str(),
        text::lower(&query.email),
        search::key(&query.first_name),
        search::key(&query.last_name),
        search::holding(&query.search, false),
        after,
        until,
        max.max(0),
        first.max(0)
    ];
    let rows = on.rows(LIST.planned_anew(), args).await?;
    rows.iter().map(|row| doc::read(LIST, row, 0)).collect()
}

/// Inserts an invitation.
///
/// # Errors
/// [`Error::Conflict`] when the address has one to that organization.
pub async fn insert(tx: &Tx, realm: &RealmId, invitation: &Invitation) -> Result<(), Error> {
    let key = |name: &Option<String>| search::key(name.as_deref().unwrap_or_default());
    let args = args![
        realm.as_str(),
        invitation.id.as_str(),
        invitation.organization.as_str(),
        &invitation.email,
        key(&invitation.first_name),
        key(&invitation.last_name),
        invitation.expires.0,
        doc::write(invitation)?
    ];
    tx.exec(INSERT, args).await.map(|_| ())
}

/// Deletes an invitation to that organization. Says whether it was there: of several who ask, one hears yes.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn delete(
    tx: &Tx,
    realm: &RealmId,
    organization: &OrganizationId,
    id: &InvitationId,
) -> Result<bool, Error> {
    Ok(tx.exec(DELETE, args![realm.as_str(), organization.as_str(), id.as_str()]).await? > 0)
}
