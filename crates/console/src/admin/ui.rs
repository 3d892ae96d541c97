//! The components that console pages are made of.
//!
//! Every component is an askama template, and a page accepts nothing else, so a string can only reach a page escaped.

mod blocks;
pub(super) mod chart;
mod link;
mod lists;
mod page;
mod table;
mod text;

use std::fmt::Display;

pub(super) use blocks::{Code, Columns, Empty, Facts, Folded, Notice, Paragraph, Rows, Section};
pub(super) use link::Link;
pub(super) use lists::{Filters, Pager, Paging};
pub(super) use page::Page;
pub(super) use table::{Column, Row, Table};
pub(super) use text::number;
pub(super) use text::{State, Text, count};

/// A part of a page: any askama template.
pub(super) trait Component: Display + Send + Sync + 'static {}

impl<T: askama::Template + Send + Sync + 'static> Component for T {}

/// Components that follow each other.
#[derive(Default)]
pub(super) struct Blocks(Vec<Box<dyn Component>>);

impl Blocks {
    fn push(&mut self, component: impl Component) {
        self.0.push(Box::new(component));
    }
}

impl Display for Blocks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|component| writeln!(f, "{component}"))
    }
}

impl askama::filters::HtmlSafe for Blocks {}
