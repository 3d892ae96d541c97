//! Checks that a binary starts on the oldest supported glibc.

use std::{path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};

use crate::command::{output, print_line};

/// A major and a minor version.
type Version = (u32, u32);

/// That of RHEL 9 and Amazon Linux 2023. `docs/start/install.md` states it.
const OLDEST: Version = (2, 34);
/// That of Debian 12, on which releases are built. The headers of later ones select newer symbols throughout.
const OF_RELEASES: Version = (2, 36);

/// Fails if a binary needs a newer glibc. On a machine that cannot build any other, it only warns.
pub(super) fn check(binary: &Path) -> Result<()> {
    let symbols = output(Command::new("objdump").arg("--dynamic-syms").arg(binary))?;
    let newer = newer_symbols(&symbols).join(", ");
    if newer.is_empty() {
        return Ok(());
    }
    let own = output(Command::new("getconf").arg("GNU_LIBC_VERSION"))?;
    let own = own.split_whitespace().last().and_then(parse).context("getconf names no glibc version")?;
    let fault =
        format!("the binary does not start on glibc {}.{}, because it needs {newer}", OLDEST.0, OLDEST.1);
    ensure!(own > OF_RELEASES, "{fault}");
    print_line(&format!("warning: {fault}. Build it on Debian 12 for other machines."));
    Ok(())
}

fn parse(text: &str) -> Option<Version> {
    let mut numbers = text.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

/// Returns the symbols in the output of `objdump` whose version is newer than [`OLDEST`], as `name@version`.
fn newer_symbols(table: &str) -> Vec<String> {
    let newer = |line: &str| {
        let mut columns = line.split_whitespace().rev();
        let name = columns.next()?;
        let version = columns.next()?.trim_matches(['(', ')']);
        (parse(version.strip_prefix("GLIBC_")?)? > OLDEST).then(|| format!("{name}@{version}"))
    };
    table.lines().filter_map(newer).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_symbols_newer_than_the_oldest_glibc_are_named() {
        let table = "DYNAMIC SYMBOL TABLE:
0000000000000000      DF *UND*\t0000000000000000 (GLIBC_2.2.5) pow
0000000000000000      DF *UND*\t0000000000000000 (GLIBC_2.4)  __stack_chk_fail
0000000000000000      DF *UND*\t0000000000000000 (GLIBC_2.34) dlsym
0000000000000000      DF *UND*\t0000000000000000 (GCC_4.2.0)  _Unwind_GetIPInfo
0000000000000000      DF *UND*\t0000000000000000 (GLIBC_2.35) hypot
0000000000000000  w   DF *UND*\t0000000000000000  GLIBC_2.39  pidfd_getpid";

        assert_eq!(newer_symbols(table), ["hypot@GLIBC_2.35", "pidfd_getpid@GLIBC_2.39"]);
    }
}
