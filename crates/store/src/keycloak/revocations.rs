//! Reads the tokens that Keycloak has revoked and the links that it has seen used.

use keyraft_model::UnixMs;

use super::KeycloakSnapshot;
use crate::{Error, source::args, sql::statements};

statements! {
    PAGE = "SELECT id, CAST(expire AS BIGINT) FROM revoked_token WHERE id > $1 AND expire > $2 ORDER BY id LIMIT $3";
}

/// Returns the ids and expiry times of up to `limit` unexpired revocations of any realm, after the id `after`.
pub async fn page(
    snapshot: &KeycloakSnapshot,
    after: &str,
    now: UnixMs,
    limit: i64,
) -> Result<Vec<(String, UnixMs)>, Error> {
    let rows = snapshot.rows(PAGE, args![after, now.secs(), limit]).await?;
    rows.iter().map(|row| Ok((row.text(PAGE, 0)?, UnixMs::from_secs(row.int(PAGE, 1)?)))).collect()
}
