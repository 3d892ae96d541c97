//! Builds `themeResources`: the stylesheets, scripts and favicons that a theme's properties list.
//!
//! A list is `styles=a.css b.css`, followed by entries such as `styles.print=c.css` with `styles.print.media=print`,
//! in the order of `styles.order` or else of their ids.

use std::collections::HashMap;

use keyraft_freemarker::{Text, Value};

use super::bean::Bean;
use crate::theme::folder;

type Properties = HashMap<String, String>;

const FAVICONS: &str = "favicons";

pub(super) fn of(properties: &Properties) -> Value {
    let lists = ["styles", "stylesCommon", "scripts", FAVICONS].into_iter();
    lists.map(|list| (list, entries(properties, list).into())).collect::<Bean>().at("themeResources").into()
}

fn entries(properties: &Properties, list: &str) -> Vec<Value> {
    let value = |key: &str| properties.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
    let order: Vec<_> =
        value(&format!("{list}.order")).unwrap_or_default().split(',').map(str::trim).collect();
    let ids = properties.keys().filter_map(|key| key.strip_prefix(list)?.strip_prefix('.'));
    let mut ids: Vec<_> = ids.filter(|id| *id != "order" && !id.contains('.')).collect();
    ids.sort_by_key(|id| {
        (order.iter().position(|listed| listed == id).unwrap_or(usize::MAX), id.parse::<i64>().ok(), *id)
    });
    let flat = value(list).unwrap_or_default().split_whitespace().map(|path| entry(list, path, &|_| None));
    let described = ids.into_iter().filter_map(|id| {
        Some(entry(list, value(&format!("{list}.{id}"))?, &|name| value(&format!("{list}.{id}.{name}"))))
    });
    let mut entries: Vec<_> = flat.chain(described).collect();
    if let Some(path) = value("favIcon").filter(|_| list == FAVICONS && entries.is_empty()) {
        entries.push(entry(list, path, &|name| value("favIconType").filter(|_| name == "type")));
    }
    entries
}

fn entry<'a>(list: &str, path: &'a str, attribute: &dyn Fn(&str) -> Option<&'a str>) -> Value {
    let text = |text: Option<&str>| Value::from(text.map(Text::trusted));
    let mut bean = Bean::from_iter([("path", text(Some(path)))]);
    if list == FAVICONS {
        let media_type =
            Some(folder::any_media_type(path)).filter(|media_type| media_type.starts_with("image/"));
        let path = path.trim_start_matches('/');
        bean.extend([("path", text(Some(path))), ("rel", text(Some("icon"))), ("type", text(media_type))]);
    }
    bean.extend(
        ["blocking", "crossorigin", "integrity", "media", "rel", "type"]
            .map(|name| (name, text(attribute(name)))),
    );
    let is_on =
        |name: &str, value: &&str| value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case(name);
    bean.extend(
        ["async", "defer"].map(|name| (name, text(attribute(name).filter(|value| is_on(name, value))))),
    );
    bean.at(&format!("{list}/{path}")).into()
}
