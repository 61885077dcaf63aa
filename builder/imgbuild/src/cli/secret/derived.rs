//! Shows the keys and passwords that are derived from a cluster's secret.

use crate::cli::args::{SecretArgs, ShowSecretArgs};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Failure, NodeName};
use imgbuild_cluster::secrets::SecretValues;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::put_new_file;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::secret::SecretFile;
use imgbuild_engine::project::secret::brought;
use imgbuild_engine::project::secret::history::{check_current, check_not_replaced, is_unrelated};
use imgbuild_engine::project::secret::record::SecretRecord;
use imgbuild_pki::{ClusterSecret, PrivateText, state_key};
use imgbuild_recipe::resolved::Secret;
use std::io;
use std::path::Path;

/// Runs `imgbuild secret show`.
pub(super) fn show_secret(terminal: &Terminal, args: &ShowSecretArgs) -> Result<()> {
    let project = Project::find(&args.name)?;
    let secret = find_declared(&project, &args.wanted)?;
    let node = find_node(&project, secret, args.node.as_deref())?;
    if args.public && !secret.is_key_pair() {
        let error = Failure::Usage.error(format!("the secret {} is not a key pair", secret.name));
        return Err(error.hint("omit --public"));
    }
    let (events, opening) = (terminal.events(), &args.secret.opening);
    let options = opening.options(args.secret.secret.as_ref());
    let file = SecretFile::for_project(&options, &project);
    let files = brought::read(&project, [secret], &file, &events)?;
    let brought = secret.file(node).and_then(|path| files.get(&path).cloned());
    let value = match brought {
        Some(value) => value,
        None => {
            let former = args.former.as_deref();
            let source = read_source(terminal, &project, &file, former)?;
            SecretValues::new(&source, files).get(secret, node)?
        }
    };
    let out = args.out.as_deref();
    match value.public().filter(|_| args.public) {
        Some(public) => output_key(terminal, public, public.as_bytes(), out),
        None => output_key(terminal, value.to_text().expose(), value.expose(), out),
    }
}

pub(super) fn derive_state_key(
    terminal: &Terminal,
    name: &str,
    node: &str,
    args: &SecretArgs,
    former: Option<&str>,
) -> Result<PrivateText> {
    let project = Project::find(name)?;
    let node = encrypted_node(&project, node)?;
    let file = SecretFile::for_project(&args.opening.options(args.secret.as_ref()), &project);
    let secret = read_source(terminal, &project, &file, former)?;
    // The key of a replaced secret is its own, which a later CA stands for.
    let mut authority = u32::MAX;
    if let Some(lock) = project.lock()?.filter(|_| former.is_none()) {
        let found = secret.fingerprint().to_string();
        if lock.former_secrets.iter().all(|it| it.fingerprint != found) {
            check_current(&secret, file.path(), &lock)?;
            authority = lock.keys().authority;
        }
    }
    Ok(state_key(&secret, authority, node))
}

/// Reads the secret to derive a value from. A replaced one must be asked for, by its file or with
/// `former`.
fn read_source(
    terminal: &Terminal,
    project: &Project,
    file: &SecretFile,
    former: Option<&str>,
) -> Result<ClusterSecret> {
    let (lock, events) = (project.lock()?, terminal.events());
    let of_lock = lock
        .as_ref()
        .and_then(|it| SecretRecord::from_lock(project, it));
    let record = SecretRecord::from_output(&project.out_path()).or(of_lock);
    let secret = file.read_any(record, &events)?;
    if let Some(lock) = lock.filter(|_| file.path() == project.secret_path()) {
        check_not_replaced(&secret, file.path(), &lock)?;
        if is_unrelated(&secret, &lock) {
            let path = file.path().display();
            let error =
                Failure::Lock.error(format!("the lock records a different secret than {path}"));
            return Err(error.hint(
                "get the current ones with `git pull`. If the file is that of a new cluster, run \
                 `imgbuild secret pin NAME`",
            ));
        }
    }
    former.map_or_else(|| Ok(secret.clone()), |start| find_former(&secret, start))
}

/// Returns the former secret with the fingerprint that begins with `start`.
fn find_former(secret: &ClusterSecret, start: &str) -> Result<ClusterSecret> {
    let former = || secret.history().skip(1);
    let mut found = former().filter(|it| it.fingerprint().to_string().starts_with(start));
    if let (Some(only), None) = (found.next(), found.next()) {
        return Ok(only.clone());
    }
    let known = Vec::from_iter(former().map(|it| it.fingerprint().to_string()));
    let error = Failure::Usage.error(format!("{start:?} does not identify a former secret"));
    Err(error.hint(if known.is_empty() {
        "omit --former: the secret has never been replaced".to_owned()
    } else {
        format!(
            "pass one of these, which are newest first: {}",
            known.join(", ")
        )
    }))
}

fn find_declared<'p>(project: &'p Project, name: &str) -> Result<&'p Secret> {
    project.recipe.secret(name).ok_or_else(|| {
        let secrets = project.recipe.secrets.iter();
        let known: Vec<&str> = secrets.map(|secret| secret.name.as_str()).collect();
        let error = Failure::Recipe.error(format!("the recipe has no secret {name:?}"));
        error.hint(if known.is_empty() {
            format!("add [[secret]] with `name = {name:?}`")
        } else {
            format!("pass one of {}", known.join(", "))
        })
    })
}

/// Looks up the node of `--node`, which a secret needs if each node has its own value.
fn find_node<'p>(
    project: &'p Project,
    secret: &Secret,
    given: Option<&str>,
) -> Result<Option<&'p NodeName>> {
    let nodes = || project.recipe.nodes.iter().map(|node| &node.name);
    let found = nodes().find(|node| Some(node.as_str()) == given);
    let error = match (given, found) {
        (Some(name), None) => Failure::Recipe.error(format!("the recipe has no node {name:?}")),
        (None, _) if secret.per_node => {
            Failure::Usage.error(format!("the secret {} differs between nodes", secret.name))
        }
        _ => return Ok(found),
    };
    let known: Vec<&str> = nodes().map(NodeName::as_str).collect();
    Err(error.hint(format!("pass --node with one of {}", known.join(", "))))
}

fn encrypted_node<'p>(project: &'p Project, name: &str) -> Result<&'p NodeName> {
    let nodes = project
        .recipe
        .nodes
        .iter()
        .filter(|node| node.image.encrypt.is_on())
        .map(|node| &node.name);
    nodes
        .clone()
        .find(|node| node.as_str() == name)
        .ok_or_else(|| {
            let known: Vec<&str> = nodes.map(NodeName::as_str).collect();
            let error = Failure::Recipe.error(format!("the recipe has no encrypted node {name:?}"));
            error.hint(if known.is_empty() {
                "set `encrypt` in the recipe's [image]".to_owned()
            } else {
                format!("pass one of {}", known.join(", "))
            })
        })
}

pub(crate) fn read_project_secret(
    terminal: &Terminal,
    project: &Project,
    args: &SecretArgs,
) -> Result<ClusterSecret> {
    let file = SecretFile::for_project(&args.opening.options(args.secret.as_ref()), project);
    Ok(file.read(None, &terminal.events())?)
}

/// Writes a key's `bytes` to a new file, or prints its `text`.
pub(super) fn output_key(
    terminal: &Terminal,
    text: &str,
    bytes: &[u8],
    out: Option<&Path>,
) -> Result<()> {
    match out {
        Some(out) => {
            write_new(out, bytes)?;
            keep_out_of_git(PrivateFile::File(out), &terminal.events());
            terminal.print_result(&format!("wrote {}", out.display()));
        }
        None => terminal.print_result(text.trim_suffix('\n')),
    }
    terminal.print_json(&Message::SecretKey(messages::secret::DerivedKey {
        path: out.map(Path::to_owned),
        key: out.is_none().then(|| text.to_owned()),
    }));
    Ok(())
}

pub(super) fn already_exists_error(path: &Path) -> AnyError {
    let error = Failure::Storage.error(format!("{} already exists", path.display()));
    error.hint("rename it, or choose another path with --out")
}

/// Creates a file that only its owner can read. Fails if it already exists.
pub(super) fn write_new(path: &Path, content: &[u8]) -> Result<()> {
    match put_new_file(path, content, 0o600) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Err(already_exists_error(path))
        }
        done => Ok(done?),
    }
}
