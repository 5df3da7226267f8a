//! Connects the real API servers to the webhooks of an operator's native binary.

use crate::error::Result;
use base64ct::{Base64, Encoding};
use object::{ObjectExt, Value, value};
use real_control_plane::LocalControlPlane;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpStream, UnixListener, UnixStream};
use tokio::task::JoinSet;

/// Where controller-runtime serves webhooks by default, and where it looks for their certificate below `TMPDIR`.
const ADDRESS: &str = "127.0.0.1:9443";
const CERTIFICATES: &str = "k8s-webhook-server/serving-certs";
const REQUEST_BYTES_MAX: u64 = 8192;
const CONVERSION: [&str; 4] = ["spec", "conversion", "webhook", "clientConfig"];

pub(crate) const KINDS: [&str; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];

pub(crate) fn has_webhook(object: &Value) -> bool {
    KINDS.contains(&object.kind())
        || object.kind() == "CustomResourceDefinition" && !object["spec"]["conversion"]["webhook"].is_null()
}

/// Points an object's webhooks at the operator.
pub(crate) fn redirect(mut object: Value, plane: &LocalControlPlane) -> Value {
    let redirected = |config: &Value| {
        let in_url = config["url"].str().splitn(4, '/').nth(3);
        let path = in_url.unwrap_or(config["service"]["path"].str()).trim_start_matches('/');
        value!({"url": format!("https://{ADDRESS}/{path}"), "caBundle": Base64::encode_string(plane.certificate().as_bytes())})
    };

    if KINDS.contains(&object.kind()) {
        let webhooks = object["webhooks"].items().iter();
        let webhooks: Value = webhooks
            .map(|webhook| webhook.clone().with(&["clientConfig"], redirected(&webhook["clientConfig"])))
            .collect();
        object.set(&["webhooks"], webhooks);
    } else if has_webhook(&object) {
        let config = redirected(&object["spec"]["conversion"]["webhook"]["clientConfig"]);
        object.set(&CONVERSION, config);
    }
    object
}

/// Gives the operator its certificate, and passes the API servers' calls on to it until the result is dropped.
pub(crate) fn serve(plane: &LocalControlPlane) -> Result<JoinSet<()>> {
    plane.write(&format!("{CERTIFICATES}/tls.crt"), plane.certificate())?;
    plane.write(&format!("{CERTIFICATES}/tls.key"), plane.key()?.expose())?;

    let listener = UnixListener::bind(plane.egress_socket())?;
    let mut task = JoinSet::new();
    task.spawn(async move {
        let mut tunnels = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            tunnels.spawn(tunnel(stream));
            while tunnels.try_join_next().is_some() {}
        }
    });
    Ok(task)
}

/// Answers a CONNECT request for the operator's address, and closes any other.
async fn tunnel(stream: UnixStream) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut request = String::new();
    let mut head = (&mut stream).take(REQUEST_BYTES_MAX);
    while head.read_line(&mut request).await? > "\r\n".len() {}

    if request.starts_with(&format!("CONNECT {ADDRESS} ")) {
        let mut operator = TcpStream::connect(ADDRESS).await?;
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
        copy_bidirectional(&mut stream, &mut operator).await?;
    }
    Ok(())
}
