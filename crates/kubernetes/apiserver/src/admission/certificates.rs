//! The CertificateApproval, CertificateSigning and CertificateSubjectRestriction admission plugins.

use crate::access::{Attributes, ResourceAttributes};
use crate::call::{AdmissionRequest, Call};
use crate::driver::Driver;
use crate::status::StatusError;
use base64ct::{Base64, Encoding};
use object::Value;

const GROUP: &str = "certificates.k8s.io";

/// The DER encoding of the organization `system:masters` in a CSR: OID 2.5.4.10 and a string of 14 bytes.
const ORGANISATION: [u8; 5] = [0x06, 0x03, 0x55, 0x04, 0x0a];
const MASTERS: &[u8] = b"\x0esystem:masters";

impl<D: Driver> Call<'_, D> {
    /// Requires permission on the signer to approve a CSR.
    pub(super) async fn validate_csr_approval(
        &self,
        admission: AdmissionRequest<'_>,
        request: &Value,
    ) -> Result<(), StatusError> {
        if !self.is_certificate_request("approval") || !admission.updates() {
            return Ok(());
        }
        self.check_signer("approve", admission.old, request).await
    }

    /// Requires permission on the signer to sign a CSR.
    pub(super) async fn validate_csr_signing(
        &self,
        admission: AdmissionRequest<'_>,
        request: &Value,
    ) -> Result<(), StatusError> {
        let new = &request["status"];
        let old = &admission.old["status"];
        let is_same = new["certificate"] == old["certificate"] && new["conditions"] == old["conditions"];
        if !self.is_certificate_request("status") || !admission.updates() || is_same {
            return Ok(());
        }
        self.check_signer("sign", admission.old, request).await
    }

    /// Rejects a CSR for the `system:masters` group.
    pub(super) fn validate_csr_subject(
        &self,
        admission: AdmissionRequest<'_>,
        request: &Value,
    ) -> Result<(), StatusError> {
        let signer = "kubernetes.io/kube-apiserver-client";
        let applies =
            admission.creates() && self.is_certificate_request("") && request["spec"]["signerName"] == signer;
        if applies && names_masters(request["spec"]["request"].str()) {
            let message = format!("use of {signer} signer with system:masters group is not allowed");
            return Err(self.forbidden(request, &message));
        }
        Ok(())
    }

    fn is_certificate_request(&self, subresource: &str) -> bool {
        &*self.storage.group == GROUP
            && &*self.storage.resource == "certificatesigningrequests"
            && &*self.request.subresource == subresource
    }

    /// Checks a verb on the signer, or on all signers of its domain.
    async fn check_signer(&self, verb: &str, old: &Value, new: &Value) -> Result<(), StatusError> {
        let signer = old["spec"]["signerName"].str();
        let domain = signer.split('/').next().unwrap_or_default();
        for name in [signer.to_owned(), format!("{domain}/*")] {
            let resource = ResourceAttributes {
                group: GROUP.to_owned(),
                version: "*".to_owned(),
                resource: "signers".to_owned(),
                name,
                ..ResourceAttributes::default()
            };
            let wanted = Attributes {
                user: &self.request.user,
                verb: verb.to_owned(),
                path: String::new(),
                resource: Some(resource),
            };
            if self.server.authorize(self.driver, &wanted).await.is_ok() {
                return Ok(());
            }
        }
        Err(self.forbidden(new, &format!("user not permitted to {verb} requests with signerName {signer:?}")))
    }
}

/// Returns whether a CSR (base64-encoded PEM) requests the `system:masters` group.
fn names_masters(request: &str) -> bool {
    let Ok(pem) = Base64::decode_vec(request) else { return false };
    let pem = String::from_utf8_lossy(&pem);
    let body: String = pem.lines().filter(|line| !line.starts_with("-----")).map(str::trim).collect();
    let Ok(bytes) = Base64::decode_vec(&body) else { return false };
    // The OID is followed by the string's tag, length and content.
    bytes
        .windows(ORGANISATION.len() + 1 + MASTERS.len())
        .any(|found| found.starts_with(&ORGANISATION) && found.ends_with(MASTERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn system_masters_is_found_in_a_subject() {
        let request = |group: &[u8]| {
            let bytes = [b"\x30\x20\x31", &ORGANISATION[..], &[0x0c, 14], group, b"\x01"].concat();
            let pem = format!(
                "-----BEGIN CERTIFICATE REQUEST-----\n{}\n-----END CERTIFICATE REQUEST-----\n",
                Base64::encode_string(&bytes)
            );
            Base64::encode_string(pem.as_bytes())
        };
        assert!(names_masters(&request(b"system:masters")));
        assert!(!names_masters(&request(b"system:mastery")));
        assert!(!names_masters("eA=="));
    }
}
