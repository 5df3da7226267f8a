//! The probes that the command line of `seaworthy probe` selects.

use super::{FILE_BYTES_MAX, ProbeArgs, spec_failure};
use crate::console::Console;
use pipeline::failure::Failure;
use pipeline::files;
use pipeline::input::Input;
use probe::{AnnotatedServices, ProbeSpec, ResolveError, RouteAddress, Routes, SecretRef};
use report::{Chapter, plural};

type Fetch<'a> = &'a dyn Fn(&SecretRef) -> Result<Vec<u8>, ResolveError>;

#[derive(Default)]
pub(super) struct Selection {
    /// The probes of routes come last, as [`Routes::attribute`] requires.
    pub specs: Vec<ProbeSpec>,
    services: AnnotatedServices,
    routes: Routes,
}

impl Selection {
    /// Collects the probes from arguments, files, Services and routes.
    pub(super) fn read(args: &ProbeArgs, console: &Console, fetch: Fetch<'_>) -> Result<Self, Failure> {
        let from_flags = from_flags(args)?;
        let mut selection = Self::default();
        let mut found = Vec::new();

        for path in &args.targets_from {
            let text = files::read(path, FILE_BYTES_MAX)?;
            let read = ProbeSpec::read_all(&path.display().to_string(), &text);
            found.extend(read.map_err(|error| Failure::usage(error.to_string()))?);
        }

        if args.services {
            selection.services = read_services(&args.source.input(), console, fetch)?;
            found.extend(selection.services.specs.iter().cloned());
        }

        if args.ingresses {
            let address =
                from_flags.connect_to.as_deref().map_or(RouteAddress::StatusOrDns, RouteAddress::Given);
            selection.routes = read_routes(args, console, address)?;
            found.extend(selection.routes.probes.iter().map(|route| route.spec.clone()));
        }

        selection.specs.extend(args.targets.iter().map(|url| from_flags.at(url)));
        selection.specs.extend(found.into_iter().map(|spec| spec.with_connection_defaults(&from_flags)));

        if selection.specs.is_empty() && selection.services.is_empty() {
            selection.require_route(args)?;
        }
        Ok(selection)
    }

    /// Explains why there is nothing to probe, unless the report will, with an error for a route.
    fn require_route(&self, args: &ProbeArgs) -> Result<(), Failure> {
        match &self.routes.unverified[..] {
            all if all.iter().any(|route| route.is_error) => Ok(()),
            [route, ..] => {
                Err(Failure::unchecked(format!("no route can be probed; {}: {}", route.name, route.reason)))
            }
            [] if args.ingresses => Err(Failure::usage("no Ingress or HTTPRoute has a route to probe")),
            [] => Err(Failure::usage("no server to probe was given")
                .hint("pass a URL, such as postgres://app@db.shop/orders; --list shows all protocols")),
        }
    }

    /// Names the routes in the chapter of [`Self::specs`], and adds what could not be probed.
    pub(super) fn complete(&self, chapter: &mut Chapter) {
        self.routes.attribute(chapter);
        self.services.report_invalid(chapter);
    }
}

fn from_flags(args: &ProbeArgs) -> Result<ProbeSpec, Failure> {
    // A workflow passes an empty value for a parameter that is not set.
    let non_empty = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    let file = |text: &Option<String>| non_empty(text).as_deref().map(SecretRef::parse_file);
    let password = non_empty(&args.password).as_deref().map(SecretRef::parse_password).transpose();

    let mut spec = ProbeSpec::default();
    spec.password = password.map_err(spec_failure)?;
    spec.query.clone_from(&args.query);
    spec.expect.clone_from(&args.expect);
    spec.expect_regex.clone_from(&args.expect_regex);
    spec.http = args.http.spec();
    spec.connect_to = non_empty(&args.connect_to);
    spec.insecure = args.insecure;
    spec.ca = file(&args.ca);
    spec.cert = file(&args.cert);
    spec.key = file(&args.key);
    spec.contract = file(&args.contract);
    Ok(spec)
}

fn read_services(input: &Input, console: &Console, fetch: Fetch<'_>) -> Result<AnnotatedServices, Failure> {
    let view = input.load(console, Some(&["services"]))?.view;
    let services = AnnotatedServices::find(&view, fetch);
    if !services.is_empty() {
        return Ok(services);
    }

    Err(match view.listed("services") {
        Err(unread) if !unread.is_not_given => Failure::unchecked(unread.to_string()),
        _ => Failure::usage(format!(
            "no Service has the annotation probe.seaworthy.dev/url (checked {})",
            plural(view.count("services"), "Service")
        )),
    })
}

fn read_routes(args: &ProbeArgs, console: &Console, address: RouteAddress<'_>) -> Result<Routes, Failure> {
    let input = args.source.input();
    let view = input.load(console, Some(&[Routes::RESOURCES, Routes::GATEWAY_RESOURCES].concat()))?.view;

    let is_inside = args.remote.namespace().is_some() || input.access().is_own_cluster();
    let find = |gateways: &_| {
        let mut routes = Routes::find(&view, gateways, address);
        if !is_inside && address == RouteAddress::StatusOrDns {
            routes.leave_out_internal(gateways);
        }
        routes
    };

    // A shared Gateway is outside the namespace of its routes. A user who may not see it still has the namespace's own.
    let [_, http_routes] = Routes::RESOURCES;
    let [gateways, _] = Routes::GATEWAY_RESOURCES;
    if input.namespace().is_some() && input.live().is_some() && view.count(http_routes) > 0 {
        let whole = Input { namespace: Vec::new(), ..input.clone() };
        let whole = whole.load(console, Some(&Routes::GATEWAY_RESOURCES))?.view;
        if whole.listed(gateways).is_ok() {
            return Ok(find(&whole));
        }
    }
    Ok(find(&view))
}
