//! Turns Go's forward jumps into direct branches.
//!
//! Go compiles a function to a `loop` around nested blocks, one for each jump target, with a `br_table` on local 0 in
//! the innermost one. Every jump sets local 0 and continues the loop (`cmd/internal/obj/wasm`). A forward jump can
//! leave its target's block instead, which is much faster.

use wasmparser::{BinaryReaderError, BlockType, Operator};

/// The instructions that a direct branch skips: `local.get` and `br_table`.
pub(super) const SKIPPED_INSTRUCTIONS: usize = 2;

/// What the latest instructions have begun.
#[derive(Clone, Copy, Default)]
enum Prefix {
    #[default]
    None,
    /// A loop at this height, followed only by blocks.
    Loop(u32),
    /// The same, followed by `local.get 0`.
    Dispatch(u32),
    Constant(i32),
    /// Local 0 was set to this constant.
    Target(i32),
}

/// Follows the instructions of one function. A height is the number of blocks around a block.
#[derive(Default)]
pub(super) struct Jumps {
    /// The number of open blocks, and the lowest number since the `br_table`.
    height: u32,
    lowest: u32,
    prefix: Prefix,
    /// The height of the loop, and of the block for each value of local 0.
    dispatch: Option<(u32, Vec<u32>)>,
}

impl Jumps {
    /// Takes the next instruction. If it is a forward jump, returns the depth of the equivalent `br`.
    pub(super) fn follow(&mut self, operator: &Operator<'_>) -> Result<Option<u32>, BinaryReaderError> {
        let prefix = std::mem::take(&mut self.prefix);
        let height = self.height;
        match operator {
            Operator::Block { .. } | Operator::Loop { .. } | Operator::If { .. } => self.height += 1,
            Operator::End => self.height = height.saturating_sub(1),
            _ => {}
        }
        self.lowest = self.lowest.min(self.height);
        let height_of = |depth: u32| height.checked_sub(depth)?.checked_sub(1);
        match (prefix, operator) {
            (_, Operator::Loop { blockty: BlockType::Empty }) => self.prefix = Prefix::Loop(height),
            (Prefix::Loop(_), Operator::Block { blockty: BlockType::Empty }) => self.prefix = prefix,
            (Prefix::Loop(at), Operator::LocalGet { local_index: 0 }) => self.prefix = Prefix::Dispatch(at),
            (Prefix::Dispatch(at), Operator::BrTable { targets }) => {
                let depths =
                    targets.targets().chain([Ok(targets.default())]).collect::<Result<Vec<_>, _>>()?;
                self.dispatch =
                    depths.into_iter().map(height_of).collect::<Option<_>>().map(|blocks| (at, blocks));
                self.lowest = height;
            }
            (_, Operator::I32Const { value }) => self.prefix = Prefix::Constant(*value),
            (Prefix::Constant(value), Operator::LocalSet { local_index: 0 }) => {
                self.prefix = Prefix::Target(value)
            }
            (Prefix::Target(value), Operator::Br { relative_depth }) => {
                let dispatch =
                    self.dispatch.as_ref().filter(|(at, _)| height_of(*relative_depth) == Some(*at));
                let block =
                    dispatch.and_then(|(_, blocks)| blocks.get(value as u32 as usize).or(blocks.last()));
                // The block of a backward jump has ended.
                return Ok(block.filter(|block| **block < self.lowest).map(|block| height - 1 - block));
            }
            _ => {}
        }
        Ok(None)
    }
}
