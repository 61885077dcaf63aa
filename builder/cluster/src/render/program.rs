//! Compiles and runs a template.
//!
//! minijinja has no hooks for operators, so their instructions are replaced by those of
//! [`operators::rewrite_instruction`]. The replacements go to the end of the program, so that all
//! jumps stay valid.

use super::source::PreparedTemplate;
use super::{limits, operators};
use minijinja::machinery::{
    CodeGenerator, Instruction, Instructions, eval, make_string_output, parse,
};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, Value};

const NAME: &str = "<template>";

pub(super) fn run(
    environment: &Environment<'_>,
    source: &PreparedTemplate,
    context: Value,
) -> Result<String, Error> {
    let mut generator = CodeGenerator::new(NAME, &source.text);
    generator.compile_stmt(&parse(&source.text, NAME, source.syntax.clone())?);
    let (mut main, mut blocks) = generator.finish();
    for code in blocks.values_mut().chain([&mut main]) {
        rewrite_instructions(code);
    }

    // The budget limits the size of the text while it grows.
    let mut text = String::new();
    let result = eval(
        environment,
        &main,
        context,
        &blocks,
        &mut make_string_output(&mut text),
        AutoEscape::None,
    );
    if text.len() > limits::OUTPUT {
        return Err(ErrorKind::WriteFailure.into());
    }
    result?;
    Ok(text)
}

fn rewrite_instructions(code: &mut Instructions<'_>) {
    let end = code.add(Instruction::Jump(u32::MAX));
    let mut last = end;
    for at in 0..end {
        let (span, line) = (code.get_span(at), code.get_line(at).unwrap_or_default());
        if let Some(instruction) = code.get_mut(at)
            && let Some(replacement) = operators::rewrite_instruction(instruction)
        {
            *instruction = Instruction::Jump(last + 1);
            for instruction in replacement.into_iter().chain([Instruction::Jump(at + 1)]) {
                last = match span {
                    Some(span) => code.add_with_span(instruction, span),
                    None => code.add_with_line(instruction, line.try_into().unwrap_or(u16::MAX)),
                };
            }
        }
    }
}
