//! Warnings about overlapping file paths in volumes.

use object::Value;

#[derive(Clone, Debug, PartialEq, Eq)]
struct File {
    path: String,
    source: String,
}

impl std::fmt::Display for File {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.source.as_str() {
            "" => write!(f, "{:?}", self.path),
            source => write!(f, "{:?} ({source})", self.path),
        }
    }
}

/// Adds the warnings for all volumes of a pod.
pub fn warn(volumes: &Value, warnings: &mut Vec<String>) {
    for volume in volumes.items() {
        let name = volume["name"].str();
        for (kind, shown, field) in [
            ("configMap", "ConfigMap", "name"),
            ("secret", "Secret", "secretName"),
            ("downwardAPI", "DownwardAPI", ""),
        ] {
            let source = &volume[kind];
            let what = if field.is_empty() {
                shown.to_owned()
            } else {
                format!("{shown} {:?}", source[field].str())
            };
            check_overlaps(name, &what, files(&source["items"], ""), warnings);
        }
        let mut all = Vec::new();
        for source in volume["projected"]["sources"].items() {
            if source.is_empty() {
                warnings.push(format!("volume {name:?} (Projected) has no sources provided"));
            }
            let token = &source["serviceAccountToken"];
            if !source["configMap"]["items"].is_null() {
                let what = format!("ConfigMap {:?}", source["configMap"]["name"].str());
                all.extend(files(&source["configMap"]["items"], &what));
            } else if !source["secret"]["items"].is_null() {
                let what = format!("Secret {:?}", source["secret"]["name"].str());
                all.extend(files(&source["secret"]["items"], &what));
            } else if !source["downwardAPI"]["items"].is_null() {
                all.extend(files(&source["downwardAPI"]["items"], "DownwardAPI"));
            } else if !token.is_null() {
                all.push(File {
                    path: token["path"].str().to_owned(),
                    source: "ServiceAccountToken".to_owned(),
                });
            }
        }
        check_overlaps(name, "Projected", all, warnings);
    }
}

fn files(items: &Value, source: &str) -> Vec<File> {
    let file = |item: &Value| File { path: item["path"].str().to_owned(), source: source.to_owned() };
    items.items().iter().map(file).collect()
}

fn check_overlaps(volume: &str, what: &str, mut files: Vec<File>, warnings: &mut Vec<String>) {
    for file in &mut files {
        file.path.truncate(file.path.trim_end_matches('/').len());
    }
    let within = |inner: &str, outer: &str| format!("{inner}/").starts_with(&format!("{outer}/"));
    for (place, file) in files.iter().enumerate().filter(|(_, file)| !file.path.is_empty()) {
        for other in files[..place].iter().filter(|other| !other.path.is_empty()) {
            if within(&other.path, &file.path) || within(&file.path, &other.path) {
                warnings.push(format!("volume {volume:?} ({what}): overlapping paths: {file} with {other}"));
            }
        }
    }
}
