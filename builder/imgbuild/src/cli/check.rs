//! `imgbuild check`: reports a recipe's errors and warnings without building it.

use super::args::{CheckArgs, GlobalArgs};
use super::request::load_project;
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::counted;
use imgbuild_engine::input_check::{SecretCheck, check_inputs};
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::private::list_absent_inputs;
use imgbuild_engine::resources::ResourceOptions;

pub(super) fn check(terminal: &Terminal, global: &GlobalArgs, args: &CheckArgs) -> Result<()> {
    let project = load_project(terminal, &args.name)?;
    let mut options = args
        .keys
        .build_args(Vec::new())
        .with_expiry(ExpiryPolicy::Warn)
        .options();
    options.formats.clear();
    // A hook must not wait for an answer.
    options.secret.ask = Some(crate::terminal::read_passphrase_variable);
    let resources = ResourceOptions {
        offline: true,
        ..global.resource_options()?
    };
    let secrets = if args.no_secret {
        SecretCheck::Skip
    } else {
        SecretCheck::Read
    };
    let mut report = check_inputs(&project, &resources, &options, secrets, &terminal.events());
    if let Some(last) = report.errors.pop() {
        report
            .errors
            .iter()
            .for_each(|error| terminal.print_error(error));
        return Err(last);
    }
    let nodes = project.recipe.nodes.len();
    let mut text = format!(
        "{}: {}, no errors",
        project.file_name(),
        counted(nodes, "node")
    );
    if !report.unopened.is_empty() {
        let files = counted(report.unopened.len(), "encrypted secret");
        text.push_str(&format!("; {files} not opened without --identity"));
    }
    terminal.print_summary(&text);
    terminal.print_json(&Message::Check(messages::explain::Check {
        recipe: project.name().to_owned(),
        nodes,
        unopened: report.unopened,
        absent: list_absent_inputs(&project),
    }));
    Ok(())
}
