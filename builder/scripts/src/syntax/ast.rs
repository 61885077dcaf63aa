//! The shell's abstract syntax tree.

use std::cell::OnceCell;
use std::rc::Rc;

/// A sequence of commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommandList(pub(crate) Vec<ListItem>);

/// An AND-OR list within a command list.
#[derive(Clone, Debug)]
pub(crate) struct ListItem {
    pub(crate) first: Pipeline,
    pub(crate) rest: Vec<(Connector, Pipeline)>,
    /// Whether the item is terminated by `&`.
    pub(crate) background: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connector {
    And,
    Or,
}

/// Commands connected by pipes.
#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    pub(crate) negated: bool,
    pub(crate) commands: Vec<ShellCommand>,
}

/// A command with its redirections.
#[derive(Clone, Debug)]
pub(crate) struct ShellCommand {
    pub(crate) line: u32,
    pub(crate) kind: CommandKind,
    pub(crate) redirections: Vec<Redirection>,
}

#[derive(Clone, Debug)]
pub(crate) enum CommandKind {
    Simple {
        assignments: Vec<Assignment>,
        words: Vec<ShellWord>,
    },
    Group(CommandList),
    Subshell(CommandList),
    If {
        branches: Vec<(CommandList, CommandList)>,
        otherwise: Option<CommandList>,
    },
    Loop {
        until: bool,
        condition: CommandList,
        body: CommandList,
    },
    For {
        variable: String,
        /// `None` iterates over the positional parameters.
        words: Option<Vec<ShellWord>>,
        body: CommandList,
    },
    Case {
        word: ShellWord,
        arms: Vec<CaseArm>,
    },
    Function {
        name: String,
        body: Rc<ShellCommand>,
    },
    /// bash's `[[ ]]`.
    Condition(Condition),
    /// bash's `(( ))`.
    Arithmetic(ShellWord),
}

#[derive(Clone, Debug)]
pub(crate) struct CaseArm {
    pub(crate) patterns: Vec<ShellWord>,
    pub(crate) body: CommandList,
}

/// `NAME=value`, or bash's `NAME+=value` and `NAME=(values)`.
#[derive(Clone, Debug)]
pub(crate) struct Assignment {
    pub(crate) name: String,
    pub(crate) append: bool,
    pub(crate) value: AssignedValue,
}

#[derive(Clone, Debug)]
pub(crate) enum AssignedValue {
    Scalar(ShellWord),
    Array(Vec<ShellWord>),
}

/// A `[[ ]]` expression.
#[derive(Clone, Debug)]
pub(crate) enum Condition {
    Not(Box<Self>),
    And(Box<Self>, Box<Self>),
    Or(Box<Self>, Box<Self>),
    /// A test(1) operator and its operands.
    Test(Vec<ShellWord>),
    /// `word == pattern`, or `!=` when negated.
    Matches {
        word: ShellWord,
        pattern: ShellWord,
        negated: bool,
    },
    /// `word =~ expression`.
    Regex {
        word: ShellWord,
        expression: ShellWord,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Redirection {
    /// The explicit descriptor, if any. The default is 0 for input and 1 for output.
    pub(crate) descriptor: Option<u32>,
    pub(crate) kind: RedirectionKind,
}

#[derive(Clone, Debug)]
pub(crate) enum RedirectionKind {
    /// `<`
    Read(ShellWord),
    /// `>`, or `>|` to overwrite regardless of `noclobber`.
    Write { to: ShellWord, clobber: bool },
    /// `>>`
    Append(ShellWord),
    /// `<>`
    ReadWrite(ShellWord),
    /// `<&` and `>&`
    Duplicate { from: ShellWord, output: bool },
    /// `<<`. The body is read after the current line, and is literal if the delimiter was quoted.
    Document(Rc<OnceCell<ShellWord>>),
    /// bash's `<<<`
    Text(ShellWord),
    /// bash's `&>` and `&>>`
    WriteBoth { to: ShellWord, append: bool },
}

/// A word, made of parts that are expanded and concatenated.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShellWord(pub(crate) Vec<WordPart>);

#[derive(Clone, Debug)]
pub(crate) enum WordPart {
    Literal(String),
    /// Single-quoted or backslash-escaped text.
    Quoted(String),
    Double(Vec<WordPart>),
    /// `~` or `~user`.
    Tilde(String),
    /// `$name`, `${...}`.
    Parameter(Box<Parameter>),
    /// `$(...)` and backquotes.
    Substitution(Rc<CommandList>),
    /// `$((...))`.
    Arithmetic(ShellWord),
}

#[derive(Clone, Debug)]
pub(crate) struct Parameter {
    pub(crate) name: String,
    /// bash's `[index]`.
    pub(crate) index: Option<ShellWord>,
    pub(crate) operation: ParameterOperation,
}

/// The operation applied in a parameter expansion.
#[derive(Clone, Debug)]
pub(crate) enum ParameterOperation {
    Plain,
    /// `${#x}`
    Length,
    /// `${x-word}`, and likewise `=`, `?` and `+`. With a colon, an empty value counts as unset.
    Fallback {
        kind: Fallback,
        colon: bool,
        word: ShellWord,
    },
    /// `${x#pattern}`, `##`, `%`, `%%`.
    Remove {
        suffix: bool,
        longest: bool,
        pattern: ShellWord,
    },
    /// bash's `${x:offset:length}`.
    Substring {
        offset: ShellWord,
        length: Option<ShellWord>,
    },
    /// bash's `${x/pattern/text}` and `//`.
    Replace {
        all: bool,
        pattern: ShellWord,
        text: ShellWord,
    },
    /// bash's `${x^^}` and `${x,,}`. Only the first character is converted unless `all` is set.
    Case {
        upper: bool,
        all: bool,
    },
    /// An unrecognized form, which is an error only when expanded.
    Bad,
}

/// The `-`, `=`, `?` and `+` operators of a parameter expansion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fallback {
    Use,
    Assign,
    Fail,
    Alternative,
}

impl ShellWord {
    /// Returns the text if the word is a single unquoted literal, such as a keyword or name.
    pub(crate) fn as_literal(&self) -> Option<&str> {
        match self.0.as_slice() {
            [WordPart::Literal(text)] => Some(text),
            _ => None,
        }
    }
}

/// Whether `text` is a valid variable name.
pub(crate) fn is_name(text: &str) -> bool {
    !text.starts_with(|first: char| first.is_ascii_digit())
        && !text.is_empty()
        && text.chars().all(is_name_char)
}

/// Whether `char` is valid in a variable name.
pub(crate) fn is_name_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || char == '_'
}
