//! Reads CSS colours: names, hexadecimal digits, `rgb()` and `hsl()`.

use cssparser::color::{clamp_unit_f32, parse_hash_color, parse_named_color};
use keyraft_model::branding::Color;

use super::value::Value;

/// Red, green, blue and opacity, each from 0 to 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rgba([f32; 3], f32);

impl Rgba {
    pub(super) const WHITE: Self = Self([1.0; 3], 1.0);

    pub(super) fn parse(value: &Value) -> Option<Self> {
        let of_bytes = |bytes: [u8; 3], alpha| Self(bytes.map(|byte| f32::from(byte) / 255.0), alpha);
        match value {
            Value::Word(name) => parse_named_color(name).ok().map(|bytes| of_bytes(bytes.into(), 1.0)),
            Value::Hash(digits) => {
                let (red, green, blue, alpha) = parse_hash_color(digits.as_bytes()).ok()?;
                Some(of_bytes([red, green, blue], alpha))
            }
            Value::Function(name, arguments) => Self::of_function(name, arguments),
            _ => None,
        }
    }

    fn of_function(name: &str, arguments: &[Value]) -> Option<Self> {
        let mut arguments =
            arguments.iter().filter(|value| !matches!(value, Value::Space | Value::Delimiter(_)));
        let mut next = |whole: f32| match arguments.next()? {
            Value::Number(number, unit) if unit == "%" => Some(number / 100.0),
            Value::Number(number, unit) if unit.is_empty() || unit == "deg" => Some(number / whole),
            _ => None,
        };
        let channels = match name {
            "rgb" | "rgba" => [next(255.0)?, next(255.0)?, next(255.0)?],
            "hsl" | "hsla" => {
                let hue = next(30.0)?;
                let saturation = next(100.0)?;
                let lightness = next(100.0)?;
                let reach = saturation * lightness.min(1.0 - lightness);
                [0.0_f32, 8.0, 4.0].map(|offset| {
                    let sector = (offset + hue).rem_euclid(12.0);
                    lightness - reach * (sector - 3.0).min(9.0 - sector).clamp(-1.0, 1.0)
                })
            }
            _ => return None,
        };
        Some(Self(channels, next(1.0).unwrap_or(1.0).clamp(0.0, 1.0)))
    }

    /// Whether the colour rather than what lies below it is seen.
    pub(super) fn covers(self) -> bool {
        self.1 >= 0.5
    }

    /// Returns the colour as it looks on white.
    pub(super) fn opaque(self) -> Color {
        let [red, green, blue] = self.0.map(|channel| clamp_unit_f32(channel * self.1 + 1.0 - self.1));
        Color::parse(&format!("#{red:02x}{green:02x}{blue:02x}")).expect("three bytes are a colour")
    }
}
