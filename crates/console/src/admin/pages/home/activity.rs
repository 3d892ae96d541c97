//! The sign-ins of the last day: figures, a chart, and the busiest clients.

use askama::Template;
use keyraft_management::{
    AdministrationExt as _,
    events::activity::{HourlySignIns, MAX_COUNTED, SignInActivity},
    session_lists::SessionCount,
};
use keyraft_model::EventType;
use keyraft_web::time;

use super::FEW;
use crate::admin::{
    pages::events::{is_stored, not_stored},
    prelude::*,
    ui::number,
};

const HOURS: u8 = 24;

/// The height of the highest bar, in the units of the chart's `viewBox`.
const HEIGHT: i64 = 100;

/// A bar for each hour, with the failures at its foot.
#[derive(Template)]
#[template(path = "console/chart.html")]
struct Chart {
    /// The finding, for screen readers.
    label: String,
    /// The time at which the first hour starts.
    start: String,
    bars: Vec<Bar>,
}

struct Bar {
    title: String,
    total: i64,
    failed: i64,
}

impl Chart {
    /// `None` if there was no sign-in.
    fn of(hours: &[HourlySignIns]) -> Option<Self> {
        let total = |hour: &HourlySignIns| hour.succeeded + hour.failed;
        let busiest = hours.iter().max_by_key(|hour| total(hour)).filter(|hour| total(hour) > 0)?;
        // Rounds up, so that a single sign-in is visible.
        let height = |count: i64| (count * HEIGHT + total(busiest) - 1) / total(busiest);
        let describe = |hour: &HourlySignIns| {
            let succeeded = number(hour.succeeded);
            let failed = number(hour.failed);
            format!("{succeeded} succeeded and {failed} failed in the hour from {}", time::minute(hour.start))
        };
        let bar =
            |hour| Bar { title: describe(hour), total: height(total(hour)), failed: height(hour.failed) };
        Some(Self {
            label: format!("Sign-ins in each hour. At the peak, {}.", describe(busiest)),
            start: time::minute(hours.first()?.start),
            bars: hours.iter().map(bar).collect(),
        })
    }
}

/// The sign-ins of the last day; `None` if the realm does not store them or the caller may not view them.
pub(super) async fn load(cx: &Context) -> Result<Option<SignInActivity>, Error> {
    if !cx.has(Permission::ViewEvents) || !is_stored(cx, EventType::Login) {
        return Ok(None);
    }
    cx.core.admin().sign_in_activity(&cx.actor, &cx.realm, HOURS).await.map(Some)
}

pub(super) fn section(cx: &Context, activity: Option<&SignInActivity>) -> Option<Section> {
    if !cx.has(Permission::ViewEvents) {
        return None;
    }
    let section = Section::new("Sign-ins, last 24 hours").action(cx.link("All events", "events"));
    let Some(activity) = activity else {
        return Some(
            section.with(Paragraph::new(not_stored(cx, "This realm does not store sign-in events."))),
        );
    };
    let failed = if is_stored(cx, EventType::LoginError) {
        number(activity.failed())
    } else {
        "Not stored".to_owned()
    };
    let figures = Facts::figures()
        .with("Signed in", number(activity.succeeded()))
        .with("Failed", failed)
        .with("Clients used", number(activity.clients.len()));
    let expiration = cx.realm.event_settings().events_expiration;
    let expires_early = expiration.is_some_and(|secs| (1..i64::from(HOURS) * 3_600).contains(&secs));
    let limits = [
        (!activity.is_complete)
            .then(|| format!("Only the newest {} events are counted.", number(MAX_COUNTED))),
        expires_early
            .then(|| "Events expire in less than 24 hours, so older sign-ins are missing.".to_owned()),
    ];
    let limits = limits.into_iter().flatten().map(|limit| Paragraph::new(Text::meta(limit)));
    Some(section.with(figures).with_all(Chart::of(&activity.hours)).with_all(limits))
}

/// The clients with the most sign-ins, or with the most sessions if sign-ins are unknown.
pub(super) async fn busiest_clients(
    cx: &Context,
    activity: Option<&SignInActivity>,
    online: Option<SessionCount>,
) -> Result<Option<Section>, Error> {
    let (mut clients, heading, list): (Vec<(String, u64)>, _, _) = if let Some(activity) = activity {
        let clients = activity.clients.iter().map(|(name, count)| (name.clone(), count.unsigned_abs()));
        (clients.collect(), "Sign-ins in 24 hours", "events")
    } else if online.is_some_and(|online| online.is_exact) && is_cheap(cx).await? {
        let mut stats = cx.core.admin().client_session_stats(&cx.actor, &cx.realm).await?;
        stats.sort_by_key(|(_, online, _)| std::cmp::Reverse(*online));
        stats.truncate(FEW);
        let ids: Vec<_> = stats.iter().map(|(id, ..)| id.clone()).collect();
        let mut names = cx.core.client_ids(&cx.realm, ids).await?;
        let clients = stats.iter().filter_map(|(id, online, _)| Some((names.remove(id)?, *online)));
        (clients.collect(), "Online sessions", "sessions")
    } else {
        return Ok(None);
    };
    clients.retain(|(name, count)| !name.is_empty() && *count > 0);
    clients.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let row = |(name, count): &(String, u64)| {
        Row::new(cx.link(name, &path!("{}?client={}", list, name))).cell(number(count))
    };
    let table = Table::new("Busiest clients", [Column::new("Client"), Column::number(heading)]);
    let section = Section::new("Busiest clients").action(cx.link("All clients", "clients"));
    Ok((!clients.is_empty()).then(|| section.with(table.rows(clients.iter().take(FEW).map(row)))))
}

/// Whether counting sessions by client reads few offline sessions from the database, or none.
async fn is_cheap(cx: &Context) -> Result<bool, Error> {
    let kind = keyraft_cluster::session::SessionKind::Offline;
    Ok(cx.core.admin().count_realm_sessions(&cx.actor, &cx.realm, kind).await?.is_exact)
}

#[cfg(test)]
mod tests {
    use keyraft_model::UnixMs;

    use super::*;

    #[test]
    fn bars_are_scaled_to_the_peak_and_a_single_sign_in_is_visible() {
        let hour = |(succeeded, failed)| HourlySignIns { start: UnixMs(0), succeeded, failed };
        let chart = Chart::of(&[(0, 0), (1, 0), (750, 250)].map(hour)).unwrap();
        let heights: Vec<_> = chart.bars.iter().map(|bar| (bar.total, bar.failed)).collect();
        assert_eq!(heights, [(0, 0), (1, 0), (100, 25)]);
        assert!(Chart::of(&[hour((0, 0))]).is_none());
    }
}
