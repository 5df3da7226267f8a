//! The Kafka probe against malformed responses. The tests with a real broker are in `external`.

use crate::common::probe::ProbeLog;
use std::io::{Read, Write};
use std::net::TcpListener;
use testkit::RunOutput;

/// Probes a broker that answers its requests with these bodies.
fn probe(login: &str, responses: Vec<Vec<u8>>) -> RunOutput {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has a free port");
    let url = format!("kafka://{login}{}", listener.local_addr().expect("it is bound"));
    std::thread::spawn(move || -> std::io::Result<()> {
        let (mut stream, _) = listener.accept()?;
        for body in responses {
            let mut length = [0; 4];
            stream.read_exact(&mut length)?;
            stream.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize])?;
            stream.write_all(&sized(&[&numbers(&[1]), &body[..]].concat()))?;
        }
        Ok(())
    });
    ProbeLog::new().cli.with_env("ADDRESS", &url).run(["probe", "env:ADDRESS"])
}

fn numbers(numbers: &[i32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_be_bytes()).collect()
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&numbers(&[bytes.len().try_into().expect("it is short")]), bytes].concat()
}

#[test]
fn a_false_array_length_is_an_error_but_another_large_number_is_not() {
    // The throttle time, the number of brokers, an empty cluster ID, the controller's ID and the number of topics.
    let metadata =
        |controller, topics| [numbers(&[0, 0]), vec![0, 0], numbers(&[controller, topics])].concat();
    let ran = probe("", vec![metadata(1, i32::MAX)]);
    assert!(ran.exits(1).contains("does not use the Kafka protocol"), "{}", ran.stdout);
    assert!(!ran.stdout.contains("0 brokers"), "{}", ran.stdout);
    probe("", vec![metadata(i32::MAX, 0); 2]).exits(0);
}

#[test]
fn a_malformed_or_expensive_scram_challenge_is_an_error() {
    for challenge in ["", "r", "r=a,,i=1", "r=a,s=YQ==,i=4000000000"] {
        let handshake = [&[0, 0][..], &numbers(&[1]), b"\0\x0dSCRAM-SHA-512"].concat();
        let challenge = [vec![0; 4], sized(challenge.as_bytes())].concat();
        let ran = probe("app:correct-horse@", vec![handshake, challenge]);
        assert!(ran.exits(1).contains("malformed SCRAM message"), "{}", ran.transcript());
    }
}
