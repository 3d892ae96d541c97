//! Formats the tables for the documentation: a row per scenario, a column per provider, and ratios to the first
//! provider.

use std::fmt::{self, Write as _};

use crate::{
    baseline::Baseline, measure::Measurement, process, scenario::Scenario, server::StartUp,
    session_memory::Growth,
};

/// The results of one run.
#[derive(Debug)]
pub(crate) struct Results {
    pub(crate) baseline: Baseline,
    pub(crate) start_up: Option<StartUp>,
    pub(crate) scenarios: Vec<Scenario>,
    /// The first is the one that the others are compared with.
    pub(crate) providers: Vec<Provider>,
    /// The memory cost of sessions at the first provider.
    pub(crate) growth: Option<Growth>,
}

/// The results for one provider.
#[derive(Debug)]
pub(crate) struct Provider {
    pub(crate) name: String,
    /// The result of each scenario; `None` for an unsupported one.
    pub(crate) rates: Vec<Option<Measurement>>,
    /// Resident bytes before the scenarios and after them.
    pub(crate) resident: (f64, f64),
}

impl Results {
    /// Formats the results as Markdown.
    ///
    /// # Errors
    /// Never fails: writing to a `String` always succeeds.
    pub(crate) fn markdown(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        let names: Vec<_> = self.providers.iter().map(|provider| provider.name.as_str()).collect();
        let (first, others) = names.split_first().unwrap_or((&"", &[]));
        let heads = others.iter().fold(String::new(), |heads, name| heads + " " + name + " |");
        let rules = "---:|".repeat(others.len());
        writeln!(text, "| Operations per CPU-second | {first} |{heads}")?;
        writeln!(text, "|---|---:|{rules}")?;
        for (row, scenario) in self.scenarios.iter().enumerate() {
            let mut rates = self.providers.iter().map(|provider| provider.rates[row]);
            let first = rates.next().flatten();
            let ours = first.map(|measured| measured.per_cpu_second);
            let theirs: String = rates
                .map(|other| comparison_cell(ours, other.map(|measured| measured.per_cpu_second)))
                .collect();
            writeln!(text, "| {} | {} |{theirs}", scenario.name, ours.map_or_else(|| "–".into(), count))?;
        }
        let cells = |bytes: fn(&Provider) -> f64| -> String {
            let cells = self.providers.iter().map(bytes).map(mib);
            cells.fold(String::new(), |cells, cell| cells + " " + &cell + " |")
        };
        writeln!(text, "| resident memory, idle |{}", cells(|it| it.resident.0))?;
        writeln!(text, "| resident memory after the run |{}", cells(|it| it.resident.1))?;
        let rest = " |".repeat(others.len());
        if let Some(growth) = &self.growth {
            let (from, to) = growth.range();
            let name = format!(
                "resident bytes per additional session with two clients, from {} to {} sessions",
                count(from),
                count(to)
            );
            writeln!(text, "| {name} | {} |{rest}", count(growth.slope()))?;
        }
        if let Some(StartUp { first, restart }) = self.start_up {
            writeln!(
                text,
                "| first start to first token (creates keys and tables) | {} ms |{rest}",
                first.as_millis()
            )?;
            writeln!(text, "| restart to first token | {} ms |{rest}", restart.as_millis())?;
        }
        writeln!(text, "\nHardware: {}. CPU time of single operations on it:\n", process::machine())?;
        for (name, micros) in self.baseline.rows() {
            writeln!(text, "- {name}: {}", duration(micros))?;
        }
        Ok(text)
    }
}

/// Formats another provider's rate, and the ratio of the first provider's rate to it.
fn comparison_cell(ours: Option<f64>, theirs: Option<f64>) -> String {
    match (ours, theirs) {
        (Some(ours), Some(theirs)) => format!(" {} ({:.1}×) |", count(theirs), ours / theirs),
        (None, Some(theirs)) => format!(" {} |", count(theirs)),
        (_, None) => " – |".to_owned(),
    }
}

/// Formats a number as an integer with thousands separators.
pub(crate) fn count(number: f64) -> String {
    let whole = format!("{number:.0}");
    let mut text = String::new();
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

fn mib(bytes: f64) -> String {
    format!("{} MiB", count(bytes / 1_048_576.0))
}

fn duration(micros: f64) -> String {
    if micros < 1_000.0 { format!("{micros:.0} µs") } else { format!("{:.1} ms", micros / 1_000.0) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_formatted_for_readability() {
        assert_eq!([count(7.4), count(999.6), count(1_234_567.0)], ["7", "1,000", "1,234,567"]);
        assert_eq!([duration(641.2), duration(12_345.0)], ["641 µs", "12.3 ms"]);
        assert_eq!(comparison_cell(Some(100.0), Some(40.0)), " 40 (2.5×) |");
        assert_eq!(comparison_cell(Some(100.0), None), " – |");
    }

    #[test]
    fn every_row_has_one_cell_per_provider() {
        let provider = |name: &str, per_cpu_second| Provider {
            name: name.to_owned(),
            rates: vec![Some(Measurement { per_cpu_second, ..Measurement::default() })],
            resident: (1_048_576.0, 2_097_152.0),
        };
        let results = Results {
            baseline: Baseline::default(),
            start_up: None,
            scenarios: vec![Scenario::ALL[0]],
            providers: vec![provider("one", 100.0), provider("two", 40.0)],
            growth: None,
        };

        let text = results.markdown().expect("text");

        assert_eq!(
            text.lines().take_while(|line| !line.is_empty()).collect::<Vec<_>>(),
            [
                "| Operations per CPU-second | one | two |",
                "|---|---:|---:|",
                "| client_credentials, RS256 | 100 | 40 (2.5×) |",
                "| resident memory, idle | 1 MiB | 1 MiB |",
                "| resident memory after the run | 2 MiB | 2 MiB |",
            ]
        );
    }
}
