//! Fleets the size of a retail chain, built by job schedulers.

use crate::support::fixtures::fleet::{build, build_by_slurm, check, recipes, sums};
use crate::support::fixtures::small_cluster::Small;
use crate::support::tools::buildah;
use crate::support::tools::kubernetes::Kubernetes;
use crate::support::{must, repository, scratch};

#[test]
fn slurm_builds_334_clusters() {
    let small = Small::new();
    recipes(&small, 334, |_| 3);
    build_by_slurm(&small, &[1, 4, 16]);
}

/// Returns the example Job, patched to use a local image and mirror instead of a
/// registry and a download site.
fn job() -> String {
    let text = fs_err::read_to_string(repository().join("docs/examples/fleet-job.yml")).unwrap();
    let here = [
        (
            "          volumeMounts:\n",
            "          imagePullPolicy: Never\n          \
             env: [{ name: IMGBUILD_ETCD_MIRROR, value: \"file:///mirror\" }]\n          \
             volumeMounts:\n            - { name: mirror, mountPath: /mirror }\n",
        ),
        (
            "      volumes:\n",
            "      volumes:\n        - { name: mirror, hostPath: { path: HERE } }\n",
        ),
    ];
    here.iter().fold(text, |text, (old, new)| {
        assert_eq!(text.matches(old).count(), 1, "{text}");
        text.replace(old, new)
    })
}

/// The volume claim used by the documented Job, and a host path volume that satisfies it.
const CLAIM: &str = r#"
apiVersion: v1
kind: PersistentVolume
metadata: { name: images }
spec: { accessModes: [ReadWriteMany], capacity: { storage: 1Gi }, hostPath: { path: OUT }, storageClassName: "" }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: images }
spec:
  accessModes: [ReadWriteMany]
  resources: { requests: { storage: 1Gi } }
  storageClassName: ""
  volumeName: images
"#;

#[test]
fn kubernetes_builds_a_fleet_despite_a_failed_pod() {
    let small = Small::new();
    recipes(&small, 96, |_| 3);
    let [alone, together] = ["alone", "together"].map(|name| small.join(name));
    must(&mut build(&small, &alone, "1/1"));
    must(&mut check(&small, &alone));
    fs_err::create_dir(&together).unwrap();

    let dir = scratch();
    let images = buildah::images(dir.path());
    let kubernetes = Kubernetes::start(&images);
    let from = format!("--from-file={}", small.join("recipes").display());
    let secret = ["create", "secret", "generic", "recipes", &from];
    must(&mut kubernetes.kubectl(&secret));
    kubernetes.apply(&CLAIM.replace("OUT", together.to_str().unwrap()));
    kubernetes.apply(&job().replace("HERE", small.join("mirror").to_str().unwrap()));

    kubernetes.wait_until("something is built", |_| {
        fs_err::read_dir(&together).unwrap().next().is_some()
    });
    let running = ["get", "pods", "--field-selector=status.phase=Running"];
    let running = [&running[..], &["--output=name"]].concat();
    // A pod's phase lags behind its container.
    kubernetes.wait_until("a pod is killed", |_| {
        let pods = must(&mut kubernetes.kubectl(&running));
        pods.lines().any(|pod| kubernetes.kill_container_of(pod))
    });
    let status = |field: &str| {
        let output = format!("--output=jsonpath={{.status.{field}}}");
        must(&mut kubernetes.kubectl(&["get", "job", "images", &output]))
    };
    kubernetes.wait_until("the job is complete", |_| status("succeeded") == "16");
    assert_eq!(status("failed"), "1");
    must(&mut check(&small, &together));
    assert_eq!(sums(&together), sums(&alone));
}
