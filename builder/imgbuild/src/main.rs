//! `imgbuild` turns one recipe into flashable images that form a TLS-secured etcd cluster.
//!
//! [`cli`] parses the command line and passes the options as values to [`imgbuild_engine`], which
//! builds; [`imgbuild_media`], which reads and writes cards and image files; and
//! [`imgbuild_publish`], which creates and verifies releases. Only [`terminal`] prints.
//! [`messages`] defines the JSON output, [`failure`] reports errors, and [`invocation`] builds the
//! commands that messages suggest. [`drawing`] renders diagrams of a build, using the step
//! durations from [`timings`].

mod caller;
mod capabilities;
mod cli;
mod drawing;
mod duration;
mod failure;
mod interrupt;
mod invocation;
mod messages;
mod settings;
mod terminal;
mod timings;

fn main() -> std::process::ExitCode {
    imgbuild_golang::sandbox_main();
    cli::main()
}
