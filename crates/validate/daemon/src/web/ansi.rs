//! Converts ANSI color codes (SGR of ECMA-48) to CSS classes. The CSP forbids inline styles, so every color becomes the
//! nearest of the eight basic colors.

use super::page::{Item, text};

#[derive(Default)]
struct Style {
    foreground: Option<u32>,
    background: Option<u32>,
    /// Bit N is set by the code N: 1 bold, 2 faint, 3 italic, 4 underline, 7 inverse.
    effects: u32,
}

/// Returns the basic color for the channels that are bright relative to the brightest.
fn nearest(channels: [u32; 3]) -> u32 {
    let brightest = channels.into_iter().max().unwrap_or_default();
    (0..3).filter(|at| channels[*at] * 3 > brightest * 2).map(|at| 1 << at).sum()
}

/// Reads the arguments of the codes 38 and 48.
fn extended(codes: &mut dyn Iterator<Item = u32>) -> Option<u32> {
    Some(match codes.next()? {
        2 => nearest([codes.next()?, codes.next()?, codes.next()?]),
        5 => match codes.next()? {
            index @ 0..16 => index % 8,
            index @ 16..232 => nearest([(index - 16) / 36, (index - 16) / 6 % 6, (index - 16) % 6]),
            _ => 0,
        },
        _ => return None,
    })
}

impl Style {
    fn apply(&mut self, parameters: &str) {
        let parameters = parameters.replace("::", ":");
        let mut codes = parameters.split([';', ':']).map(|code| u32::from(code.parse::<u8>().unwrap_or(0)));
        while let Some(code) = codes.next() {
            match code {
                0 => *self = Self::default(),
                1..=7 => self.effects |= 1 << code,
                22 => self.effects &= !0b110,
                23..=27 => self.effects &= !(1 << (code - 20)),
                30..=37 | 90..=97 => self.foreground = Some(code % 10),
                40..=47 | 100..=107 => self.background = Some(code % 10),
                38 => self.foreground = extended(&mut codes),
                48 => self.background = extended(&mut codes),
                39 => self.foreground = None,
                49 => self.background = None,
                _ => {}
            }
        }
    }

    fn class(&self) -> String {
        let has = |code: u32| self.effects & (1 << code) != 0;
        let background = if has(7) { self.foreground.or(Some(7)) } else { self.background };
        // Text on a colored background always gets the page's color, so that it stays readable.
        let color = background
            .map(|color| format!("c{color} filled"))
            .or(self.foreground.map(|color| format!("c{color}")));
        let effects = [(1, "bold"), (2, "faint"), (3, "italic"), (4, "underline")];
        let effects = effects.into_iter().filter(|(code, _)| has(*code)).map(|(_, name)| name.to_owned());
        color.into_iter().chain(effects).collect::<Vec<_>>().join(" ")
    }
}

/// Returns lines as pieces of text with their classes, without secrets and control characters.
pub(super) fn spans<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Item> {
    let mut spans: Vec<Item> = Vec::new();
    for line in lines {
        // Only color codes are left in the line, and each ends with `m`.
        let line = workflow::colored_line(line) + "\n";
        let mut style = Style::default();
        for (at, piece) in line.split("\x1b[").enumerate() {
            let (parameters, words) = piece.split_once('m').filter(|_| at > 0).unwrap_or(("", piece));
            style.apply(parameters);
            let class = style.class();
            match spans.last_mut().filter(|last| last.class == class || words.is_empty()) {
                Some(last) => last.text += words,
                None => spans.push(text(words).class(class)),
            }
        }
    }
    spans.retain(|span| !span.text.is_empty());
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn color_codes_become_classes() {
        let lines = ["a\x1b[1;31mb\x1b[22mc\x1b[2J", "\x1b[38;5;46md\x1b[0;48;2;0;10;250me\x1b[m"];
        let shown: Vec<_> =
            spans(lines.into_iter()).iter().map(|span| format!("{}={}", span.class, span.text)).collect();
        assert_eq!(shown, ["=a", "c1 bold=b", "c1=c", "=\n", "c2=d", "c4 filled=e", "=\n"]);
    }
}
