//! The deprecated APIs that clients have requested from an API server.

/// One series of the API server's metric `apiserver_requested_deprecated_apis`, without its subresource.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RequestedApi {
    /// Empty for the core group.
    pub group: String,
    pub version: String,
    /// The plural, such as `flowschemas`.
    pub resource: String,
    /// The Kubernetes version that is planned to remove the API, such as `1.32`. Empty if there is none.
    pub removed_release: String,
}
