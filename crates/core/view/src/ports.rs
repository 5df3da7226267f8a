//! The well-known ports of `ports.yaml`.

use object::Value;
use std::sync::LazyLock;

/// What usually listens on a port.
#[derive(Debug)]
pub struct WellKnownPort {
    number: u16,
    schemes: Vec<String>,
    /// The scheme with which to probe the server.
    pub probe: Option<String>,
    /// Whether the server is a database, a cache or a broker.
    pub keeps_data: bool,
    /// Whether a program that is given the server's address rarely works without it.
    pub is_essential: bool,
}

static PORTS: LazyLock<Vec<WellKnownPort>> = LazyLock::new(|| {
    let entries = object::yaml::parse(include_str!("../ports.yaml")).expect("tests parse the file");
    entries.items().iter().map(read).collect()
});

fn read(entry: &Value) -> WellKnownPort {
    WellKnownPort {
        number: u16::try_from(entry["port"].int()).expect("tests parse the file"),
        schemes: entry["schemes"].items().iter().map(|scheme| scheme.str().to_owned()).collect(),
        probe: entry["probe"].as_str().map(str::to_owned),
        keeps_data: entry["data"].bool(),
        is_essential: entry["essential"].bool(),
    }
}

/// Returns what usually listens on a port.
pub fn find(number: u16) -> Option<&'static WellKnownPort> {
    PORTS.iter().find(|port| port.number == number)
}

/// Returns the port that clients use if a URL with a scheme has none.
pub fn of_scheme(scheme: &str) -> Option<u16> {
    PORTS.iter().find(|port| port.schemes.iter().any(|known| known == scheme)).map(|port| port.number)
}
