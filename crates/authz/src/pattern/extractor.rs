//! Finds the first match of a regular expression and returns its one group, like Java's `find()` and `group(1)`.

use regex_lite::Regex;

use super::{
    compile,
    dialect::{self, Anchors, Groups},
    group_end,
};

/// A compiled expression with exactly one capturing group. It ignores the case of ASCII letters.
#[derive(Clone, Debug)]
pub struct Extractor {
    regex: Regex,
    anchors: Anchors,
}

impl Extractor {
    /// Compiles an expression; `None` if it is invalid, has another meaning in Java, or has not exactly one group.
    pub fn new(text: &str) -> Option<Self> {
        // At either end of the expression, consuming the text of a look-around leaves the group as it is.
        let mut text = text.strip_prefix("(?<=").map_or_else(|| text.to_owned(), |rest| format!("(?:{rest}"));
        if let Some((before, inner)) = text.rsplit_once("(?=")
            && group_end(inner).is_some_and(|end| end + 1 == inner.len())
        {
            text = format!("{before}(?:{inner}");
        }
        let translation = dialect::translate(&format!("(?i){text}"), Groups::Capturing)?;
        let [branch] = translation.branches.as_slice() else { return None };
        let regex = compile(&branch.body, translation.size_limit())?;
        (branch.ahead.is_empty() && regex.captures_len() == 2)
            .then_some(Self { regex, anchors: translation.anchors })
    }

    /// Returns the group of the first match.
    pub fn find<'a>(&self, text: &'a str) -> Option<&'a str> {
        let captures = self.regex.captures(text).filter(|_| self.anchors.agree_on(text))?;
        Some(captures.get(1)?.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extractor_returns_the_group_of_the_first_match() {
        let name = "CN=Ada, OU=Staff, C=GB";

        for (text, found) in [
            ("(.*?)(?:$)", Some(name)),
            ("cn=(.*?)(?:,|$)", Some("Ada")),
            ("(?<=OU=)(.*?)(?=,|$)", Some("Staff")),
            ("UID=(.*)", None),
        ] {
            assert_eq!(Extractor::new(text).expect(text).find(name), found, "{text}");
        }
        for text in ["CN=.*", "(CN)=(.*)", "(", "(?!x)(.*)"] {
            assert!(Extractor::new(text).is_none(), "{text}");
        }
    }
}
