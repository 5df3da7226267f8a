//! Injects the faults of `faults.yaml`, and assigns each notification to one of them.

use super::installation::{FIXTURES, Installation, Notification};
use object::Value;
use regex::bytes::Regex;
use std::fmt;
use std::time::{Duration, Instant};

/// How long a notified fault lasts before it makes way for the next one. Another scheduled run sees it in that time.
const REPAIR_DELAY: Duration = Duration::from_mins(6);

struct Fault {
    definition: Value,
    injected: Option<Instant>,
    /// Whether the applications have failed since the injection.
    is_real: bool,
    first_notified: Option<Instant>,
    notifications: Vec<Notification>,
    is_repaired: bool,
    is_resolved: bool,
}

impl Fault {
    fn text(&self, key: &str) -> &str {
        self.definition[key].str()
    }

    fn expect_healthy(&self, installation: &Installation) {
        for command in self.definition["verify"].items() {
            installation.run(command.str());
        }
    }

    fn inject(&mut self, installation: &Installation) {
        installation.progress(&format!("injecting: {}", self.text("name")));
        self.injected = Some(Instant::now());
        installation.run(self.text("inject"));
    }

    fn applications_fail(&self, installation: &Installation) -> bool {
        self.definition["verify"].items().iter().all(|command| installation.try_run(command.str()).is_err())
    }

    fn explains(&self, notification: &Notification) -> bool {
        let is_active = self.injected.is_some() && !self.is_resolved;
        let is_same_incident = self.notifications.iter().any(|own| own.incident == notification.incident);

        is_active && (is_same_incident || is_match(self.text("object"), &notification.subject))
    }

    /// Returns why the fault does not count as notified correctly.
    fn problem(&self) -> Option<String> {
        if self.injected.is_none() {
            return Some("not injected, because the fault before it was not resolved".to_owned());
        }
        if !self.is_real {
            return Some("the applications still work".to_owned());
        }

        let [notification] = self.notifications.as_slice() else {
            return Some(format!("{} notifications", self.notifications.len()));
        };
        let may_warn = self.definition["mayWarn"].as_bool() == Some(true);
        let severities: &[&str] = if may_warn { &["fail", "warn"] } else { &["fail"] };
        if !severities.contains(&notification.severity.as_str()) {
            return Some(format!("the severity is {}", notification.severity));
        }

        let Notification { summary, diagnosis, consequences, .. } = notification;
        let text = format!("{summary}\n{}\n{}", diagnosis.join("\n"), consequences.join("\n"));
        let missing = self.definition["cause"].items().iter().find(|cause| !is_match(cause.str(), &text));
        missing.map(|cause| format!("the notification lacks {}", cause.str()))
    }
}

fn is_match(pattern: &str, text: &str) -> bool {
    // This build of the regex crate has no Unicode case folding.
    Regex::new(&format!("(?i-u){pattern}")).expect(pattern).is_match(text.as_bytes())
}

pub struct Faults {
    faults: Vec<Fault>,
    /// How many notifications have been read.
    received: usize,
    false_alarms: Vec<Notification>,
}

impl Faults {
    pub fn read() -> Self {
        let text = std::fs::read_to_string(format!("{FIXTURES}/faults.yaml")).unwrap();
        let definitions = object::yaml::parse(&text).expect("YAML");

        let mut faults = Vec::new();
        for definition in definitions.items() {
            let is_complete = !definition["object"].str().is_empty()
                && !definition["cause"].items().is_empty()
                && !definition["verify"].items().is_empty();
            assert!(is_complete, "{} needs `object`, `cause` and `verify`", definition["name"].str());

            faults.push(Fault {
                definition: definition.clone(),
                injected: None,
                is_real: false,
                first_notified: None,
                notifications: Vec::new(),
                is_repaired: false,
                is_resolved: false,
            });
        }

        assert!(!faults.is_empty(), "faults.yaml must be a list");
        Self { faults, received: 0, false_alarms: Vec::new() }
    }

    /// Injects the faults that wait for no other.
    pub fn inject_independent(&mut self, installation: &Installation) {
        for fault in &self.faults {
            fault.expect_healthy(installation);
        }
        self.receive(installation);

        for fault in &mut self.faults {
            if fault.text("after").is_empty() {
                fault.inject(installation);
            }
        }
    }

    /// Reads the new notifications, and takes the next step of each fault.
    pub fn advance(&mut self, installation: &Installation) {
        self.receive(installation);

        for index in 0..self.faults.len() {
            let fault = &mut self.faults[index];
            if fault.injected.is_none() {
                self.inject_when_due(index, installation);
            } else if !fault.is_real {
                fault.is_real = fault.applications_fail(installation);
            }
        }
    }

    /// Repairs the fault that this one waits for, and injects this one when that incident is resolved.
    fn inject_when_due(&mut self, index: usize, installation: &Installation) {
        let name = self.faults[index].text("after").to_owned();
        let earlier = self.faults.iter_mut().find(|fault| fault.text("name") == name).expect(&name);
        let has_lasted = earlier.first_notified.is_some_and(|time| time.elapsed() > REPAIR_DELAY);

        if earlier.is_real && has_lasted && !earlier.is_repaired {
            installation.progress(&format!("repairing: {name}"));
            installation.run(earlier.text("repair"));
            earlier.is_repaired = true;
        }

        if earlier.is_resolved {
            self.faults[index].expect_healthy(installation);
            self.faults[index].inject(installation);
        }
    }

    fn receive(&mut self, installation: &Installation) {
        for notification in installation.notifications().into_iter().skip(self.received) {
            self.received += 1;
            installation.progress(&format!("[{}] {}", notification.status, notification.summary));

            match self.faults.iter_mut().find(|fault| fault.explains(&notification)) {
                Some(fault) if fault.is_repaired && notification.status == "resolved" => {
                    fault.is_resolved = true
                }
                // A resolution before the repair counts as a second notification.
                Some(fault) => {
                    fault.first_notified.get_or_insert_with(Instant::now);
                    fault.notifications.push(notification);
                }
                None => self.false_alarms.push(notification),
            }
        }
    }

    pub fn are_notified_correctly(&self) -> bool {
        self.false_alarms.is_empty() && self.faults.iter().all(|fault| fault.problem().is_none())
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for fault in &self.faults {
            write!(f, "{}: {}", fault.text("name"), fault.problem().as_deref().unwrap_or("right"))?;
            if let (Some(injected), Some(notified)) = (fault.injected, fault.first_notified) {
                write!(f, ", after {} s", notified.duration_since(injected).as_secs())?;
            }
            writeln!(f)?;

            for notification in &fault.notifications {
                writeln!(f, "    [{}] {}", notification.status, notification.summary)?;
            }
        }

        for notification in &self.false_alarms {
            writeln!(f, "false alarm: [{}] {}", notification.status, notification.summary)?;
        }
        Ok(())
    }
}
