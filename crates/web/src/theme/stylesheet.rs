//! Generates the stylesheet of a branding.
//!
//! Its URL spells out the colours, radius and background. Any node therefore serves it without reading the realm, and a
//! preview needs nothing to be stored. The values are parsed into types, so no text of a URL reaches the stylesheet.

use std::{fmt::Write as _, sync::LazyLock};

use axum::{extract::Path, response::Response};
use bytes::Bytes;
use http::StatusCode;
use keyraft_model::branding::{self, Branding, Color, ColorScheme, ImageId, Palette, Schemes};
use quick_cache::sync::Cache;

/// The rules for the parts that only themed pages have.
const PARTS: &str = crate::assets::style!("branding.css");

/// Stylesheets and their hashes. Deriving a palette searches through hundreds of colours.
static SHEETS: LazyLock<Cache<Branding, (Bytes, String)>> = LazyLock::new(|| Cache::new(1_000));

/// Returns the path of a branding's stylesheet, relative to the folder of its realm.
pub(super) fn path(branding: &Branding) -> String {
    let branding = Branding { logo: Schemes::default(), favicon: None, ..*branding };
    format!("{}/{}/branding.css", sheet(&branding).1, name(&branding))
}

pub(super) async fn serve(Path((_, hash, name)): Path<(String, String, String)>) -> Response {
    let Some((css, current)) = parse(&name).as_ref().map(sheet) else {
        return super::refusal(StatusCode::NOT_FOUND);
    };
    super::file_response("text/css; charset=utf-8", css, current == hash)
}

fn sheet(branding: &Branding) -> (Bytes, String) {
    SHEETS.get(branding).unwrap_or_else(|| {
        let css = Bytes::from(css(branding));
        let sheet = (css.clone(), super::hash([&css[..]]));
        SHEETS.insert(*branding, sheet.clone());
        sheet
    })
}

fn name(branding: &Branding) -> String {
    fn part(value: Option<impl ToString>) -> String {
        value.map(|value| value.to_string().replace('#', "")).unwrap_or_default()
    }
    let Branding { accent, paper, radius, background, .. } = *branding;
    let colors = [accent.light, accent.dark, paper.light, paper.dark].map(part).join("-");
    [colors, part(radius), part(background.light), part(background.dark)].join("-")
}

fn parse(text: &str) -> Option<Branding> {
    let parts: Vec<_> = text.splitn(8, '-').collect();
    let [accent, accent_dark, paper, paper_dark, radius, image, image_dark] = parts[..] else { return None };
    let color = |digits: &str| Color::parse(&format!("#{digits}"));
    let branding = Branding {
        accent: Schemes { light: color(accent), dark: color(accent_dark) },
        paper: Schemes { light: color(paper), dark: color(paper_dark) },
        radius: branding::parse_radius(radius),
        background: Schemes { light: ImageId::parse(image), dark: ImageId::parse(image_dark) },
        ..Branding::default()
    };
    (name(&branding) == text).then_some(branding)
}

fn css(branding: &Branding) -> String {
    // Writing to a string cannot fail.
    let mut css = PARTS.to_owned();
    if let Some(radius) = branding.radius {
        let _ = writeln!(css, ":root {{ --radius: {radius}px }}");
    }
    let Schemes { light, dark } = branding.background;
    for (scheme, name, image) in
        [(ColorScheme::Light, "light", light), (ColorScheme::Dark, "dark", dark.or(light))]
    {
        let Palette { paper, accent, fill, soft } = Palette::of(branding, scheme);
        let _ = write!(css, "@media (prefers-color-scheme: {name}) {{\n  :root {{");
        for (token, color) in [("paper", paper), ("accent", accent), ("fill", fill), ("soft", soft)] {
            if let Some(color) = color {
                let _ = write!(css, " --{token}: {color};");
            }
        }
        css.push_str(if fill.is_some() { " --on-fill: #fff }\n" } else { " }\n" });
        if let Some(image) = image {
            // On a phone the card is the page. Elsewhere, text outside the card gets a ground of its own.
            let _ = writeln!(
                css,
                "  @media (min-width: 30.01rem) {{ body:not(.account) {{ background-image: url(../../images/{image}) }} \
                 body:not(.account) > :is(header, footer) {{ background: var(--surface); border-radius: var(--radius) }} }}"
            );
        }
        css.push_str("}\n");
    }
    css
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_spells_out_the_branding_and_admits_nothing_else() {
        let image = "ab".repeat(32);
        let text = format!("5b21b6--faf5ff--12-{image}-");
        let css = css(&parse(&text).unwrap());

        assert!(css.contains("--paper: #faf5ff; --accent: #5b21b6; --fill: #5b21b6;"), "{css}");
        assert!(css.contains("--radius: 12px"), "{css}");
        assert_eq!(css.matches(&format!("url(../../images/{image})")).count(), 2, "both schemes: {css}");
        assert_eq!(parse("------"), Some(Branding::default()));
        for text in ["", "red------", "-------", "----17--", "-----a)}b{-", "5B21B6------"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
