//! The HTTP handler chain.
//!
//! The order is that of `DefaultBuildHandlerChain` in `k8s.io/apiserver`: authentication, authorization,
//! content negotiation, and then the body.

mod body;
mod non_resource;
mod response;
mod route;

pub use body::BODY_BYTES_MAX;
pub use response::{EventEncoder, HttpBody, HttpResponse};
pub use route::parse_request;

use self::response::ResponseEncoder;
use crate::access::Attributes;
use crate::driver::Driver;
use crate::http_request::HttpRequest;
use crate::response::Response;
use crate::server::Server;
use object::GoDuration;

impl Server {
    /// Handles an HTTP request.
    pub async fn handle_http(&self, driver: &impl Driver, request: HttpRequest) -> HttpResponse {
        let form = ResponseEncoder::default();
        let answer = self.serve_http(driver, &request).await;
        answer.unwrap_or_else(|refusal| form.write(refusal, &request, driver.now()))
    }

    async fn serve_http(&self, driver: &impl Driver, http: &HttpRequest) -> Result<HttpResponse, Response> {
        // An invalid timeout is rejected before authentication (`withRequestDeadline`).
        let timeout = http.query("timeout").filter(|text| !text.is_empty());
        if timeout.is_some_and(|text| GoDuration::parse(text).is_err()) {
            return Err(Response::text(400, "invalid timeout specified in the request URL\n"));
        }
        let sender = self.authenticate(driver, http).await?;
        let user = self.impersonate(driver, sender, http).await?;
        let attributes = Attributes::parse(&user, &http.method, &http.target);
        self.authorize(driver, &attributes).await?;
        if attributes.resource.is_none() {
            return self.serve_non_resource_path(driver, http).await;
        }
        let content_type = http.header("content-type").unwrap_or("");
        let mut request = parse_request(&http.method, &http.target, content_type, None)?;
        request.user_agent = http.header("user-agent").unwrap_or("").into();
        request.upgrade = http.upgrade();
        request.user = user;
        let subject = self.subject(driver, &request).await;
        let form = ResponseEncoder::choose(http, &request, &subject)?.of(self.schema());
        let request = self.with_body(request, content_type, &http.body)?;
        Ok(form.write(self.handle_resolved(driver, &request, subject).await, http, driver.now()))
    }
}
