//! Formats the tables for the documentation: a row per scenario, a column per provider, and ratios to the first
//! provider.

use std::fmt::{self, Write as _};

use crate::{
    baseline::Baseline, compare::Outcome, process, scenario::Scenario, server::StartUp,
    session_memory::Growth,
};

/// The results of one run.
#[derive(Debug)]
pub(crate) struct Results {
    pub(crate) baseline: Baseline,
    /// A sentence that describes the load.
    pub(crate) load: String,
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
    pub(crate) outcomes: Vec<Option<Outcome>>,
    /// Resident bytes of all nodes before any load, if known, and after the scenarios.
    pub(crate) resident: (Option<f64>, f64),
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
            let ours = self.providers.first().and_then(|provider| provider.outcomes[row]);
            write!(text, "| {} |{}", scenario.name, comparison_cell(None, ours))?;
            text.extend(
                self.providers.iter().skip(1).map(|other| comparison_cell(ours, other.outcomes[row])),
            );
            writeln!(text)?;
        }
        let cells = |bytes: fn(&Provider) -> Option<f64>| -> String {
            let cells = self.providers.iter().map(|provider| bytes(provider).map_or_else(|| "–".into(), mib));
            cells.fold(String::new(), |cells, cell| cells + " " + &cell + " |")
        };
        writeln!(text, "| resident memory, idle |{}", cells(|it| it.resident.0))?;
        writeln!(text, "| resident memory after the run |{}", cells(|it| Some(it.resident.1)))?;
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
        self.write_details(&mut text)?;
        writeln!(text, "\n{}", self.load)?;
        writeln!(text, "\nHardware: {}. CPU time of single operations on it:\n", process::machine())?;
        for (name, micros) in self.baseline.rows() {
            writeln!(text, "- {name}: {}", duration(micros))?;
        }
        Ok(text)
    }

    fn write_details(&self, text: &mut String) -> fmt::Result {
        if self.providers.iter().flat_map(|provider| &provider.outcomes).flatten().any(|it| it.is_capped) {
            writeln!(text, "\n† The warm-up reached its cap before the rate was steady.")?;
        }
        writeln!(text, "\n{DETAILS_HEAD}\n|---|---|---:|---:|---:|---:|---:|---:|")?;
        for (row, scenario) in self.scenarios.iter().enumerate() {
            let mut name = scenario.name;
            for provider in &self.providers {
                if let Some(outcome) = &provider.outcomes[row] {
                    writeln!(text, "{}", details_row(std::mem::take(&mut name), &provider.name, outcome))?;
                }
            }
        }
        Ok(())
    }
}

/// The column names of [`details_row`].
pub(crate) const DETAILS_HEAD: &str =
    "| Operation | Server | Per second | p50 | p99 | Server CPU | Database CPU | Warm-up |";

/// Formats an outcome as a table row, with CPU times per operation.
pub(crate) fn details_row(scenario: &str, provider: &str, outcome: &Outcome) -> String {
    let Outcome { usage, p50, p99, warm_up, is_capped } = outcome;
    let [p50, p99] = [p50, p99].map(|latency| duration(latency.as_secs_f64() * 1e6));
    let [server, database] = [Some(usage.server), usage.database]
        .map(|cpu| cpu.map_or_else(|| "–".into(), |seconds| duration(seconds * 1e6 / usage.operations)));
    let cap = match is_capped {
        true if usage.compiler > 0.0 => format!(" †, JIT {:.0}%", usage.compiler_share() * 100.0),
        true => " †".to_owned(),
        false => String::new(),
    };
    let rate = count(usage.operations / usage.wall);
    let warm_up = warm_up.as_secs();
    format!("| {scenario} | {provider} | {rate} | {p50} | {p99} | {server} | {database} | {warm_up} s{cap} |")
}

/// Formats a provider's rate, and the ratio of the first provider's rate to it.
fn comparison_cell(ours: Option<Outcome>, theirs: Option<Outcome>) -> String {
    let Some(Outcome { usage, is_capped, .. }) = theirs else { return " – |".to_owned() };
    let ratio = ours.map_or_default(|ours| format!(" ({:.1}×)", ours.usage.rate() / usage.rate()));
    format!(" {}{}{ratio} |", count(usage.rate()), if is_capped { " †" } else { "" })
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
    use std::time::Duration;

    use super::*;

    fn outcome(per_cpu_second: f64) -> Outcome {
        let mut outcome = Outcome::default();
        (outcome.usage.operations, outcome.usage.server) = (per_cpu_second, 1.0);
        outcome
    }

    #[test]
    fn details_show_latency_database_time_and_a_capped_warm_up() {
        let [p50, p99, warm_up] = [3, 40, 60_000].map(Duration::from_millis);
        let mut capped = Outcome { p50, p99, warm_up, is_capped: true, ..outcome(500.0) };
        (capped.usage.wall, capped.usage.compiler, capped.usage.database) = (2.0, 0.07, Some(0.1));

        assert_eq!(
            details_row("JWKS", "two", &capped),
            "| JWKS | two | 250 | 3.0 ms | 40.0 ms | 2.0 ms | 200 µs | 60 s †, JIT 7% |"
        );
        assert_eq!(comparison_cell(Some(outcome(1_000.0)), Some(capped)), " 500 † (2.0×) |");
    }

    #[test]
    fn numbers_are_formatted_for_readability() {
        assert_eq!([count(7.4), count(999.6), count(1_234_567.0)], ["7", "1,000", "1,234,567"]);
        assert_eq!([duration(641.2), duration(12_345.0)], ["641 µs", "12.3 ms"]);
        assert_eq!(comparison_cell(Some(outcome(100.0)), Some(outcome(40.0))), " 40 (2.5×) |");
        assert_eq!(comparison_cell(Some(outcome(100.0)), None), " – |");
    }

    #[test]
    fn every_row_has_one_cell_per_provider() {
        let provider = |name: &str, per_cpu_second| Provider {
            name: name.to_owned(),
            outcomes: vec![Some(outcome(per_cpu_second))],
            resident: (Some(1_048_576.0), 2_097_152.0),
        };
        let results = Results {
            baseline: Baseline::default(),
            load: String::new(),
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
