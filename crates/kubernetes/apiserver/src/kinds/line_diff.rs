//! Line diffs as they appear in the API server's error messages.
//!
//! Upstream uses a port of Python's `difflib`. This follows its matching exactly, even where a shorter diff
//! exists.

use std::collections::BTreeMap;
use std::fmt::Write;

/// The number of context lines.
const CONTEXT: usize = 3;
/// The input length from which frequent lines cannot start a match.
const POPULAR_FROM: usize = 200;

/// A run of equal lines: where it begins in both texts, and its length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Run {
    a: usize,
    b: usize,
    len: usize,
}

/// A part of both texts, and whether it is equal.
#[derive(Clone, Copy, Debug)]
struct Part {
    is_equal: bool,
    a: (usize, usize),
    b: (usize, usize),
}

/// Returns a unified diff without file headers.
pub fn difference(old: &str, new: &str) -> String {
    let a: Vec<&str> = old.split('\n').collect();
    let b: Vec<&str> = new.split('\n').collect();
    let mut text = String::new();
    for group in grouped(parts(&a, &b)) {
        let (Some(first), Some(last)) = (group.first(), group.last()) else { continue };
        let ranges = [(first.a.0, last.a.1), (first.b.0, last.b.1)].map(range);
        let _ = writeln!(text, "@@ -{} +{} @@", ranges[0], ranges[1]);
        for part in &group {
            let sides: &[(char, &[&str])] = if part.is_equal {
                &[(' ', &a[part.a.0..part.a.1])]
            } else {
                &[('-', &a[part.a.0..part.a.1]), ('+', &b[part.b.0..part.b.1])]
            };
            for (sign, lines) in sides {
                for line in *lines {
                    let _ = writeln!(text, "{sign}{line}");
                }
            }
        }
    }
    text
}

fn range((start, end): (usize, usize)) -> String {
    match end - start {
        1 => (start + 1).to_string(),
        0 => format!("{start},0"),
        count => format!("{},{count}", start + 1),
    }
}

/// Cuts the texts into parts that are equal and parts that are not.
fn parts(a: &[&str], b: &[&str]) -> Vec<Part> {
    let mut places: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, line) in b.iter().enumerate() {
        places.entry(line).or_default().push(index);
    }
    if b.len() >= POPULAR_FROM {
        places.retain(|_, found| found.len() <= b.len() / 100 + 1);
    }

    let mut runs = Vec::new();
    // An explicit stack of the remaining ranges, so that no input can overflow the call stack.
    // `Err` is a range that is still to be searched, and `Ok` a run to emit.
    let mut open = vec![Err((0, a.len(), 0, b.len()))];
    while let Some(next) = open.pop() {
        let (a0, a1, b0, b1) = match next {
            Ok(run) => {
                runs.push(run);
                continue;
            }
            Err(area) => area,
        };

        let run = longest(a, b, &places, (a0, a1, b0, b1));
        if run.len == 0 {
            continue;
        }
        let a_end = run.a + run.len;
        let b_end = run.b + run.len;
        // Pushed from right to left, so that the runs come out in order.
        if a_end < a1 && b_end < b1 {
            open.push(Err((a_end, a1, b_end, b1)));
        }
        open.push(Ok(run));
        if a0 < run.a && b0 < run.b {
            open.push(Err((a0, run.a, b0, run.b)));
        }
    }

    let mut parts: Vec<Part> = Vec::new();
    let mut i = 0;
    let mut j = 0;
    for run in joined(runs).into_iter().chain([Run { a: a.len(), b: b.len(), len: 0 }]) {
        if i < run.a || j < run.b {
            parts.push(Part { is_equal: false, a: (i, run.a), b: (j, run.b) });
        }
        (i, j) = (run.a + run.len, run.b + run.len);
        if run.len > 0 {
            parts.push(Part { is_equal: true, a: (run.a, i), b: (run.b, j) });
        }
    }

    parts
}

/// Merges adjacent runs.
fn joined(runs: Vec<Run>) -> Vec<Run> {
    let mut all: Vec<Run> = Vec::new();
    for run in runs {
        match all.last_mut() {
            Some(last) if last.a + last.len == run.a && last.b + last.len == run.b => last.len += run.len,
            _ => all.push(run),
        }
    }
    all
}

/// Finds the longest run of equal lines within an area; of several, the first.
fn longest(
    a: &[&str],
    b: &[&str],
    places: &BTreeMap<&str, Vec<usize>>,
    (a0, a1, b0, b1): (usize, usize, usize, usize),
) -> Run {
    let mut best = Run { a: a0, b: b0, len: 0 };
    let mut lengths: BTreeMap<usize, usize> = BTreeMap::new();
    for (i, line) in a.iter().enumerate().take(a1).skip(a0) {
        let mut next = BTreeMap::new();
        for j in places.get(line).into_iter().flatten().copied().filter(|j| (b0..b1).contains(j)) {
            let before = if j == 0 { 0 } else { lengths.get(&(j - 1)).copied().unwrap_or(0) };
            let len = before + 1;
            next.insert(j, len);
            if len > best.len {
                best = Run { a: i + 1 - len, b: j + 1 - len, len };
            }
        }
        lengths = next;
    }
    // Frequent lines can still extend a run.
    while best.a > a0 && best.b > b0 && a[best.a - 1] == b[best.b - 1] {
        best = Run { a: best.a - 1, b: best.b - 1, len: best.len + 1 };
    }
    while best.a + best.len < a1 && best.b + best.len < b1 && a[best.a + best.len] == b[best.b + best.len] {
        best.len += 1;
    }
    best
}

/// Groups changes into hunks with their context.
fn grouped(mut parts: Vec<Part>) -> Vec<Vec<Part>> {
    if let Some(first) = parts.first_mut().filter(|part| part.is_equal) {
        first.a.0 = first.a.0.max(first.a.1.saturating_sub(CONTEXT));
        first.b.0 = first.b.0.max(first.b.1.saturating_sub(CONTEXT));
    }
    if let Some(last) = parts.last_mut().filter(|part| part.is_equal) {
        last.a.1 = last.a.1.min(last.a.0 + CONTEXT);
        last.b.1 = last.b.1.min(last.b.0 + CONTEXT);
    }
    let mut groups = Vec::new();
    let mut group = Vec::new();
    for mut part in parts {
        if part.is_equal && part.a.1 - part.a.0 > 2 * CONTEXT {
            let a = part.a.0 + CONTEXT;
            let b = part.b.0 + CONTEXT;
            group.push(Part { a: (part.a.0, a), b: (part.b.0, b), ..part });
            groups.push(std::mem::take(&mut group));
            part.a.0 = part.a.1 - CONTEXT;
            part.b.0 = part.b.1 - CONTEXT;
        }
        group.push(part);
    }
    if group.iter().any(|part| !part.is_equal) {
        groups.push(group);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::difference;

    #[test]
    fn diffs_have_three_lines_of_context() {
        let old = "a\nb\nc\nd\ne\nf\ng\nh\ni\nj\nk\nl\nm";
        let new = "a\nB\nc\nd\ne\nf\ng\nh\ni\nj\nk\nm\nn";
        let expected = "@@ -1,5 +1,5 @@\n a\n-b\n+B\n c\n d\n e\n@@ -9,5 +9,5 @@\n i\n j\n k\n-l\n m\n+n\n";
        assert_eq!(difference(old, new), expected);
        assert_eq!(difference(old, old), "");
    }
}
