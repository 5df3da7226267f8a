//! Upgrades connections to WebSocket, over which clients receive the output of containers.

use crate::body::{Cancellation, ResponseBody};
use crate::events::EventReceiver;
use futures_util::{SinkExt, StreamExt};
use hyper::header::{HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY};
use hyper::upgrade::OnUpgrade;
use hyper::{HeaderMap, Response};
use hyper_util::rt::TokioIo;
use std::future::poll_fn;
use std::time::Duration;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::frame::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{Message, Role};

/// How long a client may take to acknowledge the close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The parts of a request that are needed to upgrade its connection.
pub(crate) struct WebSocketUpgrade {
    connection: OnUpgrade,
    key: Option<HeaderValue>,
}

impl WebSocketUpgrade {
    pub(crate) fn new(connection: OnUpgrade, headers: &HeaderMap) -> Self {
        Self { connection, key: headers.get(SEC_WEBSOCKET_KEY).cloned() }
    }

    /// Completes the upgrade response, and streams the events once the client has received it.
    pub(crate) fn accept(
        self,
        answer: &mut Response<ResponseBody>,
        events: EventReceiver,
        cancellation: Cancellation,
    ) {
        let accepted = self.key.map(|key| HeaderValue::try_from(derive_accept_key(key.as_bytes())));
        if let Some(Ok(accepted)) = accepted {
            answer.headers_mut().insert(SEC_WEBSOCKET_ACCEPT, accepted);
        }
        tokio::spawn(async move {
            // The connection's own task notices a client that disconnects.
            if let Ok(connection) = self.connection.await {
                let socket =
                    WebSocketStream::from_raw_socket(TokioIo::new(connection), Role::Server, None).await;
                send(socket, events).await;
            }
            drop(cancellation);
        });
    }
}

/// Sends all events. Input from the client is dropped, because simulated containers read nothing.
async fn send(mut socket: WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>, mut events: EventReceiver) {
    loop {
        tokio::select! {
            event = poll_fn(|cx| events.poll_next(cx)) => match event {
                Some(bytes) => if socket.send(Message::Binary(bytes)).await.is_err() { return },
                None => break,
            },
            event = socket.next() => if !matches!(event, Some(Ok(_))) { return },
        }
    }
    let end = CloseFrame { code: CloseCode::Normal, reason: "".into() };
    if socket.close(Some(end)).await.is_ok() {
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, async { while let Some(Ok(_)) = socket.next().await {} })
            .await;
    }
}
