//! Commands, flags and settings, checked by passing each one to the binary.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command,
};

use anyhow::{Context as _, Result};
use keyraft_harness::Child;

use super::{BINARY, List};

/// Stands for `--config-file` and every flag in `settings.txt`.
const SETTINGS: &str = "<settings>";
const TOML: &str = "toml:";

fn keyraft() -> Command {
    let mut command = Command::new(BINARY);
    command.env_clear();
    command
}

fn stdout(command: &mut Command) -> Result<String> {
    Ok(String::from_utf8(command.output()?.stdout)?)
}

/// Whether the parser takes the arguments. It reads from left to right, and `--help` ends it before anything runs.
fn parses(arguments: &str) -> Result<bool> {
    Ok(keyraft().args(arguments.split_whitespace()).arg("--help").output()?.status.success())
}

#[crate::ci_test]
fn released_commands_and_flags_are_still_accepted() -> Result<()> {
    let mut list = List::read("commands.txt")?;
    list.append(|list| {
        let mut found = commands_in_help("")?;
        // The list may have a flag with another sample value.
        let without_value = |line: &str| line.split('=').next().map(str::to_owned);
        found.retain(|line| !list.items.iter().any(|item| without_value(item) == without_value(line)));
        Ok(found)
    })?;
    let settings = List::read("settings.txt")?;
    let names = settings.items.iter().filter_map(|item| item.split(' ').nth(1));
    let flags = names.filter(|name| name.starts_with("--")).chain(["--config-file"]);
    let flags: Vec<_> = flags.map(|flag| format!("{flag}=1")).collect();
    assert!(!parses("start --no-such-flag")? && !parses("cluster no-such-command")?);

    let mut missing = Vec::new();
    for item in &list.items {
        if parses(&item.replace(SETTINGS, &flags.join(" ")))? {
            continue;
        }
        missing.push(item.clone());
        for flag in flags.iter().filter(|_| item.ends_with(SETTINGS)) {
            let line = item.replace(SETTINGS, flag);
            if !parses(&line)? {
                missing.push(line);
            }
        }
    }
    list.require_none_missing(&missing)
}

/// The lines of `commands.txt` for a command and its subcommands, as far as `--help` shows them.
fn commands_in_help(command: &str) -> Result<BTreeSet<String>> {
    let help = stdout(keyraft().args(command.split_whitespace()).arg("--help"))?;
    let line_for = |argument: &str| format!("{command} {argument}").trim().to_owned();
    let mut found = BTreeSet::new();
    let mut section = "";
    for line in help.lines() {
        let indent = line.len() - line.trim_start().len();
        let mut words = line.split([' ', ',']).filter(|word| !word.is_empty());
        match (section, indent) {
            (_, 0) if !line.is_empty() => section = line,
            ("Commands:", 2) => {
                if let Some(name) = words.next().filter(|name| *name != "help") {
                    found.insert(line_for(name));
                    found.extend(commands_in_help(&line_for(name))?);
                }
            }
            ("Options:", 2..=6) if line.contains("--config-file") => found.extend([line_for(SETTINGS)]),
            ("Options:", 2..=6) if !line.contains("--help") && !line.contains("--version") => {
                let value = if line.contains(" <") { "=1" } else { "" };
                let flags = words.take_while(|word| word.starts_with('-'));
                let flags = flags.map(|flag| flag.trim_end_matches("[=<BOOL>]"));
                found.extend(flags.map(|flag| line_for(&format!("{flag}{value}"))));
            }
            _ => {}
        }
    }
    Ok(found)
}

#[crate::ci_test]
fn released_settings_are_still_read_under_every_name() -> Result<()> {
    let mut list = List::read("settings.txt")?;
    list.append(|_| settings_in_reference())?;
    // A setting shows one source at a time, so its names go into separate runs.
    let mut runs: BTreeMap<usize, Vec<(&str, &str)>> = BTreeMap::new();
    let mut names_so_far: BTreeMap<&str, usize> = BTreeMap::new();
    for item in &list.items {
        let (key, name) = item.split_once(' ').with_context(|| format!("{item} is not `KEY NAME`"))?;
        let count = names_so_far.entry(key).or_default();
        runs.entry(*count).or_default().push((key, name));
        *count += 1;
    }

    let folder = Child::folder("settings")?;
    let mut missing = Vec::new();
    for run in runs.values() {
        // One unknown flag fails the whole run, so each suspect is tried again alone.
        for suspect in unread(&folder, run)? {
            missing.extend(unread(&folder, &[suspect])?.iter().map(|(key, name)| format!("{key} {name}")));
        }
    }
    std::fs::remove_dir_all(folder)?;
    list.require_none_missing(&missing)
}

/// Sets each setting by the given name, and returns those for which `config show` reports another source.
fn unread<'a>(folder: &Path, settings: &[(&'a str, &'a str)]) -> Result<Vec<(&'a str, &'a str)>> {
    // The value is also the name of a file, for the names that read a secret from one.
    std::fs::write(folder.join("1"), "1")?;
    let mut command = keyraft();
    command.args(["config", "show"]).env("KEYRAFT_CONFIG_FILE", "settings.toml").current_dir(folder);
    let mut tables: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (_, name) in settings {
        if let Some(key) = name.strip_prefix(TOML) {
            let (table, key) = key.split_once('.').unwrap_or(("", key));
            let header = || if table.is_empty() { vec![] } else { vec![format!("[{table}]")] };
            tables.entry(table).or_insert_with(header).push(format!("{key} = \"1\""));
        } else if name.starts_with("--") {
            command.args([name, "1"]);
        } else {
            command.env(name, "1");
        }
    }
    std::fs::write(
        folder.join("settings.toml"),
        tables.into_values().flatten().collect::<Vec<_>>().join("\n"),
    )?;

    let shown = stdout(&mut command)?;
    let is_read = |(key, name): &(&str, &str)| {
        let source = if name.starts_with(TOML) { "(settings.toml:".to_owned() } else { format!("({name})") };
        shown.lines().any(|line| line.split(' ').next() == Some(key) && line.contains(&source))
    };
    Ok(settings.iter().filter(|setting| !is_read(setting)).copied().collect())
}

/// The lines of `settings.txt`, from the first two columns of `config reference --markdown`.
fn settings_in_reference() -> Result<BTreeSet<String>> {
    let reference = stdout(keyraft().args(["config", "reference", "--markdown"]))?;
    let mut found = BTreeSet::new();
    for row in reference.lines().filter(|line| line.starts_with("| `")) {
        let mut words = row.split('|').take(3).flat_map(|cell| cell.split('`').skip(1).step_by(2));
        let key = words.next().context("a row without a setting")?;
        let names: Vec<_> = words.collect();
        found.insert(format!("{key} {TOML}{key}"));
        if names.iter().any(|name| names.contains(&format!("{name}_FILE").as_str())) {
            found.insert(format!("{key} {TOML}{key}_file"));
        }
        found.extend(names.iter().map(|name| format!("{key} {name}")));
    }
    Ok(found)
}
