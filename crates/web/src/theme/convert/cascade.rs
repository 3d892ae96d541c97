//! Finds the value that a property has on an element: by importance, specificity and order, with `var()` filled in.

use std::cell::{Cell, OnceCell};

use super::{
    page::{Element, Page},
    selector::Selector,
    sheet::{self, Declaration, Sheets},
    value::{self, Value},
};

/// The number of component values that one property may expand to. It ends circular and exponential references.
const MAX_EXPANSION: usize = 500;

pub(super) struct Cascade<'a> {
    pub(super) page: &'a Page,
    pub(super) sheets: &'a Sheets,
    /// The declarations of the rules that match each element, the weakest first.
    matched: Vec<OnceCell<Vec<&'a Declaration>>>,
    /// The `style` attribute of each element.
    inline: Vec<Vec<Declaration>>,
}

impl<'a> Cascade<'a> {
    pub(super) fn new(page: &'a Page, sheets: &'a Sheets) -> Self {
        let inline = page
            .elements
            .iter()
            .map(|element| sheet::declarations(&value::parse(element.attribute("style"), "")));
        Self { page, sheets, matched: vec![OnceCell::new(); page.elements.len()], inline: inline.collect() }
    }

    /// Returns the strongest declaration of a property or of its shorthand.
    fn declared(&self, element: &Element, name: &str) -> Option<&Declaration> {
        let matched = self.matched[element.index].get_or_init(|| {
            let rules = self.sheets.rules.iter().filter_map(|rule| {
                let matching = rule.selectors.iter().filter(|selector| selector.matches(self.page, element));
                Some((matching.map(Selector::specificity).max()?, rule))
            });
            let mut rules: Vec<_> = rules.collect();
            rules.sort_by_key(|(specificity, _)| *specificity);
            rules.into_iter().flat_map(|(_, rule)| &rule.declarations).collect()
        });
        let shorthand = ["background", "font"].into_iter().find(|shorthand| name.starts_with(shorthand));
        let all = matched.iter().copied().chain(&self.inline[element.index]);
        // Of equal ones, `max_by_key` returns the last.
        all.filter(|found| found.name == name || Some(found.name.as_str()) == shorthand)
            .max_by_key(|found| found.is_important)
    }

    /// Returns the value that is set on the element itself, or nothing.
    pub(super) fn get(&self, element: &Element, name: &str) -> Vec<Value> {
        let declared = self.declared(element, name);
        let value = declared.and_then(|found| self.expand(element, &found.value, &Cell::new(MAX_EXPANSION)));
        sheet::longhand(name, value.unwrap_or_default())
    }

    /// Whether the value that is set on the element has a keyword.
    pub(super) fn has(&self, element: &Element, name: &str, keyword: &str) -> bool {
        self.get(element, name).iter().any(|value| value.is(keyword))
    }

    /// Returns the value of an inherited property.
    pub(super) fn inherited(&self, element: &Element, name: &str) -> Option<Vec<Value>> {
        let mut values = self.page.lineage(element).map(|element| self.get(element, name));
        values.find(|value| value.first().is_some_and(|first| !first.is("inherit") && !first.is("unset")))
    }

    /// Returns `None` if a custom property has neither a value nor a fallback.
    fn expand(&self, element: &Element, values: &[Value], budget: &Cell<usize>) -> Option<Vec<Value>> {
        let mut expanded = Vec::new();
        for value in value::trim(values) {
            budget.set(budget.get().checked_sub(1)?);
            match value {
                Value::Function(function, arguments) if function == "var" => {
                    let [Value::Word(name), rest @ ..] = value::trim(arguments) else { return None };
                    let owner = self
                        .page
                        .lineage(element)
                        .find_map(|owner| Some((owner, self.declared(owner, name)?)));
                    let set = owner.and_then(|(owner, found)| self.expand(owner, &found.value, budget));
                    expanded
                        .extend(set.or_else(|| self.expand(element, value::trim(rest).get(1..)?, budget))?);
                }
                Value::Function(function, arguments) => {
                    expanded
                        .push(Value::Function(function.clone(), self.expand(element, arguments, budget)?));
                }
                _ => expanded.push(value.clone()),
            }
        }
        Some(expanded)
    }
}
