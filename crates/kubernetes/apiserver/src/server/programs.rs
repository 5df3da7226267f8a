//! A cache of the compiled CEL expressions of admission policies and webhooks.

use cel::{Environment, Issues, Program};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The number of entries at which the cache is cleared.
const PROGRAMS_MAX: usize = 10_000;

/// Programs by their source.
#[derive(Clone, Debug, Default)]
pub(super) struct ProgramCache(RefCell<BTreeMap<String, Rc<Result<Program, Issues>>>>);

impl ProgramCache {
    pub fn get(&self, source: &str, environment: fn() -> Environment) -> Rc<Result<Program, Issues>> {
        let mut known = self.0.borrow_mut();
        if let Some(program) = known.get(source) {
            return program.clone();
        }
        if known.len() >= PROGRAMS_MAX {
            known.clear();
        }
        let program = Rc::new(environment().compile(source));
        known.insert(source.to_owned(), program.clone());
        program
    }
}
