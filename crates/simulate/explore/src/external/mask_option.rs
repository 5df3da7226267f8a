//! The syntax of `--mask`.

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected a kind such as ConfigMap, or a field such as Node:spec.taints")]
pub struct InvalidMask;

/// Accepts `KIND` or `KIND:FIELD`, and returns it as the text that a search saves.
pub fn parse_mask(text: &str) -> Result<String, InvalidMask> {
    let kind = text.split(':').next().unwrap_or_default();
    let is_kind = kind.starts_with(char::is_uppercase) && kind.chars().all(char::is_alphanumeric);

    if !is_kind || text.ends_with([':', '.']) {
        return Err(InvalidMask);
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mask_is_a_kind_with_an_optional_field() {
        for valid in ["ConfigMap", "Node:spec.taints"] {
            assert_eq!(parse_mask(valid), Ok(valid.to_owned()));
        }
        for invalid in ["", "configmaps", "Node:", "Node:spec."] {
            assert_eq!(parse_mask(invalid), Err(InvalidMask));
        }
    }
}
