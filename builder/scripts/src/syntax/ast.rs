//! Commands and words as they are written.

use std::cell::OnceCell;
use std::rc::Rc;

/// Commands one after another.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommandList(pub(crate) Vec<ListItem>);

/// One `and-or` of a list.
#[derive(Clone, Debug)]
pub(crate) struct ListItem {
    pub(crate) first: Pipeline,
    pub(crate) rest: Vec<(Connector, Pipeline)>,
    /// Whether `&` ends it.
    pub(crate) background: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connector {
    And,
    Or,
}

/// Commands whose output is the next one's input.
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
        /// `None`: the positional parameters.
        words: Option<Vec<ShellWord>>,
        body: CommandList,
    },
    Case {
        word: ShellWord,
        arms: Vec<Arm>,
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

/// One arm of a `case`.
#[derive(Clone, Debug)]
pub(crate) struct Arm {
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

/// What `[[ ]]` asks.
#[derive(Clone, Debug)]
pub(crate) enum Condition {
    Not(Box<Self>),
    And(Box<Self>, Box<Self>),
    Or(Box<Self>, Box<Self>),
    /// An operator of test(1), with its operands.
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
    /// The descriptor as written; by default 0 for input, 1 for output.
    pub(crate) descriptor: Option<u32>,
    pub(crate) kind: RedirectionKind,
}

/// What a redirection does.
#[derive(Clone, Debug)]
pub(crate) enum RedirectionKind {
    /// `<`
    Read(ShellWord),
    /// `>`, or `>|` when it may always overwrite.
    Write { to: ShellWord, clobber: bool },
    /// `>>`
    Append(ShellWord),
    /// `<>`
    ReadWrite(ShellWord),
    /// `<&` and `>&`
    Duplicate { from: ShellWord, output: bool },
    /// `<<`; the body is read after the line, and quoted when the delimiter was.
    Document(Rc<OnceCell<ShellWord>>),
    /// bash's `<<<`
    Text(ShellWord),
    /// bash's `&>` and `&>>`
    WriteBoth { to: ShellWord, append: bool },
}

/// A word: parts that are expanded and joined.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShellWord(pub(crate) Vec<WordPart>);

/// A part of a word.
#[derive(Clone, Debug)]
pub(crate) enum WordPart {
    Literal(String),
    /// Text from single quotes or after a backslash.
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
    pub(crate) operation: Operation,
}

/// What is done with the parameter's value.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Plain,
    /// `${#x}`
    Length,
    /// `${x-word}`, `=`, `?`, `+`; with a colon null counts as unset.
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
    /// bash's `${x^^}` and `${x,,}`; only the first character when not `all`.
    Case {
        upper: bool,
        all: bool,
    },
    /// Something else between the braces: an error when it is expanded.
    Bad,
}

/// The four operations with a word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fallback {
    Use,
    Assign,
    Fail,
    Alternative,
}

impl ShellWord {
    /// The text of a word that is one unquoted literal: a keyword, a name.
    pub(crate) fn literal(&self) -> Option<&str> {
        match self.0.as_slice() {
            [WordPart::Literal(text)] => Some(text),
            _ => None,
        }
    }
}

/// Whether `text` can be the name of a variable.
pub(crate) fn is_name(text: &str) -> bool {
    !text.starts_with(|first: char| first.is_ascii_digit())
        && !text.is_empty()
        && text.chars().all(is_name_char)
}

/// Whether `char` can stand in a name.
pub(crate) fn is_name_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || char == '_'
}
