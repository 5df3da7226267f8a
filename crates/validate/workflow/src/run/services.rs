//! Servers that a step needs: started before it, and ended with it.

use super::matrix::copies;
use super::executor::{Flow, wait};
use super::sandbox::{Ended, Place, Pod, Stop, Task, Why};
use super::result::{Status, StepResult};
use super::task::{finished, task};
use super::{Event, content};
use crate::expression::Names;
use crate::plan::{Act, Step};
use object::{Value, value};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long something is watched that has no probe: what is wrong from the beginning shows by then.
const FIRST_LOOK: Duration = Duration::from_millis(300);
/// The usual pause between two probes, and how long one may take.
const PERIOD_MAX: Duration = Duration::from_secs(10);

/// One server.
struct Service {
    name: String,
    spec: Value,
    task: Task,
    place: Arc<dyn Place>,
    stop: Stop,
    ended: Mutex<Option<Ended>>,
}

impl Flow<'_> {
    /// Does the rest of a step while services run.
    pub(crate) fn with_services(
        &mut self,
        services: &Value,
        step: &Step,
        rest: &[Act],
        result: &mut StepResult,
    ) {
        let started = services.entries().map(|(name, spec)| {
            self.prepare(name.as_str(), spec).map_err(|why| format!("service {}: {why}", name.as_str()))
        });
        let groups = match started.collect::<Result<Vec<_>, String>>() {
            Ok(groups) => groups,
            Err(why) => {
                result.worsen(Status::Aborted, why);
                self.fail();
                return self.acts(step, rest, result);
            }
        };
        let all: Vec<Service> = groups.into_iter().flatten().collect();
        let run = self.run;
        std::thread::scope(|scope| {
            for service in &all {
                scope.spawn(|| {
                    let shows = !matches!(service.spec["logs"].as_str(), None | Some("never" | "false"));
                    let say = |line: &str| {
                        if shows {
                            (run.say)(Event::Line(&service.name, line));
                        }
                    };
                    let ended = loop {
                        let ended = service.place.run(&service.task, &say, &service.stop);
                        let again = service.spec["restartPolicy"] == "OnFailure"
                            && matches!(ended, Ended::Exited(1..) | Ended::Killed(_));
                        if !again || service.stop.sleep(Duration::from_secs(1)).is_some() {
                            break ended;
                        }
                    };
                    *service.ended.lock().unwrap_or_else(PoisonError::into_inner) = Some(ended);
                });
            }
            let ready = all.iter().try_for_each(|service| self.await_ready(service));
            match ready {
                Ok(()) => self.acts(step, rest, result),
                Err(why) => {
                    result.worsen(Status::Failed, why);
                    self.fail();
                    self.acts(step, rest, result);
                }
            }
            for service in &all {
                service.stop.set();
            }
        });
        for service in all {
            let ended = service.ended.into_inner().unwrap_or_else(PoisonError::into_inner);
            let why = match ended {
                None | Some(Ended::Exited(0) | Ended::Stopped(_)) => continue,
                Some(Ended::Exited(code)) => (Status::Failed, format!("it ended with exit code {code}")),
                Some(Ended::Killed(how)) => (Status::Aborted, format!("it was {how}")),
                Some(Ended::Lacks(programs)) => {
                    (Status::Aborted, format!("it needs {}, which is not there", programs.join(", ")))
                }
                Some(Ended::Broken(why)) => (Status::Aborted, why),
            };
            result.worsen(why.0, format!("service {}: {}", service.name, why.1));
        }
    }

    /// Makes a place for each copy of a service, and lets steps know their addresses.
    fn prepare(&mut self, name: &str, spec: &Value) -> Result<Vec<Service>, String> {
        let names = content::in_place(self.names.clone(), &self.place, &self.run.runner);
        let (mut services, mut told) = (Vec::new(), Vec::new());
        for names in copies(spec, &names)? {
            // Of the workflow's own variables only those are known that are meant for all.
            let mut container = spec.clone();
            let global = self
                .globals
                .iter()
                .filter(|global| !spec["env"].items().iter().any(|own| own["name"] == global["name"]));
            container.set(&["env"], global.chain(spec["env"].items()).cloned().collect::<Value>());
            let (task, _) = task(&container, &names, &*self.run.runner)?;
            let label = if names.text("count") == "1" {
                name.to_owned()
            } else {
                format!("{name} {}", names.text("index"))
            };
            let mut settings = spec.clone();
            settings.set_or_omit(&["container", "resources"], spec["resources"].clone());
            let pod = Pod { name: label.clone(), settings, ..Pod::default() };
            let place = self.run.runner.open(&pod)?;
            self.transfer(&spec["transfer"], &names, self.place.files(), place.files())?;
            let mut inner = Flow::new(
                self.run,
                place.clone(),
                names.clone(),
                self.stop.clone(),
                &self.folder,
                self.kept,
                self.depth,
            );
            content::bring(&mut inner, &spec["content"])?;
            told.push(value!({
                "ip": place.address(), "index": names.text("index"), "description": finished(spec["description"].str(), &names)?,
            }));
            let stop = self.stop.within(Why::Done, None);
            services.push(Service {
                name: label,
                spec: spec.clone(),
                task,
                place,
                stop,
                ended: Mutex::default(),
            });
        }
        self.names.set(format!("services.{name}"), told);
        Ok(services)
    }

    /// Waits until a service answers its probe, or has done what it is there for.
    fn await_ready(&self, service: &Service) -> Result<(), String> {
        let limit =
            finished(service.spec["timeout"].str(), &self.names).ok().and_then(|limit| wait(&limit).ok());
        let began = Instant::now();
        let probe = &service.spec["readinessProbe"];
        let seconds = |field: &str, default: i64| {
            Duration::from_secs(probe[field].as_i64().unwrap_or(default).max(0) as u64)
        };
        self.stop.sleep(seconds("initialDelaySeconds", 0));
        loop {
            let ended = service.ended.lock().unwrap_or_else(PoisonError::into_inner).clone();
            match ended {
                Some(Ended::Exited(0)) if probe.is_null() => return Ok(()),
                Some(_) => return Err(format!("service {} ended before it was ready", service.name)),
                None if probe.is_null() && began.elapsed() >= FIRST_LOOK => return Ok(()),
                None if !probe.is_null()
                    && is_ready(
                        service,
                        probe,
                        seconds("timeoutSeconds", 1).max(Duration::from_secs(1)),
                        &self.names,
                    ) =>
                {
                    return Ok(());
                }
                None => {}
            }
            if limit.is_some_and(|limit| began.elapsed() > limit) {
                return Err(format!(
                    "service {} was not ready after {} s",
                    service.name,
                    began.elapsed().as_secs()
                ));
            }
            let pause = if probe.is_null() {
                Duration::from_millis(20)
            } else {
                seconds("periodSeconds", 10).clamp(Duration::from_millis(200), PERIOD_MAX)
            };
            // In the beginning it is looked at more often: most are ready soon.
            let pause = if began.elapsed() < Duration::from_secs(5) {
                pause.min(Duration::from_millis(200))
            } else {
                pause
            };
            if self.stop.sleep(pause).is_some() {
                return Err(format!("service {} was not ready in time", service.name));
            }
        }
    }
}

/// Asks a service as the kubelet would.
fn is_ready(service: &Service, probe: &Value, limit: Duration, names: &Names) -> bool {
    let address = service.place.address();
    let port = |of: &Value| finished(&crate::expression::text(&of["port"]), names).unwrap_or_default();
    let url = if probe["exec"].as_map().is_some() {
        let command = probe["exec"]["command"].items().iter().map(crate::expression::text).collect();
        let task = Task { command: Some(command), args: None, shell: None, ..service.task.clone() };
        return service.place.run(&task, &|_| {}, &Stop::new(Why::TimedOut, Some(limit))) == Ended::Exited(0);
    } else if probe["httpGet"].as_map().is_some() {
        let get = &probe["httpGet"];
        let scheme = get["scheme"].as_str().unwrap_or("HTTP").to_lowercase();
        format!("{scheme}://{address}:{}{}", port(get), get["path"].as_str().unwrap_or("/"))
    } else if probe["grpc"].as_map().is_some() {
        format!("grpc://{address}:{}", port(&probe["grpc"]))
    } else {
        format!("tcp://{address}:{}", port(&probe["tcpSocket"]))
    };
    service.place.answers(&url, limit)
}
