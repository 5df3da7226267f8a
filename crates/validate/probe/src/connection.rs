//! Bytes to and from a server: names, addresses, and answers read up to a limit.

use crate::error::Fault;
use crate::target::Place;
use futures_util::future::{join_all, select_ok};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

/// The longest answer that is read, in bytes.
pub(crate) const ANSWER_BYTES_MAX: usize = 16 << 20;

/// How many addresses of one name are tried.
const ADDRESSES_MAX: usize = 16;

/// How long the other addresses of a name may take once one has answered.
const OTHERS_MAX: Duration = Duration::from_secs(3);

/// Bytes both ways.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection to a server.
pub(crate) struct Wire {
    stream: BufReader<Box<dyn Stream>>,
    /// How many bytes the answer to the last question may still have, whatever parts it has.
    left: usize,
}

impl Wire {
    pub(crate) fn new(stream: impl Stream + 'static) -> Self {
        Self { stream: BufReader::new(Box::new(stream)), left: ANSWER_BYTES_MAX }
    }

    /// Gives the connection to somebody else. Nothing may have been read ahead.
    pub(crate) fn into_stream(self) -> Result<Box<dyn Stream>, Fault> {
        // What came before TLS in plain text must not be taken for an answer that came through it.
        let is_clean = self.stream.buffer().is_empty();
        is_clean.then(|| self.stream.into_inner()).ok_or_else(|| Fault::new("it speaks before it is asked"))
    }

    /// Sends bytes. A server that refuses says why and hangs up: that it does not listen any more tells who reads on.
    pub(crate) async fn send(&mut self, bytes: impl AsRef<[u8]>) -> Result<(), Fault> {
        self.left = ANSWER_BYTES_MAX;
        let sent = async {
            self.stream.write_all(bytes.as_ref()).await?;
            self.stream.flush().await
        };
        match sent.await {
            Err(error) if !matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) => {
                Err(error.into())
            }
            _ => Ok(()),
        }
    }

    pub(crate) async fn byte(&mut self) -> Result<u8, Fault> {
        Ok(self.stream.read_u8().await?)
    }

    /// Reads so many bytes; of no answer more than the limit.
    pub(crate) async fn bytes(&mut self, count: usize) -> Result<Vec<u8>, Fault> {
        self.left = self.left.checked_sub(count).ok_or_else(too_long)?;
        // Room is made as bytes come, not as a length promises.
        let mut bytes = Vec::new();
        (&mut self.stream).take(count as u64).read_to_end(&mut bytes).await?;
        if bytes.len() < count { Err(cut_off()) } else { Ok(bytes) }
    }

    /// Reads a line without its end.
    pub(crate) async fn line(&mut self) -> Result<String, Fault> {
        let mut line = Vec::new();
        (&mut self.stream).take(self.left as u64).read_until(b'\n', &mut line).await?;
        self.left -= line.len();
        if line.pop() != Some(b'\n') {
            return Err(if self.left == 0 { too_long() } else { cut_off() });
        }
        line.pop_if(|last| *last == b'\r');
        Ok(String::from_utf8_lossy(&line).into_owned())
    }
}

fn too_long() -> Fault {
    let megabytes = ANSWER_BYTES_MAX >> 20;
    Fault::new(format!("its answer is longer than {megabytes} MiB, or in another protocol"))
}

fn cut_off() -> Fault {
    Fault::new("the connection was closed before the answer had come")
}

/// Finds the addresses of a host.
pub(crate) async fn resolve(place: &Place) -> Result<Vec<SocketAddr>, Fault> {
    let found = lookup_host((place.host.as_str(), place.port)).await;
    let mut found: Vec<SocketAddr> = found.map(Iterator::collect).unwrap_or_default();
    found.sort();
    found.dedup();
    found.truncate(ADDRESSES_MAX);
    if found.is_empty() {
        Err(Fault::new(format!("no address is known for {}", place.host)))
    } else {
        Ok(found)
    }
}

/// Connects to whichever address answers first.
pub(crate) async fn dial(addresses: &[SocketAddr]) -> Result<TcpStream, Fault> {
    let attempts = addresses.iter().map(|address| Box::pin(TcpStream::connect(*address)));
    let (stream, _) = select_ok(attempts).await?;
    // Requests are small and waited for.
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Gives the addresses that accept no connection, of the family of one that does: where a whole family leads nowhere,
/// clients use the other.
pub(crate) async fn dead(addresses: &[SocketAddr], reached: SocketAddr) -> Vec<(SocketAddr, String)> {
    let others = addresses.iter().filter(|other| **other != reached && other.is_ipv4() == reached.is_ipv4());
    let attempts =
        others.map(async |address| match timeout(OTHERS_MAX, TcpStream::connect(*address)).await {
            Ok(outcome) => outcome.err().map(|error| (*address, source::reason(&error))),
            Err(_) => Some((*address, format!("no answer within {} s", OTHERS_MAX.as_secs()))),
        });
    join_all(attempts).await.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_has_a_limit_however_many_parts_it_has() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        runtime.block_on(async {
            let half = ANSWER_BYTES_MAX / 2;
            let mut wire = Wire::new(std::io::Cursor::new(vec![b'a'; 2 * ANSWER_BYTES_MAX]));
            assert_eq!(wire.bytes(half).await.map(|bytes| bytes.len()), Ok(half));
            assert_eq!(wire.bytes(half + 1).await, Err(too_long()));
            assert_eq!(wire.line().await, Err(too_long()));
            // The next question has an answer of its own.
            wire.send("").await.expect("it is written");
            assert_eq!(wire.bytes(half).await.map(|bytes| bytes.len()), Ok(half));
        });
    }

    #[test]
    fn an_address_that_is_dead_beside_one_that_answers_is_named() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
        let alive = listener.local_addr().expect("it is bound");
        let addresses =
            ["127.0.0.2", "::1"].map(|host| SocketAddr::new(host.parse().expect("it is one"), alive.port()));
        let all = [&[alive], &addresses[..]].concat();
        let reached =
            runtime.block_on(dial(&all)).expect("one answers").peer_addr().expect("it is connected");
        assert_eq!(reached, alive);
        let dead = runtime.block_on(dead(&all, reached));
        assert_eq!(dead, [(addresses[0], "connection refused".to_owned())]);
    }
}
