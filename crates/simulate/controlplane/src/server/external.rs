//! Handles HTTP requests from outside the simulation, subject to the same faults as all others.

use super::driver::RequestDriver;
use super::gating::{RequestInfo, injected};
use super::process::ApiServer;
use super::watcher::FlowWindow;
use crate::wire::ServerFrame;
use apiserver::{HttpBody, HttpRequest, HttpResponse, Request, Verb};
use object::{GroupVersionResource, Text, Time};
use sim::Connection;
use std::rc::Rc;

impl ApiServer {
    /// Handles one request, including all events of a watch.
    pub(super) async fn handle_http(
        self: &Rc<Self>,
        connection: &Rc<Connection>,
        client: &Text,
        id: u64,
        request: HttpRequest,
        window: Rc<FlowWindow>,
    ) {
        // A request that names no resource counts as a read; `apiserver` reports what is wrong with it.
        let parsed = apiserver::parse_request(&request.method, &request.target, "", None)
            .unwrap_or_else(|_| Request::new(Verb::Get, &GroupVersionResource::new("", "", ""), ""));
        let info = RequestInfo::new(client, &parsed);
        let now = Time::from_nanos(self.ctx.wall());

        let response: HttpResponse = match self.admit(&info, &parsed).await {
            Err(refusal) => HttpResponse::of(refusal, &request, now),
            Ok(ticket) => {
                let driver = RequestDriver::for_http(self.clone(), info.client.clone(), &parsed);
                let target = request.target.clone();
                let handled = self.in_time(Box::pin(self.config.api.handle_http(&driver, request))).await;
                let response = handled.unwrap_or_else(|| {
                    HttpResponse::of(injected(504), &HttpRequest { target, ..HttpRequest::default() }, now)
                });
                if let Some(ticket) = ticket {
                    Box::pin(ticket.finish(response.code)).await;
                }
                response
            }
        };

        // The request has been carried out; only its response is lost.
        if self.loses_response(&info).await {
            let _ = connection.send(ServerFrame::Reset { id }, "reset");
            return;
        }

        let streamed_body = response.body.events().map(|_| response.body.clone());
        let watch = if let Some(HttpBody::Watch(start, _)) = &streamed_body { Some(&**start) } else { None };
        let code = response.code;
        let frame = ServerFrame::Http { id, response: Box::new(response) }
            .with_receipt(&self.world, || info.receipt(code, watch));
        if connection.send(frame, "response").is_err() {
            return;
        }

        match streamed_body {
            Some(HttpBody::Watch(start, _)) => self.watch(connection, id, info, *start, window).await,
            Some(HttpBody::Container(call, _)) => self.send_output(connection, id, *call, window).await,
            _ => {}
        }
    }
}
