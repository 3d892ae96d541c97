//! Sums a realm's daily totals of sign-ins, and counts its active users.

use std::collections::BTreeMap;

use keyraft_core::{
    Error, RealmView,
    identity::actor::{Actor, AdminResource},
    services::events::usage::{DAY, start_of_day},
};
use keyraft_macros::checked_operations;
use keyraft_model::UnixMs;
use keyraft_realm::admin_roles::Permission;
use keyraft_store::usage;
pub use keyraft_store::usage::DailyTotal;
use serde::Serialize;

use crate::Administration;

/// The lengths of the periods, in days. Each ends with today.
pub const PERIODS: [u8; 3] = [7, 30, 90];

/// The totals of one period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct UsagePeriod {
    /// Its length in days.
    pub days: u8,
    /// The number of sign-ins.
    pub sign_ins: i64,
    /// The number of failed sign-ins.
    pub failures: i64,
    /// The number of existing users who started a session or signed in again.
    pub active_users: i64,
}

/// The usage of a realm.
#[derive(Clone, Debug)]
pub struct Usage {
    /// Every day of the longest period, oldest first.
    pub days: Vec<DailyTotal>,
    /// The totals of each of [`PERIODS`].
    pub periods: Vec<UsagePeriod>,
    /// The number of users whose last sign-in was on a day, for the days that have any.
    pub last_sign_ins: BTreeMap<UnixMs, i64>,
}

#[checked_operations]
impl Administration<'_> {
    /// Returns the usage of the last days. The latest seconds of other nodes are missing.
    pub async fn usage(&self, actor: &Actor, realm: &RealmView) -> Result<Usage, Error> {
        actor.require(realm, Permission::ViewEvents, AdminResource::Realm)?;
        self.write_usage().await?;
        let today = start_of_day(self.now().await?);
        let first_of = |days: u8| UnixMs(today.0 - i64::from(days - 1) * DAY.0);
        let start = first_of(PERIODS[2]);
        let stored = usage::days(&self.store, &realm.id, start).await?;
        let last_sign_ins = usage::active_users(&self.store, &realm.id, start).await?;
        let of_day = |day| {
            let found = stored.iter().find(|total| total.day == day);
            found.copied().unwrap_or(DailyTotal { day, ..DailyTotal::default() })
        };
        let period = |days| {
            let active_users = last_sign_ins.range(first_of(days)..).map(|(_, users)| users).sum();
            let within = || stored.iter().filter(|total| total.day >= first_of(days));
            let sign_ins = within().map(|total| total.sign_ins).sum();
            UsagePeriod { days, sign_ins, failures: within().map(|total| total.failures).sum(), active_users }
        };
        Ok(Usage {
            days: (1..=PERIODS[2]).rev().map(first_of).map(of_day).collect(),
            periods: PERIODS.into_iter().map(period).collect(),
            last_sign_ins,
        })
    }
}
