//! test(1), which evaluates conditions on files, strings and numbers.

use crate::{CommandStatus, Follow, InterpretError, Invocation, Process, World};
use imgbuild_base::{Entry, Kind};

/// Implements `test` and `[`.
pub(super) fn run(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut operands = call.arguments;
    if call.name == "[" {
        match operands.split_last() {
            Some((last, rest)) if last == "]" => operands = rest,
            _ => {
                call.complain("missing ]")?;
                return Ok(CommandStatus::USAGE);
            }
        }
    }
    match evaluate(call.world, call.process, operands) {
        Ok(holds) => Ok(CommandStatus::of(holds)),
        Err(message) => {
            call.complain(message)?;
            Ok(CommandStatus::USAGE)
        }
    }
}

/// Evaluates `operands` as a test expression.
pub(crate) fn evaluate(
    world: &mut World,
    process: &Process,
    operands: &[String],
) -> Result<bool, String> {
    let mut test = TestEvaluator {
        world,
        process,
        operands,
        at: 0,
        depth: 0,
    };
    // For short expressions, POSIX defines the meaning by the number of operands.
    match operands {
        [] => return Ok(false),
        [only] => return Ok(!only.is_empty()),
        [not, only] if not == "!" => return Ok(only.is_empty()),
        [left, operator, right] if is_binary(operator) => {
            return test.binary(left, operator, right);
        }
        [not, left, operator, right] if not == "!" && is_binary(operator) => {
            return test.binary(left, operator, right).map(|holds| !holds);
        }
        [open, only, close] if open == "(" && close == ")" => return Ok(!only.is_empty()),
        _ => {}
    }
    let holds = test.or()?;
    match operands.get(test.at) {
        None => Ok(holds),
        Some(operand) => Err(format!("{operand}: unexpected operator")),
    }
}

struct TestEvaluator<'a> {
    world: &'a mut World,
    process: &'a Process,
    operands: &'a [String],
    at: usize,
    depth: u32,
}

fn is_binary(operator: &str) -> bool {
    matches!(
        operator,
        "=" | "=="
            | "!="
            | "<"
            | ">"
            | "-eq"
            | "-ne"
            | "-gt"
            | "-ge"
            | "-lt"
            | "-le"
            | "-nt"
            | "-ot"
            | "-ef"
    )
}

fn is_unary(operator: &str) -> bool {
    let mut chars = operator.chars();
    chars.next() == Some('-')
        && chars
            .next()
            .is_some_and(|char| "bcdefgGhkLnOprsStuwxz".contains(char))
        && chars.next().is_none()
}

impl TestEvaluator<'_> {
    fn or(&mut self) -> Result<bool, String> {
        let mut holds = self.and()?;
        while self.eat("-o") {
            holds = self.and()? || holds;
        }
        Ok(holds)
    }

    fn and(&mut self) -> Result<bool, String> {
        let mut holds = self.not()?;
        while self.eat("-a") {
            holds = self.not()? && holds;
        }
        Ok(holds)
    }

    fn not(&mut self) -> Result<bool, String> {
        self.depth += 1;
        if self.depth > 200 {
            return Err("too many operators".to_owned());
        }
        // In `! = x`, the `!` is an operand of the comparison.
        let compares = self
            .operands
            .get(self.at + 1)
            .is_some_and(|next| is_binary(next));
        let holds = if !compares && self.eat("!") {
            !self.not()?
        } else {
            self.primary()?
        };
        self.depth -= 1;
        Ok(holds)
    }

    fn eat(&mut self, operator: &str) -> bool {
        let there = self
            .operands
            .get(self.at)
            .is_some_and(|operand| operand == operator);
        self.at += usize::from(there);
        there
    }

    fn primary(&mut self) -> Result<bool, String> {
        let operands = self.operands;
        let Some(first) = operands.get(self.at) else {
            return Err("argument expected".to_owned());
        };
        if let (Some(operator), Some(right)) =
            (operands.get(self.at + 1), operands.get(self.at + 2))
            && is_binary(operator)
        {
            self.at += 3;
            return self.binary(first, operator, right);
        }
        if first == "(" {
            self.at += 1;
            let holds = self.or()?;
            return if self.eat(")") {
                Ok(holds)
            } else {
                Err("closing paren expected".to_owned())
            };
        }
        if is_unary(first)
            && let Some(operand) = operands.get(self.at + 1)
        {
            self.at += 2;
            return Ok(self.unary(first, operand));
        }
        self.at += 1;
        Ok(!first.is_empty())
    }

    fn entry(&mut self, path: &str, follow: Follow) -> Option<Entry> {
        let path = if path.is_empty() {
            return None;
        } else {
            self.process.absolute(path)
        };
        self.world.files.stat(&path, follow).ok()
    }

    fn unary(&mut self, operator: &str, operand: &str) -> bool {
        match operator {
            "-n" => return !operand.is_empty(),
            "-z" => return operand.is_empty(),
            // There is no terminal.
            "-t" => return false,
            _ => {}
        }
        let follow = match operator {
            "-h" | "-L" => Follow::No,
            _ => Follow::Yes,
        };
        let Some(entry) = self.entry(operand, follow) else {
            return false;
        };
        let user = &self.world.files.user;
        let permissions = user.permissions(entry.meta);
        match operator {
            "-c" => matches!(entry.kind, Kind::CharDevice { .. }),
            "-d" => matches!(entry.kind, Kind::Directory),
            "-f" => matches!(entry.kind, Kind::File(_)),
            "-h" | "-L" => matches!(entry.kind, Kind::Symlink(_)),
            "-s" => match &entry.kind {
                Kind::File(body) => !body.bytes().is_empty(),
                Kind::Directory => true,
                _ => false,
            },
            "-g" => entry.meta.mode & 0o2000 != 0,
            "-k" => entry.meta.mode & 0o1000 != 0,
            "-u" => entry.meta.mode & 0o4000 != 0,
            "-G" => entry.meta.gid == user.gid,
            "-O" => entry.meta.uid == user.uid,
            // Root can read and write any file, execute any file with an execute bit, and enter any
            // directory.
            "-r" => permissions.is_none_or(|bits| bits & 4 != 0),
            "-w" => permissions.is_none_or(|bits| bits & 2 != 0),
            "-x" => match permissions {
                Some(bits) => bits & 1 != 0,
                None => matches!(entry.kind, Kind::Directory) || entry.meta.mode & 0o111 != 0,
            },
            // Trees never contain block devices, FIFOs or sockets.
            "-b" | "-p" | "-S" => false,
            _ => true,
        }
    }

    fn binary(&mut self, left: &str, operator: &str, right: &str) -> Result<bool, String> {
        Ok(match operator {
            "=" | "==" => left == right,
            "!=" => left != right,
            "<" => left < right,
            ">" => left > right,
            "-nt" | "-ot" | "-ef" => self.compare_files(left, operator, right),
            _ => {
                let (left, right) = (number(left)?, number(right)?);
                match operator {
                    "-eq" => left == right,
                    "-ne" => left != right,
                    "-gt" => left > right,
                    "-ge" => left >= right,
                    "-lt" => left < right,
                    _ => left <= right,
                }
            }
        })
    }

    fn compare_files(&mut self, left: &str, operator: &str, right: &str) -> bool {
        let time = |entry: Option<Entry>| entry.map(|entry| entry.meta.mtime);
        let one = time(self.entry(left, Follow::Yes));
        let two = time(self.entry(right, Follow::Yes));
        match operator {
            "-nt" => one.is_some() && one > two,
            "-ot" => two.is_some() && one < two,
            _ => {
                let left = self.world.files.canonical(&self.process.absolute(left));
                let right = self.world.files.canonical(&self.process.absolute(right));
                one.is_some() && two.is_some() && left == right
            }
        }
    }
}

fn number(text: &str) -> Result<i64, String> {
    let trimmed = text.trim();
    let digits = trimmed.trim_prefix('+');
    digits
        .parse()
        .map_err(|_| format!("Illegal number: {text}"))
}
