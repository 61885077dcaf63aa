//! The awk syntax tree.

use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct AwkProgram {
    pub(super) rules: Vec<AwkRule>,
    pub(super) functions: BTreeMap<String, Function>,
}

/// A pattern and its action.
#[derive(Debug)]
pub(super) struct AwkRule {
    pub(super) pattern: RulePattern,
    pub(super) action: Vec<AwkStatement>,
}

/// The condition under which an action runs.
#[derive(Debug)]
pub(super) enum RulePattern {
    Begin,
    End,
    Always,
    When(Expression),
    Range(Expression, Expression),
}

/// A user-defined function.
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

/// The file that `print` is redirected to.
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
    /// An increment or decrement: the operand, the step, and whether it is postfix.
    Step(Box<Expression>, f64, bool),
    Binary(&'static str, Box<Expression>, Box<Expression>),
    Unary(&'static str, Box<Expression>),
    Ternary(Box<Expression>, Box<Expression>, Box<Expression>),
    Call(String, Vec<Expression>),
    Getline(Option<Box<Expression>>),
}
