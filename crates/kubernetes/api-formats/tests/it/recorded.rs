//! Tables and metadata match recordings of a real server; see `fixtures/README.md`.

use api_formats::accept::{Endpoint, negotiate};
use api_formats::table::{Include, Printer};
use api_formats::{MetaVersion, OutputForm, Presenter};
use object::{Time, Value, json, value};

fn lines(text: &str) -> impl Iterator<Item = Value> {
    text.lines().map(|line| json::parse(line.as_bytes()).expect("a line of a recording is JSON"))
}

/// Returns the printer for the kind of a recorded response.
fn printer(line: &Value, kind: &str) -> Printer {
    match line.get("declared") {
        Some(declared) => Printer::custom(declared),
        None => Printer::of_kind(kind.strip_suffix("List").unwrap_or(kind)).clone(),
    }
}

fn now(line: &Value) -> Time {
    Time::from_unix_seconds(line["now"].int())
}

/// Records a difference from the real response.
fn compare(what: &str, ours: &Value, real: &Value, wrong: &mut Vec<String>) {
    if ours != real {
        wrong.push(format!("{what}:\n{}", object::diff::readable(real, ours)));
    }
}

#[test]
fn tables_match_the_real_server() {
    let mut rows = 0;
    let mut wrong = Vec::new();
    for line in lines(include_str!("../fixtures/tables.jsonl")) {
        let path = line["path"].str();
        let list = &line["list"];
        let printer = printer(&line, list["kind"].str());
        let presenter = Presenter::new(&printer, OutputForm::Table(MetaVersion::V1)).including(Include::None);
        let table = presenter.list(list, now(&line)).expect("a list can be a table");
        compare(path, &table["columnDefinitions"], &line["columns"], &mut wrong);
        assert_eq!(table["rows"].items().len(), line["rows"].items().len(), "{path}");
        for (row, real) in table["rows"].items().iter().zip(line["rows"].items()) {
            rows += 1;
            compare(path, row, &real.clone().with(&["object"], Value::Null), &mut wrong);
        }
    }
    assert!(wrong.is_empty(), "{} differences\n{}", wrong.len(), wrong.join("\n"));
    assert!(rows >= 200, "only {rows} rows were compared");
}

#[test]
fn responses_have_the_requested_format() {
    let mut wrong = Vec::new();
    for line in lines(include_str!("../fixtures/forms.jsonl")) {
        let name = line["name"].str();
        let path = line["path"].str();
        let plain = &line["plain"];
        let events = plain.as_list().map(|events| events.as_slice());
        let first = events.map_or(plain, |events| &events[0]["object"]);
        let printer = printer(&line, first["kind"].str());
        let include = path.split(['?', '&']).find_map(|part| part.strip_prefix("includeObject="));
        let include = Include::parse(include.unwrap_or_default()).expect("the parameter is right");
        let accepted = negotiate(line["accept"].str(), Endpoint::Collection).expect("it is acceptable");
        let mut presenter = Presenter::new(&printer, accepted.form).including(include);
        let shown = match events {
            Some(events) => {
                let event = |event: &Value| {
                    let object = presenter.event(&event["object"], now(&line)).ok()?;
                    Some(value!({"type": &event["type"], "object": object}))
                };
                events.iter().map_while(event).collect()
            }
            None if plain.get("items").is_some() => {
                presenter.list(plain, now(&line)).unwrap_or_else(|error| error.status())
            }
            None => presenter.object(plain, now(&line)).unwrap_or_else(|error| error.status()),
        };
        compare(name, &shown, &line["shown"], &mut wrong);
    }
    assert!(wrong.is_empty(), "{} differences\n{}", wrong.len(), wrong.join("\n"));
}
