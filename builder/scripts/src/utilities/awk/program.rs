//! What awk's programs consist of.

use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct AwkProgram {
    pub(super) rules: Vec<AwkRule>,
    pub(super) functions: BTreeMap<String, Function>,
}

/// A pattern and what is done where it holds.
#[derive(Debug)]
pub(super) struct AwkRule {
    pub(super) pattern: RulePattern,
    pub(super) action: Vec<AwkStatement>,
}

/// When an action applies.
#[derive(Debug)]
pub(super) enum RulePattern {
    Begin,
    End,
    Always,
    When(Expression),
    Range(Expression, Expression),
}

/// A function of the program.
#[derive(Debug)]
pub(super) struct Function {
    pub(super) parameters: Vec<String>,
    pub(super) body: Vec<AwkStatement>,
}

#[derive(Debug)]
pub(super) enum AwkStatement {
    Expression(Expression),
    Print(Vec<Expression>, Option<PrintTarget>),
    Printf(Vec<Expression>, Option<PrintTarget>),
    If(Expression, Vec<AwkStatement>, Vec<AwkStatement>),
    While(Expression, Vec<AwkStatement>),
    Do(Vec<AwkStatement>, Expression),
    For(
        Vec<AwkStatement>,
        Option<Expression>,
        Vec<AwkStatement>,
        Vec<AwkStatement>,
    ),
    ForIn(String, String, Vec<AwkStatement>),
    Delete(String, Option<Vec<Expression>>),
    Break,
    Continue,
    Next,
    Exit(Option<Expression>),
    Return(Option<Expression>),
    Block(Vec<AwkStatement>),
}

/// Where `print` writes: a file, at its end when `append`.
#[derive(Debug)]
pub(super) struct PrintTarget {
    pub(super) append: bool,
    pub(super) file: Expression,
}

#[derive(Clone, Debug)]
pub(super) enum Expression {
    Number(f64),
    Text(String),
    Regex(String),
    Variable(String),
    Field(Box<Expression>),
    Element(String, Vec<Expression>),
    In(Vec<Expression>, String),
    Assign(Box<Expression>, &'static str, Box<Expression>),
    /// Step, and whether the value is that from before.
    Step(Box<Expression>, f64, bool),
    Binary(&'static str, Box<Expression>, Box<Expression>),
    Unary(&'static str, Box<Expression>),
    Ternary(Box<Expression>, Box<Expression>, Box<Expression>),
    Call(String, Vec<Expression>),
    Getline(Option<Box<Expression>>),
}
