//! The `caBundle` of webhooks and aggregated APIs.

use base64ct::{Base64, Encoding};
use object::Value;
use report::{Evidence, ObjectRef};

use super::EXPIRY_WARN;
use crate::codes;
use crate::context::CheckContext;
use crate::routes::certificate;

/// Checks a `caBundle` with one certificate. In a larger bundle another certificate may be valid.
pub(super) fn judge(
    context: &mut CheckContext<'_>,
    object: &Value,
    what: &str,
    (bundle, pointer): (&Value, &str),
) {
    let pem = Base64::decode_vec(bundle.str()).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let Some(pem) = pem.filter(|pem| pem.matches("-----BEGIN CERTIFICATE-----").count() == 1) else { return };
    let Ok(read) = certificate::read(&pem) else { return };
    let until = read.not_after;
    let (code, title) = if until < context.latest() {
        (
            codes::API_CERTIFICATE_EXPIRED,
            format!("the CA certificate (caBundle) of {what} expired at {until}"),
        )
    } else if until < context.now() + context.duration(&EXPIRY_WARN) {
        (
            codes::API_CERTIFICATE_EXPIRES_SOON,
            format!("the CA certificate (caBundle) of {what} expires at {until}"),
        )
    } else {
        return;
    };
    let object = ObjectRef::of(object);
    let evidence = Evidence::new(pointer, until.rfc3339()).expected("a later expiry date");
    context.report(context.finding_on(code, object, title).evidence(evidence));
}
