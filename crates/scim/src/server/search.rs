//! Reads the parameters of a query or of `/.search`, and builds list responses (RFC 7644 sections 3.4.2 and 3.4.3).

use keyraft_model::{
    JsonObject,
    filter::{Filter, FilterPage},
};
use keyraft_web::Fields;
use serde_json::{Value, json};

use super::{Context, groups, users};
use crate::{
    error::Error,
    filter::{self, Term},
    json,
    mapping::render::Projection,
    urn,
};

/// The maximum and default size of a page, as in Keycloak.
pub(super) const MAX_RESULTS: usize = 100;
/// The maximum number of paths in `attributes` or `excludedAttributes`.
const MAX_PATHS: usize = 100;

/// The selection of resources and their attributes. Other parameters, such as `sortBy`, are ignored.
#[derive(Clone)]
pub(super) struct Search {
    filter: String,
    /// The number of resources to skip.
    pub(super) first: usize,
    pub(super) count: usize,
    pub(super) projection: Projection,
}

impl Search {
    pub(super) fn of_query(query: &str) -> Result<Self, Error> {
        let fields = Fields::read(query.as_bytes()).ok_or_else(|| Error::syntax("The query is malformed"))?;
        Self::of_body(&fields.into_pairs().into_iter().map(|(name, value)| (name, value.into())).collect())
    }

    pub(super) fn of_body(body: &JsonObject) -> Result<Self, Error> {
        let text = |name: &str| {
            let parts = json::field(body, name).map_or_default(json::elements);
            let parts: Option<Vec<_>> = parts.iter().map(json::text).collect();
            parts.map(|parts| parts.join(",")).ok_or_else(|| Error::value(name, "a string"))
        };
        // A negative number counts as zero (RFC 7644 section 3.4.2.4).
        let number = |name: &str, default: usize| match text(name)?.as_str() {
            "" => Ok(default),
            digits => match digits.parse::<i32>() {
                Ok(number) => Ok(usize::try_from(number).unwrap_or(0)),
                Err(_) => Err(Error::value(name, "a 32-bit integer")),
            },
        };
        let paths = |name: &str| {
            let all = text(name)?;
            let paths = all.split(',').map(str::trim).filter(|path| !path.is_empty());
            let paths: Vec<_> = paths.take(MAX_PATHS + 1).map(str::to_owned).collect();
            if paths.len() > MAX_PATHS { Err(Error::too_many(name, MAX_PATHS)) } else { Ok(paths) }
        };
        Ok(Self {
            filter: text("filter")?,
            first: number("startIndex", 1)?.saturating_sub(1),
            count: number("count", MAX_RESULTS)?.min(MAX_RESULTS),
            projection: Projection { included: paths("attributes")?, excluded: paths("excludedAttributes")? },
        })
    }

    pub(super) fn filter(&self) -> Result<Filter<Term>, Error> {
        if self.filter.trim().is_empty() { Ok(Filter::everything()) } else { filter::parse(&self.filter) }
    }
}

/// `POST /.search`: the matching users, followed by the matching groups.
pub(super) async fn all_types(cx: &Context) -> Result<Value, Error> {
    let Search { first, count, .. } = cx.search;
    let mut page = users::list(cx).await?;
    let rest =
        groups::list(cx, first.saturating_sub(page.total), count.saturating_sub(page.items.len())).await?;
    page.items.extend(rest.items);
    page.total += rest.total;
    Ok(list(first, page))
}

/// Builds the response for a page that follows `first` resources.
pub(super) fn list(first: usize, page: FilterPage<Value>) -> Value {
    let mut list = json!({
        "schemas": [urn::LIST],
        "totalResults": page.total,
        "startIndex": first + 1,
        "itemsPerPage": page.items.len(),
    });
    list["Resources"] = page.items.into();
    list
}
