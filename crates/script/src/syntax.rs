//! Rewrites Nashorn's extensions into standard JavaScript. Every line keeps its number.
//!
//! | Nashorn | Standard |
//! |---|---|
//! | `for each (x in all)` | `for (x of __each(all))` |
//! | `function (x) x.name` | `function (x) {return (x.name)}` |
//! | `text.length()` | `text.__length()` |
//! | `catch (e) {` | `catch (e) {__caught(e);`, which rethrows at the memory limit |
//! | `throw text` | `throw __thrown = text`, which records the line |
//!
//! Anything else stays as it is, for the engine to accept or to report.

/// The keywords after which a slash starts a regular expression.
const BEFORE_OPERAND: [&str; 8] = ["return", "typeof", "case", "in", "of", "else", "do", "throw"];

/// A word, a literal or a single sign.
struct Token<'a> {
    /// The white space and comments before it.
    gap: &'a str,
    text: &'a str,
}

pub(crate) fn to_standard(source: &str) -> String {
    let tokens = tokenize(source);
    let texts: Vec<&str> = tokens.iter().map(|token| token.text).collect();
    let mut output: Vec<String> = texts.iter().map(|text| (*text).to_owned()).collect();
    // Backwards, so that an inner construct is closed before the outer one that ends at the same token.
    for at in (0..texts.len()).rev() {
        let is_member = at > 0 && texts[at - 1] == ".";
        let texts = &texts[at..];
        let output = &mut output[at..];
        match texts {
            ["length", "(", ")", ..] if is_member => output[0].insert_str(0, "__"),
            _ if is_member => {}
            ["throw", next, ..] if next.starts_with(['"', '\'']) || next.starts_with(is_word) => {
                output[0].push_str(" __thrown =");
            }
            ["catch", "(", name, ")", "{", ..] => output[4] = format!("{{__caught({name});"),
            ["catch", "{", ..] => "(__error) {__caught(__error);".clone_into(&mut output[1]),
            ["for", "each", "(", ..] => rewrite_for_each(texts, output),
            ["function", "(", ..] => rewrite_closure(texts, output, 2),
            ["function", name, "(", ..] if name.starts_with(is_word) => rewrite_closure(texts, output, 3),
            _ => {}
        }
    }
    tokens.iter().zip(&output).flat_map(|(token, text)| [token.gap, text]).collect()
}

fn rewrite_for_each(texts: &[&str], output: &mut [String]) {
    let keyword = end_of(texts, 3, &["in"]);
    let close = end_of(texts, 3, &[]);
    if keyword < close {
        output[1].clear();
        "of __each(".clone_into(&mut output[keyword]);
        output[close - 1].push(')');
    }
}

fn rewrite_closure(texts: &[&str], output: &mut [String], parameters: usize) {
    let body = end_of(texts, parameters, &[]) + 1;
    if texts.get(body).is_some_and(|first| *first != "{") {
        output[body].insert_str(0, "{return (");
        output[end_of(texts, body, &[",", ";"]) - 1].push_str(")}");
    }
}

/// The position of the first of `stops` outside brackets, or else of the bracket that closes the enclosing one.
fn end_of(texts: &[&str], from: usize, stops: &[&str]) -> usize {
    let mut depth = 0_usize;
    for (at, text) in texts.iter().enumerate().skip(from) {
        match *text {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" | "}" if depth == 0 => return at,
            ")" | "]" | "}" => depth -= 1,
            _ if depth == 0 && stops.contains(text) => return at,
            _ => {}
        }
    }
    texts.len()
}

fn tokenize(mut rest: &str) -> Vec<Token<'_>> {
    let mut tokens: Vec<Token<'_>> = Vec::new();
    loop {
        let (gap, code) = rest.split_at(rest.len() - skip_gap(rest).len());
        let Some(first) = code.chars().next() else { return tokens };
        let length = match first {
            '"' | '\'' | '`' => literal_length(code, first),
            '/' if tokens.last().is_none_or(|last| expects_operand(last.text)) => literal_length(code, first),
            _ if is_word(first) => code.find(|c| !is_word(c)).unwrap_or(code.len()),
            _ => first.len_utf8(),
        };
        tokens.push(Token { gap, text: &code[..length] });
        rest = &code[length..];
    }
}

fn skip_gap(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        if text.starts_with("//") {
            text = text.trim_start_matches(|c| !matches!(c, '\n' | '\r'));
        } else if let Some((_, after)) = text.strip_prefix("/*").and_then(|comment| comment.split_once("*/"))
        {
            text = after;
        } else {
            return text;
        }
    }
}

/// The length of a string or regular expression, or 1 if it is not closed.
fn literal_length(code: &str, delimiter: char) -> usize {
    let mut is_escaped = false;
    let mut is_in_class = false;
    for (at, c) in code.char_indices().skip(1) {
        match c {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '\n' if delimiter == '/' => break,
            '[' | ']' if delimiter == '/' => is_in_class = c == '[',
            _ if c == delimiter && !is_in_class => return at + 1,
            _ => {}
        }
    }
    1
}

fn expects_operand(previous: &str) -> bool {
    BEFORE_OPERAND.contains(&previous) || (previous.len() == 1 && "([{};,=:?!&|+-*%<>~^".contains(previous))
}

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '$')
}

#[cfg(test)]
mod tests {
    use super::to_standard;

    #[test]
    fn nashorn_extensions_become_standard_on_the_same_lines() {
        for (source, expected) in [
            ("for each(var a in\nf(b, ')')) c", "for (var a of __each(\nf(b, ')'))) c"),
            ("f(function(a) g(a, 1), 2)", "f(function(a) {return (g(a, 1))}, 2)"),
            ("f(function(a) a.length())", "f(function(a) {return (a.__length())})"),
            ("a / 2; /'[/]/; b.length() / 2", "a / 2; /'[/]/; b.__length() / 2"),
        ] {
            assert_eq!(to_standard(source), expected);
        }
    }

    #[test]
    fn literals_comments_and_unfinished_code_are_unchanged() {
        for source in [
            r#"'for each (a in b)' + "\".length()" + `a.length()`"#,
            "/* for each (a in b) */ // it's a.length()\nx = /a.length()/",
            "a.function(b) + function f(c) { return {function: (1) + 2} }",
            "for each (",
            "function (",
            "'é /*",
        ] {
            assert_eq!(to_standard(source), source);
        }
    }
}
