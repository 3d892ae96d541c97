//! A bar chart of sign-ins.

use askama::Template;

use super::number;

/// The height of the highest bar, in the units of the chart's `viewBox`.
const HEIGHT: i64 = 100;

/// The sign-ins of one hour or day.
pub(in crate::admin) struct Period {
    /// Its start, for a reader.
    pub(in crate::admin) start: String,
    pub(in crate::admin) succeeded: i64,
    pub(in crate::admin) failed: i64,
}

/// A bar for each period, with the failures at its foot.
#[derive(Template)]
#[template(path = "console/chart.html")]
pub(in crate::admin) struct Chart {
    /// The finding, for screen readers.
    label: String,
    /// The start of the first period.
    start: String,
    /// The number of sign-ins at the top of the scale.
    peak: String,
    bars: Vec<Bar>,
}

struct Bar {
    values: String,
    total: i64,
    failed: i64,
}

impl Chart {
    /// `unit` names a period, such as "hour". Returns `None` if there was no sign-in.
    pub(in crate::admin) fn of(unit: &str, periods: &[Period]) -> Option<Self> {
        let total = |period: &Period| period.succeeded + period.failed;
        let busiest = periods.iter().max_by_key(|period| total(period)).filter(|period| total(period) > 0)?;
        // Rounds up, so that a single sign-in is visible.
        let height = |count: i64| (count * HEIGHT + total(busiest) - 1) / total(busiest);
        let describe = |period: &Period| {
            let succeeded = number(period.succeeded);
            let failed = number(period.failed);
            format!("{succeeded} succeeded and {failed} failed in the {unit} from {}", period.start)
        };
        let bar = |period| Bar {
            values: describe(period),
            total: height(total(period)),
            failed: height(period.failed),
        };
        Some(Self {
            label: format!("Sign-ins in each {unit}. At the peak, {}.", describe(busiest)),
            start: periods.first()?.start.clone(),
            peak: number(total(busiest)),
            bars: periods.iter().map(bar).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bars_are_scaled_to_the_peak_and_a_single_sign_in_is_visible() {
        let hour = |(succeeded, failed)| Period { start: String::new(), succeeded, failed };
        let chart = Chart::of("hour", &[(0, 0), (1, 0), (750, 250)].map(hour)).unwrap();
        let heights: Vec<_> = chart.bars.iter().map(|bar| (bar.total, bar.failed)).collect();
        assert_eq!(heights, [(0, 0), (1, 0), (100, 25)]);
        assert!(Chart::of("hour", &[hour((0, 0))]).is_none());
    }
}
