//! Names the data in RAM before a command asks its question.

use crate::cluster_access::ClusterAccess;
use crate::node::data_loss::warn_about_answer;
use crate::node::{NodeError, query_each};
use imgbuild_base::AnyError;
use imgbuild_engine::project::request::BuildRequest;

/// Warns about each of the request's nodes that responds.
pub fn warn_about_request(request: &BuildRequest) -> Result<(), AnyError> {
    let access = ClusterAccess::find_unchecked(request)?;
    let mut nodes = access.nodes(request)?;
    let answers = query_each(&nodes, |node| node.probe().and_then(|()| node.boot_state()));
    let mut answers = answers.iter();
    nodes.retain(|_| answers.next().is_some_and(Result::is_ok));
    let disposable = &request.project.recipe.disposable;
    let answers = query_each(&nodes, |node| node.find_data_in_ram(disposable));
    for (node, answer) in nodes.iter().zip(answers) {
        let answer = answer.as_deref().map_err(NodeError::reason);
        warn_about_answer(node.name, answer, &request.events);
    }
    Ok(())
}
