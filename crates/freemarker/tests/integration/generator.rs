//! Generates templates from a grammar, the same ones for the same seed.
//!
//! A rule is a list of alternatives, in which `«X»` stands for the rule `X`. The first alternatives end the recursion.

#[rustfmt::skip]
const STRING: &[&str] = &[
    "name", "word", "blank", "csv", "user.name", "bean.title", "s", r#""a""#, r#""l""#, "','", r#""""#,
    r#"" A b. ""#, r#""</b>\n-->""#, "(«S» + «S»)", "(«S» + «N»)", r#""x${one}${s}y""#, "(missing!«S»)",
    "((«X».a)!«S»)", "«B»?then(«S», «S»)", "«B»?c", "«B»?string(«S», «S»)", "«N»?c", "«N»?string",
    "«N»?string(«P»)", "«S»?upper_case", "«S»?lower_case", "«S»?cap_first", "«S»?uncap_first", "«S»?capitalize",
    "«S»?trim", "«S»?chop_linebreak", "«S»?c", "«S»?js_string", "«S»?json_string", "«S»?j_string",
    "«S»?url('UTF-8')", "«S»?url_path('UTF-8')", "«S»?keep_after(«S»)", "«S»?keep_before(«S», 'i')",
    "«S»?keep_after_last(«S»)", "«S»?keep_before_last(«S»)", "«S»?keep_after(«R», 'r')", "«S»?replace(«S», «S»)",
    "«S»?replace(«S», «S», 'if')", "«S»?replace(«R», '[$0]', 'r')", "«S»?remove_beginning(«S»)",
    "«S»?remove_ending(«S»)", "«S»?ensure_starts_with(«S»)", "«S»?ensure_ends_with(«S»)", "«S»?left_pad(«I»)",
    "«S»?right_pad(«I», «S»)", "«S»?substring(«I»)", "«S»?truncate(«I»)", "«S»?truncate_c(«I», '..')",
    "«S»?truncate_w(«I», «S»)", "«S»?truncate(«I» + 4, '.', 0)", "«S»[«G»]", "«S»[«I»]", "«Q»?join(«S»)",
    "«Q»?join('|', «S», «S»)", "(«Q»?first!'-')", "(«Q»[(«I»)?abs]!'-')", "echo(«S»)", "twice(«S»)",
    "«S»?switch(«S», 'p', 'q')", "«H»?keys?join('')",
    // Java writes a narrow no-break space before AM and PM. It must be a plain one before a further built-in changes the text.
    r"(«N» % 1000000 * 1000000)?number_to_datetime?string(«D»)?replace('\x202F', ' ')",
];

#[rustfmt::skip]
const NUMBER: &[&str] = &[
    "zero", "one", "big", "half", "n", "2", "7", "0.125", "1000.0005", "(-3.5)", "(«N» + «N»)", "(«N» - «N» * «N»)",
    "(«N» / «N»)", "(«N» % «N»)", "(-«N»)", "«N»?abs", "«N»?round", "«N»?floor", "«N»?ceiling", "«N»?int",
    "«N»?c?number", "«S»?length", "«S»?index_of(«S»)", "«S»?index_of(«S», «I»)", "«S»?last_index_of(«S», «I»)",
    "«Q»?size", "«H»?size", "«Q»?seq_index_of(«S», «I»)", "«Q»?seq_last_index_of(«S», «I»)", "[«N», «N»]?max",
    "[«N», «N», «N»]?sort[1]", "(«G»)?size", "«Q»?chunk(«I»)?size",
];

#[rustfmt::skip]
const BOOLEAN: &[&str] = &[
    "yes", "no", "true", "bean.shown", "missing??", "(!«B»)", "(«B» && «B» || «B»)", "(«B» == «B»)", "(«N» < «N»)",
    "(«N» gte «N»)", "(«N» = «N»)", "(«S» != «S»)", "«S»?contains(«S»)", "«S»?starts_with(«S»)",
    "«S»?ends_with(«S»)", "«S»?matches(«R»)", "«Q»?seq_contains(«X»)", "«X»?has_content", "«X»??", "(«X» == «X»)",
    "«X»?is_number", "«X»?is_sequence",
];

#[rustfmt::skip]
const SEQUENCE: &[&str] = &[
    "names", "none", "user.tags", "['b', 'a']", "[«S», «S»]", "(«Q» + «Q»)", "«Q»?reverse", "names?sort",
    "«Q»[«G»]", "«S»?split(«S»)", "«S»?split(«R», 'r')", "«S»?word_list", "(«Q»?filter(s -> «B») + [])",
    "(«Q»?map(s -> «S») + [])", "(«Q»?take_while(s -> «B») + [])", "(«Q»?drop_while(s -> «B») + [])", "«H»?values",
];

const HASH: &[&str] = &["user.address", "empty", "{'a': 'x'}", "{«S»: «S», «S»: «S»}", "(«H» + «H»)"];
const ANY: &[&str] = &["missing", "nothing", "(missing!)", "(«S»)", "(«N»)", "(«B»)", "(«Q»)", "(«H»)"];
const INDEX: &[&str] = &["0", "0", "1", "1", "2", "3", "5", "9", "12", "-1"];
const RANGE: &[&str] = &["«I»..«I»", "«I»..<«I»", "«I»..*«I»", "«I».."];
const REGEX: &[&str] = &["'l+'", "'[a-e]'", r"r'\s*'", "'.*'", "'^.'", "'(a)|,'", r"r'\W+?'", "'[^l]{2}'"];
const NUMBER_FORMAT: &[&str] = &["'0.00'", "'#.#'", "',##0'", "'000.0#'", "'0%'", "'currency'", "'#;[#]'"];
const DATE_FORMAT: &[&str] = &["'iso'", "'short'", "'EEE d MMMM yy, hh:mm a'", "'YYYY D k'", "'medium_long'"];

/// Mostly whitespace, to exercise its stripping.
const TEXT: &[&str] =
    &["", "", "\n", "\n", "\n  ", "  ", " \n", "\n\n", "\r\n", "a", " b ", "c\n", "\n d", "\t\n e \n "];

#[rustfmt::skip]
const NODE: &[&str] = &[
    "${s}", "${one}", "<#-- c -->", "<#-- c\n -->", "<#t>", "<#lt>", "<#rt>", "<#nt>", "<#assign n++>", "<@wrap/>",
    "<#assign n = 1\n s = 'z'\n>", "<#include 'plain.ftl'>", "<#import 'lib/layout.ftl' as l>",
    "<#noparse>«T»</#noparse>", "${«S»}", "${«N»}", "<#assign s = «S»>", "<#global n = «N»>", "<#if «B»>«C»</#if>",
    "<#if «B»\n>«C»<#else>«C»</#if>", "<#if «B»>«C»<#elseif «B»>«C»</#if>", "<#list «Q» as s>«C»</#list>",
    "<#list «Q» as s>«C»<#sep>«C»<#else>«C»</#list>",
    "<#list 1..3 as n>«C»<#if n == 2>«J»</#if>${n?counter}«C»</#list>", "<#list «H» as k, s>«C»${k}</#list>",
    "<#list «Q»>«T»<#items as s>«C»<#sep>«T»</#sep>«T»</#items>«T»</#list>", "<@wrap>«C»</@wrap>",
    "<@wrap s=«S»; s>«C»</@>", "<#switch «N»>\n<#case 1>«C»<#case 2>«C»<#break>«T»<#default>«C»</#switch>",
    "<#assign c>«C»</#assign>«T»${c}", "<#compress>«C»</#compress>", "<#attempt>«C»${«X»}<#recover>«C»</#attempt>",
    "<#noautoesc>«C»</#noautoesc>", "<#outputformat 'XML'>«C»</#outputformat>",
    "<#outputformat 'plainText'>«C»</#outputformat>", "<#setting number_format=«P»>",
];

const JUMP: &[&str] = &["<#break>", "<#continue>"];
const CONTENT: &[&str] = &["«T»", "«T»«E»«T»", "«T»«E»«T»«E»«T»", "«T»«E»«T»«E»«T»«E»«T»"];
const BODY: &[&str] = &["${«S»}", "${«N»?c} ${«B»?c}", "${«S»?no_esc + «S»}", "«C»", "«C»«C»", "«C»«C»"];
const TEMPLATE: &[&str] = &["«T»<#global s = 'S'><#assign n = 2>«T»«O»\
    <#macro wrap s='d'>«T»${s}«T»<#nested s + '!'>«T»</#macro>«T»<#function twice x><#return x + x></#function>«T»"];

pub(crate) struct Generator {
    state: u64,
}

impl Generator {
    pub(crate) fn new(seed: u64) -> Self {
        Self { state: seed }
    }

    pub(crate) fn template(&mut self) -> String {
        let depth = 4 + self.below(4);
        self.expand('M', depth)
    }

    /// The next number of `SplitMix64`, which does not change with a dependency's version.
    fn below(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        usize::try_from((mixed ^ (mixed >> 31)) >> 33).expect("31 bits fit") % bound
    }

    fn expand(&mut self, rule: char, depth: usize) -> String {
        let alternatives = match rule {
            'S' => STRING,
            'N' => NUMBER,
            'B' => BOOLEAN,
            'Q' => SEQUENCE,
            'H' => HASH,
            'X' => ANY,
            'I' => INDEX,
            'G' => RANGE,
            'R' => REGEX,
            'P' => NUMBER_FORMAT,
            'D' => DATE_FORMAT,
            'T' => TEXT,
            'E' => NODE,
            'J' => JUMP,
            'C' => CONTENT,
            'O' => BODY,
            _ => TEMPLATE,
        };
        let simple = alternatives.iter().take_while(|alternative| !alternative.contains('«')).count();
        let is_simple = simple > 0 && (depth == 0 || self.below(3) == 0);
        let mut parts =
            alternatives[self.below(if is_simple { simple } else { alternatives.len() })].split(['«', '»']);
        let mut text = String::new();
        while let Some(literal) = parts.next() {
            text.push_str(literal);
            if let Some(rule) = parts.next().and_then(|name| name.chars().next()) {
                text.push_str(&self.expand(rule, depth.saturating_sub(1)));
            }
        }
        text
    }
}
