//! Minifies the files that this crate embeds.

fn main() -> std::io::Result<()> {
    keyraft_minify::styles()?;
    keyraft_minify::templates(&["layout", "mail", "shared"])
}
