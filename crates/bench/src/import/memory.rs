//! Measures the peak resident memory of `keyraft import` and `keyraft export`.

use std::{fs::File, path::Path, process::Command, time::Instant};

use anyhow::{Context as _, Result, ensure};

use crate::{print_line, process};

/// Imports `file`, exports the realm to a folder, replaces it from there, and exports it to one file.
pub(super) fn measure(
    keyraft: &dyn Fn(&[&str]) -> Command,
    folder: &Path,
    file: &Path,
    users: usize,
) -> Result<()> {
    let files = folder.join("files");
    let backup = folder.join("backup.json");
    let log = folder.join("output.txt");
    for (words, path) in [
        ("import --file", file),
        ("export --realm crowd --dir", &files),
        ("import --dir", &files),
        ("export --realm crowd --file", &backup),
    ] {
        let mut arguments: Vec<_> = words.split(' ').collect();
        arguments.push(path.to_str().context("the folder's path is not UTF-8")?);
        let began = Instant::now();
        let (status, mib) =
            process::wait_with_peak(keyraft(&arguments).stdout(File::create(&log)?).spawn()?)?;
        let output = std::fs::read_to_string(&log)?;
        let is_whole = words.starts_with("export") || output.contains(&format!(" {users} users"));
        ensure!(status.success() && is_whole, "{words} failed: {output}");
        let seconds = began.elapsed().as_secs_f64();
        print_line(&format!("  {words}: {users} users, peak {mib:.1} MiB, {seconds:.0} s"));
    }
    Ok(())
}
