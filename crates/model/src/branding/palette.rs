//! Checks the contrast of branding colours, and derives the colours that go with them.

use super::{ACCENT, Branding, Color, Fault, PAPER};

/// The contrast of normal text (WCAG 2, 1.4.3).
const TEXT: f64 = 4.5;
/// The contrast of main text (WCAG 2, 1.4.6).
const MAIN_TEXT: f64 = 7.0;
/// The contrast of a control's shape (WCAG 2, 1.4.11).
const SHAPE: f64 = 3.0;
/// The contrast to which a light accent is raised for the dark scheme.
const DERIVED_TEXT: f64 = 6.0;

const WHITE: Color = Color::rgb(0x00ff_ffff);

/// A colour scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColorScheme {
    /// Dark text on a light ground.
    Light,
    /// Light text on a dark ground.
    Dark,
}

/// The colours of `tokens.css` that branding colours are seen beside.
struct Tokens {
    surface: Color,
    paper: Color,
    ink: Color,
    ink_2: Color,
    edge: Color,
    /// The Oklab lightness and chroma of `--soft`.
    soft: (f64, f64),
}

const LIGHT: Tokens = Tokens {
    surface: WHITE,
    paper: Color::rgb(0x00f3_f5f6),
    ink: Color::rgb(0x0011_1b21),
    ink_2: Color::rgb(0x0043_515a),
    edge: Color::rgb(0x0077_858d),
    soft: (0.955, 0.015),
};

const DARK: Tokens = Tokens {
    surface: Color::rgb(0x0013_1b1f),
    paper: Color::rgb(0x000c_1215),
    ink: Color::rgb(0x00e8_eef0),
    ink_2: Color::rgb(0x00aa_b7bd),
    edge: Color::rgb(0x0071_828b),
    soft: (0.29, 0.04),
};

impl Tokens {
    /// The colours that lie on the paper, each with the contrast that it needs and its name in a message.
    fn on_paper(&self) -> [(Color, f64, &'static str); 3] {
        [(self.ink, MAIN_TEXT, "Text"), (self.ink_2, TEXT, "A hint"), (self.edge, SHAPE, "A field's outline")]
    }

    fn is_paper(&self, paper: Color) -> bool {
        self.on_paper().iter().all(|(color, needed, _)| color.contrast(paper) >= *needed)
    }

    /// Returns the accent nearest to a colour that has this contrast on the surface and on a paper.
    fn accent(&self, color: Color, paper: Color, needed: f64) -> Color {
        color.nearest(|accent| accent.contrast(self.surface).min(accent.contrast(paper)) >= needed)
    }
}

/// The colours of one scheme that differ from the built-in ones. Every pair of them has enough contrast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Palette {
    /// The page behind the card.
    pub paper: Option<Color>,
    /// Links and the current place.
    pub accent: Option<Color>,
    /// The primary button, whose label is white.
    pub fill: Option<Color>,
    /// The ground of a selected item.
    pub soft: Option<Color>,
}

impl Palette {
    /// Derives the colours of a scheme.
    ///
    /// A paper that lacks contrast is ignored. An accent is moved to the nearest colour that passes, because a client's
    /// accent can meet a paper that its realm chose later.
    pub fn of(branding: &Branding, scheme: ColorScheme) -> Self {
        let light = branding.accent.light;
        let dark = branding.accent.dark;
        let (tokens, paper, accent, needed) = match scheme {
            ColorScheme::Light => (&LIGHT, branding.paper.light, light, TEXT),
            ColorScheme::Dark if dark.is_some() => (&DARK, branding.paper.dark, dark, TEXT),
            ColorScheme::Dark => (&DARK, branding.paper.dark, light, DERIVED_TEXT),
        };
        let paper = paper.filter(|paper| tokens.is_paper(*paper));
        let accent = accent.map(|color| tokens.accent(color, paper.unwrap_or(tokens.paper), needed));
        let is_fill = |fill: Color| fill.contrast(tokens.surface) >= SHAPE && fill.contrast(WHITE) >= TEXT;
        let fill = if scheme == ColorScheme::Light { accent } else { light.or(dark) };
        let soft = |accent: Color| {
            let (lightness, chroma) = tokens.soft;
            let is_soft = |soft| accent.contrast(soft) >= TEXT && tokens.is_paper(soft);
            accent.tint(lightness, chroma).nearest(is_soft)
        };
        Self { paper, accent, fill: fill.map(|color| color.nearest(is_fill)), soft: accent.map(soft) }
    }
}

/// Refuses a colour that lacks contrast, with the measured ratio and the nearest colour that passes.
pub(super) fn check(branding: &Branding) -> Result<(), Fault> {
    let Branding { accent, paper, .. } = branding;
    for (tokens, (paper_key, paper), (accent_key, accent)) in [
        (&LIGHT, (PAPER.light, paper.light), (ACCENT.light, accent.light)),
        (&DARK, (PAPER.dark, paper.dark), (ACCENT.dark, accent.dark)),
    ] {
        let paper = paper.unwrap_or(tokens.paper);
        let unreadable =
            tokens.on_paper().into_iter().find(|(color, needed, _)| color.contrast(paper) < *needed);
        if let Some((color, needed, name)) = unreadable {
            let problem = format!("{name} on {paper} is {}; it needs {needed}:1.", ratio(color, paper));
            return Err(fault(paper_key, &problem, paper.nearest(|paper| tokens.is_paper(paper))));
        }
        let Some(accent) = accent else { continue };
        if let Some(ground) =
            [tokens.surface, paper].into_iter().find(|ground| accent.contrast(*ground) < TEXT)
        {
            let name = if ground == WHITE { "white".to_owned() } else { ground.to_string() };
            let problem = format!("{accent} on {name} is {}; links need {TEXT}:1.", ratio(accent, ground));
            return Err(fault(accent_key, &problem, tokens.accent(accent, paper, TEXT)));
        }
    }
    Ok(())
}

fn fault(attribute: &'static str, problem: &str, nearest: Color) -> Fault {
    Fault { attribute, message: format!("{problem} {nearest} is the nearest that works.") }
}

/// Formats a contrast. It is rounded down, so that one which fails never reads as the limit.
fn ratio(one: Color, other: Color) -> String {
    format!("{:.1}:1", (one.contrast(other) * 10.0).floor() / 10.0)
}

#[cfg(test)]
mod tests {
    use super::{super::Schemes, *};

    fn branding(accent: [&str; 2], paper: [&str; 2]) -> Branding {
        let pair =
            |[light, dark]: [&str; 2]| Schemes { light: Color::parse(light), dark: Color::parse(dark) };
        Branding { accent: pair(accent), paper: pair(paper), ..Branding::default() }
    }

    fn refusal(accent: [&str; 2], paper: [&str; 2]) -> Fault {
        check(&branding(accent, paper)).unwrap_err()
    }

    #[test]
    fn accent_without_contrast_is_refused_with_the_nearest_that_passes() {
        assert_eq!(
            refusal(["#ffcc00", ""], ["", ""]).message,
            "#ffcc00 on white is 1.5:1; links need 4.5:1. #886d0a is the nearest that works."
        );
        assert!(refusal(["#e4572e", ""], ["", ""]).message.ends_with("#ca3f0f is the nearest that works."));
        assert_eq!(refusal(["", "#0a5a6e"], ["", ""]).attribute, ACCENT.dark);
        assert_eq!(refusal(["#ca3f0f", ""], ["#e8e8e8", ""]).attribute, ACCENT.light);
        for accent in [["#886d0a", ""], ["#ca3f0f", ""], ["#0a5a6e", "#74cbdd"]] {
            assert_eq!(check(&branding(accent, ["", ""])), Ok(()));
        }
    }

    #[test]
    fn paper_without_contrast_is_refused_and_ignored() {
        for (paper, key, scheme) in [
            (["#336699", ""], PAPER.light, ColorScheme::Light),
            (["", "#666666"], PAPER.dark, ColorScheme::Dark),
        ] {
            let Fault { attribute, message } = refusal(["", ""], paper);
            let nearest = &message[message.rfind('#').unwrap()..][..7];
            let corrected = paper.map(|color| if color.is_empty() { "" } else { nearest });

            assert_eq!(attribute, key);
            assert_eq!(check(&branding(["", ""], corrected)), Ok(()), "{message}");
            assert_eq!(Palette::of(&branding(["", ""], paper), scheme).paper, None);
        }
    }

    #[test]
    fn palette_of_any_accent_has_enough_contrast() {
        let levels = ["00", "66", "bb", "ff"];
        for index in 0..64 {
            let color = format!("#{}{}{}", levels[index / 16], levels[index / 4 % 4], levels[index % 4]);
            for (scheme, tokens, needed) in
                [(ColorScheme::Light, &LIGHT, TEXT), (ColorScheme::Dark, &DARK, DERIVED_TEXT)]
            {
                let palette = Palette::of(&branding([&color, ""], ["", ""]), scheme);
                let [accent, fill, soft] = [palette.accent, palette.fill, palette.soft].map(Option::unwrap);
                for (one, other, needed) in [
                    (accent, tokens.surface, needed),
                    (accent, tokens.paper, needed),
                    (accent, soft, TEXT),
                    (fill, tokens.surface, SHAPE),
                    (fill, WHITE, TEXT),
                    (tokens.ink, soft, MAIN_TEXT),
                ] {
                    assert!(one.contrast(other) >= needed, "{color}: {one} on {other}");
                }
            }
        }
    }

    #[test]
    fn tokens_are_those_of_the_stylesheet() {
        let (light, dark) = include_str!("../../../../web/styles/tokens.css").split_once("dark) {").unwrap();
        for (css, tokens) in [(light.replace("#fff;", "#ffffff;"), &LIGHT), (dark.to_owned(), &DARK)] {
            let Tokens { surface, paper, ink, ink_2, edge, .. } = *tokens;
            for (name, color) in
                [("surface", surface), ("paper", paper), ("ink", ink), ("ink-2", ink_2), ("edge", edge)]
            {
                assert!(css.contains(&format!("--{name}: {color};")), "--{name}: {color}");
            }
        }
    }
}
