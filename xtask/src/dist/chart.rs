//! The packaged Helm chart, whose version and default image are those of the binary.

use super::tree::{Tree, zipped};
use super::{Failure, Release, read_text, unreadable};
use crate::root;

pub(super) fn archive(release: &Release) -> Result<Vec<u8>, Failure> {
    let chart = root().join("chart");
    let mut tree = Tree::default();

    let mut directories = vec![chart.clone()];
    while let Some(directory) = directories.pop() {
        for entry in std::fs::read_dir(&directory).map_err(|error| unreadable(&directory, &error))? {
            let path = entry.map_err(|error| unreadable(&directory, &error))?.path();
            if path.is_dir() {
                directories.push(path);
                continue;
            }

            let name = path.strip_prefix(&chart).expect("it is in the chart").display().to_string();
            let text = read_text(&path)?;
            let text = match name.as_str() {
                "Chart.yaml" => with_release(&text, &release.version, &release.image_repository)?,
                "values.yaml" => with_image(&text, &release.image_repository)?,
                _ => text,
            };
            tree.file(&format!("seaworthy/{name}"), 0o644, text);
        }
    }

    zipped(&tree.tar(release.time))
}

fn with_release(chart: &str, version: &str, image_repository: &str) -> Result<String, Failure> {
    let (registry, _) = split_image(image_repository);
    let chart = set(chart, "  seaworthy.dev/default-registry:", registry)?;
    set(&set(&chart, "version:", version)?, "appVersion:", version)
}

fn with_image(values: &str, image_repository: &str) -> Result<String, Failure> {
    let (registry, repository) = split_image(image_repository);
    set(&set(values, "  registry:", registry)?, "  repository:", repository)
}

/// The owner goes into `registry`, so that a user's `image.registry` means the same as with the chart of a clone.
fn split_image(image_repository: &str) -> (&str, &str) {
    image_repository.rsplit_once('/').unwrap_or(("", image_repository))
}

/// Replaces the value of the only line that starts with `key`. It edits the text to keep the comments, which
/// `helm show values` prints.
fn set(yaml: &str, key: &str, value: &str) -> Result<String, Failure> {
    let count = yaml.lines().filter(|line| line.starts_with(key)).count();
    if count != 1 {
        let message = format!("{count} lines of the chart start with {key:?}, but one was expected");
        return Err(Failure::new(message, "adapt xtask/src/dist/chart.rs"));
    }

    let replacement = format!("{key} {value:?}");
    let mut edited = String::new();
    for line in yaml.lines() {
        edited.push_str(if line.starts_with(key) { replacement.as_str() } else { line });
        edited.push('\n');
    }
    Ok(edited)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_image_is_that_of_the_binary() {
        let values = read_text(&root().join("chart/values.yaml")).unwrap();
        let chart = read_text(&root().join("chart/Chart.yaml")).unwrap();
        for (image, registry) in [("example.com:5000/team/checker", "example.com:5000/team"), ("checker", "")]
        {
            let edited = object::yaml::parse(&with_image(&values, image).unwrap()).unwrap();
            assert_eq!(edited["image"]["registry"].str(), registry);
            assert_eq!(edited["image"]["repository"].str(), "checker");

            let edited = object::yaml::parse(&with_release(&chart, "1.2.3", image).unwrap()).unwrap();
            assert_eq!(edited["annotations"]["seaworthy.dev/default-registry"].str(), registry);
        }
    }

    #[test]
    fn a_missing_or_ambiguous_key_is_an_error() {
        assert!(set("name: a\n", "version:", "1").is_err());
        assert!(set("a:\n  registry: a\nb:\n  registry: b\n", "  registry:", "c").is_err());
    }
}
