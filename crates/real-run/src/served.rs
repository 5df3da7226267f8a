//! Verifies that a real API server serves the kinds of a scenario's objects.
//!
//! The objects are written straight to etcd, where a server of another version would ignore them without an error.

use crate::error::Result;
use crate::obstacles::Obstacle;
use http::StatusCode;
use http::header::AUTHORIZATION;
use http_body_util::Full;
use object::{ObjectExt, Value};
use real_control_plane::LocalControlPlane;
use schema::{Schema, split_api_version};
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Fails for the first built-in kind that the API server on a port does not serve.
pub(crate) async fn verify(
    plane: &LocalControlPlane,
    port: u16,
    schema: &Schema,
    objects: &[Value],
) -> Result<()> {
    let mut connection = plane.connect(port).await?;
    let mut verified = BTreeSet::new();

    for object in objects {
        let api_version = object.api_version();
        let kind = object.kind();
        let (group, version) = split_api_version(api_version);
        let Some(resource) = schema.resource_for_kind(group, version, kind) else { continue };

        // Every version serves the core group, whose lists can be large in a run with the capacity model.
        if group.is_empty() || !verified.insert((api_version, kind)) {
            continue;
        }

        let request = http::Request::get(format!(
            "https://127.0.0.1:{port}/apis/{api_version}/{}?limit=1",
            resource.plural
        ))
        .header(AUTHORIZATION, format!("Bearer {}", plane.token().expose()))
        .body(Full::default())
        .map_err(io::Error::other)?;
        let responding = tokio::time::timeout(RESPONSE_TIMEOUT, connection.send_request(request));
        let response = responding.await.map_err(io::Error::from)??;

        if response.status() == StatusCode::NOT_FOUND {
            return Err(
                Obstacle::NotServed { kind: kind.to_owned(), api_version: api_version.to_owned() }.into()
            );
        }
    }
    Ok(())
}
