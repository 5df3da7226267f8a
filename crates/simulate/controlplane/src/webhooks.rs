//! Webhook backends: pods, whose behaviour their annotations define; simulated processes, reached over the
//! simulated network; and external servers, which the driver of the simulation calls.
//!
//! Without annotations, a pod quickly allows everything and mutates nothing.

use apiserver::{ANSWER_ANNOTATION, WebhookCall, WebhookError};
use object::{GoDuration, ObjectExt, Value, value};
use sim::sync::oneshot;
use std::time::Duration;

/// The pod annotation that sets its webhook latency, such as `3s`.
pub const DELAY_ANNOTATION: &str = "webhook.seaworthy.dev/delay";

/// Receives the response of an external webhook.
pub type WebhookResponder = oneshot::Sender<Result<Value, WebhookError>>;

/// Calls webhooks outside the simulation. It is called while the kernel runs and must not block.
pub type ExternalWebhookCaller = Box<dyn Fn(WebhookCall, WebhookResponder)>;

/// The simulated port on which processes receive webhook requests, whatever ports their own servers use.
pub const SERVING: &str = "serving";

/// A request to a process on [`SERVING`], which responds with a [`WebhookResponse`].
#[derive(Clone, Debug)]
pub struct WebhookRequest {
    /// The port of its server.
    pub port: u16,
    /// The path and query.
    pub target: String,
    /// The JSON body.
    pub body: String,
}

/// An HTTP status code and body. Status 0 means that there was no response, and the body is the reason.
#[derive(Clone, Debug)]
pub struct WebhookResponse(pub u16, pub String);

/// Returns client-go's error text for an unsuccessful HTTP status (`NewGenericServerResponse` of
/// `k8s.io/apimachinery/pkg/api/errors`).
pub fn status_error_text(code: u16, body: &str) -> String {
    let text = match code {
        400 => "the server rejected our request for an unknown reason",
        401 => "the server has asked for the client to provide credentials",
        403 | 415 => body,
        404 => "the server could not find the requested resource",
        405 => "the server does not allow this method on the requested resource",
        406 if body.is_empty() || body == "unknown" => {
            "the server was unable to respond with a content type that the client supports"
        }
        406 => body,
        409 => "the server reported a conflict",
        422 => "the server rejected our request due to an error in our request",
        429 => "the server has received too many requests and has asked us to try again later",
        503 => "the server is currently unable to handle the request",
        504 => {
            "the server was unable to return a response in the time allotted, but may still be processing the request"
        }
        500.. => {
            return format!("an error on the server ({body:?}) has prevented the request from succeeding");
        }
        code => {
            return format!(
                "the server responded with the status code {code} but did not return more information"
            );
        }
    };
    text.to_owned()
}

/// How a webhook pod handles a review.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PodWebhook {
    /// Whether it allows the request; `None` if it hangs.
    allows: Option<bool>,
    /// Its latency; random unless the pod sets it.
    pub(crate) delay: Option<Duration>,
}

impl PodWebhook {
    /// Reads a pod's annotations.
    pub(crate) fn of(pod: &Value) -> Self {
        let allows = match pod.annotation(ANSWER_ANNOTATION) {
            Some("hang") => None,
            answer => Some(answer != Some("deny")),
        };
        let delay = pod.annotation(DELAY_ANNOTATION).and_then(|text| GoDuration::parse(text).ok());
        Self { allows, delay: delay.map(GoDuration::to_std) }
    }

    /// Responds to a review; `None` if it hangs.
    pub(crate) fn answer(self, review: &Value) -> Option<Value> {
        let mut response = value!({"uid": &review["request"]["uid"], "allowed": self.allows?});
        let denial = (self.allows == Some(false)).then(|| {
            let message = format!("the pod that was asked is annotated {ANSWER_ANNOTATION}: deny");
            value!({"code": 403, "message": message})
        });
        if review.kind() == "ConversionReview" {
            let request = &review["request"];
            let renamed =
                |object: &Value| object.clone().with(&["apiVersion"], &request["desiredAPIVersion"]);
            response.set(
                &["convertedObjects"],
                request["objects"].items().iter().map(renamed).collect::<Value>(),
            );
            response.set(&["result"], denial.unwrap_or_else(|| value!({"status": "Success"})));
        } else if let Some(denial) = denial {
            response.set(&["status"], denial);
        }
        Some(value!({"apiVersion": &review["apiVersion"], "kind": &review["kind"], "response": response}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_error_texts_match_client_go() {
        let check = |code: u16, expected: &str| assert_eq!(status_error_text(code, "no \"x\""), expected);
        check(404, "the server could not find the requested resource");
        check(403, "no \"x\"");
        check(500, "an error on the server (\"no \\\"x\\\"\") has prevented the request from succeeding");
        check(302, "the server responded with the status code 302 but did not return more information");
    }

    #[test]
    fn a_simulated_webhook_follows_the_annotations_of_its_pod() {
        let review =
            value!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {"uid": "u"}});
        let program = |answer: &str, delay: &str| {
            let pod =
                value!({"metadata": {"annotations": {ANSWER_ANNOTATION: answer, DELAY_ANNOTATION: delay}}});
            PodWebhook::of(&pod)
        };
        let allowed =
            |program: PodWebhook| program.answer(&review).map(|answer| answer["response"]["allowed"].bool());
        assert_eq!(allowed(PodWebhook::of(&value!({"metadata": {"name": "p"}}))), Some(true));
        assert_eq!(allowed(program("deny", "")), Some(false));
        assert_eq!(allowed(program("hang", "")), None);
        assert_eq!(program("allow", "1.5s").delay, Some(Duration::from_millis(1500)));
    }
}
