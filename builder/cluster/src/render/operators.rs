//! Gives operators the meaning that they have in Ansible, and counts their work against the budget.

use super::session::RenderSession;
use super::source::UNFOLDED;
use super::values::{self, check_printable, invalid_operation};
use minijinja::machinery::Instruction;
use minijinja::value::ValueKind;
use minijinja::{Environment, Error, State, Value, context, escape_formatter};
use std::sync::Arc;

/// Checks or converts the two operands of an operator.
type OperandFilter = fn(&RenderSession, [Value; 2]) -> Result<[Value; 2], Error>;

/// Returns the instructions to run instead of `instruction`, if it needs to change.
pub(super) fn rewrite_instruction<'s>(
    instruction: &Instruction<'s>,
) -> Option<Vec<Instruction<'s>>> {
    use Instruction as I;
    // The last value turns off minijinja's cache of filters.
    let filter = |name, count| I::ApplyFilter(name, Some(count), u8::MAX);
    let after = |operands| vec![filter(operands, 2), I::UnpackList(2), instruction.clone()];
    Some(match instruction {
        I::Add | I::Mul => after("__measured"),
        I::StringConcat => after("__texts"),
        I::Lt | I::Lte | I::Gt | I::Gte => after("__ordered"),
        // A link of a chain such as `a < b < c`. The type of its operator is private.
        I::CompareAndPreserve(operator) if format!("{operator:?}").starts_with(['L', 'G']) => {
            after("__ordered")
        }
        I::Rem => vec![filter("__remainder", 2)],
        I::In => after("__searchable"),
        I::Slice => vec![filter("__forwards", 4), I::UnpackList(4), I::Slice],
        I::GetAttr(_) => vec![filter("__or_empty", 1), instruction.clone()],
        I::GetItem => vec![I::Swap, filter("__or_empty", 1), I::Swap, I::GetItem],
        // Tuples are lists. minijinja would also allocate a repeated tuple at once, whatever its size.
        I::BuildTuple(count) => vec![I::BuildList(*count)],
        I::LoadConst(value) if value.kind() == ValueKind::Seq => {
            vec![I::LoadConst(values::to_nested_lists(value))]
        }
        I::EmitRaw(text) => vec![
            I::LoadConst(Value::from_safe_string((*text).to_owned())),
            I::Emit,
        ],
        _ => return None,
    })
}

/// Adds the filters that [`rewrite_instruction`] uses, and the way values are printed.
pub(super) fn register(environment: &mut Environment<'_>, session: &Arc<RenderSession>) {
    let all: [(&str, OperandFilter); 4] = [
        ("__measured", charge_left_operand),
        ("__texts", operands_to_text),
        ("__ordered", make_comparable),
        ("__searchable", check_searchable),
    ];
    for (name, operands) in all {
        let session = Arc::clone(session);
        environment.add_filter(name, move |left: Value, right: Value| {
            // Unpacking leaves the first item on top of the stack.
            operands(&session, [left, right]).map(|[left, right]| vec![right, left])
        });
    }
    environment.add_filter(UNFOLDED.trim_matches(['|', ' ']), |value: Value| value);
    environment.add_filter("__forwards", normalize_slice);
    environment.add_filter("__remainder", remainder);
    environment.add_filter("__or_empty", or_empty);

    let session = Arc::clone(session);
    environment.set_formatter(move |output, state, value| {
        // Only an `if` expression without `else` gets here with an undefined value.
        if value.is_undefined() || value.is_none() {
            return Ok(());
        }
        session.record_output();
        session.budget.charge(value, &check_printable)?;
        escape_formatter(output, state, &values::to_text(value))
    });
}

/// Lets `a.b.c | default(1)` work without `a.b`.
fn or_empty(value: Value) -> Value {
    if value.is_undefined() {
        context! {}
    } else {
        value
    }
}

/// Without this, doubling a string forty times would exhaust the memory in a few steps.
/// Looking into the right operand too would count as reading all that is appended to a list.
fn charge_left_operand(session: &RenderSession, operands: [Value; 2]) -> Result<[Value; 2], Error> {
    session.budget.charge(&operands[0], &|_| Ok(()))?;
    Ok(operands)
}

fn charge_operands(session: &RenderSession, operands: [Value; 2]) -> Result<[Value; 2], Error> {
    for operand in &operands {
        session.budget.charge(operand, &|_| Ok(()))?;
    }
    Ok(operands)
}

fn operands_to_text(session: &RenderSession, operands: [Value; 2]) -> Result<[Value; 2], Error> {
    Ok(charge_operands(session, operands)?.map(|value| values::to_text(&value)))
}

pub(super) fn make_comparable(
    session: &RenderSession,
    operands: [Value; 2],
) -> Result<[Value; 2], Error> {
    // Booleans, slices and sums of lists have their own types, which would decide the order.
    let operands = charge_operands(session, operands)?.map(|value| match value.kind() {
        ValueKind::Bool => u8::from(value.is_true()).into(),
        ValueKind::Iterable => value.try_iter().into_iter().flatten().collect(),
        _ => value,
    });
    // `secret.pin | int` is still text while the secret is masked.
    let mut texts = operands.iter().filter_map(Value::as_str);
    if !texts.any(|text| session.find_placeholder(text).is_some()) {
        values::check_order(&operands[0], &operands[1])?;
    }
    Ok(operands)
}

/// minijinja would find the number 80 in "8080".
fn check_searchable(_: &RenderSession, [item, container]: [Value; 2]) -> Result<[Value; 2], Error> {
    if container.kind() == ValueKind::String && item.kind() != ValueKind::String {
        return Err(invalid_operation(format!(
            "cannot search for {} in a string",
            item.kind()
        )));
    }
    Ok([item, container])
}

/// Turns a backward slice, whose bounds minijinja gets wrong, into one of the reversed value.
/// Returns the operands last to first.
fn normalize_slice(
    value: Value,
    start: Value,
    stop: Value,
    step: Value,
) -> Result<Vec<Value>, Error> {
    let Some(step @ ..0) = step.as_i64() else {
        return Ok(vec![step, stop, start, value]);
    };
    let mirror = |index: Value| {
        index
            .as_i64()
            .map_or(index, |index| Value::from(-1 - index))
    };
    Ok(vec![
        step.unsigned_abs().into(),
        mirror(stop),
        mirror(start),
        value.reverse()?,
    ])
}

/// Python's `%`: formats text, or gives a remainder with the sign of the divisor.
fn remainder(state: &mut State<'_, '_>, left: Value, right: Value) -> Result<Value, Error> {
    if left.kind() == ValueKind::String {
        let arguments = if values::is_list(&right) {
            right.try_iter()?.collect()
        } else {
            vec![right]
        };
        return state.apply_filter("format", &[vec![left], arguments].concat());
    }
    match (values::to_number(&left), values::to_number(&right)) {
        (_, Some(0.0)) => Err(invalid_operation("division by zero")),
        _ if left.is_integer() && right.is_integer() => {
            let (left, right) = (i128::try_from(left)?, i128::try_from(right)?);
            let rest = left.wrapping_rem_euclid(right);
            Ok(Value::from(if right < 0 && rest != 0 {
                rest + right
            } else {
                rest
            }))
        }
        (Some(left), Some(right)) => Ok(Value::from(
            (left * right.signum()).rem_euclid(right).copysign(right),
        )),
        _ => Err(invalid_operation(format!(
            "cannot use % with {} and {}",
            left.kind(),
            right.kind()
        ))),
    }
}
