//! Checks and builds a realm, and hashes the passwords of its loaded users, before anything is written.

use std::sync::Arc;

use keyraft_crypto::password::Hasher;
use keyraft_model::UnixMs;

use super::{
    Progress, Report, build, complete,
    files::{Section, Source},
    hash_passwords, literals, masked,
    members::Members,
    report::Findings,
    stream::UserStream,
};
use crate::{
    Error, abuse_limits, components::keys, contents, realm_data::RealmImage, json, key_rotation,
    policies::password::PasswordPolicy,
};

/// A realm that is ready to be written.
#[derive(Debug)]
pub(super) struct Prepared {
    pub(super) image: RealmImage,
    /// The report on the image. Streamed users are added to it when they are written.
    pub(super) report: Report,
    /// The users that are not in the image.
    pub(super) stream: Option<Arc<UserStream>>,
    /// Whether a server wrote the representation.
    pub(super) is_export: bool,
}

/// Prepares a realm.
///
/// # Errors
/// [`Error::Invalid`] with the JSON path of an invalid value; [`Error::Busy`].
pub(super) async fn prepare(
    hasher: &Hasher,
    source: Source,
    now: UnixMs,
    progress: &Progress,
) -> Result<Prepared, Error> {
    let Source { mut given, users: sections, members: unread, masked_secrets, .. } = source;
    json::strip_nulls(&mut given);
    let is_export = given.contains_key("keycloakVersion");
    let literals = literals::remaining(&given, "$");
    let masked = masked::in_realm(&mut given, masked_secrets);
    let completion = complete::realm(&mut given)?;
    let (mut image, mut names, members) = build::realm(given, now)?;
    key_rotation::period(&image.parts.realm)?;
    abuse_limits::check_settings(&image.parts.realm)?;

    let (mut members, mut findings) =
        read_members(unread, members, std::mem::take(&mut names.findings)).await?;
    let mut matched = members.finish();
    for user in &mut image.users {
        members.assign(user, &mut matched);
        findings.users.count(user);
    }
    let stream = UserStream { sections, names, members, matched, masked_secrets, is_export, now };
    progress.expect_users(image.users.len() + stream.count());
    if stream.count() == 0 {
        stream.members.report_unmatched(&stream.matched, &mut findings);
    }

    if completion.lacks_keys {
        let realm = &image.parts.realm;
        let secs = u64::try_from(now.secs()).unwrap_or(0);
        let keys = contents::keys::generate(realm.id.as_str(), &realm.realm, secs).await?;
        image.parts.components.extend(keys);
    }
    let name = image.parts.realm.realm.clone();
    keys::fill(&mut image.parts.components, &name, now).await?;
    let policy = image.parts.realm.password_policy.clone();
    hash_passwords(hasher, policy.as_deref(), &mut image.users, now, progress).await?;

    findings.literals.extend(literals);
    let mut report = Report::of(&image, findings, completion);
    report.masked = masked;
    if let Err(problem) = PasswordPolicy::of(policy.as_deref()).check_files().await {
        report
            .unbuilt
            .push(format!("passwordPolicy: {problem}; no new password is accepted until that is fixed"));
    }
    Ok(Prepared { image, report, stream: (stream.count() > 0).then(|| Arc::new(stream)), is_export })
}

/// Adds the members that are still in files.
async fn read_members(
    unread: Vec<(usize, Section)>,
    mut members: Members,
    mut findings: Findings,
) -> Result<(Members, Findings), Error> {
    if unread.is_empty() {
        return Ok((members, findings));
    }
    let read = tokio::task::spawn_blocking(move || {
        for (organization, section) in unread {
            section.each(true, |member| {
                members.add(organization, &member.fields, &mut findings);
                Ok(())
            })?;
        }
        Ok((members, findings))
    });
    read.await.map_err(|error| Error::Internal(format!("reading members failed: {error}")))?
}
