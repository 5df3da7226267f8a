//! SCRAM authentication (RFC 5802, RFC 7677). The password is never sent, and the server proves that it knows
//! it.

use base64ct::{Base64, Encoding};
use redact::Secret;
use ring::rand::{SecureRandom, SystemRandom};
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

/// The highest accepted iteration count. More would keep the client busy for seconds.
const ROUNDS_MAX: u32 = 1_000_000;

/// A SCRAM mechanism and its hash functions.
pub(super) struct Mechanism {
    pub name: &'static str,
    hash: &'static digest::Algorithm,
    mac: hmac::Algorithm,
    derivation: pbkdf2::Algorithm,
}

pub(super) static SHA_256: Mechanism = Mechanism {
    name: "SCRAM-SHA-256",
    hash: &digest::SHA256,
    mac: hmac::HMAC_SHA256,
    derivation: pbkdf2::PBKDF2_HMAC_SHA256,
};

pub(super) static SHA_512: Mechanism = Mechanism {
    name: "SCRAM-SHA-512",
    hash: &digest::SHA512,
    mac: hmac::HMAC_SHA512,
    derivation: pbkdf2::PBKDF2_HMAC_SHA512,
};

/// The client's state during one exchange.
pub(super) struct Scram {
    function: &'static Mechanism,
    password: String,
    nonce: String,
    /// The `client-first-message-bare`.
    first: String,
    /// The expected server signature.
    proof: Vec<u8>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum ScramError {
    #[error("the server sent an invalid {mechanism} challenge")]
    InvalidChallenge { mechanism: &'static str },
    #[error("the server's SCRAM nonce does not match the nonce that Seaworthy sent")]
    NonceMismatch,
    #[error("the server's SCRAM iteration count is not between 1 and {}", ROUNDS_MAX)]
    TooManyIterations,
    #[error("the server rejected the credentials: {message}")]
    Rejected { message: String },
    #[error("the server's SCRAM signature is invalid, so the server's identity could not be verified")]
    InvalidServerProof,
}

impl Scram {
    pub(super) fn new(function: &'static Mechanism, user: &str, password: Option<&Secret>) -> Self {
        let mut random = [0; 18];
        SystemRandom::new().fill(&mut random).expect("the operating system gives random bytes");
        Self::with_nonce(function, user, password.map_or("", Secret::expose), Base64::encode_string(&random))
    }

    fn with_nonce(function: &'static Mechanism, user: &str, password: &str, nonce: String) -> Self {
        let first = format!("n={},r={nonce}", user.replace('=', "=3D").replace(',', "=2C"));
        Self { function, password: password.to_owned(), nonce, first, proof: Vec::new() }
    }

    /// Returns the client's first message, without channel binding.
    pub(super) fn first(&self) -> String {
        format!("n,,{}", self.first)
    }

    /// Returns the client's final message for the server's first message.
    pub(super) fn answer(&mut self, server: &str) -> Result<String, ScramError> {
        let field = |name: &str| server.split(',').find_map(|field| field.strip_prefix(name));
        let (nonce, salt, rounds) = (field("r="), field("s="), field("i="));
        let salt = salt.and_then(|salt| Base64::decode_vec(salt).ok());
        let rounds = rounds.and_then(|rounds| rounds.parse().ok());
        let (Some(nonce), Some(salt), Some(rounds)) = (nonce, salt, rounds) else {
            return Err(ScramError::InvalidChallenge { mechanism: self.function.name });
        };
        if !nonce.starts_with(&self.nonce) {
            return Err(ScramError::NonceMismatch);
        }
        let rounds = NonZeroU32::new(rounds).filter(|rounds| rounds.get() <= ROUNDS_MAX);
        let rounds = rounds.ok_or(ScramError::TooManyIterations)?;
        let mac = |key: &[u8], text: &[u8]| hmac::sign(&hmac::Key::new(self.function.mac, key), text);
        let mut salted = vec![0; self.function.hash.output_len()];
        pbkdf2::derive(self.function.derivation, rounds, &salt, self.password.as_bytes(), &mut salted);
        let client_key = mac(&salted, b"Client Key");
        let stored_key = digest::digest(self.function.hash, client_key.as_ref());
        // `biws` is the header of the first message, in base64.
        let last = format!("c=biws,r={nonce}");
        let all = format!("{},{server},{last}", self.first);
        let signature = mac(stored_key.as_ref(), all.as_bytes());
        let proof = client_key.as_ref().iter().zip(signature.as_ref()).map(|(key, sign)| key ^ sign);
        let proof: Vec<u8> = proof.collect();
        self.proof = mac(mac(&salted, b"Server Key").as_ref(), all.as_bytes()).as_ref().to_vec();
        Ok(format!("{last},p={}", Base64::encode_string(&proof)))
    }

    /// Verifies the server's final message.
    pub(super) fn check(&self, server: &str) -> Result<(), ScramError> {
        if let Some(error) = server.strip_prefix("e=") {
            return Err(ScramError::Rejected { message: error.to_owned() });
        }
        let proof =
            server.strip_prefix("v=").and_then(|proof| Base64::decode_vec(proof.split(',').next()?).ok());
        let is_right = !self.proof.is_empty() && proof.is_some_and(|proof| proof == self.proof);
        if is_right { Ok(()) } else { Err(ScramError::InvalidServerProof) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_the_standard_comes_out() {
        // RFC 7677, section 3.
        let nonce = "rOprNGfwEbeRWgbNEkqO".to_owned();
        let mut scram = Scram::with_nonce(&SHA_256, "user", "pencil", nonce);
        assert_eq!(scram.first(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let server = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        assert_eq!(
            scram.answer(server).unwrap(),
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
             p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        assert!(scram.check("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=").is_ok());
        assert!(scram.check("v=AAAA").is_err(), "a server that does not know the password is not believed");
    }
}
