//! The JSON of the values that go to a probe pod and come back.

use object::{ObjectExt, Value, value};
use probe::ProbeFinding;
use probe::caller::{CallResult, Callee};
use report::{Code, Outcome};
use rules::calls::{Address, Found, Source};
use rules::comparison::BodyDigest;

pub(super) fn write_callee(callee: &Callee) -> Value {
    value!({
        "scheme": &callee.scheme, "guess": callee.is_guess, "host": &callee.host, "port": i64::from(callee.port),
        "via": &callee.via, "anonymous": callee.skips_login, "endpoints": callee.endpoints,
    })
}

pub(super) fn read_callee(call: &Value) -> Callee {
    Callee {
        scheme: call["scheme"].str().to_owned(),
        is_guess: call["guess"].bool(),
        host: call["host"].str().to_owned(),
        port: port(call).unwrap_or_default(),
        via: call["via"].str().to_owned(),
        skips_login: call["anonymous"].bool(),
        endpoints: count(&call["endpoints"]),
    }
}

/// Writes a Service as `[NAMESPACE, NAME, SPEC, ENDPOINTS]`. Its selector matters only if it `is_own`, that of one of the callers.
pub(super) fn write_service(service: &Value, endpoints: usize, is_own: bool) -> Value {
    let only = |object: &Value, fields: &[&str]| -> Value {
        let kept = object.entries().filter(|(key, value)| {
            fields.contains(&key.as_str()) && !["ClusterIP", "TCP"].contains(&value.str())
        });
        kept.map(|(key, value)| (key.clone(), value.clone())).collect()
    };

    let mut spec = only(&service["spec"], &["clusterIP", "externalName", "type"]);
    for port in service["spec"]["ports"].items() {
        spec.push(&["ports"], only(port, &["appProtocol", "name", "port", "protocol"]));
    }
    if is_own {
        spec.set(&["selector"], &service["spec"]["selector"]);
    }

    value!([service.namespace(), service.name(), spec, endpoints])
}

pub(super) fn read_service(entry: &Value) -> Value {
    // Without a UID, it would count as a manifest, whose namespace may be missing.
    let uid = format!("{}/{}", entry[0].str(), entry[1].str());
    let metadata = value!({"namespace": entry[0].clone(), "name": entry[1].clone(), "uid": uid});

    value!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": entry[2].clone(), "endpoints": entry[3].clone()})
}

pub(super) fn write_found(source: &Source, found: &Found) -> Value {
    let Address { scheme, host, port } = found.address.clone();
    let source = match source {
        Source::Variables => "variables",
        Source::Command => "command",
        Source::File(path) => path,
    };

    value!({
        "source": source, "setting": &found.key, "portSetting": found.port_key.as_deref(), "expected": found.is_expected,
        "scheme": scheme, "host": host, "port": port.map(i64::from),
    })
}

pub(super) fn read_found(entry: &Value) -> (Source, Found) {
    let source = match entry["source"].str() {
        "variables" => Source::Variables,
        "command" => Source::Command,
        path => Source::File(path.to_owned()),
    };

    let scheme = entry["scheme"].as_str().map(str::to_owned);
    let address = Address { scheme, host: entry["host"].str().to_owned(), port: port(entry) };
    (
        source,
        Found {
            address,
            key: entry["setting"].str().to_owned(),
            port_key: entry["portSetting"].as_str().map(str::to_owned),
            is_expected: entry["expected"].bool(),
        },
    )
}

pub(super) fn write_result(result: &CallResult) -> Value {
    let mut written = value!({"down": result.is_down, "accepted": result.has_logged_in, "untested": result.untested.as_deref()});
    if let Some(clients) = &result.clients {
        written.set(&["clients"], clients.join(" "));
    }
    written.set_or_omit(&["status"], result.http_status.map(i64::from));
    if let Some(BodyDigest(digest)) = result.body {
        written.set(&["body"], i64::from(digest));
    }

    for ProbeFinding { code, outcome, title } in &result.findings {
        written.push(
            &["findings"],
            value!({"code": code.as_str(), "fails": *outcome == Outcome::Fail, "title": title}),
        );
    }
    written
}

pub(super) fn read_result(result: &Value) -> Option<CallResult> {
    let mut findings = Vec::new();
    for found in result["findings"].items() {
        let outcome = if found["fails"].bool() { Outcome::Fail } else { Outcome::Warn };
        findings.push(ProbeFinding {
            code: Code::parse(found["code"].str())?,
            outcome,
            title: found["title"].str().to_owned(),
        });
    }

    Some(CallResult {
        findings,
        is_down: result.get("down")?.bool(),
        has_logged_in: result["accepted"].bool(),
        clients: result["clients"].as_str().map(|all| all.split_whitespace().map(str::to_owned).collect()),
        http_status: result["status"].as_i64().and_then(|status| u16::try_from(status).ok()),
        body: result["body"].as_i64().and_then(|digest| u16::try_from(digest).ok()).map(BodyDigest),
        untested: result["untested"].as_str().map(str::to_owned),
    })
}

pub(super) fn port(address: &Value) -> Option<u16> {
    u16::try_from(address["port"].int()).ok().filter(|port| *port > 0)
}

pub(super) fn count(number: &Value) -> usize {
    usize::try_from(number.int()).unwrap_or_default()
}
