//! The flags of `seaworthy probe` for HTTP requests.

use clap::Args;
use probe::HttpSpec;

#[derive(Args, Debug)]
#[command(next_help_heading = "HTTP and gRPC")]
pub(super) struct HttpArgs {
    /// The HTTP method [default: GET]
    #[arg(long, value_name = "METHOD", requires = "targets")]
    method: Option<String>,

    /// Add a request header, or gRPC metadata. To keep the value secret, write env:NAME, file:PATH or
    /// secret:NAMESPACE/NAME/KEY, as in `Authorization: Bearer env:TOKEN`. Can be repeated
    #[arg(long, value_name = "NAME: VALUE", requires = "targets")]
    header: Vec<String>,

    /// The request body, or where it is stored: env:NAME, file:PATH or secret:NAMESPACE/NAME/KEY. Requires --method
    #[arg(long, value_name = "BODY", requires = "method")]
    body: Option<String>,

    /// The HTTP statuses that pass, such as `200,3xx,401-403` [default: below 400; without credentials, also 401 and 403]
    #[arg(long, value_name = "STATUSES", requires = "targets")]
    expect_status: Option<String>,

    /// Do not follow redirects
    #[arg(long)]
    no_follow_redirects: bool,

    /// Use only this HTTP version, 1.1 or 2 [default: the server's choice with TLS, and 1.1 without]
    #[arg(long, value_name = "VERSION", requires = "targets")]
    http_version: Option<String>,

    /// The proxy for HTTP, gRPC, OpenAPI and S3 probes, or `none`. Pass a URL with a password as env:NAME, file:PATH or
    /// secret:NAMESPACE/NAME/KEY [default: from HTTPS_PROXY, HTTP_PROXY and NO_PROXY]
    #[arg(long, value_name = "URL")]
    proxy: Option<String>,
}

impl HttpArgs {
    pub(super) fn spec(&self) -> HttpSpec {
        HttpSpec {
            method: self.method.clone(),
            headers: self.header.clone(),
            body: self.body.clone(),
            expect_status: self.expect_status.clone(),
            version: self.http_version.clone(),
            proxy: self.proxy.clone(),
            follows_redirects: self.no_follow_redirects.then_some(false),
        }
    }
}
