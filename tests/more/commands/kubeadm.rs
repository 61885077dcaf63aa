//! Validates the generated Kubernetes configuration with kubeadm.

use crate::support::fixtures::small_cluster::Small;
use crate::support::tools::conda;
use crate::support::tools::kubernetes::NODE;
use crate::support::{must, repository, run};
use std::path::Path;
use std::process::Command;

/// Returns a `kubeadm config validate` command. It runs in an empty network namespace so that
/// kubeadm's online lookup of the latest Kubernetes version fails immediately.
fn validate(config: &Path) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--map-root-user", "--net"])
        .arg(conda::program(NODE, "kubeadm"));
    command.args(["config", "validate", "--config"]).arg(config);
    command
}

#[test]
fn kubeadm_accepts_the_configuration() {
    let small = Small::new();
    must(&mut small.build());
    let config = small.join("images/home/admin/kubeadm/kubeadm.yaml");
    assert_eq!(must(&mut validate(&config)), "ok\n");
    // Append the documented settings for multiple control planes.
    let text = fs_err::read_to_string(&config).unwrap();
    let page = fs_err::read_to_string(repository().join("docs/recipes.md")).unwrap();
    let (_, further) = page.split_once("```yaml\n").unwrap();
    let (further, _) = further.split_once("```").unwrap();
    assert!(further.starts_with("controlPlaneEndpoint: "));
    fs_err::write(&config, format!("{text}{further}")).unwrap();
    assert_eq!(must(&mut validate(&config)), "ok\n");
    // Make sure that kubeadm would catch an error.
    fs_err::write(&config, text.replace("endpoints:", "endpoint:")).unwrap();
    assert!(!run(&mut validate(&config)).status.success());
}
