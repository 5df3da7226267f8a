//! Requests that the real server forwards to a kubelet or pod: logs, exec, attach, port-forward and proxy.
//!
//! This module performs all checks that precede the connection. Log, exec and attach requests then succeed if
//! the kubelet is reachable, and all other connections are refused. Upstream: `LogLocation`, `streamLocation`
//! and `ResourceLocation` in `pkg/registry/core/{pod,node,service}`, and `pkg/kubelet/client`.

use crate::call::Call;
use crate::container_stream::{ContainerRequest, ContainerStream, is_running, log_options};
use crate::driver::{Driver, ReadAt};
use crate::field_error::{FieldError, FieldPath};
use crate::options::boolean;
use crate::response::{Body, Response};
use crate::status::StatusError;
use api::{Options, Upgrade};
use object::{GroupKind, GroupResource, ObjectExt, Value};
use std::net::IpAddr;

/// The default port of a kubelet.
const KUBELET_PORT: i64 = 10_250;
/// The addresses of a node in the order in which they are tried: kubeadm's `--kubelet-preferred-address-types`.
const ADDRESS_TYPES: &[&str] = &["InternalIP", "ExternalIP", "Hostname"];
/// The log options passed to the kubelet, in query order, and whether each is a boolean.
const LOG_OPTIONS: &[(&str, bool)] = &[
    ("follow", true),
    ("limitBytes", false),
    ("previous", true),
    ("sinceSeconds", false),
    ("sinceTime", false),
    ("tailLines", false),
    ("timestamps", true),
];

impl<D: Driver> Call<'_, D> {
    /// Handles a connect subresource.
    pub async fn handle_connect(&self) -> Result<Response, StatusError> {
        match (&*self.storage.resource, &*self.request.subresource) {
            ("nodes", _) => self.proxy_to_node().await,
            ("pods", "log") => self.logs().await,
            ("pods", "proxy") => self.proxy_to_pod().await,
            ("pods", _) => self.stream().await,
            _ => self.proxy_to_service().await,
        }
    }

    async fn logs(&self) -> Result<Response, StatusError> {
        let options = &self.request.options;
        check_log_options(&self.request.name, options)?;
        let pod = self.read_present(ReadAt::Latest).await?;
        let container = container(&pod, options.other("container").unwrap_or(""))?;
        if pod.node_name().is_empty() {
            return Ok(Response::text(204, ""));
        }
        let host = self.kubelet_of(&pod).await?;
        if self.driver.reaches_kubelet(pod.node_name()).await {
            let log = log_options(&pod, container, options, self.driver.now())?;
            return Ok(stream_response(&pod, container, ContainerStream::Log(log)));
        }
        let path = format!("/containerLogs/{}/{}/{container}", pod.namespace(), pod.name());
        let refused = refused(&host);
        Err(StatusError::internal(format!("Get \"https://{host}{path}{}\": {refused}", log_query(options))))
    }

    /// Handles exec, attach and port-forward.
    async fn stream(&self) -> Result<Response, StatusError> {
        let pod = self.read_present(ReadAt::Latest).await?;
        let options = &self.request.options;
        let subresource = &*self.request.subresource;
        let container = match subresource {
            "portforward" => "",
            _ => container(&pod, options.other("container").unwrap_or(""))?,
        };
        if pod.node_name().is_empty() {
            return Err(StatusError::bad_request(format!(
                "pod {} does not have a host assigned",
                pod.name()
            )));
        }
        let host = self.kubelet_of(&pod).await?;
        let upgrade =
            self.request.upgrade.ok_or_else(|| StatusError::bad_request("Upgrade request required"))?;
        if !container.is_empty() && self.driver.reaches_kubelet(pod.node_name()).await {
            return match upgrade {
                Upgrade::Other => Err(StatusError::bad_request(
                    "containers of this simulated cluster are spoken with by WebSocket alone, with the protocol \
                     v5.channel.k8s.io or v4.channel.k8s.io, as kubectl does since 1.31",
                )),
                Upgrade::Channels(_) if !is_running(&pod, container) => {
                    Err(StatusError::internal_error(format_args!("container not found ({container:?})")))
                }
                Upgrade::Channels(_) if subresource == "attach" => {
                    Ok(stream_response(&pod, container, ContainerStream::Output))
                }
                Upgrade::Channels(_) => {
                    let words = options.others.iter().filter(|(name, _)| &**name == "command");
                    let words = words.map(|(_, word)| word.clone()).collect();
                    Ok(stream_response(&pod, container, ContainerStream::Command(words)))
                }
            };
        }
        Err(StatusError::internal(format!("error dialing backend: {}", refused(&host))))
    }

    /// Returns the address of the kubelet on a pod's node.
    async fn kubelet_of(&self, pod: &Value) -> Result<String, StatusError> {
        let name = pod.node_name();
        let node = self.read_other(&GroupResource::new("", "nodes"), "", name, ReadAt::Latest).await?;
        // The real server names the requested resource, although the node is what is missing.
        let node = node.ok_or_else(|| StatusError::not_found(&self.storage, name))?;
        let (host, port) = kubelet_address(&node)?;
        Ok(host_and_port(host, port))
    }

    async fn proxy_to_node(&self) -> Result<Response, StatusError> {
        let (name, port) = name_and_port(&self.request.name);
        let node = self.read_named(name, ReadAt::Latest).await?;
        let node = node.ok_or_else(|| StatusError::not_found(&self.storage, name))?;
        let (host, kubelet_port) = kubelet_address(&node)?;
        Err(unreachable_error(host, port.map_or_else(|| kubelet_port.to_string(), str::to_owned)))
    }

    async fn proxy_to_pod(&self) -> Result<Response, StatusError> {
        let (name, port) = name_and_port(&self.request.name);
        let pod = self.read_named(name, ReadAt::Latest).await?;
        let pod = pod.ok_or_else(|| StatusError::not_found(&self.storage, name))?;
        let mut ports = pod["spec"]["containers"].items().iter().map(|container| &container["ports"][0]);
        let declared = ports.find_map(|port| port["containerPort"].as_i64()).unwrap_or(80);
        let port = port.map_or_else(|| declared.to_string(), str::to_owned);
        Err(unreachable_error(pod["status"]["podIP"].str(), port))
    }

    async fn proxy_to_service(&self) -> Result<Response, StatusError> {
        let (name, port) = name_and_port(&self.request.name);
        let service = self.read_named(name, ReadAt::Latest).await?;
        let service = service.ok_or_else(|| StatusError::not_found(&self.storage, name))?;
        // A Service port can be given by number or name. Endpoints identify it by name.
        let port = match port.unwrap_or("").parse::<i64>() {
            Err(_) => port.unwrap_or(""),
            Ok(number) => {
                let found = service["spec"]["ports"].items().iter().find(|port| port["port"] == number);
                let message = || format!("no service port {number} found for service {name:?}");
                found.ok_or_else(|| StatusError::unavailable(&message()))?["name"].str()
            }
        };
        let resource = GroupResource::new("discovery.k8s.io", "endpointslices");
        let slices = self.list_other(&resource, ReadAt::Latest).await?;
        let slices = slices.list(&resource, Some(&self.request.namespace));
        let mut endpoints = slices
            .filter(|slice| slice.labels()["kubernetes.io/service-name"] == *name)
            .filter_map(|slice| {
                let port = slice["ports"].items().iter().find(|found| found["name"].str() == port)?;
                let is_ready = |endpoint: &&Value| endpoint["conditions"]["ready"] != false;
                let endpoint = slice["endpoints"].items().iter().find(is_ready)?;
                Some((endpoint["addresses"][0].str(), port["port"].int().to_string()))
            });
        match endpoints.next() {
            Some((host, port)) => Err(unreachable_error(host, port)),
            None => Err(StatusError::unavailable(&format!("no endpoints available for service {name:?}"))),
        }
    }
}

/// Returns the response that starts a container stream.
fn stream_response(pod: &Value, container: &str, wants: ContainerStream) -> Response {
    let code = if matches!(wants, ContainerStream::Log(_)) { 200 } else { 101 };
    let call = ContainerRequest { pod: pod.clone(), container: container.into(), wants };
    Response { body: Body::Container(Box::new(call)), ..Response::text(code, "") }
}

fn host_and_port(host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Returns Go's message for a refused connection.
fn refused(host: &str) -> String {
    format!("dial tcp {host}: connect: connection refused")
}

/// Returns the error for a proxy target that refuses the connection or is not a permitted address.
fn unreachable_error(host: &str, port: String) -> StatusError {
    let is_outside = host.parse::<IpAddr>().is_ok_and(|ip| {
        let is_link_local = match ip {
            IpAddr::V4(ip) => ip.is_link_local(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        };
        !(ip.is_loopback() || ip.is_unspecified() || ip.is_multicast() || is_link_local)
    });
    if !is_outside {
        return StatusError::bad_request("address not allowed");
    }
    StatusError::unavailable(&format!(
        "error trying to reach service: {}",
        refused(&host_and_port(host, port))
    ))
}

/// Splits `name`, `name:port` or `scheme:name:port`.
fn name_and_port(text: &str) -> (&str, Option<&str>) {
    match text.split(':').collect::<Vec<_>>()[..] {
        [name, port] | [_, name, port] => (name, Some(port).filter(|port| !port.is_empty())),
        _ => (text, None),
    }
}

/// Returns the address and the port of a node's kubelet.
fn kubelet_address(node: &Value) -> Result<(&str, i64), StatusError> {
    let known = node["status"]["addresses"].items();
    let found = ADDRESS_TYPES.iter().find_map(|wanted| known.iter().find(|known| known["type"] == **wanted));
    let found = found.ok_or_else(|| {
        let known: Vec<String> =
            known.iter().map(|it| format!("{{{} {}}}", it["type"].str(), it["address"].str())).collect();
        StatusError::internal(format!("no preferred addresses found; known addresses: [{}]", known.join(" ")))
    })?;
    let port = node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"].int();
    Ok((found["address"].str(), if port == 0 { KUBELET_PORT } else { port }))
}

/// Returns the query of the log request to the kubelet.
fn log_query(options: &Options) -> String {
    let parameters = LOG_OPTIONS.iter().filter_map(|(name, is_switch)| {
        let text = options.other(name)?;
        match is_switch {
            true => boolean(text).then(|| format!("{name}=true")),
            false => Some(format!("{name}={}", text.replace(':', "%3A"))),
        }
    });
    let parameters: Vec<String> = parameters.collect();
    if parameters.is_empty() { String::new() } else { format!("?{}", parameters.join("&")) }
}

/// Upstream: `ValidatePodLogOptions`.
fn check_log_options(pod: &str, options: &Options) -> Result<(), StatusError> {
    let mut errors = Vec::new();
    let rules = [("tailLines", 0, "or equal to "), ("limitBytes", 1, ""), ("sinceSeconds", 1, "")];
    for (name, least, or_equal) in rules {
        let number = options.other(name).and_then(|text| text.parse::<i64>().ok());
        if let Some(number) = number.filter(|number| *number < least) {
            let detail = format!("must be greater than {or_equal}0");
            errors.push(FieldError::invalid(&FieldPath::new(name), number, &detail));
        }
    }
    if errors.is_empty() {
        Ok(())
    } else {
        Err(StatusError::invalid(&GroupKind::new("", "PodLogOptions"), pod, &errors))
    }
}

/// Returns the requested container or the default one.
fn container<'a>(pod: &'a Value, requested: &'a str) -> Result<&'a str, StatusError> {
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    let all = lists.iter().flat_map(|list| pod["spec"][*list].items());
    let names: Vec<&str> = all.map(|container| container["name"].str()).collect();
    let name = pod.name();
    match (requested, pod["spec"]["containers"].items()) {
        ("", [only]) => Ok(only["name"].str()),
        ("", _) => Err(StatusError::bad_request(format!(
            "a container name must be specified for pod {name}, choose one of: [{}]",
            names.join(" ")
        ))),
        _ if names.contains(&requested) => Ok(requested),
        _ => Err(StatusError::bad_request(format!("container {requested} is not valid for pod {name}"))),
    }
}
