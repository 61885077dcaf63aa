//! The text commands that a running lab accepts.

use super::states::{self, last_lines};
use imgbuild_base::{AnyError, Untrusted, quoted};
use imgbuild_engine::built::BuildOutput;
use imgbuild_lab::Lab;

const HELP: &str = "\
status              show the state of the nodes
console NODE        show the last lines of a node's console
screen NODE         show the text on a node's screen, and save a screenshot
logs NODE [UNIT]    show the end of a node's journal, or of one unit's log
env                 print the variables that etcdctl needs on this machine
disconnect NODE     disconnect a node from the network; `connect NODE` reconnects it
power-off NODE      cut a node's power; `start NODE` turns it on again, `restart NODE` does both
quit                stop all nodes and exit";

/// The subdirectory of the output directory for console logs.
pub(super) const CONSOLES: &str = "consoles";

/// The number of console lines to show.
const LINES: usize = 40;

/// Runs a command line and returns a human-readable reply.
pub(super) fn run_command(
    lab: &mut Lab,
    built: &BuildOutput,
    line: &str,
) -> Result<String, String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let done = match words.as_slice() {
        ["help"] => return Ok(HELP.to_owned()),
        ["status"] => return Ok(states::format_lines(&lab.status())),
        ["env"] => return Ok(etcdctl_exports(lab, built)),
        ["console", node] => return console_tail(lab, node).map_err(|error| error.to_string()),
        ["screen", node] => return screen_text(lab, built, node),
        ["logs", node] => return journal_tail(lab, node, None),
        ["logs", node, unit] => return journal_tail(lab, node, Some(unit)),
        ["disconnect" | "cut", node] => lab.set_cut(node, true),
        ["connect", node] => lab.set_cut(node, false),
        ["power-off" | "kill", node] => lab.kill(node),
        ["start", node] => lab.start(node),
        ["restart", node] => lab.kill(node).and_then(|()| lab.start(node)),
        _ => {
            return Err(format!(
                "unknown command {line:?}: `help` lists the commands"
            ));
        }
    };
    match done {
        Ok(()) => Ok(format!("done: {line}")),
        Err(error) => Err(error.to_string()),
    }
}

/// Returns the tail of a node's console, with control characters escaped.
pub(super) fn console_tail(lab: &Lab, node: &str) -> Result<String, AnyError> {
    let text = fs_err::read(lab.console_path(node)?).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let last = last_lines(&text, LINES);
    Ok(Untrusted(last).lines())
}

/// Returns the text on a node's screen, with control characters escaped, and the path of a
/// screenshot.
fn screen_text(lab: &mut Lab, built: &BuildOutput, node: &str) -> Result<String, String> {
    let dir = built.out.join(CONSOLES);
    fs_err::create_dir_all(&dir).map_err(|error| error.to_string())?;
    let picture = dir.join(format!("{node}.png"));
    let shown = lab.screenshot(node, &picture);
    let (picture, text) = shown.map_err(|error| error.to_string())?;
    let text = text.unwrap_or_default();
    let text = Untrusted(text.trim_end()).lines();
    Ok(format!("{text}\npicture: {}", quoted(picture)))
}

/// Returns the tail of a node's journal, with control characters escaped.
fn journal_tail(lab: &mut Lab, node: &str, unit: Option<&str>) -> Result<String, String> {
    let text = lab.journal(node, unit).map_err(|error| error.to_string())?;
    Ok(match text.as_str() {
        "" => "no output since it started".to_owned(),
        text => Untrusted(text).lines(),
    })
}

fn etcdctl_exports(lab: &mut Lab, built: &BuildOutput) -> String {
    let endpoints = states::client_urls(&lab.status());
    if endpoints.is_empty() {
        return "the recipe has no etcd".to_owned();
    }
    let file = |name: &str| quoted(built.admin.join(name));
    format!(
        "export ETCDCTL_ENDPOINTS={}\nexport ETCDCTL_CACERT={}\nexport ETCDCTL_CERT={}\nexport \
         ETCDCTL_KEY={}",
        endpoints,
        file("ca.crt"),
        file("client.crt"),
        file("client.key")
    )
}
