//! The chart, as Helm renders and installs it.

use super::{BROKEN, Cluster, INGRESS, cli};
use crate::external::tools::conda_program;
use object::{ObjectExt, Value, yaml};
use std::collections::BTreeSet;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use testkit::{Cli, CratePath, HttpReply, HttpServer, Unavailable, poll, with_tools};

pub static CHART: CratePath = CratePath::new("../../chart");

/// Runs Helm, and returns its standard output or, if it fails, its standard error.
fn helm(cli: &Cli, words: &[&str]) -> Result<Result<String, String>, Unavailable> {
    let mut command = Command::new(conda_program("helm", "kubernetes-helm")?);
    command
        .args(words)
        .args(["--namespace=seaworthy", "--kubeconfig=ship.yaml"])
        .current_dir(cli.directory())
        .env("HOME", cli.directory());
    let ran = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ok(if ran.status.success() { Ok(text(ran.stdout)) } else { Err(text(ran.stderr)) })
}

pub fn render(cli: &Cli, values: &str) -> Result<Vec<Value>, Unavailable> {
    let once = || {
        helm(cli, &["template", "seaworthy", CHART.as_str(), "--kube-version=1.36.0", "--set", values])
            .map(Result::unwrap)
    };
    let text = once()?;
    assert_eq!(text, once()?, "rendered twice, it is the same text");
    Ok(yaml::parse_all(&text).unwrap())
}

pub fn of_kind<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects.iter().find(|object| object.kind() == kind).unwrap()
}

/// Returns the arguments of the container of a Job or a CronJob.
pub fn arguments(workload: &Value) -> Vec<&str> {
    let job = workload["spec"].get("jobTemplate").unwrap_or(workload);
    job["spec"]["template"]["spec"]["containers"][0]["args"].items().iter().map(Value::str).collect()
}

#[test]
#[ignore = "needs real servers"]
fn the_roles_match_the_rbac_output_of_the_commands() {
    with_tools(|| {
        let cli = cli();
        let required_rules = |words: &[&str]| {
            yaml::parse(cli.run(words.iter().chain(&["--rbac"])).exits(0)).unwrap()["rules"].items().to_vec()
        };
        let objects = render(&cli, "")?;
        let rules: Vec<Value> = objects.iter().flat_map(|object| object["rules"].items().to_vec()).collect();
        let hint = "seaworthy check --without-secrets --rbac > chart/files/check-role.yaml";
        assert_eq!(rules, required_rules(&arguments(of_kind(&objects, "CronJob"))), "{hint}");
        assert!(rules.iter().all(|rule| !rule["resources"].items().contains(&Value::from("secrets"))));

        let objects = render(&cli, "check.probe=external,check.reports=false")?;
        let job = of_kind(&objects, "CronJob");
        assert!(arguments(job).contains(&"--probe=external") && job.to_string().contains("SEAWORTHY_IMAGE"));
        assert_eq!(of_kind(&objects, "ClusterRole")["rules"].items(), required_rules(&arguments(job)));

        let objects = render(&cli, "mode=serve,serve.testkubeNamespaces={tests}")?;
        assert!(
            of_kind(&objects, "Role")["rules"]
                .items()
                .starts_with(&required_rules(&["workflow", "run", "."]))
        );
        assert_eq!(objects[0].label("app.kubernetes.io/version"), Some(env!("CARGO_PKG_VERSION")));
        cli.write("tasks.yaml", of_kind(&objects, "ConfigMap")["data"]["tasks.yaml"].str());
        cli.run(["serve", "tasks.yaml", "--dry-run"]).exits(0);
        Ok(())
    });
}

/// Returns what the roles among `objects` allow, as `VERB RESOURCE.GROUP` or `VERB URL`.
fn permissions(objects: &[Value]) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for rule in objects.iter().flat_map(|object| object["rules"].items()) {
        let group = rule["apiGroups"].items().first().map_or("", Value::str);

        for verb in rule["verbs"].items().iter().map(Value::str) {
            all.extend(rule["resources"].items().iter().map(|name| format!("{verb} {}.{group}", name.str())));
            all.extend(rule["nonResourceURLs"].items().iter().map(|url| format!("{verb} {}", url.str())));
        }
    }
    all
}

fn tasks_file(objects: &[Value]) -> Value {
    yaml::parse(of_kind(objects, "ConfigMap")["data"]["tasks.yaml"].str()).unwrap()
}

/// Returns one field of every task.
fn of_tasks<'a>(file: &'a Value, field: &str) -> Vec<&'a str> {
    file["tasks"].items().iter().map(|task| task[field].str()).collect()
}

#[test]
#[ignore = "needs real servers"]
fn all_four_tasks_are_valid_and_have_exactly_the_permissions_that_they_need() {
    with_tools(|| {
        let cli = cli();
        let objects =
            render(&cli, "mode=serve,check.probe=true,serve.active.enabled=true,serve.notifyAll=true")?;
        let file = tasks_file(&objects);
        assert_eq!(of_tasks(&file, "name"), ["check", "active", "drift", "trial"]);
        assert_eq!(of_tasks(&file, "notify"), ["", "", "", "decision"]);
        assert!(file["updates"].bool() && file["quietWarnings"].is_null());

        cli.write("tasks.yaml", of_kind(&objects, "ConfigMap")["data"]["tasks.yaml"].str());
        cli.run(["serve", "tasks.yaml", "--dry-run"]).exits(0);

        // `drift` has no --rbac, and reads what `trial` does.
        let mut needed = BTreeSet::from(
            ["watch nodes.", "watch daemonsets.apps", "watch statefulsets.apps"].map(String::from),
        );
        for task in file["tasks"].items().iter().filter(|task| task["name"] != "drift") {
            let role = cli.run(task["run"].items().iter().map(Value::str).chain(["--rbac"]));
            needed.extend(permissions(&yaml::parse_all(role.exits(0)).unwrap()));
        }

        let granted = permissions(&objects);
        let different: Vec<_> = granted.symmetric_difference(&needed).collect();
        assert!(different.is_empty(), "update chart/files/rules.yaml: {different:?}");
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn existing_values_gain_no_write_permission_notification_or_policy() {
    with_tools(|| {
        let existing = "mode=serve,check.probe=true,check.reports=false";
        // `helm upgrade --reuse-values` leaves the newer values unset.
        let reused =
            "serve.drift=null,serve.trial=null,serve.active=null,serve.notifyAll=null,admissionPolicy=null";

        for values in [existing.to_owned(), format!("{existing},{reused}")] {
            let objects = render(&cli(), &values)?;
            let file = tasks_file(&objects);
            assert_eq!(of_tasks(&file, "notify"), ["", "never", "never"]);
            assert!(file["updates"].is_null());
            assert!(file["quietWarnings"].items().contains(&Value::from("WORKLOAD_SCALED")));
            assert!(file["tasks"].items()[1..].iter().all(|task| task["killOnLowMemory"].bool()));
            assert!(objects.iter().all(|object| object.kind() != "ValidatingAdmissionPolicy"));

            let mut writes = permissions(&objects);
            writes.retain(|line| !["get ", "list ", "watch "].iter().any(|verb| line.starts_with(verb)));
            assert_eq!(Vec::from_iter(writes), ["create pods.", "delete pods."]);
        }

        let own = render(&cli(), "mode=serve,serve.tasks[0].name=drift,serve.tasks[0].run={drift,.}")?;
        assert_eq!(of_tasks(&tasks_file(&own), "notify"), ["", "", "never"]);
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn probing_is_bound_to_the_listed_namespaces() {
    with_tools(|| {
        let objects = render(&cli(), "check.probe=true,check.probeNamespaces={shop,billing}")?;
        assert!(arguments(of_kind(&objects, "CronJob")).contains(&"--probe-namespaces=shop,billing"));
        assert!(objects.iter().any(|object| object.kind() == "ValidatingAdmissionPolicyBinding"));

        for permission in ["create pods.", "delete pods.", "get pods/log."] {
            let roles = objects.chunks(1).filter(|role| permissions(role).contains(permission));
            assert_eq!(roles.map(|role| role[0].namespace()).collect::<Vec<_>>(), ["shop", "billing"]);
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn rule_files_and_api_groups_reach_the_pod_and_the_role() {
    with_tools(|| {
        let values = "check.rules.team=text,check.rulesConfigMap=shared,rbac.operators=false,rbac.apiGroups={zoo.example}";
        let objects = render(&cli(), values)?;
        let flags = ["--rules=/etc/seaworthy/rules.team", "--rules=/etc/seaworthy-rules"];
        assert!(arguments(of_kind(&objects, "CronJob")).ends_with(&flags));
        assert_eq!(of_kind(&objects, "ConfigMap")["data"]["rules.team"], "text");
        let rules = of_kind(&objects, "ClusterRole")["rules"].items().iter();
        let whole: Vec<_> =
            rules.filter(|rule| rule["resources"][0] == "*").map(|rule| rule["apiGroups"][0].str()).collect();
        assert_eq!(whole, ["zoo.example"]);
        let objects = render(&cli(), &format!("{values},mode=serve"))?;
        let pod = &of_kind(&objects, "Deployment")["spec"]["template"]["spec"];
        assert!(pod["containers"][0]["args"].items().ends_with(&flags.map(Value::from)));
        assert!(pod["volumes"].items().iter().any(|volume| volume["configMap"]["name"] == "shared"));
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn the_registry_of_a_release_is_not_added_to_the_users_own_repository() {
    with_tools(|| {
        let cli = cli();
        let packaged = cli.directory().join("packaged");
        assert!(Command::new("cp").args(["-R", CHART.as_str()]).arg(&packaged).status().unwrap().success());
        for name in ["Chart.yaml", "values.yaml"] {
            let path = packaged.join(name);
            let text = std::fs::read_to_string(&path).unwrap();
            std::fs::write(&path, text.replace("registry: \"\"", "registry: public.example/owner")).unwrap();
        }

        for (values, expected) in [
            ("", "public.example/owner/seaworthy"),
            ("image.registry=own.example", "own.example/seaworthy"),
            ("image.repository=own.example/seaworthy", "own.example/seaworthy"),
            ("image.registry=own.example,image.repository=team/checker", "own.example/team/checker"),
        ] {
            let words = ["template", "./packaged", "--kube-version=1.36.0", "--set", values];
            let text = helm(&cli, &words)?.unwrap();
            assert!(text.contains(&format!("image: \"{expected}:")), "{values}: {text}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn the_usual_values_take_effect() {
    with_tools(|| {
        let values = "mode=serve,nameOverride=health,fullnameOverride=hc,commonLabels.team=sre,image.registry=own.example,\
            global.imageRegistry=mirror.example,imagePullSecrets[0].name=pull,securityContext.runAsUser=7,\
            topologySpreadConstraints[0].maxSkew=2,service.type=NodePort,service.port=80,networkPolicy.enabled=true,\
            ingress.enabled=true,ingress.hosts[0].host=hc.example,serve.pathPrefix=/health,serve.keepDays=30,\
            serve.proxy.userHeader=X-User,serve.proxy.trusted={10.1.0.0/24},serviceMonitor.enabled=true";
        let cli = cli();
        let objects = render(&cli, values)?;

        for object in &objects {
            assert!(object.name().starts_with("hc") && object.label("team") == Some("sre"), "{object}");
        }

        let template = &of_kind(&objects, "Deployment")["spec"]["template"];
        for selector in [
            &of_kind(&objects, "Service")["spec"]["selector"],
            &of_kind(&objects, "NetworkPolicy")["spec"]["podSelector"]["matchLabels"],
        ] {
            assert_eq!(selector["app.kubernetes.io/name"], "health");
            assert!(selector.entries().all(|(name, value)| template.label(name.as_str()) == value.as_str()));
        }

        let container = &template["spec"]["containers"][0];
        let env =
            |name: &str| &container["env"].items().iter().find(|env| env["name"] == *name).unwrap()["value"];
        assert!(container["image"].str().starts_with("mirror.example/seaworthy:"));
        assert_eq!(env("SEAWORTHY_IMAGE"), &container["image"]);
        assert_eq!(
            [env("SEAWORTHY_RUNNER").str(), env("SEAWORTHY_IMAGE_PULL_SECRETS").str()],
            ["cluster", "pull"]
        );
        assert_eq!(container["securityContext"]["runAsUser"].as_i64(), Some(7));
        assert!(container["securityContext"]["readOnlyRootFilesystem"].bool());
        assert_eq!(template["spec"]["topologySpreadConstraints"][0]["maxSkew"].as_i64(), Some(2));

        assert_eq!(of_kind(&objects, "Service")["spec"]["ports"][0]["port"].as_i64(), Some(80));
        let path = &of_kind(&objects, "Ingress")["spec"]["rules"][0]["http"]["paths"][0];
        assert_eq!([path["path"].str(), path["backend"]["service"]["name"].str()], ["/health", "hc"]);

        // The server accepts the flags and the tasks file.
        cli.write("tasks.yaml", of_kind(&objects, "ConfigMap")["data"]["tasks.yaml"].str());
        let flags = container["args"].items()[2..].iter().map(Value::str);
        cli.run(["serve", "tasks.yaml", "--dry-run"].into_iter().chain(flags)).exits(0);
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn only_namespaces_in_which_a_task_creates_jobs_get_a_role() {
    with_tools(|| {
        for (run, expected) in [
            ("drift,.", &[][..]),
            ("workflow,run,a.yaml,--runner=process", &[]),
            ("workflow,run,a.yaml", &["seaworthy"]),
            ("probe,redis://cache,--from,shop", &["shop"]),
            ("catalog,run,pod-health,-n,shop", &["shop"]),
            ("workflow,run,a.yaml,--namespace=shop", &["shop"]),
            ("workflow,run,a.yaml,--namespace=$(NAMESPACE)", &[]),
        ] {
            let objects =
                render(&cli(), &format!("mode=serve,serve.tasks[0].name=a,serve.tasks[0].run={{{run}}}"))?;
            let roles = objects.iter().filter(|object| object.kind() == "Role");
            assert_eq!(
                roles.map(|role| role["metadata"]["namespace"].str()).collect::<Vec<_>>(),
                expected,
                "{run}"
            );
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn the_roles_have_only_what_the_triggers_and_workflows_use() {
    with_tools(|| {
        let granted = |values: &str, verb: &str| -> Result<Vec<String>, Unavailable> {
            let objects = render(&cli(), &format!("mode=serve,check.reports=false,{values}"))?;
            let rules = objects.iter().flat_map(|object| object["rules"].items());
            let rules = rules.filter(|rule| rule["verbs"].items().contains(&verb.into()));
            Ok(rules.flat_map(|rule| rule["resources"].items()).map(|name| name.str().to_owned()).collect())
        };

        assert_eq!(granted("", "watch")?, ["nodes", "daemonsets", "deployments", "statefulsets"]);
        let on_pods = "serve.check.triggers[0].event=deleted,serve.check.triggers[0].kind=Pod";
        assert_eq!(granted(on_pods, "watch")?, ["pods"]);
        assert!(granted("serve.workflowNamespaces={tests}", "create")?.is_empty());

        let task = "serve.tasks[0].name=a,serve.tasks[0].run={workflow,run,a}";
        for (more, reads, deletes) in [
            ("files.a=uses no secret", &[][..], &["jobs"][..]),
            ("files.a=secretKeyRef", &["secrets"], &["jobs"]),
            ("files.a=pvcs", &[], &["jobs", "persistentvolumeclaims"]),
            ("extraVolumes[0].name=more", &["secrets", "configmaps"], &["jobs", "persistentvolumeclaims"]),
        ] {
            let values = format!("{task},{more}");
            assert_eq!(
                granted(&values, "get")?,
                [&["pods", "pods/log", "pods/exec"], reads, &["namespaces"]].concat(),
                "{more}"
            );
            assert_eq!(granted(&values, "delete")?, deletes, "{more}");
        }
        Ok(())
    });
}

#[test]
#[ignore = "needs real servers"]
fn values_that_would_do_nothing_are_refused() {
    with_tools(|| {
        for (values, expected) in [
            ("cronjob.shedule=x", "shedule"),
            ("mode=server", "serve"),
            ("mode=serve,serve.check.triggers[0].event=rollout", "rolled-out"),
            ("mode=serve,serve.tasks[0].name=check,serve.tasks[0].run={drift}", "names must be unique"),
            ("mode=serve,serve.drift.shedule=x", "shedule"),
            ("mode=serve,serve.active.checks={dns}", "network"),
            ("serve.active.enabled=true", "require mode=serve"),
            ("check.probeNamespaces={shop}", "requires check.probe"),
            ("admissionPolicy.tokenAudiences[0]=", "tokenAudiences"),
            ("rbac.apiGroups={*}", "apiGroups"),
            ("rbac.apiGroups[0]=", "apiGroups"),
            ("ingress.enabled=true", "requires mode=serve"),
            ("mode=serve,serve.proxy.userHeader=X-User", "serve.proxy.trusted"),
            ("prometheusRule.enabled=true", "cannot be scraped"),
        ] {
            let refusal =
                helm(&cli(), &["template", CHART.as_str(), "--kube-version=1.36.0", "--set", values])?
                    .unwrap_err();
            assert!(refusal.contains(expected), "{refusal}");
        }
        Ok(())
    });
}

fn define(cluster: &Cluster<'_>, (group, version, kind): (&str, &str, &str)) {
    for (kind, scope) in [(kind.to_owned(), "Namespaced"), (format!("Cluster{kind}"), "Cluster")] {
        let plural = kind.to_lowercase() + "s";
        let definition = format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {plural}.{group}}},
              spec: {{group: {group}, scope: {scope}, names: {{plural: {plural}, kind: {kind}}}, versions: [{{name: {version}, served: true,
              storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}}}"
        );
        cluster.apply(
            &format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.{group}"),
            &definition,
        );
    }
    poll(
        || cluster.request("GET", &format!("/apis/{group}/{version}")),
        |group| group["resources"].items().len() == 2,
    );
}

#[test]
#[ignore = "needs real servers"]
fn reports_follow_the_findings_and_nothing_is_left_after_upgrade_and_uninstall() {
    with_tools(|| {
        let cli = cli();
        let cluster = Cluster::start(&cli);
        let objects = render(&cli, "")?;
        helm(
            &cli,
            &[
                "install",
                "seaworthy",
                CHART.as_str(),
                "--create-namespace",
                "--set=cronjob.schedule=0 0 29 2 *",
            ],
        )?
        .unwrap();
        let check = || {
            cli.run(
                [arguments(of_kind(&objects, "CronJob")), vec!["--kubeconfig=chart.yaml", "--format=json"]]
                    .concat(),
            )
            .exits(0)
            .to_owned()
        };
        let older = "/apis/wgpolicyk8s.io/v1alpha2/policyreports";
        let newer = "/apis/openreports.io/v1alpha1/reports";
        cluster.apply(INGRESS, BROKEN);
        assert!(check().contains("no Reports were written"));
        define(&cluster, ("wgpolicyk8s.io", "v1alpha2", "PolicyReport"));
        check();
        assert_eq!(cluster.names(older), ["default/seaworthy"]);
        define(&cluster, ("openreports.io", "v1alpha1", "Report"));
        check();
        assert_eq!(
            cluster.request("GET", newer)["items"][0]["results"][0]["rule"].str(),
            "ROUTE_SERVICE_MISSING"
        );
        assert!(cluster.names(older).is_empty() && check().contains("0 written, 0 deleted"));
        cluster.request("DELETE", INGRESS);
        assert!(check().contains("(Secrets were not read)"));
        assert!(cluster.names(newer).is_empty());
        cluster.apply(INGRESS, &BROKEN.replace("spec: {", "spec: {tls: [{secretName: unread}], "));
        check();
        assert!(
            cluster
                .request("GET", &newer.replace("/reports", "/clusterreports"))
                .to_string()
                .contains("secrets were not read")
        );

        helm(&cli, &["upgrade", "seaworthy", CHART.as_str(), "--set=mode=serve"])?.unwrap();
        assert!(cluster.names("/apis/batch/v1/cronjobs").is_empty());
        helm(&cli, &["uninstall", "seaworthy"])?.unwrap();
        let core = ["configmaps", "serviceaccounts", "services", "persistentvolumeclaims", "pods"]
            .map(|of| format!("/api/v1/{of}"));
        let roles = ["clusterroles", "clusterrolebindings"]
            .map(|of| format!("/apis/rbac.authorization.k8s.io/v1/{of}"));
        for path in
            core.iter().chain(&roles).chain(&[newer.to_owned(), newer.replace("/reports", "/clusterreports")])
        {
            poll(
                || cluster.names(path),
                |names| !names.iter().any(|name| name.rsplit('/').next().unwrap().contains("seaworthy")),
            );
        }
        Ok(())
    });
}

/// A real API server answers the first list of a custom kind with 429.
#[test]
#[ignore = "needs real servers"]
fn reports_wait_for_a_busy_server() {
    let cli = cli();
    let is_ready = AtomicBool::new(false);
    let server = HttpServer::start(move |_| {
        HttpReply::json(
            if is_ready.swap(true, Ordering::SeqCst) { 200 } else { 429 },
            r#"{"kind": "List", "items": []}"#,
        )
    });
    let clusters = format!("clusters: [{{name: a, cluster: {{server: '{}'}}}}]", server.url());
    cli.write(
        "ship.yaml",
        format!("{{current-context: a, contexts: [{{name: a, context: {{cluster: a}}}}], {clusters}}}"),
    );
    assert!(cli.run(["check", "--withdraw", "--reports=a"]).exits(0).contains("0 deleted"));
}
