//! The wire format between guests and the simulation.
//!
//! Integers are 32-bit little-endian, and strings are length-prefixed. The guest's side is
//! `guests/go/seaworthy`.

use apiserver::HttpRequest;
use controlplane::ContainerCall;
use object::Text;

/// The maximum size of a message from a guest. A server would reject a larger request anyway.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// A message from a guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GuestMessage {
    /// An HTTP request.
    Request { id: u32, request: HttpRequest },
    /// Cancels a request.
    Cancel { id: u32 },
    /// The response to [`HostMessage::Ask`].
    Answer(String),
    /// The response of one of the guest's own servers.
    Served {
        id: u32,
        /// The HTTP status; 0 if there was no response.
        code: u16,
        /// The body, or the reason why there was no response.
        body: String,
    },
    /// Bytes for the peer of a TCP connection. None mean that the guest has finished writing.
    Data { id: u32, bytes: Vec<u8> },
}

/// A message to a guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostMessage<'a> {
    /// The guest has nothing left to do at this instant.
    Idle,
    /// Starts the program.
    Start {
        /// How many random numbers the guest skips.
        draws: u32,
        /// Its arguments, the program's name first.
        args: &'a [String],
        environment: &'a [(String, String)],
    },
    /// The status and headers of a response.
    Head { id: u32, code: u16, headers: &'a [(&'static str, String)] },
    /// A chunk of a response body.
    Body { id: u32, bytes: &'a [u8] },
    /// The response is complete.
    End { id: u32 },
    /// The connection was lost. The request may have been executed.
    Lost { id: u32 },
    /// The request was not delivered.
    Failed {
        id: u32,
        /// The error, worded as by Go's dialer.
        message: &'a str,
    },
    /// Requests a path of the program, such as `/metrics`.
    Ask(&'a str),
    /// A webhook request to one of the guest's own servers.
    Serve {
        id: u32,
        port: u16,
        /// The path and query.
        target: &'a str,
        body: &'a str,
    },
    /// A TCP connection to a port of the container that the guest plays, from an IP address.
    Offer { id: u32, port: u16, from: &'a str },
    /// A probe or a command in that container.
    Call { id: u32, call: &'a ContainerCall },
}

/// A guest sent a malformed message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the guest sent a message that is none ({0}); its copy of the package seaworthy may be of another release"
)]
pub struct MalformedMessage(&'static str);

impl GuestMessage {
    /// Decodes a message.
    pub fn read(bytes: &[u8]) -> Result<Self, MalformedMessage> {
        if bytes.len() > MESSAGE_BYTES_MAX {
            return Err(MalformedMessage("it is too long"));
        }
        let mut rest = bytes;
        let kind = *rest.split_off_first().ok_or(MalformedMessage("it is empty"))?;
        let id = number(&mut rest)?;
        match kind {
            1 => {
                let method = text(&mut rest)?;
                let target = text(&mut rest)?;
                let count = number(&mut rest)?;
                let mut headers = Vec::new();
                for _ in 0..count {
                    let name = text(&mut rest)?;
                    headers.push((name.to_ascii_lowercase().into(), text(&mut rest)?));
                }
                // Headers come in the random order of a Go map.
                headers.sort();
                let body = slice(&mut rest)?.to_vec();
                let request = HttpRequest { method, target, headers, body, certificate_user: None };
                Ok(Self::Request { id, request })
            }
            2 => Ok(Self::Cancel { id }),
            3 => Ok(Self::Answer(text(&mut rest)?.to_string())),
            4 => {
                let code = number(&mut rest)? as u16;
                Ok(Self::Served { id, code, body: text(&mut rest)?.to_string() })
            }
            5 => Ok(Self::Data { id, bytes: slice(&mut rest)?.to_vec() }),
            _ => Err(MalformedMessage("its kind is unknown")),
        }
    }
}

fn number(rest: &mut &[u8]) -> Result<u32, MalformedMessage> {
    let (head, tail) = rest.split_first_chunk::<4>().ok_or(MalformedMessage("it ends too early"))?;
    *rest = tail;
    Ok(u32::from_le_bytes(*head))
}

fn slice<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], MalformedMessage> {
    let length = number(rest)? as usize;
    rest.split_off(..length).ok_or(MalformedMessage("it ends too early"))
}

fn text(rest: &mut &[u8]) -> Result<Text, MalformedMessage> {
    let bytes = slice(rest)?;
    std::str::from_utf8(bytes).map(Into::into).map_err(|_| MalformedMessage("a text is not UTF-8"))
}

impl HostMessage<'_> {
    /// Encodes the message and appends it to the guest's input.
    pub fn write(&self, out: &mut Vec<u8>) {
        let begin = out.len();
        let kind = match self {
            Self::Idle => 0,
            Self::Start { .. } => 1,
            Self::Head { .. } => 2,
            Self::Body { .. } | Self::Offer { .. } | Self::Call { .. } => 3,
            Self::End { .. } => 4,
            Self::Lost { .. } => 5,
            Self::Ask(_) => 6,
            Self::Serve { .. } => 7,
            Self::Failed { .. } => 8,
        };

        // The length is filled in below, once the payload is written. It does not count these five bytes.
        out.extend([0, 0, 0, 0, kind]);
        let mut put = Encoder(out);
        match self {
            Self::Idle => {}
            Self::Start { draws, args, environment } => {
                put.number(*draws);
                put.number(args.len() as u32);
                args.iter().for_each(|arg| put.text(arg));
                put.number(environment.len() as u32);
                environment.iter().for_each(|(name, value)| {
                    put.text(name);
                    put.text(value);
                });
            }
            Self::Head { id, code, headers } => {
                put.number(*id);
                put.number(u32::from(*code));
                put.number(headers.len() as u32);
                headers.iter().for_each(|(name, value)| {
                    put.text(name);
                    put.text(value);
                });
            }
            Self::Body { id, bytes } => {
                put.number(*id);
                put.0.extend_from_slice(bytes);
            }
            Self::End { id } | Self::Lost { id } => put.number(*id),
            Self::Ask(path) => put.text(path),
            Self::Failed { id, message } => {
                put.number(*id);
                put.text(message);
            }
            Self::Serve { id, port, target, body } => {
                put.number(*id);
                put.number(u32::from(*port));
                put.text(target);
                put.text(body);
            }
            Self::Offer { id, port, from } => put.call(0, *id, *port, &[from]),
            Self::Call { id, call: ContainerCall::Tcp { port } } => put.call(1, *id, *port, &[]),
            Self::Call { id, call: ContainerCall::Http { port, url, headers } } => {
                let headers = headers.iter().flat_map(|(name, value)| [&**name, &**value]);
                put.call(2, *id, *port, &[&**url].into_iter().chain(headers).collect::<Vec<_>>());
            }
            Self::Call { id, call: ContainerCall::Exec { command } } => {
                put.call(3, *id, 0, &command.iter().map(String::as_str).collect::<Vec<_>>());
            }
        }

        let length = (out.len() - begin - 5) as u32;
        out[begin..begin + 4].copy_from_slice(&length.to_le_bytes());
    }
}

struct Encoder<'a>(&'a mut Vec<u8>);

impl Encoder<'_> {
    fn number(&mut self, number: u32) {
        self.0.extend(number.to_le_bytes());
    }

    fn text(&mut self, text: &str) {
        self.number(text.len() as u32);
        self.0.extend_from_slice(text.as_bytes());
    }

    /// Writes a call to a container as a chunk of response 0 (`guests/go/seaworthy/container.go`).
    fn call(&mut self, kind: u32, id: u32, port: u16, words: &[&str]) {
        let length = 16 + words.iter().map(|word| 4 + word.len()).sum::<usize>();
        for number in [0, length as u32, kind, id, port.into(), words.len() as u32] {
            self.number(number);
        }
        for word in words {
            self.text(word);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_truncated_message_is_rejected() {
        let mut whole = vec![1, 7, 0, 0, 0];
        for part in ["GET", "/api"] {
            Encoder(&mut whole).text(part);
        }
        Encoder(&mut whole).number(1);
        for part in ["Accept", "application/json", "body"] {
            Encoder(&mut whole).text(part);
        }
        let Ok(GuestMessage::Request { id: 7, request }) = GuestMessage::read(&whole) else {
            panic!("it is a request")
        };
        assert_eq!((&*request.method, request.header("accept")), ("GET", Some("application/json")));
        for length in 0..whole.len() {
            assert!(GuestMessage::read(&whole[..length]).is_err(), "{length} bytes");
        }
    }

    #[test]
    fn a_frame_starts_with_its_length() {
        let mut out = Vec::new();
        HostMessage::Idle.write(&mut out);
        HostMessage::Body { id: 3, bytes: b"ab" }.write(&mut out);
        assert_eq!(out, [0, 0, 0, 0, 0, 6, 0, 0, 0, 3, 3, 0, 0, 0, b'a', b'b']);
    }
}
