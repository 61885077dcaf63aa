//! `imgbuild cache audit`: compares cached results with local rebuilds.

use crate::cli::args::GlobalArgs;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::cache::{Audit, Audited};
use crate::terminal::Terminal;
use imgbuild_base::{Failure, counted};
use imgbuild_engine::checks::audit::{self, AuditSample};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::{BuildOptions, BuildRequest};

/// Runs `imgbuild cache audit`.
pub(super) fn audit(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    sample: &AuditSample,
) -> Result<()> {
    let request = BuildRequest::new(
        Project::find(name)?,
        &global.resource_options()?,
        &BuildOptions {
            on_expiry: ExpiryPolicy::Warn,
            ..BuildOptions::default()
        },
        terminal.events(),
    )?;
    let audited = audit::audit(&request, sample)?;
    let checked = audited.checked.iter().map(|one| Audited {
        step: one.step.clone(),
        signer: one.signer.clone(),
        differences: one.differences.clone(),
    });
    terminal.print_json(&Message::CacheAudit(Audit {
        taken_over: audited.taken_over,
        checked: checked.collect(),
    }));
    let (taken_over, checked) = (audited.taken_over, audited.checked.len());
    let names: Vec<&str> = audited.checked.iter().map(|one| &*one.step).collect();
    let text = match taken_over {
        0 => format!("no result for {name} in the store came from a cache"),
        _ => format!(
            "rebuilt {checked} of {} from the cache, all identical: {}",
            counted(taken_over, "result"),
            names.join(", ")
        ),
    };
    let mut wrong = audited.checked;
    wrong.retain(|one| !one.differences.is_empty());
    if let Some(first) = wrong.first() {
        let differences: Vec<&str> = wrong
            .iter()
            .flat_map(|one| &one.differences)
            .map(String::as_str)
            .collect();
        let error = Failure::Difference.error(format!(
            "{} from the cache cannot be reproduced here:\n  {}",
            counted(wrong.len(), "result"),
            differences.join("\n  ")
        ));
        return Err(error.hint(format!(
            "`imgbuild cache revoke {}` discards everything that this key signed; then find out which machine \
             is faulty, the signer's or this one",
            first.signer
        )));
    }
    terminal.print_result(&text);
    Ok(())
}
