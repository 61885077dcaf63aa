//! `etcd.service`, from the template `overlays/etcd/etcd.service`.

use crate::ComposeNodeError;
use crate::config::RenderedConfig;
use crate::data_dir::{directories, persistent_path};
use crate::layer::plain_path;
use crate::limits;
use crate::quote;
use crate::template::{Template, overlay};
use imgbuild_base::Arch;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;
use minijinja::context;

const TEMPLATE: Template = overlay!("etcd/etcd.service");

/// Renders the unit for `node`, with the settings in `config`. `prestart` is the command that runs before
/// etcd.
///
/// On 32-bit ARM it sets `ETCD_UNSUPPORTED_ARCH=arm`, without which upstream's etcd exits.
///
/// # Errors
/// Returns [`ComposeNodeError::Path`] if a path would need quoting, or
/// [`ComposeNodeError::DataDirectory`] if the data directory is not on the state partition.
pub fn render_unit(
    recipe: &Recipe,
    node: MemberNode<'_>,
    config: &RenderedConfig,
    prestart: &str,
) -> Result<String, ComposeNodeError> {
    let mut environment = Vec::new();
    if node.machine().arch == Arch::Armhf {
        environment.push("Environment=ETCD_UNSUPPORTED_ARCH=arm".to_owned());
    }
    for (name, value) in &node.tuning.environment {
        let assignment = quote::unit_assignment(name.as_str(), value.as_str());
        environment.push(format!("Environment={assignment}"));
    }
    if let Some(file) = &config.environment_file {
        environment.push(format!("EnvironmentFile=-{file}"));
    }
    let data = &node.etcd.data_dir;
    let mut states = Vec::new();
    let mut writable = Vec::new();
    for dir in directories(node.etcd) {
        let path = persistent_path(dir)?;
        match dir.as_str().strip_prefix("var/lib/") {
            Some(name) => states.push(name),
            None => writable.push(path),
        }
    }
    let program = plain_path(
        &node.etcd.bin_dir.join("etcd")?,
        "the directory of etcd's binaries",
    )?;
    let mut exec = vec![program];
    exec.extend(config.arguments.iter().map(|word| quote::unit_word(word)));
    TEMPLATE.render(context! {
        name => node.name.as_str(),
        cluster => recipe.cluster.name.as_str(),
        environment,
        environment_file => config.environment_file.as_deref(),
        prestart,
        limits_environment => format!("{}/environment", limits::OUTPUT),
        exec => exec.join(" \\\n    "),
        data_dir => plain_path(data, "the data directory")?,
        state_directories => states.join(" "),
        writable => writable.join(" "),
    })
}
