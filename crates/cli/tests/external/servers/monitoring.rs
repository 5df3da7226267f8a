//! Prometheus and Alertmanager.

use super::Server;
use crate::external::tools::debian_program;
use std::path::Path;
use std::process::Command;
use testkit::{Unavailable, free_port};

/// Starts Prometheus with the alert `Watchdog`, which always fires. `jobs` are the name and port of each scrape target.
pub fn prometheus(directory: &Path, alertmanager: u16, jobs: &[(&str, u16)]) -> Result<Server, Unavailable> {
    let port = free_port();
    let target = |port: u16| serde_json::json!([{"targets": [format!("127.0.0.1:{port}")]}]);
    let job =
        |(name, port): &(&str, u16)| serde_json::json!({"job_name": name, "static_configs": target(*port)});
    let config = serde_json::json!({
        "global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
        "rule_files": ["rules.yaml"],
        "alerting": {"alertmanagers": [{"static_configs": target(alertmanager)}]},
        "scrape_configs": jobs.iter().map(job).collect::<Vec<_>>(),
    });
    let rules = "groups: [{name: test, rules: [{alert: Watchdog, expr: vector(1)}]}]";
    std::fs::write(directory.join("rules.yaml"), rules).expect("the directory is writable");
    std::fs::write(directory.join("prometheus.yaml"), config.to_string()).expect("the directory is writable");
    let mut command = Command::new(debian_program(&["prometheus"])?);
    command.args([
        "--config.file=prometheus.yaml",
        "--storage.tsdb.path=series",
        "--rules.alert.resend-delay=1s",
    ]);
    Ok(Server::start(command.arg(format!("--web.listen-address=127.0.0.1:{port}")), directory, port))
}

/// Starts Alertmanager without clustering. Its only receiver, `team`, is a webhook on this port.
pub fn alertmanager(directory: &Path, webhook: u16) -> Result<Server, Unavailable> {
    let port = free_port();
    let config = serde_json::json!({
        "route": {"receiver": "team", "group_by": ["..."], "group_wait": "0s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": format!("http://127.0.0.1:{webhook}/hook")}]}],
    });
    std::fs::write(directory.join("alertmanager.yaml"), config.to_string())
        .expect("the directory is writable");
    let mut command = Command::new(debian_program(&["prometheus-alertmanager"])?);
    command.args(["--config.file=alertmanager.yaml", "--storage.path=alerts", "--cluster.listen-address="]);
    Ok(Server::start(command.arg(format!("--web.listen-address=127.0.0.1:{port}")), directory, port))
}
