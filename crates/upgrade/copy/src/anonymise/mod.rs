//! Anonymizes a copy. Every word that is not Kubernetes vocabulary gets one pseudonym everywhere, so
//! references stay valid.
//!
//! This works by allowlist: a word is replaced unless it is known to be harmless. A word that occurs in a
//! name is replaced everywhere, including free text. Other words in free text are kept if Kubernetes's API
//! documentation uses them.

mod addresses;
mod certificates;
mod pseudonyms;
mod text;
mod vocabulary;

use crate::attachments::recompute_attachment_names;
use crate::encoding::{decode, gunzip, gzip};
use base64ct::{Base64, Encoding};
use object::{GroupResource, Key, ObjectExt, Value, json};
use pseudonyms::Pseudonyms;
use ring::rand::{SecureRandom, SystemRandom};
use source::{Record, redact};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use text::{Token, tokens};
use view::View;
use vocabulary::Vocabulary;

/// The maximum nesting depth of encodings.
const DEPTH_MAX: usize = 6;
/// Fields that contain user-chosen names or values.
const NAMING: &[&str] = &[
    "accountName",
    "bucket",
    "claimName",
    "clusterName",
    "email",
    "externalName",
    "generateName",
    "host",
    "hostname",
    "hosts",
    "image",
    "ip",
    "name",
    "namespace",
    "nodeName",
    "path",
    "providerID",
    "secretName",
    "server",
    "serviceAccount",
    "serviceAccountName",
    "subdomain",
    "url",
    "user",
    "username",
    "value",
    "volumeHandle",
    "volumeName",
];
/// Maps whose keys and values are user-chosen.
const CHOSEN: &[&str] = &["labels", "matchLabels", "nodeSelector", "selector"];
/// Fields that contain Kubernetes constants, such as `CrashLoopBackOff`.
const OWN_WORDS: &[&str] = &["phase", "reason", "type"];
/// Fields whose strings may be numbers of any length, such as bytes of memory and resource versions.
const AMOUNTS: &[&str] = &["cpu", "ephemeral-storage", "memory", "resourceVersion", "sizeLimit", "storage"];
/// The validation rules of CRDs, which pseudonyms would not satisfy.
const RULES_OF_TEXTS: &[&str] = &["pattern", "x-kubernetes-validations"];

/// An anonymized copy.
#[derive(Clone, Debug, Default)]
pub struct Anonymised {
    pub objects: Vec<(GroupResource, Value)>,
    /// The anonymized metadata of the copy.
    pub record: Record,
    /// How many words have a pseudonym.
    pub replaced: usize,
    /// The object names that are unchanged, because they consist of Kubernetes vocabulary.
    pub kept_names: Vec<String>,
    /// How many `pattern` and `x-kubernetes-validations` fields were removed from CRDs.
    pub dropped_rules: usize,
    /// Words that should have been replaced but still occur. The copy must not be written unless this is
    /// empty.
    pub leaked: Vec<String>,
}

/// Anonymizes a copy. The same key yields the same pseudonyms. `known` lists further words to keep, such as
/// the API groups and feature gates that checks rely on.
pub fn anonymise<'a>(
    view: &View,
    record: &Record,
    key: &[u8],
    known: impl IntoIterator<Item = &'a str>,
) -> Anonymised {
    let vocabulary = Vocabulary::new(view, known);

    // The first pass only collects words, because the pseudonyms are chosen from all of them.
    let mut collected = CollectedWords::default();
    let mut collector = Walker {
        vocabulary: &vocabulary,
        words: Pass::Collect(&mut collected),
        cache: HashMap::new(),
        dropped_rules: 0,
    };
    for (_, object) in view.snapshot().iter() {
        collector.object(object);
    }
    collector.record(record);

    let pseudonyms = Pseudonyms::new(key, &vocabulary, &collected);
    let mut replacer = Walker {
        vocabulary: &vocabulary,
        words: Pass::Replace(&pseudonyms),
        cache: HashMap::new(),
        dropped_rules: 0,
    };

    let mut new = Anonymised { replaced: pseudonyms.len(), ..Anonymised::default() };
    let mut kept_names = BTreeSet::new();
    for (resource, object) in view.snapshot().iter() {
        let anonymous = replacer.object(object);
        let is_system_object =
            object.namespace().starts_with("kube-") || object.name().starts_with("system:");
        if anonymous.name() == object.name() && !is_system_object && object.name().len() > 3 {
            kept_names.insert(object.name().to_owned());
        }

        let resource = GroupResource::new(
            &replacer.text(&resource.group, TextRole::Text),
            &replacer.text(&resource.resource, TextRole::Text),
        );
        new.objects.push((resource, anonymous));
    }

    new.dropped_rules = replacer.dropped_rules;
    recompute_attachment_names(&mut new.objects);
    new.kept_names = kept_names.into_iter().collect();
    new.record = replacer.record(record);
    new.leaked = leaks(&new, &pseudonyms);
    new
}

/// Returns a random key. Panics if the operating system provides no randomness.
pub fn random_key() -> Vec<u8> {
    let mut key = vec![0; 32];
    SystemRandom::new().fill(&mut key).expect("the system gives random bytes");
    key
}

/// The words of a copy.
#[derive(Default)]
struct CollectedWords {
    /// All candidates for a pseudonym, in lowercase.
    words: BTreeSet<String>,
    /// The words that occur in names.
    named: BTreeSet<String>,
    /// The words that occur in fields of Kubernetes constants.
    own: BTreeSet<String>,
}

/// The first pass collects the words, and the second replaces them.
enum Pass<'a> {
    Collect(&'a mut CollectedWords),
    Replace(&'a Pseudonyms),
}

/// The kind of field in which a string occurs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum TextRole {
    /// A user-chosen name.
    Name,
    Text,
    /// A field in which a single word is a Kubernetes constant.
    OwnWord,
}

/// Properties that a value inherits from the fields around it.
#[derive(Clone, Copy, Default)]
struct FieldContext {
    /// Users choose the keys and values, as in labels.
    is_chosen: bool,
    /// Kubernetes does not define these fields, so their names say nothing about their values.
    is_free: bool,
    /// It is part of a CRD.
    is_definition: bool,
}

struct Walker<'a> {
    dropped_rules: usize,
    vocabulary: &'a Vocabulary,
    words: Pass<'a>,
    /// Most strings occur many times.
    cache: HashMap<(String, TextRole), String>,
}

impl Walker<'_> {
    fn object(&mut self, object: &Value) -> Value {
        let mut object = object.clone();
        redact::redact_for_copy(&mut object);
        let group = schema::split_api_version(object.api_version()).0;
        // The groups of the Gateway API and of volume snapshots are Kubernetes's own, and so are their fields.
        let is_custom = group.contains('.') && !group.ends_with(".k8s.io");
        let is_definition = object.kind() == "CustomResourceDefinition";
        let part = |(key, value): (&Key, &Value)| {
            let is_free = match key.as_str() {
                "metadata" => false,
                "data" | "binaryData" | "stringData" => object.kind() != "ControllerRevision",
                _ => is_custom,
            };
            let context = FieldContext { is_free, is_definition, is_chosen: false };
            (
                Key::from(self.text(key.as_str(), TextRole::Text).as_str()),
                self.value(value, key.as_str(), context),
            )
        };
        object.entries().map(part).collect()
    }

    /// Processes the value of a field.
    fn value(&mut self, value: &Value, field: &str, context: FieldContext) -> Value {
        match value {
            Value::Str(text)
                if text.bytes().all(|byte| byte.is_ascii_digit()) && is_amount(field) && !context.is_free =>
            {
                value.clone()
            }
            Value::Str(text) => {
                let is_own_word =
                    OWN_WORDS.contains(&field) && (!context.is_free || self.vocabulary.knows_parts_of(text));
                let role = match field {
                    _ if context.is_chosen || NAMING.contains(&field) => TextRole::Name,
                    _ if is_own_word => TextRole::OwnWord,
                    _ => TextRole::Text,
                };
                Value::from(self.text(text, role))
            }
            // A long number may be an account or a telephone number.
            Value::Int(_) | Value::Float(_) if context.is_free => {
                let old = json::to_string(value);
                let new = self.text(&old, TextRole::Text);
                let number = || new.parse().map(Value::Int).or_else(|_| new.parse().map(Value::Float));
                if new == old { value.clone() } else { number().unwrap_or(Value::Int(0)) }
            }
            Value::List(list) => list.iter().map(|item| self.value(item, field, context)).collect(),
            Value::Map(map) => {
                // Under `properties`, `pattern` is the name of a field.
                let is_rule = |key: &Key| {
                    context.is_definition && field != "properties" && RULES_OF_TEXTS.contains(&key.as_str())
                };
                self.dropped_rules += map.iter().filter(|(key, _)| is_rule(key)).count();

                let pair = |(key, value): (&Key, &Value)| {
                    let name = key.as_str();
                    let is_chosen = context.is_chosen || CHOSEN.contains(&name) && value.as_map().is_some();
                    let new = self.text(name, if is_chosen { TextRole::Name } else { TextRole::Text });
                    let key = if new == name { key.clone() } else { Key::from(new.as_str()) };
                    let is_free =
                        context.is_free || matches!(name, "annotations" | "parameters" | "volumeAttributes");
                    (key, self.value(value, name, FieldContext { is_chosen, is_free, ..context }))
                };
                map.iter().filter(|(key, _)| !is_rule(key)).map(pair).collect()
            }
            other => other.clone(),
        }
    }

    fn text(&mut self, text: &str, role: TextRole) -> String {
        let key = (text.to_owned(), role);
        if let Some(known) = self.cache.get(&key) {
            return known.clone();
        }
        let new = self.deep(text, role, DEPTH_MAX);
        self.cache.insert(key, new.clone());
        new
    }

    /// Processes a string, including any base64, gzip, JSON or PEM content.
    fn deep(&mut self, text: &str, role: TextRole, depth: usize) -> String {
        if depth > 0
            && let Some(new) = decode(text).and_then(|bytes| self.bytes(&bytes, role, depth - 1))
        {
            return Base64::encode_string(&new);
        }
        // The field names of embedded JSON show which values are names.
        if text.starts_with(['{', '['])
            && let Ok(value) = json::parse(text.as_bytes())
        {
            return json::to_string(&self.value(
                &value,
                "",
                FieldContext { is_chosen: role == TextRole::Name, is_free: true, is_definition: false },
            ));
        }
        if text.contains(certificates::BEGIN)
            && let Some(new) = certificates::renew(text, &mut |name| self.plain(name, TextRole::Name))
        {
            return new;
        }
        self.plain(text, role)
    }

    fn bytes(&mut self, bytes: &[u8], role: TextRole, depth: usize) -> Option<Vec<u8>> {
        if let Some(unpacked) = gunzip(bytes) {
            return gzip(&self.bytes(&unpacked, role, depth.checked_sub(1)?)?);
        }
        let text = std::str::from_utf8(bytes)
            .ok()
            .filter(|text| !text.contains(|c: char| c.is_control() && !c.is_whitespace()))?;
        Some(self.deep(text, role, depth).into_bytes())
    }

    fn plain(&mut self, text: &str, role: TextRole) -> String {
        if role == TextRole::OwnWord && !text.is_empty() && text.chars().all(|c| c.is_ascii_alphabetic()) {
            return match &mut self.words {
                Pass::Replace(pseudonyms) => pseudonyms.word(text).into_owned(),
                Pass::Collect(collected) => {
                    collected.own.insert(text.to_lowercase());
                    text.to_owned()
                }
            };
        }
        let mut new = String::with_capacity(text.len());
        for part in tokens(text) {
            match (&mut self.words, part) {
                (_, Token::Verbatim(same)) => new.push_str(same),
                (Pass::Collect(_), Token::Address(same)) => new.push_str(same),
                (Pass::Replace(pseudonyms), Token::Address(address)) => {
                    new.push_str(&pseudonyms.address(address))
                }
                (Pass::Collect(collected), Token::Word(word)) => {
                    let lowercase = word.to_lowercase();
                    if !self.vocabulary.is_own(&lowercase) && !schema::is_feature_gate(word) {
                        if role == TextRole::Name {
                            collected.named.insert(lowercase.clone());
                        }
                        collected.words.insert(lowercase);
                    }
                    new.push_str(word);
                }
                (Pass::Replace(pseudonyms), Token::Word(word)) => new.push_str(&pseudonyms.word(word)),
            }
        }
        new
    }

    /// Processes the metadata of the copy.
    fn record(&mut self, record: &Record) -> Record {
        let mut new = record.clone();
        new.secrets = false;
        new.namespace = record.namespace.as_deref().map(|name| self.text(name, TextRole::Name));
        for list in &mut new.lists {
            list.resource = self.text(&list.resource, TextRole::Text);
            list.namespace = list.namespace.as_deref().map(|name| self.text(name, TextRole::Name));
        }
        for unread in &mut new.unread {
            unread.resource = self.text(&unread.resource, TextRole::Text);
            unread.namespace = unread.namespace.as_deref().map(|name| self.text(name, TextRole::Name));
            unread.reason = self.text(&unread.reason, TextRole::Text);
        }
        new.served = record.served.iter().map(|version| self.text(version, TextRole::Text)).collect();
        let mut kubelets: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (config, nodes) in &record.kubelets {
            let config = json::parse(config.as_bytes()).unwrap_or_default();
            let config = json::to_string(&self.value(&config, "", FieldContext::default()));
            kubelets
                .entry(config)
                .or_default()
                .extend(nodes.iter().map(|node| self.text(node, TextRole::Name)));
        }
        new.kubelets = kubelets;
        new.changed_by.push("names replaced by pseudonyms".to_owned());
        new
    }
}

/// Returns whether a field holds a quantity, also in the form that quotas use: `requests.memory`.
fn is_amount(field: &str) -> bool {
    AMOUNTS.contains(&field.rsplit('.').next().unwrap_or_default())
}

/// Returns the words that have a pseudonym and still occur, in plain or encoded form.
fn leaks(new: &Anonymised, pseudonyms: &Pseudonyms) -> Vec<String> {
    let mut leaked = BTreeSet::new();
    let mut look = |text: &str| {
        let words =
            tokens(text).filter_map(|part| if let Token::Word(word) = part { Some(word) } else { None });
        leaked.extend(words.filter(|word| pseudonyms.is_replaced(word)).map(str::to_owned));
    };
    for (_, object) in &new.objects {
        every_text(object, &mut look);
    }
    if let Ok(record) = serde_json::to_string(&new.record) {
        look(&record);
    }
    leaked.into_iter().collect()
}

/// Visits every key and string of a value, and their decoded and decompressed content.
fn every_text(value: &Value, look: &mut dyn FnMut(&str)) {
    fn visit(bytes: &[u8], depth: usize, look: &mut dyn FnMut(&str)) {
        if let Some(unpacked) = gunzip(bytes).filter(|_| depth > 0) {
            return visit(&unpacked, depth - 1, look);
        }
        if let Ok(text) = std::str::from_utf8(bytes) {
            look(text);
            if let Some(bytes) = decode(text).filter(|_| depth > 0) {
                visit(&bytes, depth - 1, look);
            }
        }
    }
    match value {
        Value::Str(text) => visit(text.as_bytes(), DEPTH_MAX, look),
        Value::List(list) => list.iter().for_each(|item| every_text(item, look)),
        Value::Map(map) => map.iter().for_each(|(key, value)| {
            look(key.as_str());
            every_text(value, look);
        }),
        _ => {}
    }
}
