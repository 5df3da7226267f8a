//! The field `kubeVersion` of a chart: <https://helm.sh/docs/topics/charts/#the-kubeversion-field>.

/// No minor version of Kubernetes has had this many patch releases.
const PATCHES: u32 = 50;

/// Returns whether a constraint allows any patch release of a minor version, or `None` if it is not understood.
pub(super) fn allows(constraint: &str, minor: u32) -> Option<bool> {
    let mut is_allowed = false;

    for alternative in constraint.split("||") {
        let comparisons = parse(alternative)?;
        is_allowed |= (0..PATCHES).any(|patch| comparisons.iter().all(|it| it.holds_for([1, minor, patch])));
    }
    Some(is_allowed)
}

struct Comparison<'a> {
    operator: &'a str,
    /// The numbers before the first wildcard.
    numbers: Vec<u32>,
}

fn parse(text: &str) -> Option<Vec<Comparison<'_>>> {
    let mut comparisons: Vec<Comparison<'_>> = Vec::new();
    let mut words = text.split([' ', ',']).filter(|word| !word.is_empty());

    while let Some(word) = words.next() {
        let mut version = word.trim_start_matches(['<', '>', '=', '!', '~', '^', '-']);
        let mut operator = &word[..word.len() - version.len()];
        if version.is_empty() {
            version = words.next()?;
        }
        if operator == "-" {
            comparisons.last_mut()?.operator = ">=";
            operator = "<=";
        }

        // The usual suffix `-0` only admits the suffixes of managed clusters.
        let parts = version.trim_start_matches('v').split(['-', '+']).next()?.split('.').take(3);
        let numbers =
            parts.take_while(|part| !matches!(*part, "x" | "X" | "*")).map(|part| part.parse().ok());
        comparisons.push(Comparison { operator, numbers: numbers.collect::<Option<_>>()? });
    }
    Some(comparisons)
}

impl Comparison<'_> {
    fn holds_for(&self, version: [u32; 3]) -> bool {
        let order = version[..self.numbers.len()].cmp(&self.numbers[..]);
        let shares =
            |count: usize| version.iter().zip(&self.numbers).take(count).all(|(one, other)| one == other);

        match self.operator {
            ">" => order.is_gt(),
            "<" => order.is_lt(),
            ">=" | "=>" => order.is_ge(),
            "<=" | "=<" => order.is_le(),
            "!=" => order.is_ne(),
            "~" | "~>" => order.is_ge() && shares(2),
            "^" => order.is_ge() && shares(1),
            _ => order.is_eq(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_minor_version_is_allowed_if_one_of_its_patches_is() {
        for constraint in ["", "*", ">= 1.35.2-0", "^1.20.0-0", "1.30 - 1.35", "<=1.35", "~1.33 || v1.35.x"] {
            assert_eq!(allows(constraint, 35), Some(true), "{constraint}");
        }
        for constraint in [">=1.30.0-0 <1.35.0-0", ">= 1.30, < 1.35", "~1.34.1", "1.30 - 1.34", "!=1.35.x"] {
            assert_eq!(allows(constraint, 35), Some(false), "{constraint}");
        }
        assert_eq!(allows("newest", 35), None);
    }
}
