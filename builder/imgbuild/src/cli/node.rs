//! `imgbuild ssh`: logging in to a single running node.

use super::args::{GlobalArgs, NodesArgs, SshArgs};
use crate::failure::Result;
use crate::interrupt;
use crate::messages::Message;
use crate::messages::node::RemoteCommand;
use crate::terminal::Terminal;
use imgbuild_base::Failure;
use imgbuild_engine::project::Project;
use imgbuild_operate::node::{NodeError, SSH_FAILURE};
use imgbuild_operate::node_access::NodeAccess;
use std::process::Stdio;

/// Runs `imgbuild ssh`, and exits with the code of the remote command.
pub(super) fn ssh(terminal: &Terminal, global: &GlobalArgs, args: &SshArgs) -> Result<()> {
    match log_in(terminal, global, args)? {
        0 => Ok(()),
        code => std::process::exit(code),
    }
}

fn log_in(terminal: &Terminal, global: &GlobalArgs, args: &SshArgs) -> Result<i32> {
    if global.json && args.words.is_empty() {
        let error = Failure::Usage.error("a shell cannot be used with --json");
        return Err(error.hint("pass a command after `--`"));
    }
    let project = Project::find(&args.cluster.name)?;
    let name = &args.destination.node;
    let node = find_node(terminal, &project, &args.cluster, name)?;
    let user = args.destination.user.as_deref();
    let user = user.unwrap_or_else(|| node.default_user());
    let mut ssh = node.login_command(user)?;
    if global.json {
        ssh.args(["-o", "BatchMode=yes"]);
        ssh.stdout(Stdio::piped()).stderr(Stdio::piped());
    }
    let output =
        interrupt::run_until_interrupted(ssh.args(&args.words)).map_err(NodeError::NoSsh)?;
    if interrupt::is_pending() {
        return Ok(interrupt::EXIT_CODE);
    }
    let exit_code = output.status.code().unwrap_or(SSH_FAILURE);
    terminal.print_json(&Message::Ssh(RemoteCommand {
        node: name.clone(),
        user: user.to_owned(),
        exit_code,
        stdout: String::from_utf8_lossy_owned(output.stdout),
        stderr: String::from_utf8_lossy_owned(output.stderr),
    }));
    match exit_code {
        SSH_FAILURE => Err(node.login_failed(user)),
        1.. if global.json => {
            Err(Failure::Cluster.error(format!("the command exited with {exit_code} on {name}")))
        }
        code => Ok(code),
    }
}

pub(super) fn find_node<'a>(
    terminal: &Terminal,
    project: &'a Project,
    args: &NodesArgs,
    node: &str,
) -> Result<NodeAccess<'a>> {
    let (out, secret) = args.locate(project);
    NodeAccess::find(project, node, &out, &secret, &terminal.events())
}
