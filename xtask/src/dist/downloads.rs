//! The tarballs that were built, and where users download them. Installers and package managers offer only these.

use super::tree::digest;
use super::{Failure, Options, read};

#[derive(Clone, Copy)]
pub(super) struct Platform {
    /// The Rust target triple.
    pub target: &'static str,
    /// The output of `uname -sm`.
    pub uname: &'static str,
    /// The value of `GOOS`.
    pub os: &'static str,
    /// The value of `GOARCH`.
    pub architecture: &'static str,
}

const PLATFORMS: [Platform; 4] = [
    Platform {
        target: "x86_64-unknown-linux-gnu",
        uname: "Linux x86_64",
        os: "linux",
        architecture: "amd64",
    },
    Platform {
        target: "aarch64-unknown-linux-gnu",
        uname: "Linux aarch64",
        os: "linux",
        architecture: "arm64",
    },
    Platform { target: "x86_64-apple-darwin", uname: "Darwin x86_64", os: "darwin", architecture: "amd64" },
    Platform { target: "aarch64-apple-darwin", uname: "Darwin arm64", os: "darwin", architecture: "arm64" },
];

pub(super) struct Tarball {
    pub platform: Platform,
    /// The directory in the tarball.
    pub name: String,
    pub sha256: String,
}

impl Tarball {
    pub(super) fn file(&self) -> String {
        format!("{}.tar.gz", self.name)
    }
}

pub(super) struct Downloads {
    pub version: String,
    pub homepage: Option<String>,
    pub base_url: Option<String>,
    pub tarballs: Vec<Tarball>,
}

impl Downloads {
    /// Finds the tarballs of this version in the output directory, which must have at least one.
    pub(super) fn find(version: &str, options: &Options) -> Result<Self, Failure> {
        let mut tarballs = Vec::new();
        for platform in PLATFORMS {
            let name = format!("seaworthy-{version}-{}", platform.target);
            let path = options.out.join(format!("{name}.tar.gz"));
            if path.is_file() {
                tarballs.push(Tarball { platform, name, sha256: digest(&read(&path)?)? });
            }
        }

        if tarballs.is_empty() {
            let message =
                format!("{} has no tarball of version {version} for a known platform", options.out.display());
            return Err(Failure::new(message, "run `cargo xtask dist` on Linux or macOS, on x86-64 or Arm"));
        }

        let homepage = options.repository.clone();
        let on_github =
            homepage.as_ref().map(|repository| format!("{repository}/releases/download/v{version}"));
        Ok(Self {
            version: version.to_owned(),
            homepage,
            base_url: options.url.clone().or(on_github),
            tarballs,
        })
    }

    /// Returns the URL of a file, or only its name if there is no base URL.
    pub(super) fn url(&self, file: &str) -> String {
        match &self.base_url {
            Some(base) => format!("{base}/{file}"),
            None => file.to_owned(),
        }
    }
}
