//! Picks the logo, background, colours and fonts out of a styled login page.

use super::{
    cascade::Cascade,
    color::Rgba,
    page::Element,
    stock,
    value::{self, Value},
};

/// The classes of the elements that span the page in Keycloak's themes.
const PAGE_CLASSES: [&str; 2] = ["login-pf-page", "pf-v5-c-login"];

/// The background of an element.
#[derive(Clone, Debug, Default)]
pub(super) struct Paint {
    pub(super) color: Option<Value>,
    /// URLs and gradients, the topmost first.
    pub(super) images: Vec<Value>,
    pub(super) is_tiled: bool,
}

/// The logo, background, colours and fonts of a login page, as its theme declares them.
#[derive(Debug, Default)]
pub(super) struct Brand {
    /// The URLs of images that may be the logo, the likeliest first, each with the background that it is seen on.
    pub(super) logos: Vec<(String, Paint)>,
    /// The URLs of the images that the page shows.
    pub(super) shown: Vec<String>,
    pub(super) favicon: Option<String>,
    pub(super) page: Paint,
    pub(super) card: Option<Value>,
    pub(super) button: Option<Value>,
    pub(super) link: Option<Value>,
    pub(super) radius: Option<f32>,
    pub(super) font: Option<Vec<Value>>,
    pub(super) heading_font: Option<Vec<Value>>,
}

impl Paint {
    fn of(styles: &Cascade<'_>, element: &Element) -> Option<Self> {
        let color = styles
            .get(element, "background-color")
            .pop()
            .filter(|color| Rgba::parse(color).is_none_or(Rgba::covers));
        let images = styles.get(element, "background-image");
        let size = value::to_css(&styles.get(element, "background-size"));
        let is_tiled = !styles.has(element, "background-repeat", "no-repeat")
            && !["cover", "contain", "100%", "100v"].iter().any(|whole| size.contains(whole));
        (color.is_some() || !images.is_empty()).then_some(Self { color, images, is_tiled })
    }

    fn url(&self) -> Option<&str> {
        self.images.iter().find_map(Value::url)
    }

    /// Returns the first colour of a gradient, or else the plain colour.
    fn main_color(self) -> Option<Value> {
        let stop = self.images.into_iter().find_map(|image| match image {
            Value::Function(_, stops) => {
                stops.into_iter().find(|stop| Rgba::parse(stop).is_some_and(Rgba::covers))
            }
            _ => None,
        });
        stop.or(self.color)
    }
}

impl Brand {
    pub(super) fn find(styles: &Cascade<'_>) -> Self {
        let page = styles.page;
        let is_in_form = |element: &Element| page.lineage(element).any(|outer| outer.tag == "form");
        let button = page
            .find(|element| element.attribute("id") == "kc-login" || element.attribute("name") == "login")
            .or_else(|| page.find(|element| element.attribute("type") == "submit"))
            .or_else(|| {
                page.find(|element| {
                    element.tag == "button" && element.attribute("type").is_empty() && is_in_form(element)
                })
            });
        let form = button.and_then(|button| page.lineage(button).nth(1));
        let Some(form) = form.or_else(|| page.find(|element| element.tag == "body")) else {
            return Self::default();
        };
        let link = page.find(|element| element.attribute("href") == "loginResetCredentialsUrl");
        let heading = page.find(|element| element.tag == "h1");
        let icon = page.find(|element| matches!(element.attribute("rel"), "icon" | "shortcut icon"));
        let background = background(styles, form);
        Self {
            logos: logos(styles, &background),
            shown: page.elements.iter().filter_map(|element| image(styles, element)).collect(),
            favicon: icon.map(|icon| value::resolve(icon.attribute("href"), "")),
            page: background,
            card: page
                .lineage(form)
                .find_map(|element| Paint::of(styles, element))
                .and_then(Paint::main_color),
            button: button.and_then(|button| Paint::of(styles, button)?.main_color()),
            link: link.and_then(|link| styles.get(link, "color").pop()).filter(|color| !color.is("inherit")),
            radius: button.and_then(|button| styles.get(button, "border-radius").first()?.pixels()),
            font: styles.inherited(form, "font-family").or_else(|| styles.inherited(button?, "font-family")),
            heading_font: heading.and_then(|heading| styles.inherited(heading, "font-family")),
        }
    }
}

fn is_shown(styles: &Cascade<'_>, element: &Element) -> bool {
    !styles.page.lineage(element).any(|element| styles.has(element, "display", "none"))
}

fn is_named(url: &str, word: &str) -> bool {
    !url.starts_with("data:") && url.to_lowercase().contains(word)
}

/// Returns the URL of the image that an element shows.
fn image(styles: &Cascade<'_>, element: &Element) -> Option<String> {
    let styled = [styles.get(element, "content"), styles.get(element, "background-image")].concat();
    let source = (element.tag == "img").then(|| value::resolve(element.attribute("src"), ""));
    let url = styled.iter().find_map(Value::url).map(str::to_owned).or(source);
    url.filter(|url| !url.is_empty() && is_shown(styles, element))
}

/// Returns the paint of the innermost element that spans the page, or of a large picture beside the form.
fn background(styles: &Cascade<'_>, form: &Element) -> Paint {
    let spans_page = |element: &Element| {
        let is_tall = |name: &str| value::to_css(&styles.get(element, name)).ends_with("vh");
        matches!(element.tag.as_str(), "html" | "body")
            || PAGE_CLASSES.iter().any(|class| element.has_class(class))
            || is_tall("height")
            || is_tall("min-height")
    };
    let around = styles.page.lineage(form).find_map(|element| {
        Paint::of(styles, element)
            .filter(|paint| spans_page(element) || paint.url().is_some_and(|url| !is_named(url, "logo")))
    });
    let around = around.unwrap_or_default();
    if around.url().is_some_and(|url| !url.starts_with(stock::BACKGROUND)) {
        return around;
    }
    let beside = styles.page.elements.iter().find_map(|element| {
        let url = image(styles, element)
            .filter(|url| !is_named(url, "logo") && !url.starts_with(stock::BACKGROUND))?;
        let is_large = styles.has(element, "background-size", "cover")
            || styles.has(element, "object-fit", "cover")
            || is_named(&url, "background");
        let is_small =
            styles.get(element, "height").first().and_then(Value::pixels).is_some_and(|px| px < 300.0);
        let is_covered = matches!(element.tag.as_str(), "html" | "body");
        (is_large && !is_small && !is_covered && !element.mentions("logo")).then_some(url)
    });
    match beside {
        Some(url) => Paint { images: vec![Value::Url(url)], is_tiled: false, ..around },
        None => around,
    }
}

fn logos(styles: &Cascade<'_>, background: &Paint) -> Vec<(String, Paint)> {
    let page = styles.page;
    let ground = |element: &Element| {
        let own = Paint::of(styles, element).and_then(|paint| paint.color);
        let own = own.map(|color| Paint { color: Some(color), ..Paint::default() });
        own.or_else(|| page.lineage(element).skip(1).find_map(|element| Paint::of(styles, element)))
            .unwrap_or_default()
    };
    let mut likely = Vec::new();
    let mut possible = Vec::new();
    for element in &page.elements {
        let Some(url) = image(styles, element).filter(|url| Some(url.as_str()) != background.url()) else {
            continue;
        };
        let is_in = |words: &[&str], levels: usize| {
            page.lineage(element).take(levels).any(|element| words.iter().any(|word| element.mentions(word)))
        };
        // These have the logos of identity providers and sponsors, and flags.
        if is_in(&["social", "footer", "locale"], usize::MAX) {
            continue;
        }
        if is_named(&url, "logo") || is_in(&["logo", "brand", "kc-header"], 2) {
            likely.push((url, ground(element)));
        } else if is_in(&["header", "title"], 3) {
            possible.push((url, ground(element)));
        }
    }
    likely.sort_by_key(|(url, _)| ["small", "icon", "mobile"].iter().any(|word| is_named(url, word)));
    // The element may come from the realm's HTML display name or from a script.
    let header = page.find(|element| element.attribute("id") == "kc-header-wrapper");
    let behind = header.map_or_else(|| background.clone(), ground);
    let rules = styles
        .sheets
        .rules
        .iter()
        .filter(|rule| rule.selectors.iter().any(|selector| selector.mentions("logo")));
    let urls =
        rules.flat_map(|rule| &rule.declarations).flat_map(|found| &found.value).filter_map(Value::url);
    // A theme that began as a copy of Keycloak's often still has that logo and its rule.
    let urls = urls.filter(|url| !stock::has_file(url));
    likely.into_iter().chain(possible).chain(urls.map(|url| (url.to_owned(), behind.clone()))).collect()
}
