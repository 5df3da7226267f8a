//! Tests the web UI in Chromium through WebDriver. Its pages forbid scripts; the scripts here only read the
//! page.

use super::{ADMIN, BROKEN, Cluster, Daemon, INGRESS, READER, cli, curl, parsed};
use crate::external::servers::Server;
use crate::external::tools::{debian_program, install_once, run_tool, system_program};
use object::{Value, json, value};
use report::claims::{ClaimResult, Claims, Event, Proof};
use report::{Chapter, Draft, Finding, ObjectRef, Outcome, Source};
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use testkit::{Cli, Unavailable, free_port, poll, with_tools};

const TAB: &str = "\u{e004}";
const ENTER: &str = "\u{e007}";

struct Browser {
    session: String,
    _driver: Server,
}

impl Browser {
    fn start(cli: &Cli) -> Result<Self, Unavailable> {
        let port = free_port();
        let mut command = Command::new(debian_program(&["chromedriver"])?);
        let driver = Server::start(command.arg(format!("--port={port}")), &cli.directory(), port);
        let profile = format!("--user-data-dir={}", cli.directory().join("profile").display());
        let options = "--headless --disable-gpu --disable-quic --disable-dev-shm-usage --disable-background-networking \
                       --disable-component-update --disable-sync --no-proxy-server";
        let options = options
            .split_whitespace()
            .chain([&profile, "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]);
        let is_root = cli.directory().metadata().unwrap().uid() == 0;
        let options: Value = options.chain(is_root.then_some("--no-sandbox")).map(Value::from).collect();
        let mut browser = Self { session: format!("http://127.0.0.1:{port}/session"), _driver: driver };
        let begun = browser
            .send("", value!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": options}}}}));
        browser.session += &format!("/{}", begun["sessionId"].as_str().unwrap_or_else(|| panic!("{begun}")));
        Ok(browser)
    }

    fn send(&self, path: &str, body: Value) -> Value {
        parsed(&curl(&format!("{}{path}", self.session), &["--data-binary", &json::to_string(&body)]).1)["value"].clone()
    }

    fn open(&self, daemon: &Daemon<'_>, path: &str) {
        self.send("/url", value!({"url": format!("{}{path}", daemon.url)}));
    }

    fn read(&self, expression: &str) -> Value {
        self.send("/execute/sync", value!({"script": format!("return {expression}"), "args": []}))
    }

    #[track_caller]
    fn shows(&self, words: &str) -> String {
        poll(|| self.read("document.body.innerText").str().to_owned(), |text| text.contains(words))
    }

    fn press(&self, keys: &str) {
        let press =
            |key: char| ["keyDown", "keyUp"].map(|kind| value!({"type": kind, "value": key.to_string()}));
        let actions: Value = keys.chars().flat_map(press).collect();
        self.send("/actions", value!({"actions": [{"type": "key", "id": "keys", "actions": actions}]}));
    }

    /// Presses Tab until something with these words has the focus, and then Enter.
    #[track_caller]
    fn choose(&self, words: &str) {
        let next = || {
            self.press(TAB);
            self.read("(it => it.ariaLabel ?? it.innerText)(document.activeElement)")
        };
        poll(next, |focus| focus.str().starts_with(words));
        self.press(ENTER);
    }

    fn log_in(&self, token: &str) {
        poll(|| self.read("document.activeElement.name"), |name| name.str() == "token");
        self.press(&format!("{token}{ENTER}"));
    }

    fn emulate(&self, what: &str, parameters: Value) {
        self.send("/goog/cdp/execute", value!({"cmd": format!("Emulation.{what}"), "params": parameters}));
    }
}

#[test]
#[ignore = "needs real servers"]
fn the_web_ui_works_by_keyboard_on_a_phone_and_in_dark_mode() {
    with_tools(|| {
        let cli = cli();
        let browser = Browser::start(&cli)?;
        let cluster = Cluster::start(&cli);
        cluster.apply(INGRESS, BROKEN);
        let steps = "[{shell: 'sleep 3; echo \"<b>first</b>\"; sleep 600'}]";
        cli.write("slow.yaml", format!("{{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {{name: slow}}, spec: {{steps: {steps}}}}}"));
        let tasks = "tasks: [{name: check, run: [check], schedule: '@every 1h'}, {name: slow, run: [workflow, run, slow.yaml]}]";
        let daemon = Daemon::start(&cli, tasks);
        daemon.shows("/", "1 failure");

        browser.open(&daemon, "/tasks");
        browser.log_in("something else");
        browser.shows("Invalid token.");
        browser.log_in(READER);
        assert!(!browser.shows("@every 1h").contains("Run now"));
        for (link, words) in [
            ("Overview", "What is proven"),
            ("failed", "Results: networking, dependency"),
            ("Ingress default/shop", "How to fix"),
            ("Rehearsals", "Bugs and reports"),
            ("1-pod-left-over", "A bug"),
        ] {
            browser.choose(link);
            browser.shows(words);
        }

        browser.open(&daemon, "/");
        let select = || {
            browser.press(TAB);
            browser.read("document.activeElement.name")
        };
        poll(select, |name| name.str() == "namespace");
        browser.press("kube-s");
        browser.choose("Filter");
        assert!(!browser.shows("No problems found (namespace kube-system)").contains("Ingress default/shop"));

        browser.open(&daemon, "/runs/1/report.html");
        let is_searchable = "document.querySelector('input[type=search]').checkVisibility()";
        assert_eq!(browser.read(is_searchable), value!(true), "the report's script may run");

        browser.open(&daemon, "/");
        browser.choose("Log out");
        browser.log_in(ADMIN);
        browser.shows("What is proven");
        browser.open(&daemon, "/tasks");
        browser.choose("Run now: slow");
        assert!(browser.shows("\n<b>first</b>").contains("running"), "output comes by itself, as text");
        browser.open(&daemon, "/runs/2?paused=1");
        browser.choose("Stop");
        daemon.shows("/runs/2", "badge stopped");

        browser.emulate(
            "setDeviceMetricsOverride",
            value!({"width": 360, "height": 700, "deviceScaleFactor": 2, "mobile": true}),
        );
        for (scheme, ground) in [("light", "rgb(246, 248, 250)"), ("dark", "rgb(16, 21, 27)")] {
            browser.emulate(
                "setEmulatedMedia",
                value!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
            );
            for path in [
                "/",
                "/?layer=networking&stage=dependency",
                "/incidents",
                "/incidents/1",
                "/findings",
                "/findings/1",
                "/runs",
                "/runs/2",
                "/runs?task=check",
                "/rehearsals",
                "/tasks",
            ] {
                browser.open(&daemon, path);
                let seen = browser.read("[getComputedStyle(document.body).backgroundColor, document.documentElement.scrollWidth, document.scripts.length]");
                assert_eq!(seen, value!([ground, 360, 0]), "{path}");
            }
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn under_a_prefix_a_run_for_an_object_shows_colored_steps_and_a_trend() {
    with_tools(|| {
        let cli = cli();
        let directory = crate::external::servers::directory();
        let browser = Browser::start(&cli)?;
        let steps = r#"[{name: greet, shell: 'printf "\033[31mred {{ config.app }}\033[0m\n"'}]"#;
        let spec = format!("{{config: {{app: {{type: string}}}}, steps: {steps}}}");
        cli.write("w.yaml", format!("{{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {{name: w}}, spec: {spec}}}"));
        let tasks = "tasks: [{name: smoke, run: [workflow, run, w.yaml, --config, app=$(NAME)]}]";
        let mut daemon = Daemon::start_with(&cli, tasks, &["--path-prefix=/sw"]);
        let nginx = crate::external::servers::nginx(
            directory.path(),
            &format!("location /sw/ {{ proxy_pass {}/; }}", daemon.url),
            None,
        )?;
        daemon.url = format!("http://127.0.0.1:{}/sw", nginx.port);

        browser.open(&daemon, "/tasks");
        browser.log_in(ADMIN);
        browser.shows("manual only");
        browser.choose("Run now: smoke");
        poll(|| browser.read("document.activeElement.name"), |name| name.str() == "name");
        browser.press(&format!("cart{ENTER}"));
        browser.shows("Full report");
        let shown = browser
            .read("(it => [it.innerText, getComputedStyle(it).color])(document.querySelector('.log .c1'))");
        assert_eq!(shown, value!(["red cart", "rgb(185, 38, 38)"]));
        browser.choose("smoke");
        assert!(browser.shows("Last 7 days").contains("100%"));
        Ok(())
    });
}

/// Returns the HTML report of an upgrade that the last of 300 workloads blocks.
fn report_with_workloads() -> String {
    let workload =
        |number: usize| ObjectRef::new("apps/v1", "Deployment", "shop", &format!("app-{number:03}"));
    let finding = Finding::unregistered("BLOCKED", Outcome::Fail, workload(299), "cannot be evicted");

    let mut claims = Claims::new(Event::Upgrade, (0..300).map(workload));
    claims.iter_mut().for_each(|claim| claim.prove(Proof::Replaced(2)));
    claims.entry(&workload(299)).violate(
        ClaimResult::BlocksDrain,
        "its PDB allows no eviction",
        Some(&finding),
    );

    let mut draft = Draft::new("trial", Source::new("context", "prod"));
    draft.chapters.push(Chapter::of_claims("upgrade", "Upgrade", claims));
    draft.chapters[0].findings.push(finding);
    report::write::html(&draft.conclude()).unwrap()
}

#[test]
#[ignore = "needs real servers"]
fn the_table_of_workloads_is_filtered_by_keyboard_and_leads_to_the_finding() {
    with_tools(|| {
        let cli = cli();
        let browser = Browser::start(&cli)?;
        cli.write("report.html", report_with_workloads());
        let open = || {
            browser
                .send("/url", value!({"url": format!("file://{}/report.html", cli.directory().display())}));
            browser.shows("Showing 12 of 300.");
        };

        open();
        browser.choose("Search workloads");
        browser.press("APP-2");
        assert!(!browser.shows("Showing 12 of 100.").contains("app-000"));
        browser.choose("Show more");
        assert!(browser.shows("Showing 100 of 100.").contains("app-298"));

        browser.send("/url", value!({"url": "about:blank"}));
        open();
        browser.choose("Search workloads");
        browser.press(&format!("{TAB}v"));
        browser.shows("Showing 1 of 1.");
        browser.choose("blocks the drain");
        browser.shows("Its PDB allows no eviction.");
        browser.choose("BLOCKED");
        assert_eq!(browser.read("document.querySelector('.finding:target').open"), value!(true));

        browser.emulate(
            "setDeviceMetricsOverride",
            value!({"width": 360, "height": 700, "deviceScaleFactor": 2, "mobile": true}),
        );
        assert_eq!(browser.read("document.documentElement.scrollWidth"), value!(360));
        Ok(())
    });
}

#[test]
#[ignore = "needs jq and linters"]
fn the_script_of_the_report_passes_the_type_checker_and_the_linter() {
    const TOOLS: [(&str, &str); 2] = [
        ("typescript@5.9.3", "tsc --noEmit --allowJs --checkJs --strict --skipLibCheck --target es2022"),
        ("oxlint@1.16.0", "oxlint --deny-warnings --deny suspicious"),
    ];

    with_tools(|| {
        system_program("npm")?;

        for (package, command) in TOOLS {
            let install = ["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", ".", package];
            let directory = install_once(package, |directory| run_tool(directory, &install))?;

            let mut tool = Command::new("node");
            tool.current_dir(directory.join("node_modules/.bin")).args(command.split(' '));
            let output =
                tool.arg(testkit::in_workspace("crates/core/report/templates/filter.js")).output().unwrap();
            assert!(output.status.success(), "{output:?}");
        }
        Ok(())
    });
}
