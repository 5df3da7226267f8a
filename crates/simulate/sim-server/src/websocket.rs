//! Connections that go on as a WebSocket: the output of containers, which clients ask for in this protocol.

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

/// How long a client may take to agree to the end.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// What is needed of a request to go on with its connection.
pub(crate) struct WebSocketUpgrade {
    connection: OnUpgrade,
    key: Option<HeaderValue>,
}

impl WebSocketUpgrade {
    /// Takes it from a request.
    pub(crate) fn new(connection: OnUpgrade, headers: &HeaderMap) -> Self {
        Self { connection, key: headers.get(SEC_WEBSOCKET_KEY).cloned() }
    }

    /// Completes the answer that says so, and sends the events once the client has it.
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
            // A client that goes away meanwhile is noticed by whoever serves the connection.
            if let Ok(connection) = self.connection.await {
                let socket =
                    WebSocketStream::from_raw_socket(TokioIo::new(connection), Role::Server, None).await;
                send(socket, events).await;
            }
            drop(cancellation);
        });
    }
}

/// Sends all events; what the client says to a program that reads nothing is dropped.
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
