//! One etcd and one kube-apiserver without a copy of a cluster, for measurements.

use crate::binaries::ServerBinaries;
use crate::error::Result;
use crate::flags::{Component, Flags};
use crate::http2::{self, Http2Connection};
use crate::processes::{Admission, ApiServer, Sandbox};
use redact::Secret;
use std::net::{Ipv4Addr, SocketAddr};

/// A running API server on loopback. Dropping it stops both processes and removes their data.
pub struct LocalApiServer {
    server: ApiServer,
    sandbox: Sandbox,
}

impl LocalApiServer {
    /// Starts a server with more users, each with its groups, and more flags. It runs Go code on at most `cores` cores.
    pub async fn start(
        binaries: &ServerBinaries,
        users: &[(&str, Vec<&str>)],
        flags: Vec<String>,
        cores: u32,
    ) -> Result<Self> {
        let mut sandbox = Sandbox::start(&binaries.etcd).await?;
        sandbox.set_users(users)?;
        (sandbox.api_server_flags, sandbox.api_server_cores) = (flags, Some(cores));
        let flags = Flags::none(Component::ApiServer);
        let server = sandbox.start_api_server(&binaries.api_server, &flags, Admission::Normal).await?;
        Ok(Self { server, sandbox })
    }

    pub fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.server.port).into()
    }

    pub async fn connect(&self) -> std::io::Result<Http2Connection> {
        http2::connect(self.address(), &self.sandbox.certificate).await
    }

    /// Returns the token of a user, or else of the administrator.
    pub fn token(&self, user: Option<&str>) -> Secret {
        self.sandbox.token_of(user)
    }
}
