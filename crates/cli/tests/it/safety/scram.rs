//! A server that begins SCRAM must finish it. No real server can be configured not to.

use super::{cli, run};
use std::io::{Read, Write};
use std::net::TcpListener;

#[test]
fn a_server_cannot_skip_its_proof_or_ask_for_the_plain_password() {
    // AuthenticationOk and AuthenticationCleartextPassword.
    for request in [0, 3] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let sasl = b"R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0";
            stream
                .write_all(&[&sasl[..], b"R\0\0\0\x08\0\0\0", &[request], b"Z\0\0\0\x05I"].concat())
                .unwrap();
            let mut received = Vec::new();
            // The client resets the connection.
            drop(stream.read_to_end(&mut received));
            String::from_utf8_lossy(&received).into_owned()
        });
        let cli = cli().with_env("PGPASSWORD", "correct-horse");
        let ran = run(&cli, &format!("probe postgres://app@127.0.0.1:{port}?sslmode=disable"));
        assert!(ran.exits(1).contains("protocol does not allow"), "{}", ran.stdout);
        assert!(!server.join().unwrap().contains("correct-horse"));
    }
}
