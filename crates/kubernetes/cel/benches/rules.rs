//! The cost of compiling CEL rules, once per CRD, and of evaluating them, on every write.

use cel::{COST_MAX, Environment, Field, Fields, ListIdentity, Program, Shape, ShapeKind, Val};
use divan::{Bencher, black_box};
use object::{Value, value};
use std::sync::Arc;

fn main() {
    divan::main();
}

/// Typical rules from public CRDs.
const RULES: [&str; 4] = [
    "self.replicas <= self.maxReplicas",
    "!has(self.name) || self.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
    "self.ports.all(p, p.port > 0 && p.port < 65536)",
    "self.ports.map(p, p.name).filter(n, n != '').size() == self.ports.size()",
];

fn object(name: &str, fields: Vec<(&str, Shape)>) -> Shape {
    let fields = fields.into_iter().map(|(name, shape)| Field {
        name: name.into(),
        key: name.into(),
        shape: Arc::new(shape),
    });
    Shape::new(ShapeKind::Object(Arc::new(Fields::new(name, fields.collect()))))
}

fn shape() -> Shape {
    let port = object("port", vec![("name", Shape::text(63)), ("port", Shape::new(ShapeKind::Int))]);
    let ports = ShapeKind::List(Arc::new(port), ListIdentity::Place);
    object(
        "spec",
        vec![
            ("name", Shape::text(63)),
            ("replicas", Shape::new(ShapeKind::Int)),
            ("maxReplicas", Shape::new(ShapeKind::Int)),
            ("ports", Shape { elements_max: 100, ..Shape::new(ports) }),
        ],
    )
}

fn spec(ports: i64) -> Value {
    let ports: Vec<Value> = (1..=ports).map(|n| value!({"name": (format!("p{n}")), "port": (n)})).collect();
    value!({"name": "web", "replicas": 3, "maxReplicas": 5, "ports": (ports)})
}

#[divan::bench(args = RULES)]
fn compile(bencher: Bencher<'_, '_>, rule: &str) {
    let environment = Environment::new().with("self", shape());
    bencher.bench_local(|| environment.compile(black_box(rule)).expect("a good rule"));
}

#[divan::bench(args = RULES)]
fn evaluate(bencher: Bencher<'_, '_>, rule: &str) {
    let shape = shape();
    let program = Environment::new().with("self", shape.clone()).compile(rule).expect("a good rule");
    let spec = spec(10);
    bencher.bench_local(|| judge(&program, &spec, &shape));
}

/// Evaluates all rules on one object with a varying number of ports.
#[divan::bench(args = [1, 10, 100])]
fn object_of_ports(bencher: Bencher<'_, '_>, ports: i64) {
    let shape = shape();
    let environment = Environment::new().with("self", shape.clone());
    let programs = RULES.map(|rule| environment.compile(rule).expect("a good rule"));
    let spec = spec(ports);
    bencher.bench_local(|| programs.iter().all(|program| judge(program, &spec, &shape)));
}

fn judge(program: &Program, spec: &Value, shape: &Shape) -> bool {
    let value = Val::bind(black_box(spec), shape).expect("it is of its shape");
    program.evaluate(&[Some(value)], COST_MAX).value.expect("it has a value").as_bool().expect("a rule")
}
