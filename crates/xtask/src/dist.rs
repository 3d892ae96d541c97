//! `cargo xtask dist`: builds the server for distribution and packs it into an archive.
//!
//! By default it compiles once. With `--pgo` it compiles twice: the first build records a profile while the benchmark
//! exercises one server, three servers and an import, and the second is optimized with that profile
//! (<https://doc.rust-lang.org/rustc/profile-guided-optimization.html>).

mod archive;
mod glibc;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, anyhow, ensure};

use crate::{
    command::{self, cargo, host, output, print_line, target},
    needs,
    postgres::Postgres,
};

/// The benchmark's arguments for each training run. All runs but the first also get a database.
const TRAINING: [&str; 3] = [
    "--seconds 3 --rounds 1 --warm-up 0 --warm-up-cap 0 --idle 0 --users 200 --active-users 16",
    "cluster --seconds 2 --rounds 1 --kills 0 --sessions 0",
    "import --users 5000",
];

/// Builds `target/dist/keyraft` and the archive beside it, and prints both paths.
pub(crate) fn run(pgo: bool) -> Result<()> {
    let server = if pgo { profile_guided()? } else { plain("keyraft")? };
    reject_test_switches(&fs::read(&server)?)?;
    let host = host()?;
    if host.contains("-linux-gnu") {
        glibc::check(&server)?;
    }
    print_line(&archive::pack(&server, &host)?.display().to_string());
    print_line(&server.display().to_string());
    Ok(())
}

/// Builds a program as it is distributed and returns its path.
pub(crate) fn plain(package: &str) -> Result<PathBuf> {
    let arguments = ["build", "--locked", "--profile", "dist", "--package", package];
    command::run(cargo(arguments).envs(page_size(&host()?)))?;
    Ok(target().join("dist").join(package))
}

/// Builds the server with profile-guided optimization and returns its path.
pub(crate) fn profile_guided() -> Result<PathBuf> {
    let instrumented = build("keyraft", "counted", &format!("-Cprofile-generate={}", counts().display()))?;
    command::run(&mut cargo(["build", "--locked", "--release", "--package", "bench"]))?;
    // The counts of an older build do not apply to this one.
    let _ = fs::remove_dir_all(counts());
    for (at, arguments) in TRAINING.into_iter().enumerate() {
        let mut bench = bench_command(&target().join("release/bench"));
        bench.args(arguments.split(' ')).arg("--server").arg(&instrumented);
        let database = if at == 0 { None } else { Some(database()?) };
        command::run(bench.args(database.iter().flat_map(|it| ["--database".to_owned(), it.url()])))?;
    }
    command::run(Command::new(profdata()?).args(["merge", "-o"]).arg(profile()).arg(counts()))?;

    let optimized = guided("keyraft")?;
    let server = server_path();
    fs::create_dir_all(target().join("dist"))?;
    // After a plain build the file is a hard link into Cargo's cache, which a copy would overwrite.
    let _ = fs::remove_file(&server);
    fs::copy(optimized, &server).context("cannot copy the server")?;
    Ok(server)
}

/// Fails if the binary reads a variable that injects a fault: see `crates/cluster/src/test_hooks.rs`.
pub(crate) fn reject_test_switches(binary: &[u8]) -> Result<()> {
    for switch in ["KEYRAFT_TEST_PLANT", "KEYRAFT_TEST_CLOCK", "KEYRAFT_TEST_AHEAD"] {
        let is_there = binary.windows(switch.len()).any(|window| window == switch.as_bytes());
        ensure!(!is_there, "the binary reads {switch}, which only test builds may do");
    }
    Ok(())
}

/// Returns the benchmark's command, without the test variable that a server would reject as an unknown setting.
pub(crate) fn bench_command(bench: &Path) -> Command {
    let mut bench = Command::new(bench);
    bench.env_remove("KEYRAFT_REALMS");
    bench
}

/// Builds a program with the recorded profile. Cargo does not notice a new profile: unchanged packages keep their
/// layout until the folder `guided` is removed.
pub(crate) fn guided(package: &str) -> Result<PathBuf> {
    build(package, "guided", &format!("-Cprofile-use={}", profile().display()))
}

/// Builds a program in a target folder of its own and returns its path. `--target` keeps the flags away from build
/// scripts.
fn build(package: &str, folder: &str, flags: &str) -> Result<PathBuf> {
    let host = host()?;
    let folder = target().join(folder);
    let arguments = ["build", "--locked", "--profile", "dist", "--package", package, "--target", &host];
    command::run(
        cargo(arguments).arg("--target-dir").arg(&folder).env("RUSTFLAGS", flags).envs(page_size(&host)),
    )?;
    Ok(folder.join(host).join("dist").join(package))
}

/// Returns the variable that sets jemalloc's page size. It defaults to the build machine's, and the server then aborts
/// on a kernel with larger pages. Those of arm64 have up to 64 KiB.
fn page_size(host: &str) -> Option<(&'static str, &'static str)> {
    host.starts_with("aarch64-").then_some(("JEMALLOC_SYS_WITH_LG_PAGE", "16"))
}

fn server_path() -> PathBuf {
    target().join("dist/keyraft")
}

fn counts() -> PathBuf {
    target().join("counted/counts")
}

fn profile() -> PathBuf {
    target().join("counted/keyraft.profdata")
}

fn database() -> Result<Postgres> {
    Postgres::start(&needs::postgres().map_err(|why| anyhow!("three servers share a database: {why}"))?)
}

/// Returns the compiler's own `llvm-profdata`; that of another LLVM version cannot read the counts.
fn profdata() -> Result<PathBuf> {
    let root = output(Command::new("rustc").args(["--print", "sysroot"]))?;
    let program = Path::new(root.trim()).join("lib/rustlib").join(host()?).join("bin/llvm-profdata");
    if !program.exists() {
        command::run(Command::new("rustup").args(["component", "add", "llvm-tools"]))?;
    }
    Ok(program)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arm64_is_built_for_64_kib_pages() {
        assert_eq!(page_size("aarch64-unknown-linux-gnu"), Some(("JEMALLOC_SYS_WITH_LG_PAGE", "16")));
        assert_eq!(page_size("x86_64-unknown-linux-gnu"), None);
    }

    #[test]
    fn binary_with_a_test_switch_is_rejected() {
        assert!(reject_test_switches(b"...KEYRAFT_TEST_...").is_ok());
        assert!(reject_test_switches(b"...KEYRAFT_TEST_PLANT...").is_err());
    }
}
