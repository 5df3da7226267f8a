//! Response bodies: complete, or the streamed events of a watch.

use crate::engine::Command;
use crate::events::EventReceiver;
use crate::frontend::Frontend;
use apiserver::HttpBody;
use bytes::{Bytes, BytesMut};
use controlplane::EVENTS_UNREAD_MAX;
use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::body::{Body, Frame, SizeHint};
use std::convert::Infallible;
use std::io::Write;
use std::pin::Pin;
use std::task::{Context, Poll};

/// Responses below this size are not compressed (`defaultGzipThresholdBytes` in
/// `k8s.io/apiserver/pkg/endpoints/handlers/responsewriters/writers.go`).
const GZIP_BYTES_MIN: usize = 128 * 1024;
/// The level of compression (`defaultGzipContentEncodingLevel`, same file).
const GZIP_LEVEL: u32 = 1;
/// Pending events are written in batches up to this size.
const BATCH_BYTES_MAX: usize = 64 * 1024;

/// Cancels a request in the simulation when dropped.
pub(crate) struct Cancellation {
    frontend: Option<Frontend>,
    id: u64,
}

impl Cancellation {
    pub(crate) fn new(frontend: Frontend, id: u64) -> Self {
        Self { frontend: Some(frontend), id }
    }

    /// Marks the response as complete, so that dropping this cancels nothing.
    pub(crate) fn disarm(mut self) {
        self.frontend = None;
    }

    fn grant(&self, events: u64) {
        if let Some(frontend) = &self.frontend {
            frontend.send(Command::Grant { id: self.id, events });
        }
    }
}

impl Drop for Cancellation {
    fn drop(&mut self) {
        if let Some(frontend) = self.frontend.take() {
            frontend.send(Command::Cancel { id: self.id });
        }
    }
}

pub(crate) enum ResponseBody {
    /// The complete body, until it is taken.
    Whole(Option<Bytes>),
    /// The events of a watch.
    Watch(Box<WatchBody>),
}

/// A watch that is being written.
pub(crate) struct WatchBody {
    events: EventReceiver,
    cancellation: Cancellation,
    /// Events consumed and not yet acknowledged.
    taken: u64,
}

impl ResponseBody {
    /// Builds a complete body, compressed if the client accepts that and it is large enough. Also returns
    /// whether it is compressed.
    pub(crate) fn whole(body: HttpBody, takes_gzip: bool) -> (Self, bool) {
        // Pre-encoded bodies, such as the OpenAPI document, are sent unchanged.
        let may_be_packed = takes_gzip && !matches!(body, HttpBody::Bytes(_));
        let bytes = body.into_bytes();
        if may_be_packed && bytes.len() > GZIP_BYTES_MIN {
            let mut encoder =
                GzEncoder::new(Vec::with_capacity(bytes.len() / 4), Compression::new(GZIP_LEVEL));
            if let Ok(packed) = encoder.write_all(&bytes).and_then(|()| encoder.finish()) {
                return (Self::Whole(Some(packed.into())), true);
            }
        }
        (Self::Whole(Some(bytes.into())), false)
    }

    /// Creates the body of a watch.
    pub(crate) fn watch(events: EventReceiver, cancellation: Cancellation) -> Self {
        Self::Watch(Box::new(WatchBody { events, cancellation, taken: 0 }))
    }
}

impl WatchBody {
    /// Returns the pending events as one chunk; `None` when the watch has ended.
    fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        let Poll::Ready(first) = self.events.poll_next(cx) else { return Poll::Pending };
        let Some(first) = first else { return Poll::Ready(None) };
        self.took_one();
        let mut batch: Option<BytesMut> = None;
        // The next call sees the end again.
        while batch.as_ref().map_or(first.len(), BytesMut::len) < BATCH_BYTES_MAX
            && let Poll::Ready(Some(next)) = self.events.poll_next(cx)
        {
            self.took_one();
            batch.get_or_insert_with(|| BytesMut::from(&*first)).extend_from_slice(&next);
        }
        Poll::Ready(Some(batch.map_or(first, BytesMut::freeze)))
    }

    fn took_one(&mut self) {
        self.taken += 1;
        if self.taken >= EVENTS_UNREAD_MAX / 2 {
            self.cancellation.grant(self.taken);
            self.taken = 0;
        }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        match &mut *self {
            Self::Whole(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Self::Watch(watching) => {
                watching.poll_batch(cx).map(|batch| batch.map(|bytes| Ok(Frame::data(bytes))))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Self::Whole(bytes) if bytes.as_ref().is_none_or(Bytes::is_empty))
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Whole(bytes) => SizeHint::with_exact(bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)),
            Self::Watch(_) => SizeHint::default(),
        }
    }
}
