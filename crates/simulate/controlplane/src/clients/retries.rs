//! Retries a request as client-go does (`rest/with_retry.go`), and as the application that calls it.

use super::Group;
use crate::constants::REQUEST_TIMEOUT;
use crate::machinery::{Purpose, Transport, TransportError};
use crate::{Correction, LOAD_AGENT};
use apiserver::{Request, Response, Verb};
use std::rc::Rc;
use std::time::Duration;

/// The delay before a retry, unless the server names one.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An attempt that failed.
struct Failure {
    /// The delay after which client-go would retry; `None` if it returns the error.
    retry_after: Option<Duration>,
}

impl Group {
    /// Sends a request until it succeeds or no retry is left. A status below 500 other than 429 is a success.
    pub(super) async fn send(&self, transport: &Rc<Transport>, request: Request) -> Option<Response> {
        let request = Rc::new(request);
        self.world.count(LOAD_AGENT, "load_wanted");

        for _ in 0..self.clients.app_retries {
            if let Some(response) = self.call(transport, &request).await {
                return Some(response);
            }
            self.ctx.sleep(RETRY_DELAY).await;
            self.world.retried(&self.ctx, &request);
        }
        self.call(transport, &request).await
    }

    /// Makes one call of client-go.
    async fn call(&self, transport: &Rc<Transport>, request: &Rc<Request>) -> Option<Response> {
        let Self { ctx, world, clients, .. } = self;
        let deadline = clients.timeout.map(|timeout| ctx.now() + timeout);
        let mut timeout = clients.timeout.unwrap_or(REQUEST_TIMEOUT);

        for retries_left in (0..=clients.retries).rev() {
            let retry_after = match self.attempt(transport, request, timeout).await {
                Ok(response) => return Some(response),
                Err(_) if retries_left == 0 => break,
                Err(failure) => failure.retry_after,
            };

            // The first edition retries every failure, and gives each attempt the whole timeout.
            let differs = retry_after.is_none() || deadline.is_some();
            if differs && world.edition.applies(Correction::ClientRetries) {
                let resumes = ctx.now() + retry_after?;
                if let Some(deadline) = deadline {
                    if deadline <= resumes {
                        ctx.sleep_until(deadline).await;
                        break;
                    }
                    timeout = deadline.since(resumes);
                }
            }

            ctx.sleep(retry_after.unwrap_or(RETRY_DELAY)).await;
            world.retried(ctx, request);
        }
        None
    }

    async fn attempt(
        &self,
        transport: &Rc<Transport>,
        request: &Rc<Request>,
        timeout: Duration,
    ) -> Result<Response, Failure> {
        self.world.count(LOAD_AGENT, "load_sent");

        let retry_after = match self.ctx.timeout(timeout, transport.send(request, Purpose::Answer)).await {
            Ok(Ok((response, _))) if response.code != 429 && response.code < 500 => return Ok(response),
            Ok(Ok((response, _))) => {
                response.retry_after_s.map(|seconds| Duration::from_secs(seconds.into()))
            }
            // A write may have been executed, so it is not repeated.
            Ok(Err(TransportError::Lost)) if matches!(request.verb, Verb::Get | Verb::List) => {
                Some(RETRY_DELAY)
            }
            Ok(Err(_)) => None,
            Err(_) => {
                self.world.work.refuse(self.ctx.now());
                None
            }
        };
        Err(Failure { retry_after })
    }
}
