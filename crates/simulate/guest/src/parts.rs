//! Splits a module so that only the functions that are called get compiled.
//!
//! An operator with a cloud SDK has two hundred thousand functions, of which a run calls a few thousand. The
//! *core* module holds the memory, data, globals and the function table, which starts empty. Each *part*
//! holds a few adjacent functions. A call to another part goes through the table; if its slot is empty, that
//! part is loaded first. This module does not know how parts are executed.

mod jumps;
mod part;

use crate::error::WasmError;
use object::CollectMap;
pub(crate) use part::{Addresses, Import};
use std::collections::BTreeMap;
use std::ops::Range;
use wasm_encoder::{
    BlockType, CodeSection, EntityType, ExportKind, ExportSection, FuncType, Function, FunctionSection,
    GlobalType, ImportSection, MemoryType, Module, RawSection, SectionId, TableSection, TableType,
    TypeSection, ValType,
};
use wasmparser::{
    ElementItems, ElementKind, ElementSectionReader, ExternalKind, Operator, Parser, Payload, TypeRef,
};

/// The name prefix of the core's exports that parts import. A number follows.
pub(crate) const LINK: &str = "seaworthy_link_";
/// The module and name of the host function that fills an empty table slot.
pub(crate) const LOAD: (&str, &str) = ("seaworthy", "load");
/// The additional instructions of a call to an empty slot: those that lead to [`LOAD`].
pub(crate) const LOAD_INSTRUCTIONS: u64 = 2;
/// The amount of code after which a new part begins.
const PART_BYTES: usize = 1 << 10;

/// A function that the module defines.
struct DefinedFunction {
    ty: u32,
    body: Range<usize>,
    /// Its index in the table.
    slot: u32,
}

/// A parsed module.
pub(crate) struct Parts {
    bytes: Vec<u8>,
    types: Vec<FuncType>,
    /// The imported functions: module, name, type.
    hosts: Vec<(String, String, u32)>,
    own: Vec<DefinedFunction>,
    /// The functions of each part, as a range of `own`.
    parts: Vec<Range<usize>>,
    table: TableType,
    memory: MemoryType,
    globals: Vec<GlobalType>,
    /// The exports: name, kind, index.
    exports: Vec<(String, ExternalKind, u32)>,
    /// The sections that are copied to the core unchanged.
    sections: BTreeMap<u8, Range<usize>>,
    /// The text of the section that names the module's source code.
    pub(crate) source: Option<String>,
}

fn malformed(error: impl std::error::Error + Send + Sync + 'static) -> WasmError {
    WasmError::Malformed(Box::new(error))
}

impl Parts {
    /// Parses and splits a module. Fails if it is malformed or uses a feature that Go programs do not.
    pub(crate) fn of(bytes: Vec<u8>) -> Result<Self, WasmError> {
        let mut types = Vec::new();
        let mut hosts = Vec::new();
        let mut exports = Vec::new();
        let mut globals = Vec::new();
        let mut of_type = Vec::new();
        let mut bodies = Vec::new();
        let mut slots = BTreeMap::new();
        let mut tables = Vec::new();
        let mut memories = Vec::new();
        let mut sections = BTreeMap::new();
        let mut source = None;

        for payload in Parser::new(0).parse_all(&bytes) {
            let payload = payload.map_err(malformed)?;
            match &payload {
                Payload::TypeSection(section) => {
                    for ty in section.clone().into_iter_err_on_gc_types() {
                        types.push(FuncType::try_from(ty.map_err(malformed)?).map_err(malformed)?);
                    }
                }
                Payload::ImportSection(section) => {
                    for import in section.clone().into_imports() {
                        let import = import.map_err(malformed)?;
                        let TypeRef::Func(ty) = import.ty else {
                            return Err(WasmError::UnsupportedImport { name: import.name.to_owned() });
                        };
                        hosts.push((import.module.to_owned(), import.name.to_owned(), ty));
                    }
                }
                Payload::FunctionSection(section) => {
                    of_type = section.clone().into_iter().collect::<Result<_, _>>().map_err(malformed)?;
                }
                Payload::TableSection(section) => {
                    for table in section.clone() {
                        tables.push(TableType::try_from(table.map_err(malformed)?.ty).map_err(malformed)?);
                    }
                }
                Payload::MemorySection(section) => {
                    for memory in section.clone() {
                        memories.push(MemoryType::from(memory.map_err(malformed)?));
                    }
                }
                Payload::GlobalSection(section) => {
                    for global in section.clone() {
                        globals.push(GlobalType::try_from(global.map_err(malformed)?.ty).map_err(malformed)?);
                    }
                }
                Payload::ExportSection(section) => {
                    for export in section.clone() {
                        let export = export.map_err(malformed)?;
                        exports.push((export.name.to_owned(), export.kind, export.index));
                    }
                }
                Payload::ElementSection(section) => read_table_slots(section, &mut slots)?,
                Payload::CodeSectionEntry(body) => bodies.push(body.range()),
                Payload::CustomSection(section) if section.name() == crate::go::SOURCE_SECTION => {
                    source = Some(String::from_utf8_lossy(section.data()).into_owned());
                }
                Payload::StartSection { .. } => return Err(WasmError::StartFunction),
                _ => {}
            }
            if let Some((id, range)) = payload.as_section() {
                sections.insert(id, range);
            }
        }

        let (&[mut table], &[memory]) = (&tables[..], &memories[..]) else {
            return Err(WasmError::MemoryOrTableCount);
        };

        let count = hosts.len() as u32;
        // A function that is only called directly has no slot yet, and needs one now.
        let mut own = Vec::with_capacity(bodies.len());
        for (number, (ty, body)) in of_type.into_iter().zip(bodies).enumerate() {
            let slot = slots.get(&(count + number as u32)).copied().unwrap_or_else(|| {
                table.minimum += 1;
                table.minimum as u32 - 1
            });
            own.push(DefinedFunction { ty, body, slot });
        }
        table.maximum = table.maximum.map(|maximum| maximum.max(table.minimum));

        let mut used = own.iter().map(|own| own.ty).chain(hosts.iter().map(|host| host.2));
        let mut exported = exports.iter().filter(|export| export.1 == ExternalKind::Func);
        if used.any(|ty| ty as usize >= types.len())
            || exported.any(|export| export.2 as usize >= hosts.len() + own.len())
        {
            return Err(WasmError::IndexOutOfRange);
        }

        let parts = divide(&own);
        Ok(Self { bytes, types, hosts, own, parts, table, memory, globals, exports, sections, source })
    }

    /// Returns the number of parts, excluding the core.
    pub(crate) fn count(&self) -> usize {
        self.parts.len()
    }

    /// Returns the part for each table slot.
    pub(crate) fn slots(&self) -> BTreeMap<u32, usize> {
        let each = self.parts.iter().enumerate();
        each.flat_map(|(part, functions)| self.own[functions.clone()].iter().map(move |own| (own.slot, part)))
            .collect_map()
    }

    /// Returns the index of the function [`LOAD`] in the core.
    fn load(&self) -> u32 {
        self.hosts.len() as u32
    }

    /// Encodes the core's types: the module's, that of [`LOAD`], and for each of the module's a variant with
    /// the slot as an extra parameter.
    fn types(&self) -> TypeSection {
        let mut section = TypeSection::new();
        self.types.iter().for_each(|ty| section.ty().func_type(ty));
        section.ty().function([ValType::I32], []);
        for ty in &self.types {
            let given = ty.params().iter().copied().chain([ValType::I32]);
            section.ty().function(given.collect::<Vec<_>>(), ty.results().iter().copied());
        }
        section
    }

    /// Returns the type of the trampoline for a function type.
    fn trampoline_type(&self, ty: u32) -> u32 {
        self.types.len() as u32 + 1 + ty
    }

    /// Returns the core's exports that parts can import, in order.
    fn links(&self) -> impl Iterator<Item = (ExportKind, u32)> {
        let hosts = (0..=self.load()).map(|n| (ExportKind::Func, n));
        let globals = (0..self.globals.len() as u32).map(|n| (ExportKind::Global, n));
        hosts.chain([(ExportKind::Table, 0), (ExportKind::Memory, 0)]).chain(globals)
    }

    /// Encodes the core module, which holds everything except the functions.
    pub(crate) fn core(&self) -> Vec<u8> {
        let mut imports = ImportSection::new();
        for (module, name, ty) in &self.hosts {
            imports.import(module, name, EntityType::Function(*ty));
        }
        imports.import(LOAD.0, LOAD.1, EntityType::Function(self.types.len() as u32));

        let mut functions = FunctionSection::new();
        let mut code = CodeSection::new();
        let mut exports = ExportSection::new();
        for (name, kind, index) in &self.exports {
            match kind {
                ExternalKind::Func if *index >= self.load() => {
                    let DefinedFunction { ty, slot, .. } = self.own[(*index - self.load()) as usize];
                    let caller = self.load() + 1 + functions.len();
                    exports.export(name, ExportKind::Func, caller + 1);
                    functions.function(self.trampoline_type(ty)).function(ty);
                    let mut function = Function::new([]);
                    let mut calls = function.instructions();
                    (0..self.types[ty as usize].params().len() as u32).for_each(|local| {
                        calls.local_get(local);
                    });
                    calls.i32_const(slot as i32).call(caller).end();
                    code.function(&trampoline(ty, self.types[ty as usize].params().len(), self.load()))
                        .function(&function);
                }
                ExternalKind::Memory => {
                    exports.export(name, ExportKind::Memory, *index);
                }
                _ => {}
            }
        }

        for (number, (kind, index)) in self.links().enumerate() {
            exports.export(&format!("{LINK}{number}"), kind, index);
        }

        let mut tables = TableSection::new();
        tables.table(self.table);
        let mut module = Module::new();
        module.section(&self.types()).section(&imports).section(&functions).section(&tables);
        let copy_section = |module: &mut Module, id: SectionId| {
            if let Some(range) = self.sections.get(&(id as u8)) {
                module.section(&RawSection { id: id as u8, data: &self.bytes[range.clone()] });
            }
        };

        // WebAssembly prescribes the order of the sections.
        copy_section(&mut module, SectionId::Memory);
        copy_section(&mut module, SectionId::Global);
        module.section(&exports);
        copy_section(&mut module, SectionId::DataCount);
        module.section(&code);
        copy_section(&mut module, SectionId::Data);
        module.finish()
    }
}

/// Encodes a trampoline. It takes a table slot after `given` other parameters, calls `load` if the slot is
/// empty, and then calls the function in it.
fn trampoline(ty: u32, given: usize, load: u32) -> Function {
    let place = given as u32;
    let mut function = Function::new([]);
    let mut code = function.instructions();
    code.local_get(place).table_get(0).ref_is_null().if_(BlockType::Empty);
    code.local_get(place).call(load).end();
    for local in 0..=place {
        code.local_get(local);
    }
    code.return_call_indirect(0, ty).end();
    function
}

/// Records the table slot of each function that an element section lists.
fn read_table_slots(
    section: &ElementSectionReader<'_>,
    slots: &mut BTreeMap<u32, u32>,
) -> Result<(), WasmError> {
    for element in section.clone() {
        let element = element.map_err(malformed)?;
        let (ElementKind::Active { offset_expr, .. }, ElementItems::Functions(functions)) =
            (&element.kind, &element.items)
        else {
            return Err(WasmError::UnsupportedElementSegment);
        };
        let Ok(Operator::I32Const { value }) = offset_expr.get_operators_reader().read() else {
            return Err(WasmError::NonConstantTableOffset);
        };

        for (slot, function) in (value as u32..).zip(functions.clone()) {
            slots.insert(function.map_err(malformed)?, slot);
        }
    }
    Ok(())
}

/// Groups adjacent small functions into parts. A large function is a part by itself, so a change to the
/// program moves no boundary beyond the next large function.
fn divide(own: &[DefinedFunction]) -> Vec<Range<usize>> {
    let mut parts = Vec::new();
    let mut begin = 0;
    let mut bytes = 0;
    for (number, function) in own.iter().enumerate() {
        bytes += function.body.len();
        if bytes >= PART_BYTES || own.get(number + 1).is_none_or(|next| next.body.len() >= PART_BYTES) {
            parts.push(begin..number + 1);
            (begin, bytes) = (number + 1, 0);
        }
    }
    parts
}
