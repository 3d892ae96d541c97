//! Minifies the files that this crate embeds.

fn main() -> std::io::Result<()> {
    keyraft_minify::templates(&["console", "layout", "login"])
}
