//! Encodes parts as separate modules.
//!
//! Go's linker embeds addresses of data and functions in nearly every function, and changing one line moves
//! most of them. A part can import these constants instead. Its bytes, and so its compiled code, are then the
//! same in every build with the same functions.

use super::jumps::{Jumps, SKIPPED_INSTRUCTIONS};
use super::{DefinedFunction, Parts, malformed, trampoline};
use crate::error::WasmError;
use std::collections::BTreeMap;
use std::ops::Range;
use wasm_encoder::{
    CodeSection, ConstExpr, ElementSection, Elements, Encode, EntityType, ExportKind, ExportSection,
    FuncType, FunctionSection, GlobalType, ImportSection, Instruction, MemoryType, Module, TableType,
    TypeSection, ValType,
};
use wasmparser::{BinaryReader, FunctionBody, Operator};

/// The additional instructions of a call through a trampoline, plus one for each parameter; see `trampoline`.
const CALL_INSTRUCTIONS: usize = 8;
/// `nop`, which the engine is configured to charge fuel for.
const NOP: u8 = 0x01;
/// Go puts no data and no function below this (`wasmMinDataAddr` and `funcValueOffset` of `cmd/link`).
const ADDRESS_MIN: u64 = 4096;
/// The maximum number of imported constants. Any further ones stay inline.
const NUMBERS_MAX: usize = 50_000;

/// Where a module keeps the constants that may be addresses. Each use costs one instruction either way.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Addresses {
    /// In its code, which is faster.
    Inline,
    /// In its imports, so that its compiled code is reusable by other builds.
    Imported,
}

/// An import of a part's module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Import {
    /// An export of the core, by its number.
    Link(u32),
    I32(i32),
    I64(i64),
}

/// One or more parts, encoded as a module.
pub(crate) struct PartModule {
    pub(crate) bytes: Vec<u8>,
    pub(crate) imports: Vec<Import>,
    /// The table slots of the functions in other parts that it calls directly.
    pub(crate) callees: Vec<u32>,
}

/// An instruction that is rewritten.
enum Site {
    /// A call of the host.
    Host(u32),
    /// A direct call of a function that the program defines.
    Call(usize),
    /// An indirect call, with its type.
    Indirect(u32),
    Number(Import),
    /// A forward jump, with the depth of its target.
    Jump(u32),
}

/// Assigns indexes in the order of first use.
struct Index<T>(Vec<T>, BTreeMap<T, u32>);

impl<T: Ord + Copy> Index<T> {
    fn new() -> Self {
        Self(Vec::new(), BTreeMap::new())
    }

    fn of(&mut self, thing: T) -> u32 {
        *self.1.entry(thing).or_insert_with(|| {
            self.0.push(thing);
            self.0.len() as u32 - 1
        })
    }
}

/// Encodes one module. Its functions are, in order: the loader, the host functions, its own functions, and
/// the trampolines.
struct Writer<'a> {
    parts: &'a Parts,
    addresses: Addresses,
    /// Its own functions, in ascending order.
    own: Vec<usize>,
    hosts: Index<u32>,
    /// The function types that need a trampoline.
    callers: Index<u32>,
    numbers: Index<Import>,
    types: Vec<FuncType>,
    callees: Index<u32>,
}

impl Parts {
    /// Encodes the parts with these indexes, which must be in ascending order.
    pub(crate) fn module(&self, parts: &[usize], addresses: Addresses) -> Result<PartModule, WasmError> {
        let own: Vec<usize> = parts.iter().flat_map(|part| self.parts[*part].clone()).collect();
        let sites =
            own.iter().map(|function| self.sites(&self.own[*function])).collect::<Result<Vec<_>, _>>()?;
        let mut hosts = Index::new();
        hosts.of(self.load());
        for (_, site) in sites.iter().flatten() {
            if let Site::Host(host) = site {
                hosts.of(*host);
            }
        }
        let callers = Index::new();
        let numbers = Index::new();
        let callees = Index::new();
        let types = Vec::new();
        Ok(Writer { parts: self, addresses, own, hosts, callers, numbers, types, callees }.write(&sites))
    }

    /// Finds the instructions of a function that must be rewritten, with their byte ranges.
    fn sites(&self, function: &DefinedFunction) -> Result<Vec<(Range<usize>, Site)>, WasmError> {
        let body =
            FunctionBody::new(BinaryReader::new(&self.bytes[function.body.clone()], function.body.start));
        let mut operators = body.get_operators_reader().map_err(malformed)?;
        let mut sites = Vec::new();
        let is_large = |number: i64| number.unsigned_abs() >= ADDRESS_MIN;
        let mut jumps = Jumps::default();
        while !operators.eof() {
            let at = operators.original_position();
            let operator = operators.read().map_err(malformed)?;
            if let Some(depth) = jumps.follow(&operator).map_err(malformed)? {
                sites.push((at..operators.original_position(), Site::Jump(depth)));
            }
            let site = match operator {
                Operator::Call { function_index } => match function_index.checked_sub(self.load()) {
                    None => Site::Host(function_index),
                    Some(own) if (own as usize) < self.own.len() => Site::Call(own as usize),
                    Some(_) => return Err(WasmError::UnknownCallee),
                },
                Operator::CallIndirect { type_index, .. } if (type_index as usize) < self.types.len() => {
                    Site::Indirect(type_index)
                }
                Operator::I32Const { value } if is_large(value.into()) => Site::Number(Import::I32(value)),
                Operator::I64Const { value } if is_large(value) => Site::Number(Import::I64(value)),
                _ => continue,
            };
            sites.push((at..operators.original_position(), site));
        }
        Ok(sites)
    }
}

impl Writer<'_> {
    fn write(mut self, sites: &[Vec<(Range<usize>, Site)>]) -> PartModule {
        let parts = self.parts;
        let mut functions = FunctionSection::new();
        let mut code = CodeSection::new();
        let mut elements = ElementSection::new();
        let own: Vec<&DefinedFunction> = self.own.iter().map(|function| &parts.own[*function]).collect();
        for (function, sites) in own.iter().zip(sites) {
            functions.function(self.ty(&parts.types[function.ty as usize]));
            code.raw(&self.body(function, sites));
        }
        for ty in self.callers.0.clone() {
            let ty = &parts.types[ty as usize];
            let given = ty.params().iter().copied().chain([ValType::I32]);
            functions.function(self.ty(&FuncType::new(given, ty.results().iter().copied())));
            code.function(&trampoline(self.ty(ty), ty.params().len(), 0));
        }
        let mut numbers = self.hosts.0.len() as u32..;
        for run in own.chunk_by(|one, next| one.slot + 1 == next.slot) {
            let place = ConstExpr::extended([self.number(Import::I32(run[0].slot as i32))]);
            elements.active(None, &place, Elements::Functions(numbers.by_ref().take(run.len()).collect()));
        }
        let (section, imports) = self.imports();
        let mut types = TypeSection::new();
        let mut exports = ExportSection::new();
        let mut module = Module::new();
        self.types.iter().for_each(|ty| types.ty().func_type(ty));
        exports.export("memory", ExportKind::Memory, 0);
        module.section(&types).section(&section).section(&functions).section(&exports);
        module.section(&elements).section(&code);
        PartModule { bytes: module.finish(), imports, callees: self.callees.0 }
    }

    /// Encodes the imports, and returns the value for each. Table and memory sizes vary by build, so they are
    /// left unconstrained.
    fn imports(&mut self) -> (ImportSection, Vec<Import>) {
        let parts = self.parts;
        let load = FuncType::new([ValType::I32], []);
        let mut imports: Vec<(EntityType, Import)> = Vec::new();
        for host in self.hosts.0.clone() {
            let ty = parts.hosts.get(host as usize).map_or(&load, |(_, _, ty)| &parts.types[*ty as usize]);
            imports.push((EntityType::Function(self.ty(ty)), Import::Link(host)));
        }
        let table = EntityType::Table(TableType { minimum: 0, maximum: None, ..parts.table });
        let memory = EntityType::Memory(MemoryType { minimum: 0, maximum: None, ..parts.memory });
        let shared = [table, memory].into_iter().chain(parts.globals.iter().copied().map(EntityType::Global));
        imports.extend(shared.zip((parts.load() + 1..).map(Import::Link)));
        imports.extend(self.numbers.0.iter().map(|number| {
            let val_type = if matches!(number, Import::I32(_)) { ValType::I32 } else { ValType::I64 };
            (EntityType::Global(GlobalType { val_type, mutable: false, shared: false }), *number)
        }));
        let mut section = ImportSection::new();
        for (ty, _) in &imports {
            section.import("", "", *ty);
        }
        (section, imports.into_iter().map(|(_, import)| import).collect())
    }

    /// Returns the code of a function with its sites rewritten.
    fn body(&mut self, function: &DefinedFunction, sites: &[(Range<usize>, Site)]) -> Vec<u8> {
        let mut code = Vec::with_capacity(function.body.len());
        let mut copied = function.body.start;
        for (bytes, site) in sites {
            code.extend_from_slice(&self.parts.bytes[copied..bytes.start]);
            copied = bytes.end;
            let instruction = match site {
                Site::Number(number) => self.number(*number),
                Site::Host(host) => Instruction::Call(self.hosts.of(*host)),
                Site::Indirect(ty) => self.call_trampoline(*ty),
                Site::Call(callee) => self.call(*callee, &mut code),
                Site::Jump(depth) => {
                    // Virtual time is the same as without the shortcut.
                    code.extend([NOP; SKIPPED_INSTRUCTIONS]);
                    Instruction::Br(*depth)
                }
            };
            instruction.encode(&mut code);
        }
        code.extend_from_slice(&self.parts.bytes[copied..function.body.end]);
        code
    }

    /// Encodes the instructions that precede a call, and returns the call.
    fn call(&mut self, callee: usize, code: &mut Vec<u8>) -> Instruction<'static> {
        let DefinedFunction { ty, slot, .. } = self.parts.own[callee];
        let Ok(neighbour) = self.own.binary_search(&callee) else {
            self.callees.of(slot);
            self.number(Import::I32(slot as i32)).encode(code);
            return self.call_trampoline(ty);
        };
        // Pad to the cost of a call through a trampoline, so that virtual time does not depend on the
        // grouping.
        code.resize(code.len() + CALL_INSTRUCTIONS + self.parts.types[ty as usize].params().len(), NOP);
        Instruction::Call((self.hosts.0.len() + neighbour) as u32)
    }

    fn call_trampoline(&mut self, ty: u32) -> Instruction<'static> {
        Instruction::Call((self.hosts.0.len() + self.own.len()) as u32 + self.callers.of(ty))
    }

    fn number(&mut self, number: Import) -> Instruction<'static> {
        let is_inline = self.addresses == Addresses::Inline || self.numbers.0.len() == NUMBERS_MAX;
        match number {
            Import::I32(value) if is_inline => Instruction::I32Const(value),
            Import::I64(value) if is_inline => Instruction::I64Const(value),
            _ => Instruction::GlobalGet(self.parts.globals.len() as u32 + self.numbers.of(number)),
        }
    }

    fn ty(&mut self, ty: &FuncType) -> u32 {
        let known = self.types.iter().position(|known| known == ty);
        known.unwrap_or_else(|| {
            self.types.push(ty.clone());
            self.types.len() - 1
        }) as u32
    }
}
