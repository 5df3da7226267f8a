//! The release notes: the top section of the changelog, and the downloads.

use super::Failure;
use super::downloads::Downloads;
use regex::{Captures, Regex};

pub(super) const CHANGELOG: &str = "docs/project/changelog.md";

pub(super) fn render(changelog: &str, repository: &str, downloads: &Downloads) -> Result<String, Failure> {
    let section = top_section(changelog, &downloads.version)?;
    let mut notes = with_absolute_links(section, &format!("{repository}/blob/v{}", downloads.version));

    notes += &format!("\n\n### Install\n\n```sh\ncurl -fsSL {} | sh\n```\n\n", downloads.url("install.sh"));
    notes += "| Platform | SHA-256 |\n|---|---|\n";
    for tarball in &downloads.tarballs {
        let url = downloads.url(&tarball.file());
        notes += &format!("| [{}]({url}) | `{}` |\n", tarball.platform.target, tarball.sha256);
    }
    Ok(notes)
}

/// Returns the text under the first `##` heading, which must start with the version.
pub(super) fn top_section<'a>(changelog: &'a str, version: &str) -> Result<&'a str, Failure> {
    let section = changelog.split("\n## ").nth(1).unwrap_or_default();
    let (heading, text) = section.split_once('\n').unwrap_or_default();

    if heading.split_whitespace().next() != Some(version) || text.trim().is_empty() {
        let message = format!("the first section of {CHANGELOG} does not describe version {version}");
        return Err(Failure::new(message, format!("add a section \"## {version}\"")));
    }
    Ok(text.trim())
}

/// Rewrites inline links, given the URL of the repository's root.
fn with_absolute_links(text: &str, root_url: &str) -> String {
    // A target with a colon is already absolute.
    let link = Regex::new(r"\]\(([^):\s]+)\)").expect("a valid pattern");
    link.replace_all(text, |found: &Captures<'_>| format!("]({root_url}/{})", resolve(&found[1])))
        .into_owned()
}

/// Returns the path from the repository's root to the target of a link in the changelog.
fn resolve(target: &str) -> String {
    if target.starts_with('#') {
        return format!("{CHANGELOG}{target}");
    }

    crate::tidy::docs::resolve(CHANGELOG, target)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_top_section_must_describe_the_version() {
        let changelog =
            "# Changelog\n\nIntroduction\n\n## 1.2.3\n\nNew\n\n### Fixes\n\nOne\n\n## 1.2.2\n\nOld\n";
        assert_eq!(top_section(changelog, "1.2.3").unwrap(), "New\n\n### Fixes\n\nOne");

        assert!(top_section(changelog, "1.2.2").is_err());
        assert!(top_section("# Changelog\n\n## 1.2.3\n\n## 1.2.2\n\nOld\n", "1.2.3").is_err());
    }

    #[test]
    fn relative_links_become_absolute() {
        for (target, expected) in [
            ("releasing.md", "ROOT/docs/project/releasing.md"),
            ("../guides/ci.md#top", "ROOT/docs/guides/ci.md#top"),
            ("#fixes", "ROOT/docs/project/changelog.md#fixes"),
            ("https://example.com/a", "https://example.com/a"),
        ] {
            assert_eq!(with_absolute_links(&format!("[a]({target})"), "ROOT"), format!("[a]({expected})"));
        }
    }
}
