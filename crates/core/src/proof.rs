//! Proving who someone is by a password or a one-time code, the same way for every door.
//!
//! Same words and same time for an unknown user and a wrong password: a name that is not there, a user
//! without a password and a locked-out user are all checked against a decoy of the kind and cost that the
//! realm's hashes have.

use keyraft_cluster::command::{AttemptOutcome, Lockout, OnceKey, OnceKind};
use keyraft_crypto::{
    Secret, digest,
    otp::{Otp, OtpKind},
    password::{self, Hash, HashParameters},
};
use keyraft_model::{Credential, DurationMs, Event, EventType, UnixMs, User, UserId, credential_type, text};

use crate::{
    Core, Error, RealmView, UserRecord,
    attempts::{self, Admission, OtpStep, RightAttempt},
    policies::password::PasswordPolicy,
    sessions::predates_epoch,
};

/// The longest password that is looked at, in bytes.
pub const MAX_PASSWORD: usize = 1024;

/// How long the log knows of a spent count as well, should the database lose its last writes.
const COUNT_MARKED: DurationMs = DurationMs::from_secs(3600);

/// How a proof ended.
#[derive(Debug)]
pub enum Proof {
    /// It is right; the attempt is the caller's to settle.
    Right(RightAttempt),
    /// It is wrong, or there is nothing to compare it with.
    Wrong,
    /// The user is locked out; nothing was compared.
    Locked,
}

impl Core {
    /// Checks a password. `user` is `None` for a name that nobody has; `name` is what was typed.
    ///
    /// A right password whose hash is not what the policy asks for is hashed anew in the background.
    ///
    /// # Errors
    /// [`Error::RateLimited`] after too many failures from `ip`; [`Error::Busy`] when too much hashing waits;
    /// [`Error::Unavailable`].
    pub async fn check_password(
        &self,
        realm: &RealmView,
        user: Option<&UserRecord>,
        name: &str,
        password: Secret,
        ip: &str,
    ) -> Result<Proof, Error> {
        let limited = self.begin_limited_login(realm, ip, Some((name, &password))).await?;
        let proof = self.verify_password(realm, user, name, password, ip).await?;
        self.end_limited_login(limited, proof).await
    }

    async fn verify_password(
        &self,
        realm: &RealmView,
        user: Option<&UserRecord>,
        name: &str,
        password: Secret,
        ip: &str,
    ) -> Result<Proof, Error> {
        let is_possible = !password.is_empty() && password.expose().len() <= MAX_PASSWORD;
        let id = user.map(|user| &user.user.id);
        let reservation = match attempts::reserve(&self.sessions, &realm.realm, id).await? {
            Admission::Allowed(reservation) => reservation,
            Admission::Locked => {
                self.compare_decoy(realm, id, name, password, ip).await?;
                return Ok(Proof::Locked);
            }
        };
        // Whatever fails from here on gives the attempt back: a database that is away locks nobody out.
        let proof = async {
            let stored = match id {
                Some(id) => self.credentials(&realm.realm.id, id).await?,
                None => Vec::new(),
            };
            let stored =
                stored.iter().find(|credential| credential.kind == credential_type::PASSWORD && is_possible);
            match user.zip(stored) {
                Some((user, credential)) => self.compare(realm, &user.user, credential, password, ip).await,
                None => self.compare_decoy(realm, id, name, password, ip).await.map(|()| false),
            }
        }
        .await;
        let outcome = match &proof {
            Ok(true) => return Ok(Proof::Right(RightAttempt { reservation, step: None })),
            Ok(false) => AttemptOutcome::Failure { secondary: false },
            Err(_) => AttemptOutcome::Released,
        };
        let lockout = attempts::settle(&self.sessions, reservation, outcome, ip).await?;
        if let Some(id) = id {
            self.act_on(realm, id, lockout, ip).await?;
        }
        proof.map(|_| Proof::Wrong)
    }

    /// Checks a one-time code against each of the user's `otp` credentials (or the one chosen), each step
    /// or counter once. `before` is his attempt that was right in the same request, if any.
    ///
    /// # Errors
    /// [`Error::RateLimited`] after too many failures from `ip`; [`Error::Unavailable`].
    pub async fn check_otp(
        &self,
        realm: &RealmView,
        user: &UserRecord,
        (chosen, code): (Option<&str>, &str),
        ip: &str,
        mut before: RightAttempt,
    ) -> Result<Proof, Error> {
        let limited = match self.begin_limited_login(realm, ip, None).await {
            Ok(limited) => limited.filter(|_| is_guess(code)),
            Err(error) => {
                before.settle(&self.sessions).await?;
                return Err(error);
            }
        };
        let proof = self.verify_otp(realm, user, (chosen, code), ip, before).await?;
        self.end_limited_login(limited, proof).await
    }

    /// Rejects an OTP for an unknown username. It takes as long, and counts against `ip`, like a wrong OTP of a user.
    ///
    /// # Errors
    /// As [`Core::check_otp`].
    pub async fn reject_otp_of_unknown_user(
        &self,
        realm: &RealmView,
        code: &str,
        ip: &str,
    ) -> Result<(), Error> {
        let limited = self.begin_limited_login(realm, ip, None).await?.filter(|_| is_guess(code));
        if let Admission::Allowed(reservation) = attempts::reserve(&self.sessions, &realm.realm, None).await?
        {
            attempts::settle(&self.sessions, reservation, AttemptOutcome::Failure { secondary: true }, ip)
                .await?;
        }
        self.end_limited_login(limited, Proof::Wrong).await.map(drop)
    }

    async fn verify_otp(
        &self,
        realm: &RealmView,
        user: &UserRecord,
        (chosen, code): (Option<&str>, &str),
        ip: &str,
        before: RightAttempt,
    ) -> Result<Proof, Error> {
        let reservation = match before.go_on(&self.sessions, &realm.realm, &user.user.id).await? {
            Admission::Allowed(reservation) => reservation,
            Admission::Locked => return Ok(Proof::Locked),
        };
        let proof = self.match_code(realm, user, chosen, code).await;
        let outcome = match proof {
            Ok(Some(right)) => return Ok(Proof::Right(RightAttempt { reservation, ..right })),
            Ok(None) => AttemptOutcome::Failure { secondary: true },
            Err(_) => AttemptOutcome::Released,
        };
        let lockout = attempts::settle(&self.sessions, reservation, outcome, ip).await?;
        self.act_on(realm, &user.user.id, lockout, ip).await?;
        proof.map(|_| Proof::Wrong)
    }

    async fn compare(
        &self,
        realm: &RealmView,
        user: &User,
        credential: &Credential,
        password: Secret,
        ip: &str,
    ) -> Result<bool, Error> {
        let hash = Hash::from_keycloak(&credential.credential_data, &credential.secret_data)
            .map_err(|error| self.unusable(realm, user, credential, &error))?;
        let again = password.clone();
        if !self.hasher.verify(ip, &hash, password).await.map_err(hashing)? {
            return Ok(false);
        }
        let policy = PasswordPolicy::of(realm.realm.password_policy.as_deref());
        let wanted =
            HashParameters::from_policy(policy.hash_algorithm(), policy.hash_iterations().map(i64::from));
        if let Ok(wanted) = wanted
            && hash.needs_rehash(&wanted)
        {
            self.rehash(realm, user, credential.clone(), again, wanted);
        }
        Ok(true)
    }

    /// A credential that cannot be checked refuses the login by name: it must not count as a wrong
    /// password, which would hide the fault, nor be passed over.
    fn unusable(
        &self,
        realm: &RealmView,
        user: &User,
        credential: &Credential,
        error: &keyraft_crypto::Error,
    ) -> Error {
        self.events.emit(&Event {
            kind: EventType::LoginError.to_string(),
            realm_id: realm.realm.id.clone(),
            user_id: Some(user.id.to_string()),
            error: Some("credential_not_supported".into()),
            details: [
                ("credential_id".to_owned(), credential.id.to_string()),
                ("reason".to_owned(), error.to_string()),
            ]
            .into_iter()
            .collect(),
            ..Event::default()
        });
        Error::Invalid { field: "credential".into(), rule: error.to_string() }
    }

    async fn compare_decoy(
        &self,
        realm: &RealmView,
        user: Option<&UserId>,
        name: &str,
        password: Secret,
        ip: &str,
    ) -> Result<(), Error> {
        let decoy = self.decoy(realm, user, name).await?;
        self.hasher.verify(ip, &decoy, password).await.map(drop).map_err(hashing)
    }

    /// The hash that a password is compared with where none can be right.
    ///
    /// One name costs the same however it is spelt, whatever password comes with it, and locked out or not.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn decoy(&self, realm: &RealmView, user: Option<&UserId>, name: &str) -> Result<Hash, Error> {
        let held = match user {
            Some(id) => self.credentials(&realm.realm.id, id).await?,
            None => Vec::new(),
        };
        let own = held.iter().find(|credential| credential.kind == credential_type::PASSWORD);
        let kinds = match own.and_then(|own| Hash::from_keycloak(&own.credential_data, &own.secret_data).ok())
        {
            Some(hash) => vec![*hash.parameters()],
            None => self.hash_kinds(realm).await?,
        };
        let seed = self.keys.derive("decoy", realm.realm.id.as_str());
        let seed = seed.current().keyed_hash(b"seed");
        Ok(password::decoy(&seed, &text::lower(name.trim()), &kinds))
    }

    /// The kinds of hash that a realm's users hold, sampled: what a decoy is drawn from.
    async fn hash_kinds(&self, realm: &RealmView) -> Result<Vec<HashParameters>, Error> {
        let policy = PasswordPolicy::of(realm.realm.password_policy.as_deref());
        let wanted =
            HashParameters::from_policy(policy.hash_algorithm(), policy.hash_iterations().map(i64::from));
        let sampled = self.caches.hash_kinds(&self.store, &realm.realm.id).await?;
        if sampled.is_empty() {
            return Ok(wanted.into_iter().collect());
        }
        Ok(sampled.to_vec())
    }

    fn rehash(
        &self,
        realm: &RealmView,
        user: &User,
        credential: Credential,
        password: Secret,
        wanted: HashParameters,
    ) {
        let (core, realm, user) = (self.clone(), realm.realm.id.clone(), user.id.clone());
        tokio::spawn(async move {
            let Ok(hash) = core.hasher.hash("rehash", wanted, password).await else { return };
            let renewed = Credential {
                credential_data: hash.credential_data(),
                secret_data: hash.secret_data(),
                ..credential.clone()
            };
            if let Err(error) = core.replace_credential(&realm, &user, &credential, &renewed).await {
                tracing::warn!(%error, "a password was not hashed anew; the next login tries again");
            }
        });
    }

    /// `None`: it is wrong, or was used.
    async fn match_code(
        &self,
        realm: &RealmView,
        user: &UserRecord,
        chosen: Option<&str>,
        code: &str,
    ) -> Result<Option<RightAttempt>, Error> {
        let code: String = code.chars().filter(|c| !c.is_whitespace()).collect();
        let window = u32::try_from(realm.realm.otp_policy_look_ahead_window.max(0)).unwrap_or(1);
        let stored = self.credentials(&realm.realm.id, &user.user.id).await?;
        let mut of_kind = stored.iter().filter(|credential| credential.kind == credential_type::OTP);
        // Keycloak: the first one counts unless the person chose another.
        let Some(credential) = (match chosen.filter(|id| !id.is_empty()) {
            Some(id) => of_kind.find(|credential| credential.id.as_str() == id),
            None => of_kind.next(),
        }) else {
            return Ok(None);
        };
        let otp = Otp::from_keycloak(&credential.credential_data, &credential.secret_data)
            .map_err(|error| self.unusable(realm, &user.user, credential, &error))?;
        let view = self.sessions.view().await?;
        let step = match otp.parameters().sub_type {
            OtpKind::Totp => {
                let now_secs = view.now().secs().unsigned_abs();
                let Some(step) = otp.matched_step(&code, now_secs, window) else { return Ok(None) };
                let to_take = step_to_take(realm, user, credential, &otp, step);
                // Prevents replay: the step's marker may have been lost with the Raft log.
                if to_take.is_some() && predates_epoch(&view, accepted_from(&otp, step, window)) {
                    return Ok(None);
                }
                to_take
            }
            OtpKind::Hotp => {
                // Stored before the answer: such a code never grows old, so a counter that fell back would take it again.
                let spent = self.spend_count(&realm.realm.id, &user.user.id, &credential.id, (&code, window));
                let Some(count) = Box::pin(spent).await? else { return Ok(None) };
                Some((once(realm, user, credential, count), COUNT_MARKED))
            }
        };
        let is_used = step.as_ref().is_some_and(|(key, _)| view.is_taken(key));
        Ok((!is_used).then(|| RightAttempt { reservation: None, step: step.map(Box::new) }))
    }

    /// Takes a time step of a TOTP credential; `false` where it was taken before and the realm allows no reuse (RFC 6238
    /// section 5.2).
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn take_otp_step(
        &self,
        realm: &RealmView,
        user: &UserRecord,
        credential: &Credential,
        otp: &Otp,
        step: u64,
    ) -> Result<bool, Error> {
        match step_to_take(realm, user, credential, otp, step) {
            Some((key, lifespan)) => self.sessions.take_once(key, lifespan).await,
            None => Ok(true),
        }
    }

    async fn act_on(
        &self,
        realm: &RealmView,
        user: &UserId,
        lockout: Lockout,
        ip: &str,
    ) -> Result<(), Error> {
        let kind = match lockout {
            Lockout::None | Lockout::Unknown => return Ok(()),
            Lockout::Temporary { .. } => EventType::UserDisabledByTemporaryLockout,
            Lockout::Permanent => {
                self.lock_out_for_good(realm, user).await?;
                EventType::UserDisabledByPermanentLockout
            }
        };
        self.events.emit(&Event {
            kind: kind.to_string(),
            realm_id: realm.realm.id.clone(),
            user_id: Some(user.to_string()),
            ip_address: Some(ip.to_owned()),
            ..Event::default()
        });
        Ok(())
    }
}

/// A missing OTP is not a guess: a client of the password grant may first try without one.
fn is_guess(code: &str) -> bool {
    !code.is_empty()
}

/// The earliest time at which the OTP of a TOTP step is accepted, given the look-ahead window.
fn accepted_from(otp: &Otp, step: u64, window: u32) -> UnixMs {
    let secs = step.saturating_sub(window.into()).saturating_mul(otp.parameters().period);
    UnixMs::from_secs(i64::try_from(secs).unwrap_or(0))
}

/// `None` where the realm takes a code again.
fn step_to_take(
    realm: &RealmView,
    user: &UserRecord,
    credential: &Credential,
    otp: &Otp,
    step: u64,
) -> Option<OtpStep> {
    let period = i64::try_from(otp.parameters().period).unwrap_or(30);
    let steps = realm.realm.otp_policy_look_ahead_window.max(0).saturating_add(1).saturating_mul(2);
    let lifespan = DurationMs::from_secs(period.saturating_mul(steps));
    (!realm.realm.otp_policy_code_reusable).then(|| (once(realm, user, credential, step), lifespan))
}

fn once(realm: &RealmView, user: &UserRecord, credential: &Credential, factor: u64) -> OnceKey {
    OnceKey {
        kind: OnceKind::OtpStep,
        realm: realm.realm.id.clone(),
        owner: user.user.id.to_string(),
        id: digest::sha256(format!("{}|{factor}", credential.id).as_bytes()),
    }
}

fn hashing(error: keyraft_crypto::Error) -> Error {
    match error {
        keyraft_crypto::Error::Busy => Error::Busy,
        other => Error::Internal(other.to_string()),
    }
}
