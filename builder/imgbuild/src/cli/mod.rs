//! The command line: selects the command, runs it, and reports the result.

pub(crate) mod args;
mod build;
mod cache;
mod check;
mod deploy;
mod diff;
mod disks;
mod doc_commands;
mod etcdctl;
mod explain;
mod flash;
mod fleet;
mod help;
mod init;
mod init_cluster;
mod init_copy;
mod init_draft;
mod inspect;
mod install;
mod lock;
mod logs;
mod manual;
mod missing_pins;
mod node;
mod node_layer;
mod operate;
mod pki;
mod plan_text;
mod power;
mod program;
mod prompts;
mod release;
mod reproduce;
mod request;
mod restore;
mod run;
mod secret;
mod shorthand;
mod show_file;
mod signing;
mod ssh_keys;
mod stage;
mod status;
mod status_message;
mod status_report;
mod status_text;
mod status_watch;
mod store;
mod unlocked;
mod updates;
mod usage;

use crate::caller::SudoCaller;
use crate::failure::{self, Result};
use crate::interrupt;
use crate::terminal::{OutputStyle, Terminal};
use args::{Cli, CliCommand, Topic};
use imgbuild_engine::locking::create::LockOptions;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::resources;
use imgbuild_recipe::resolved::ImageFormat;
use missing_pins::pin_for_build;
use request::build_request;
use std::path::Path;
use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    args::complete::answer_if_requested(args::grammar);
    let (mut cli, invocation) = match usage::parse_or_report(std::env::args_os().collect()) {
        Ok(read) => read,
        Err(code) => return code,
    };
    if std::env::var_os("IMGBUILD_SHA_INSTRUCTIONS").is_some_and(|value| value == "off") {
        imgbuild_base::disable_sha_instructions();
    }
    // This must happen before any thread is started.
    let caller = SudoCaller::from_sudo();
    let owner = caller.as_ref().map_or(Ok(()), SudoCaller::become_owner);
    if cli.global.store.is_none() {
        cli.global.store = caller.and_then(|caller| caller.default_store());
    }
    let style = OutputStyle {
        quiet: cli.global.quiet,
        json: cli.global.json,
        color: cli.global.color,
    };
    let store = resources::store_path(cli.global.store.as_deref()).ok();
    let terminal = Terminal::new(style, invocation, store);
    if let Err(error) = owner {
        let text = format!("files will belong to root: {error}");
        terminal.events().warn(text);
    }
    settle_temporary_files(&terminal);
    let done = dispatch(&terminal, cli).and_then(|()| Ok(terminal.finish()?));
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let error = unlocked::add_way_around(error);
            if !error.is::<failure::ShownVerdict>() {
                terminal.print_error(&error);
            }
            ExitCode::from(failure::exit_code(error.class().failure))
        }
    }
}

/// Falls back to /tmp if TMPDIR does not exist. An empty TMPDIR counts as unset.
fn settle_temporary_files(terminal: &Terminal) {
    let dir = std::env::temp_dir();
    let usual = Path::new("/tmp");
    let replaced = !dir.is_dir() && tempfile::env::override_temp_dir(usual).is_ok();
    if replaced && dir != Path::new("") {
        let text = format!(
            "TMPDIR is {}, which is not a directory: using /tmp",
            dir.display()
        );
        terminal.events().warn(text);
    }
}

fn dispatch(terminal: &Terminal, cli: Cli) -> Result<()> {
    interrupt::install(terminal)?;
    let global = cli.global;
    let Some(command) = cli.command else {
        let name = cli.recipe.unwrap_or_default();
        return build::build(
            terminal,
            &global,
            &name,
            &cli.build,
            &cli.timings,
            &cli.release,
        );
    };
    match command {
        CliCommand::Build {
            name,
            build: args,
            timings,
            release,
        } => build::build(terminal, &global, &name, &args, &timings, &release),
        CliCommand::Lock {
            name,
            update,
            all,
            from,
            allow_downgrade,
            renew,
            skip_suite,
            dry_run,
            no_secret,
            secret,
        } => {
            let options = LockOptions {
                updates_etcd: false,
                update: lock::update_policy(update, all, renew && from.is_none()),
                promotion: None,
                renew,
                skip: skip_suite,
                keyring: global.keyring.clone(),
                diff_only: dry_run,
            };
            let secret = (!no_secret).then(|| secret.opening.options(secret.secret.as_ref()));
            let source = lock::PinSource {
                from,
                may_downgrade: allow_downgrade,
            };
            lock::lock(terminal, &global, &name, options, source, secret.as_ref())
        }
        CliCommand::Check(args) => check::check(terminal, &global, &args),
        CliCommand::Init(args) => init::init(terminal, &args),
        CliCommand::Recipes => program::recipes(terminal),
        CliCommand::Show { name, file, build } => match file {
            Some(path) => show_file::show(terminal, &global, &name, &path, &build.node),
            None => explain::show(terminal, &global, &name, &build),
        },
        CliCommand::Diff(args) => diff::diff(terminal, &global, &args),
        CliCommand::Why { name, step, build } => {
            let build = build.with_expiry(ExpiryPolicy::Warn);
            explain::why(
                terminal,
                &build_request(terminal, &global, &name, &build)?,
                &step,
            )
        }
        CliCommand::Graph { name, build } => {
            let build = build.with_expiry(ExpiryPolicy::Warn);
            explain::graph(terminal, &build_request(terminal, &global, &name, &build)?)
        }
        CliCommand::Store(command) => store::store(terminal, &global, &command),
        CliCommand::Cache(command) => cache::cache(terminal, &global, &command),
        CliCommand::Fleet(command) => fleet::fleet(terminal, &global, &command),
        CliCommand::Run(args) if !args.attach.is_empty() => run::attach(terminal, &args),
        CliCommand::Run(args) => {
            let build = args.build.with_expiry(args.expiry.policy());
            let mut request = pin_for_build(terminal, &global, &args.name, &build)?;
            // `run` boots raw images, whatever other formats are requested.
            request.formats.insert(ImageFormat::Img);
            run::check(&args, &request)?;
            run::check_program(&args.test)?;
            build::confirm_changed_images(terminal, &request)?;
            let built = imgbuild_engine::build::build(&request)?;
            run::run(terminal, &global, &args, &request, &built)
        }
        CliCommand::Secret(command) => secret::secret(terminal, &command),
        CliCommand::Status { args, comparison } => {
            status::status(terminal, &global, &args, comparison.size())
        }
        CliCommand::Logs(args) => logs::logs(terminal, &args),
        CliCommand::Ssh(args) => node::ssh(terminal, &global, &args),
        CliCommand::Etcdctl(args) => etcdctl::etcdctl(terminal, &global, &args),
        CliCommand::Snapshot { args, comparison } => {
            operate::snapshot(terminal, &args, comparison.size())
        }
        CliCommand::Defrag(args) => operate::defrag(terminal, &args),
        CliCommand::Updates(args) => updates::updates(terminal, &args),
        CliCommand::Deploy(args) => deploy::deploy(terminal, &global, &args),
        CliCommand::Upgrade(args) => deploy::upgrade(terminal, &global, &args),
        CliCommand::Renew(args) => deploy::renew(terminal, &global, &args),
        CliCommand::Member(args) => deploy::member(terminal, &global, &args),
        CliCommand::Restore(args) => restore::restore(terminal, &global, &args),
        CliCommand::ReplaceDisk(args) => disks::replace_disk(terminal, &args),
        CliCommand::Reboot(args) => power::reboot(terminal, &global, &args),
        CliCommand::Shutdown(args) => power::shutdown(terminal, &global, &args),
        CliCommand::Pki(args) => pki::pki(terminal, &args),
        CliCommand::NodeLayer(args) => node_layer::node_layer(terminal, &global, &args),
        CliCommand::Flash(args) => flash::flash(terminal, &global, &args),
        CliCommand::Install(args) => install::install(terminal, &global, &args),
        CliCommand::Inspect(args) => inspect::inspect(terminal, &args),
        CliCommand::Release(args) => release::release(terminal, &global, &args),
        CliCommand::Verify(args) => release::verify(terminal, &global, &args),
        CliCommand::Reproduce { name } => reproduce::reproduce(terminal, &global, &name),
        CliCommand::Completions { shell } => program::completions(terminal, shell),
        CliCommand::Man { dir } => program::man(terminal, &dir),
        CliCommand::Reference {
            output,
            etcd_options,
            schema,
        } => {
            let topic = match (output, etcd_options) {
                (true, _) => Topic::Output,
                (_, true) => Topic::EtcdOptions,
                _ => Topic::Recipe,
            };
            program::reference(terminal, topic, schema)
        }
    }
}
