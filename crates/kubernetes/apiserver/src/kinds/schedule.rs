//! The time zone of a CronJob. Upstream: `validateTimeZone` of `pkg/apis/batch/validation`.

use object::Zone;

/// Returns the errors of a time zone name.
pub fn zone_errors(name: &str) -> Vec<String> {
    if name.is_empty() {
        return vec!["timeZone must be nil or non-empty string".to_owned()];
    }
    let unknown = format!("unknown time zone {name}");
    let good = |part: &str| {
        let letters = part.bytes().all(|b| b.is_ascii_alphanumeric() || b".-_+".contains(&b));
        letters && (1..=14).contains(&part.len()) && !matches!(part, "." | "..") && !part.starts_with('-')
    };
    if !name.split('/').all(good) {
        return vec![unknown];
    }
    let mut messages = Vec::new();
    if name.eq_ignore_ascii_case("local") {
        let detail = "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones";
        messages.push(detail.to_owned());
    }
    if Zone::named(name).is_none() {
        messages.push(unknown);
    }
    messages
}

#[cfg(test)]
mod tests {
    use super::zone_errors;

    #[test]
    fn time_zones_must_exist() {
        assert!(zone_errors("Europe/Berlin").is_empty());
        assert_eq!(zone_errors("Mars/Base"), ["unknown time zone Mars/Base"]);
        assert_eq!(zone_errors("../etc"), ["unknown time zone ../etc"]);
    }
}
