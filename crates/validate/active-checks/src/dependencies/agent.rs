//! The command that runs in a probe pod, with the JSON of its argument and of its log.
//!
//! The pod has the variables of each of the caller's containers under a prefix, so that none of them configures this program.

use futures_util::future::join_all;
use object::{CollectMap, Value, json, value};
use probe::ProbeFinding;
use probe::caller::{CallResult, Callee};
use report::{Code, Outcome};
use rules::calls::{Address, Found, addresses_only, in_variables};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long a failed probe is repeated.
const PATIENCE: Duration = Duration::from_secs(12);

/// What a pod has reported, in the order of its request.
pub(super) struct Response {
    pub results: Vec<CallResult>,
    /// The addresses under each prefix that was searched.
    pub found: Vec<Vec<Found>>,
}

/// Returns the argument for a pod. Each callee comes with the prefix of its variables.
pub(super) fn request(callees: &[(&Callee, String)], searched: &[String]) -> String {
    let call = |(callee, prefix): &(&Callee, String)| {
        value!({
            "scheme": callee.scheme.as_str(), "guess": callee.is_guess, "host": callee.host.as_str(),
            "port": i64::from(callee.port), "via": callee.via.as_str(),
            "variable": callee.variable.as_str(), "prefix": prefix.as_str(),
            "only": callee.is_only, "endpoints": i64::try_from(callee.endpoints).unwrap_or_default(),
        })
    };
    let calls: Value = callees.iter().map(call).collect();
    let search: Value = searched.iter().map(|prefix| Value::from(prefix.as_str())).collect();

    json::to_string(&value!({"calls": calls, "search": search, "patience": PATIENCE.as_secs().cast_signed()}))
}

/// Runs a request with the environment of this process, and returns the response.
pub(crate) async fn respond(request: &Value) -> String {
    let patience = Duration::from_secs(request["patience"].int().unsigned_abs());
    let probes = request["calls"].items().iter().map(async |call| {
        let callee = Callee {
            scheme: call["scheme"].str().to_owned(),
            is_guess: call["guess"].bool(),
            host: call["host"].str().to_owned(),
            port: port(call).unwrap_or_default(),
            via: call["via"].str().to_owned(),
            variable: call["variable"].str().to_owned(),
            is_only: call["only"].bool(),
            endpoints: usize::try_from(call["endpoints"].int()).unwrap_or_default(),
        };
        write_result(&probe::caller::probe(&callee, &variables(call["prefix"].str()), patience).await)
    });
    let results: Value = join_all(probes).await.into_iter().collect();

    let found: Value =
        request["search"].items().iter().map(|prefix| search(&variables(prefix.str()))).collect();
    json::to_string(&value!({"results": results, "found": found})) + "\n"
}

/// Parses the log of a pod. Returns `None` if it does not end with a response.
pub(super) fn read_response(log: &str) -> Option<Response> {
    let response = json::parse(log.lines().next_back()?.as_bytes()).ok()?;

    let results = response["results"].as_list()?.iter().map(read_result).collect::<Option<_>>()?;
    let found = response["found"].items().iter().map(|list| list.items().iter().map(read_found).collect());
    Some(Response { results, found: found.collect() })
}

fn variables(prefix: &str) -> BTreeMap<String, String> {
    let own = std::env::vars_os().filter_map(|(name, value)| {
        Some((name.to_str()?.strip_prefix(prefix)?.to_owned(), value.into_string().ok()?))
    });
    own.collect_map()
}

/// Lists the addresses in variables, without anything that could be a part of a password.
fn search(variables: &BTreeMap<String, String>) -> Value {
    let reduced =
        variables.iter().filter_map(|(name, value)| Some((name.clone(), addresses_only(name, value)?)));

    let describe = |Found { address, key, .. }| {
        // A password such as `postgres` would otherwise be masked in the address too.
        redact::keep_visible(address.scheme.as_deref().into_iter().chain([address.host.as_str()]));

        let scheme = address.scheme.unwrap_or_default();
        value!({"variable": key, "scheme": scheme, "host": address.host, "port": i64::from(address.port.unwrap_or(0))})
    };
    in_variables(&reduced.collect()).into_iter().map(describe).collect()
}

fn read_found(found: &Value) -> Found {
    let scheme = found["scheme"].as_str().filter(|scheme| !scheme.is_empty()).map(str::to_owned);
    let address = Address { scheme, host: found["host"].str().to_owned(), port: port(found) };

    Found { address, key: found["variable"].str().to_owned(), port_key: None }
}

fn port(address: &Value) -> Option<u16> {
    u16::try_from(address["port"].int()).ok().filter(|port| *port > 0)
}

fn write_result(result: &CallResult) -> Value {
    let finding = |found: &ProbeFinding| value!({"code": found.code.as_str(), "fails": found.outcome == Outcome::Fail, "title": found.title.as_str()});
    let findings: Value = result.findings.iter().map(finding).collect();

    value!({"findings": findings, "down": result.is_down, "untested": result.untested.as_deref().unwrap_or_default()})
}

fn read_result(result: &Value) -> Option<CallResult> {
    let finding = |found: &Value| {
        let outcome = if found["fails"].bool() { Outcome::Fail } else { Outcome::Warn };
        Some(ProbeFinding {
            code: Code::parse(found["code"].str())?,
            outcome,
            title: found["title"].str().to_owned(),
        })
    };

    Some(CallResult {
        findings: result["findings"].items().iter().map(finding).collect::<Option<_>>()?,
        is_down: result["down"].bool(),
        untested: result["untested"].as_str().filter(|reason| !reason.is_empty()).map(str::to_owned),
    })
}
