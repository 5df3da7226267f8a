//! The `format` library, which validates names and other strings.
//!
//! Upstream: `k8s.io/apiserver/pkg/cel/library/format.go`.

use super::NativeFunction;
use super::convert::{is_base64, texts};
use super::strings::text;
use super::url::Url;
use crate::value::{EvalError, EvalResult, Val};
use object::{Time, names};

/// A named format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NamedFormat(&'static str);

const NAMES: [&str; 13] = [
    "byte",
    "date",
    "datetime",
    "dns1035Label",
    "dns1035LabelPrefix",
    "dns1123Label",
    "dns1123LabelPrefix",
    "dns1123Subdomain",
    "dns1123SubdomainPrefix",
    "labelValue",
    "qualifiedName",
    "uri",
    "uuid",
];

pub(super) fn find(name: &str) -> Option<NativeFunction> {
    fn made<'a, const AT: usize>(_: &[Val<'a>]) -> EvalResult<'a> {
        Ok(Val::Format(NamedFormat(NAMES[AT])))
    }
    let constants: [NativeFunction; 13] = [
        made::<0>, made::<1>, made::<2>, made::<3>, made::<4>, made::<5>, made::<6>, made::<7>, made::<8>,
        made::<9>, made::<10>, made::<11>, made::<12>,
    ];
    Some(match name {
        "format.named" => |args| {
            let wanted = text(args, 0)?;
            let found = NAMES.into_iter().find(|name| *name == wanted);
            Ok(found.map_or(Val::Optional(None), |name| Val::some(Val::Format(NamedFormat(name)))))
        },
        "validate" => |args| {
            let Val::Format(format) = &args[0] else { return Err(EvalError::no_overload()) };
            let errors = format.errors(text(args, 1)?);
            Ok(if errors.is_empty() { Val::Optional(None) } else { Val::some(texts(errors)) })
        },
        _ => {
            let wanted = name.strip_prefix("format.")?;
            return NAMES.iter().position(|name| *name == wanted).map(|at| constants[at]);
        }
    })
}

impl NamedFormat {
    /// Returns the validation errors of a string.
    fn errors(self, text: &str) -> Vec<String> {
        let unless = |good: bool, message: &str| if good { Vec::new() } else { vec![message.to_owned()] };
        // A prefix may end in a dash, because more follows.
        let prefix = match text.strip_suffix('-') {
            Some(shorter) if !shorter.is_empty() => format!("{shorter}a"),
            _ => text.to_owned(),
        };
        match self.0 {
            "dns1123Label" => names::dns1123_label_errors(text),
            "dns1123LabelPrefix" => names::dns1123_label_errors(&prefix),
            "dns1035Label" => names::dns1035_label_errors(text),
            "dns1035LabelPrefix" => names::dns1035_label_errors(&prefix),
            "dns1123Subdomain" => names::dns1123_subdomain_errors(text),
            "dns1123SubdomainPrefix" => names::dns1123_subdomain_errors(&prefix),
            "qualifiedName" => names::qualified_name_errors(text),
            "labelValue" => names::label_value_errors(text),
            "uri" => Url::parse(text).err().iter().map(ToString::to_string).collect(),
            "uuid" => unless(is_uuid(text), "does not match the UUID format"),
            "byte" => unless(!text.is_empty() && is_base64(text), "invalid base64"),
            "date" => unless(Time::parse(&format!("{text}T00:00:00Z")).is_ok(), "invalid date"),
            _ => unless(Time::parse(text).is_ok(), "invalid datetime"),
        }
    }
}

/// Returns whether a string is a UUID, with or without dashes.
fn is_uuid(text: &str) -> bool {
    let mut rest = text;
    for length in [8, 4, 4, 4, 12] {
        let Some((part, after)) = rest.split_at_checked(length) else { return false };
        if !part.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return false;
        }
        rest = after.strip_prefix('-').filter(|_| length < 12).unwrap_or(after);
    }
    rest.is_empty()
}
