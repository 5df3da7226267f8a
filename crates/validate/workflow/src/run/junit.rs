//! Summaries of JUnit XML reports.

use super::doubt::Doubt;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};

/// The test counts of one report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JunitSummary {
    /// The path of the report among the artifacts.
    pub name: String,
    pub total: usize,
    /// The names of the tests with a failure or an error.
    pub failed: Vec<String>,
    /// The first line of the message of each failed test, which may be empty.
    pub messages: Vec<String>,
    pub skipped: usize,
    /// Whether the file ends early or has a syntax error, so that the counts cover only its start.
    pub is_damaged: bool,
}

impl JunitSummary {
    /// Parses a file. Returns `None` if it is not a JUnit report.
    pub(crate) fn read(name: &str, text: &str) -> Option<Self> {
        let mut reader = Reader::from_str(text);
        let mut tests = Self { name: name.to_owned(), ..Self::default() };
        let mut case = String::new();
        // A test that crashes can leave an empty file.
        let mut is_report = text.trim().is_empty();
        let mut depth = 0;
        loop {
            let event = reader.read_event();
            match event {
                Ok(Event::Start(_)) => depth += 1,
                Ok(Event::End(_)) => depth -= 1,
                Ok(Event::Eof) => tests.is_damaged = depth > 0 || text.trim().is_empty(),
                Err(_) => tests.is_damaged = true,
                Ok(_) => {}
            }

            match event.unwrap_or(Event::Eof) {
                Event::Start(tag) | Event::Empty(tag) => match tag.local_name().as_ref() {
                    b"testsuites" | b"testsuite" => is_report = true,
                    _ if !is_report => return None,
                    b"testcase" => {
                        tests.total += 1;
                        case = [attribute(&tag, "classname"), attribute(&tag, "name")].concat().join(".");
                    }
                    b"failure" | b"error" if tests.failed.last() != Some(&case) => {
                        tests.failed.push(case.clone());
                        let message = attribute(&tag, "message").concat();
                        tests.messages.push(message.lines().next().unwrap_or_default().to_owned());
                    }
                    b"skipped" => tests.skipped += 1,
                    _ => {}
                },
                Event::Eof => return is_report.then_some(tests),
                _ => {}
            }
        }
    }

    /// Returns why the reports of a step that succeeded do not show passed tests. With `is_expected`, there must be one.
    pub(super) fn doubt(reports: &[Self], is_expected: bool) -> Option<Doubt> {
        if reports.iter().any(|report| !report.failed.is_empty()) {
            return Some(Doubt::FailedTests);
        }
        if reports.iter().any(|report| report.is_damaged) {
            return Some(Doubt::DamagedTests);
        }

        let has_run_tests = reports.iter().any(|report| report.total > report.skipped);
        ((is_expected || !reports.is_empty()) && !has_run_tests).then_some(Doubt::NoTests)
    }

    pub(super) fn has_passed(&self) -> bool {
        Self::doubt(std::slice::from_ref(self), true).is_none()
    }

    /// Returns the name and message of each failed test.
    pub(crate) fn failures(&self) -> impl Iterator<Item = String> {
        let describe = |(name, message): (&String, &String)| {
            if message.is_empty() { name.clone() } else { format!("{name} ({message})") }
        };
        self.failed.iter().zip(&self.messages).map(describe)
    }

    pub(crate) fn row(&self) -> Vec<String> {
        let named = self.failed.iter().take(3).cloned().collect::<Vec<_>>().join(", ");
        let failed =
            if self.failed.is_empty() { "0".to_owned() } else { format!("{}: {named}", self.failed.len()) };
        vec![self.name.clone(), self.total.to_string(), failed, self.skipped.to_string()]
    }
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Vec<String> {
    let found = tag.try_get_attribute(name).ok().flatten();
    found
        .map(|attribute| match attribute.normalized_value(XmlVersion::Implicit1_0) {
            Ok(value) => value.into_owned(),
            // Some tools do not escape `&`.
            Err(_) => String::from_utf8_lossy(&attribute.value).into_owned(),
        })
        .into_iter()
        .filter(|value| !value.is_empty())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::JunitSummary;

    #[test]
    fn failures_are_counted_once_with_their_names() {
        let text = r#"<?xml version="1.0"?><testsuite><testcase classname="shop" name="buys"/>
            <testcase name="pays"><failure>no</failure><error/></testcase><testcase name="later"><skipped/></testcase></testsuite>"#;
        let tests = JunitSummary::read("a.xml", text).unwrap();
        assert_eq!((tests.total, tests.failed, tests.skipped), (3, vec!["pays".to_owned()], 1));
        assert_eq!(JunitSummary::read("pom.xml", "<project><name>a</name></project>"), None);
    }
}
