//! Splits the very large functions of a module that Go built.
//!
//! Go initializes all variables of a package in one function. In version 1 of the AWS SDK, that
//! function has about 2 MB of code. Compiling it would exceed the memory limit of the host's
//! compiler.
//!
//! WebAssembly can't switch stacks. To pause a goroutine, Go returns from all its functions, and
//! later enters them again where they stopped. So a function is a flat list of *segments*, and its
//! parameter, the *program counter*, selects one:
//!
//! ```text
//! prologue
//! block loop                    head: for unwinding and for jumps, if the function has them
//!   block block block           one for each segment
//!     local.get 0  br_table
//!   end  first segment
//!   end  second segment
//!   end  third segment
//! end unreachable end …         tail
//! ```
//!
//! A segment jumps by setting the program counter and repeating the loop. Segments never branch to
//! each other directly, so a run of consecutive segments can move to a new function, a *part*. A
//! part takes all local variables as parameters, and returns their new values.

use anyhow::{Context, Result, bail, ensure};
use wasm_encoder::{BlockType, CodeSection, Encode, Function, Module, RawSection, ValType};
use wasmparser::{BinaryReader, FunctionBody, Operator, OperatorsReader, Parser, Payload};

/// Larger functions are split into parts of about this size.
const MAX_FUNCTION_BYTES: usize = 64 * 1024;

/// The index of the local variable that holds the program counter.
const PROGRAM_COUNTER: u32 = 0;

/// A part returns this if the next segment to run is in another part. It can't be confused with a
/// real result, because Go's functions return only 0 or 1.
const CONTINUE: i32 = -1;

/// Starts the type of a function in the binary format.
const FUNCTION_TYPE: u8 = 0x60;

/// Returns the module with its large functions split. The parts are added after all existing
/// functions, so that no function's index changes.
pub(super) fn split_large_functions(module: &[u8]) -> Result<Vec<u8>> {
    let payloads = Parser::new(0).parse_all(module).collect::<Result<Vec<_>, _>>()?;
    let (mut types, mut functions) = (Additions::default(), Additions::default());
    let mut next_function = 0;
    let mut code = CodeSection::new();
    let mut parts = Vec::new();

    for payload in &payloads {
        match payload {
            Payload::TypeSection(section) => types.count = section.count(),
            // Imported functions have indexes too. Go imports nothing else, so count all imports.
            Payload::ImportSection(section) => next_function += section.count(),
            Payload::FunctionSection(section) => {
                functions.count = section.count();
                next_function += section.count();
            }
            Payload::CodeSectionEntry(body) => {
                // If a function doesn't have the expected layout, as may happen with another
                // version of Go, leave it whole.
                let is_large = body.as_bytes().len() > MAX_FUNCTION_BYTES;
                let Some(Ok(layout)) = is_large.then(|| Layout::parse(body, module)) else {
                    code.raw(body.as_bytes());
                    continue;
                };

                let first_part = next_function;
                for segments in layout.groups() {
                    parts.push(layout.part(segments)?);
                    // Declare the part. Its type is added after this loop, at the index
                    // `types.count`.
                    types.count.encode(functions.push());
                    next_function += 1;
                }
                layout.encode_part_type(types.push());
                code.function(&layout.dispatcher(first_part..next_function));
            }
            _ => {}
        }
    }
    for part in &parts {
        code.function(part);
    }

    let mut output = Module::new();
    for payload in &payloads {
        let Some((id, range)) = payload.as_section() else { continue };
        let data = module.get(range).context("the module is incomplete")?;
        match payload {
            Payload::TypeSection(_) => {
                output.section(&RawSection { id, data: &types.after(data)? })
            }
            Payload::FunctionSection(_) => {
                output.section(&RawSection { id, data: &functions.after(data)? })
            }
            Payload::CodeSectionStart { .. } => output.section(&code),
            _ => output.section(&RawSection { id, data }),
        };
    }
    Ok(output.finish())
}

/// New entries for the end of a section.
#[derive(Default)]
struct Additions {
    /// The total number of entries, old and new.
    count: u32,
    bytes: Vec<u8>,
}

impl Additions {
    /// Counts one more entry, and returns the buffer to which the caller must append it.
    fn push(&mut self) -> &mut Vec<u8> {
        self.count += 1;
        &mut self.bytes
    }

    /// Returns the contents of `section` with the new count, followed by the new entries.
    fn after(&self, section: &[u8]) -> Result<Vec<u8>> {
        let mut reader = BinaryReader::new(section, 0);
        let _old_count = reader.read_var_u32()?;

        let mut output = Vec::new();
        self.count.encode(&mut output);
        output.extend(reader.read_bytes(reader.bytes_remaining())?);
        output.extend(&self.bytes);
        Ok(output)
    }
}

/// A function in the layout that this module's documentation shows.
struct Layout<'a> {
    /// The types of the local variables. The first is the parameter, which is the program counter.
    locals: Vec<ValType>,
    prologue: &'a [u8],
    /// The `block` and the `loop`.
    head: Vec<Instruction<'a>>,
    segments: Vec<Segment<'a>>,
    tail: &'a [u8],
}

struct Segment<'a> {
    /// The values of the program counter that select it.
    counters: Vec<i32>,
    instructions: Vec<Instruction<'a>>,
    bytes: usize,
}

enum Instruction<'a> {
    /// A branch that leaves its segment. `label` is its target: 0 for the innermost block of the
    /// head, 1 for the next one outside, and so on. `depth` is the number of blocks that are open
    /// inside the segment at this instruction.
    Leave {
        label: u32,
        depth: u32,
        is_conditional: bool,
    },
    Unchanged(&'a [u8]),
}

impl<'a> Layout<'a> {
    fn parse(body: &FunctionBody<'a>, module: &'a [u8]) -> Result<Self> {
        let mut reader = Reader { operators: body.get_operators_reader()?, module };
        let start = reader.position();
        let mut prologue = reader.since(start);
        let mut opened = Vec::new();
        let table = loop {
            match reader.read()? {
                (Operator::Block { .. } | Operator::Loop { .. }, bytes) => {
                    opened.push(Instruction::Unchanged(bytes));
                }
                _ if opened.is_empty() => prologue = reader.since(start),
                (Operator::LocalGet { local_index: PROGRAM_COUNTER }, _) => {}
                (Operator::BrTable { targets }, _) => break targets,
                _ => bail!("the function doesn't start with a table"),
            }
        };

        let targets = table.targets().chain([Ok(table.default())]);
        let targets = targets.collect::<Result<Vec<_>, _>>()?;
        ensure!(targets.is_sorted(), "the segments aren't in order");
        ensure!(matches!(reader.read()?.0, Operator::End), "code follows the table");

        let count = table.default() + 1;
        let head_length = opened.len().checked_sub(count as usize).context("blocks are missing")?;
        opened.truncate(head_length);

        let mut segments = Vec::new();
        for following in (0..count).rev() {
            segments.push(reader.read_segment(following, head_length as u32)?);
        }
        for (counter, target) in (0..).zip(targets) {
            segments.get_mut(target as usize).context("no such segment")?.counters.push(counter);
        }
        ensure!(segments.iter().all(|it| !it.counters.is_empty()), "a segment has no counter");

        // The `end` after the last segment belongs to the tail.
        let tail = module.get(reader.position() - 1..body.range().end).unwrap_or_default();
        Ok(Self { locals: read_locals(body)?, prologue, head: opened, segments, tail })
    }

    /// Groups consecutive segments until they reach `MAX_FUNCTION_BYTES`. Each group becomes one
    /// part.
    fn groups(&self) -> impl Iterator<Item = &[Segment<'a>]> {
        let mut bytes = 0;
        self.segments.split_inclusive(move |segment| {
            bytes += segment.bytes;
            let is_full = bytes >= MAX_FUNCTION_BYTES;
            if is_full {
                bytes = 0;
            }
            is_full
        })
    }

    /// A part takes the locals. It returns its result, and then the locals.
    fn encode_part_type(&self, output: &mut Vec<u8>) {
        output.push(FUNCTION_TYPE);
        self.locals.encode(output);
        [&[ValType::I32], self.locals.as_slice()].concat().encode(output);
    }

    /// Creates the function that replaces the large one. It calls the parts in a loop, until one of
    /// them returns a real result instead of `CONTINUE`.
    fn dispatcher(&self, parts: std::ops::Range<u32>) -> Function {
        // The index of an additional local, which holds a part's result.
        let result = self.locals.len() as u32;
        let locals = self.locals.iter().skip(1).copied().chain([ValType::I32]);
        let mut function = Function::new_with_locals_types(locals);
        let mut code = function.raw(self.prologue.iter().copied()).instructions();

        code.loop_(BlockType::Empty);
        for part in parts {
            for local in 0..result {
                code.local_get(local);
            }
            code.call(part);
            for local in (0..result).rev() {
                code.local_set(local);
            }
            code.local_tee(result).i32_const(CONTINUE).i32_ne();
            code.if_(BlockType::Empty).local_get(result).return_().end();
        }
        code.br(0).end().unreachable().end();
        function
    }

    /// Creates a part: a function with the same layout as the original, but with only these
    /// segments.
    fn part(&self, segments: &[Segment<'a>]) -> Result<Function> {
        let counters = || segments.iter().flat_map(|segment| &segment.counters);
        let (first, last) = counters().min().zip(counters().max()).context("a part is empty")?;
        let count = segments.len() as u32;
        let table = (0..).zip(segments).flat_map(|(index, it)| vec![index; it.counters.len()]);

        // This block stands for the original function's body. A `return` becomes a branch out of
        // it, so that the part can still add the locals to its results. The tail closes the block.
        let mut part = Function::new([]);
        part.instructions().block(BlockType::Result(ValType::I32));
        write(&mut part, &self.head, 0);

        // Open one block for each segment, and one more. The table jumps to the end of that last
        // block if the program counter selects a segment of another part.
        let mut code = part.instructions();
        for _ in 0..=count {
            code.block(BlockType::Empty);
        }
        code.local_get(PROGRAM_COUNTER).i32_const(*first).i32_sub();
        code.br_table(table.collect::<Vec<_>>(), count);

        for (open_blocks, segment) in (1..=count).rev().zip(segments) {
            part.instructions().end();
            write(&mut part, &segment.instructions, open_blocks);
        }
        let mut code = part.instructions();
        // After this part's last segment, continue with the first segment of the next part.
        code.i32_const(last + 1).local_set(PROGRAM_COUNTER).end();
        code.i32_const(CONTINUE).br(self.head.len() as u32);

        let mut code = part.raw(self.tail.iter().copied()).instructions();
        for local in 0..self.locals.len() as u32 {
            code.local_get(local);
        }
        code.end();
        Ok(part)
    }
}

/// Appends instructions to a part, and adjusts the targets of their branches. `open_blocks` is the
/// number of blocks that are open between the head and the instructions.
fn write(part: &mut Function, instructions: &[Instruction<'_>], open_blocks: u32) {
    for instruction in instructions {
        match *instruction {
            Instruction::Leave { label, depth, is_conditional: true } => {
                part.instructions().br_if(depth + open_blocks + label);
            }
            Instruction::Leave { label, depth, is_conditional: false } => {
                part.instructions().br(depth + open_blocks + label);
            }
            Instruction::Unchanged(bytes) => {
                part.raw(bytes.iter().copied());
            }
        }
    }
}

fn read_locals(body: &FunctionBody<'_>) -> Result<Vec<ValType>> {
    let mut locals = vec![ValType::I32];
    for group in body.get_locals_reader()? {
        let (count, kind) = group?;
        let kind = match kind {
            wasmparser::ValType::I32 => ValType::I32,
            wasmparser::ValType::I64 => ValType::I64,
            wasmparser::ValType::F32 => ValType::F32,
            wasmparser::ValType::F64 => ValType::F64,
            other => bail!("a local has the type {other}"),
        };
        locals.extend(vec![kind; count as usize]);
    }
    Ok(locals)
}

struct Reader<'a> {
    operators: OperatorsReader<'a>,
    module: &'a [u8],
}

impl<'a> Reader<'a> {
    fn position(&self) -> usize {
        self.operators.original_position()
    }

    fn since(&self, start: usize) -> &'a [u8] {
        self.module.get(start..self.position()).unwrap_or_default()
    }

    fn read(&mut self) -> Result<(Operator<'a>, &'a [u8])> {
        let (operator, start) = self.operators.read_with_offset()?;
        Ok((operator, self.since(start)))
    }

    /// Reads one segment, and the `end` after it. `following` is the number of segments after this
    /// one.
    fn read_segment(&mut self, following: u32, head_length: u32) -> Result<Segment<'a>> {
        let start = self.position();
        let mut instructions = Vec::new();
        let mut depth = 0;
        loop {
            let (operator, bytes) = self.read()?;
            match operator {
                Operator::End if depth == 0 => break,
                Operator::End => depth -= 1,
                Operator::Block { .. } | Operator::Loop { .. } | Operator::If { .. } => depth += 1,
                Operator::BrTable { .. } => bail!("a segment has a table"),
                _ => {}
            }

            instructions.push(match operator {
                Operator::Br { relative_depth } | Operator::BrIf { relative_depth }
                    if relative_depth >= depth =>
                {
                    let label = relative_depth.checked_sub(depth + following);
                    let label = label.context("a segment branches to another")?;
                    let is_conditional = matches!(operator, Operator::BrIf { .. });
                    Instruction::Leave { label, depth, is_conditional }
                }
                Operator::Return => {
                    Instruction::Leave { label: head_length, depth, is_conditional: false }
                }
                _ => Instruction::Unchanged(bytes),
            });
        }
        Ok(Segment { counters: Vec::new(), instructions, bytes: self.position() - start })
    }
}
