//! The report chapters of the `copy` commands, except the one of [`crate::compare`].

use crate::codes;
use crate::{
    Anonymised, HeldBack, LeftoverName, LoadResult, NameMap, Readiness, Renamed, Stop, WrittenArchive,
};
use report::{Chapter, Examined, Finding, Table, plural};
use source::{Loaded, Record};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of errors or names that a chapter lists.
pub(crate) const LISTED_MAX: usize = 20;

/// Returns the chapter that describes when an archive was taken, what it contains and what is missing.
pub fn describe(loaded: &Loaded) -> Chapter {
    let objects = loaded.view.resources().map(|resource| loaded.view.count(resource)).sum();
    let mut chapter = Chapter::new("copy", "Copy", Examined::count(objects, "object"));
    match &loaded.record {
        Some(record) => {
            chapter.prose.extend(about(record));
            chapter.errors.extend(missing_lists(record));
        }
        None => chapter.prose.push(
            "The input does not record when and how it was taken, because `seaworthy copy` did not write it."
                .to_owned(),
        ),
    }
    let mut table = Table::new("Objects", ["resource", "objects", "resourceVersion"]);
    for resource in loaded.view.resources() {
        let name = resource.to_string();
        let lists = loaded.record.iter().flat_map(|record| &record.lists);
        let revisions = lists.filter(|list| list.resource == name).map(|list| list.revision.as_str());
        let revision = revisions.max_by_key(|revision| revision.parse::<u64>().ok()).unwrap_or_default();
        table.row([&name, &loaded.view.count(resource).to_string(), revision]);
    }
    chapter.tables.push(table);

    let calls = crate::outside_calls(&loaded.view, &HeldBack::default());
    chapter.tables.extend((!calls.is_empty()).then(|| crate::load::outside::table(&calls, false)));

    let held_back = HeldBack::select(&loaded.view, true, &[]).unwrap_or_default();
    chapter.tables.extend(held_back.table("Held back by a load with --block-egress"));
    chapter
}

impl WrittenArchive {
    /// Returns a chapter whose headline has the path and size of the archive.
    pub fn chapter(&self, title: &str) -> Chapter {
        let mut chapter = Chapter::new("copy", title, Examined::count(self.objects, "object"));
        let mebibytes = (self.bytes as f64 / f64::from(1 << 20) * 10.0).ceil() / 10.0;
        chapter.headline =
            format!("{}: {}, {mebibytes} MiB", self.archive.display(), plural(self.objects, "object"));
        chapter
    }
}

impl Renamed {
    /// Returns the chapter that counts the replacements and lists the names that could not be replaced.
    pub fn chapter(&self, names: &NameMap, written: &WrittenArchive) -> Chapter {
        let mut chapter = written.chapter("Renamed archive");
        let mut table = Table::new("Names", ["from", "to", "replacements"]);
        for (name, &count) in names.names().iter().zip(&self.counts) {
            let count = if count == 0 { "0 (not found)".to_owned() } else { count.to_string() };
            table.row([&name.from, &name.to, &count]);
        }
        chapter.tables.push(table);
        for LeftoverName { object, field, name } in self.leftovers.iter().take(LISTED_MAX) {
            chapter
                .errors
                .push(format!("{object}: cannot replace {name:?} in {field}, because the field contains a certificate or binary data"));
        }
        let more = self.leftovers.len().saturating_sub(LISTED_MAX);
        chapter
            .errors
            .extend((more > 0).then(|| format!("old names also remain in {}", plural(more, "more field"))));
        chapter
    }
}

impl Anonymised {
    /// Returns the chapter that counts the pseudonyms and lists what was removed or kept.
    pub fn chapter(&self, written: &WrittenArchive) -> Chapter {
        let mut chapter = written.chapter("Anonymized archive");
        chapter.prose.push(format!(
            "Replaced {} with pseudonyms, and verified that none remains in the archive.",
            plural(self.replaced, "word")
        ));
        chapter.prose.extend((self.dropped_rules > 0).then(|| {
        format!("Removed from CRDs, because pseudonyms would not satisfy them: {} pattern and x-kubernetes-validations fields.", self.dropped_rules)
    }));
        chapter.prose.extend((!self.kept_names.is_empty()).then(|| {
            format!(
                "These names were kept, because they consist only of Kubernetes terms: {}.",
                report::abbreviate(&self.kept_names, LISTED_MAX)
            )
        }));
        chapter
    }
}

impl LoadResult {
    /// Returns the chapter that reports what was loaded into the cluster of a kubeconfig context.
    pub fn chapter(&self, context: &str) -> Chapter {
        let objects = self.created.values().chain(self.existing.values()).sum();
        let mut chapter = Chapter::new(
            "copy-load",
            &format!("Copy loaded into {context}"),
            Examined::count(objects, "object"),
        );

        let mut table = Table::new("Objects", ["resource", "created", "already existed"]);
        let resources: BTreeSet<&String> = self.created.keys().chain(self.existing.keys()).collect();
        for resource in resources {
            let count = |counts: &BTreeMap<String, usize>| {
                counts.get(resource).copied().unwrap_or_default().to_string()
            };
            table.row([resource.clone(), count(&self.created), count(&self.existing)]);
        }
        chapter.tables.push(table);

        if !self.data.is_empty() {
            let mut table = Table::new("Data", ["PVC", "check output"]);
            for (claim, copied) in &self.data {
                table.row([claim.as_str(), copied.as_deref().unwrap_or("mismatch, or not copied")]);
            }
            chapter.tables.push(table);
        }

        self.describe_volumes(&mut chapter);
        self.describe_calls(&mut chapter);

        let not_loaded: Vec<String> =
            self.skipped.iter().map(|(reason, count)| format!("{reason} ({count})")).collect();
        chapter
            .prose
            .extend((!not_loaded.is_empty()).then(|| format!("Not loaded: {}.", not_loaded.join("; "))));

        let data = self
            .data
            .iter()
            .filter_map(|(claim, copied)| Some(format!("{claim}: {}", copied.as_ref().err()?)));
        let others = self.volumes.leftovers.iter().chain(&self.refused).chain(&self.readiness.errors);
        let failures: Vec<String> =
            self.stopped.iter().map(ToString::to_string).chain(others.cloned()).chain(data).collect();
        let more = failures.len().saturating_sub(LISTED_MAX);
        chapter.errors.extend(failures.into_iter().take(LISTED_MAX));
        chapter.errors.extend((more > 0).then(|| format!("and {}", plural(more, "more error"))));

        let created: usize = self.created.values().sum();
        let Readiness { workloads, findings, errors } = &self.readiness;
        chapter.findings.extend(findings.iter().cloned());

        if let Some(first) = self.redacted_secrets.first() {
            let count = plural(self.redacted_secrets.len(), "Secret");
            let title =
                format!("the archive has no secret values, so {count} got the placeholder \"redacted\"");
            let finding =
                Finding::new(codes::COPY_SECRETS_REDACTED, report::Outcome::Warn, first.clone(), title)
                    .affecting(self.redacted_secrets.iter().cloned())
                    .because("logins, image pulls and TLS that use these Secrets fail")
                    .remedy("set the values in the target cluster, or take the archive with --secrets");
            chapter.findings.push(finding);
        }

        let ready = if errors.is_empty() {
            (workloads - findings.len()).to_string()
        } else {
            "an unknown number".to_owned()
        };
        let state = match self.stopped {
            None => format!("{ready} of {} ready", plural(*workloads, "workload")),
            Some(Stop::Interrupted) => "interrupted".to_owned(),
            Some(_) => "stopped before the workloads".to_owned(),
        };
        chapter.headline = format!("created {}; {state}", plural(created, "object"));
        chapter
    }
}

/// Returns one message for each list that could not be read when the copy was taken.
pub fn missing_lists(record: &Record) -> Vec<String> {
    let place = |namespace: &Option<String>| match namespace {
        Some(namespace) => format!(" in namespace {namespace}"),
        None => String::new(),
    };
    let unread = record.unread.iter().filter(|lack| !lack.is_not_given);
    unread.map(|lack| format!("{}{}: {}", lack.resource, place(&lack.namespace), lack.reason)).collect()
}

/// Describes when and how a copy was taken.
fn about(record: &Record) -> Vec<String> {
    let version = &record.kubernetes_version;
    let secrets = if record.secrets { "with the values of Secrets" } else { "without the values of Secrets" };
    let only = record.namespace.as_ref().map(|namespace| format!("Only namespace {namespace} was read."));
    let filled = record.lists.iter().filter(|list| !list.is_stored_form).count();
    let filled = (filled > 0).then(|| {
        format!("The API server did not stream {}, so those objects may contain default values that are not stored in etcd.", plural(filled, "list"))
    });
    let changed = (!record.changed_by.is_empty())
        .then(|| format!("Changes since then: {}.", record.changed_by.join(", ")));
    let taken = format!("Taken at {} from Kubernetes {version}, {secrets}.", record.taken);
    [Some(taken), only, filled, changed].into_iter().flatten().collect()
}
