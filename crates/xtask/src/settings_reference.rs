//! Regenerates the settings reference in `docs/reference/configuration.md` from `keyraft config reference`.

use anyhow::{Context as _, Result};

use crate::command::{cargo, output, root};

const PAGE: &str = "docs/reference/configuration.md";
const BEGIN: &str = "<!-- settings: cargo xtask fix -->";
const END: &str = "<!-- /settings -->";

/// Replaces everything between the marks with the reference that the current code prints.
pub(crate) fn refresh() -> Result<()> {
    let path = root().join(PAGE);
    let text = std::fs::read_to_string(&path).with_context(|| format!("cannot read {PAGE}"))?;
    let arguments = ["run", "--quiet", "--package", "keyraft", "--", "config", "reference", "--markdown"];
    let fresh = refreshed(&text, &output(&mut cargo(arguments))?)?;
    if fresh != text {
        std::fs::write(&path, fresh).with_context(|| format!("cannot write {PAGE}"))?;
    }
    Ok(())
}

fn refreshed(text: &str, reference: &str) -> Result<String> {
    let (before, rest) = text.split_once(BEGIN).with_context(|| format!("{PAGE} lacks the mark {BEGIN}"))?;
    let (_, after) = rest.split_once(END).with_context(|| format!("{PAGE} lacks the mark {END}"))?;
    Ok(format!("{before}{BEGIN}\n\n{}\n\n{END}{after}", reference.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refresh_replaces_everything_between_the_marks() {
        let text = format!("a\n{BEGIN}\n| `removed` | old |\n{END}\nb\n");
        let fresh = refreshed(&text, "| `added` | new |\n").expect("both marks");

        assert_eq!(fresh, format!("a\n{BEGIN}\n\n| `added` | new |\n\n{END}\nb\n"));
        assert_eq!(refreshed(&fresh, "| `added` | new |").expect("both marks"), fresh);
    }

    #[test]
    fn refresh_fails_when_a_mark_is_missing() {
        assert!(refreshed(BEGIN, "").is_err());
        assert!(refreshed(END, "").is_err());
    }
}
