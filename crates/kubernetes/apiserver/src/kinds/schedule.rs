//! The time zone of a CronJob. Upstream: `validateTimeZone` of `pkg/apis/batch/validation`.

use object::Zone;

/// Says what is wrong with a time zone.
pub fn zone_faults(name: &str) -> Vec<String> {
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
    let mut faults = Vec::new();
    if name.eq_ignore_ascii_case("local") {
        let fault = "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones";
        faults.push(fault.to_owned());
    }
    if Zone::named(name).is_none() {
        faults.push(unknown);
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::zone_faults;

    #[test]
    fn time_zones_must_exist() {
        assert!(zone_faults("Europe/Berlin").is_empty());
        assert_eq!(zone_faults("Mars/Base"), ["unknown time zone Mars/Base"]);
        assert_eq!(zone_faults("../etc"), ["unknown time zone ../etc"]);
    }
}
