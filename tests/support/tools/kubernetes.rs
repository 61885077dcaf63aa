//! A single-node Kubernetes cluster in a separate network namespace. It uses conda-forge's
//! binaries, Debian's containerd, and the etcd that imgbuild compiles.

use crate::support::deadline::Deadline;
use crate::support::nodes::systems::Site;
use crate::support::tools::conda;
use crate::support::{etcd_binaries, must, run, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// The conda package with the node components, including kubeadm.
pub const NODE: &str = "kubernetes-node=1.34.3";
/// The conda package with all components.
pub const ALL: &str = "kubernetes=1.34.3";
const ADDRESS: &str = "10.40.0.1";
/// Timeout for Kubernetes operations and for test jobs.
const TIMEOUT: Duration = Duration::from_mins(10);

/// A running Kubernetes cluster, stopped on drop.
pub struct Kubernetes {
    site: Site,
    daemons: Vec<Child>,
}

impl Kubernetes {
    /// Starts Kubernetes with container images in the `podman save` format. The first one doubles
    /// as the pause image that holds a pod's namespaces, so it must sleep.
    pub fn start(images: &[(&str, PathBuf)]) -> Self {
        let mut this = Self {
            site: Site::new(scratch(), ADDRESS),
            daemons: Vec::new(),
        };
        this.write_settings(images[0].0);
        this.starts_containerd(images);
        this.starts_control_plane();
        this.daemon(
            &conda::program(ALL, "kubelet"),
            &[
                "--config=kubelet.yaml",
                "--kubeconfig=kubeconfig",
                &format!("--node-ip={ADDRESS}"),
                &format!("--root-dir={}", this.path("kubelet").display()),
                &format!("--cert-dir={}", this.path("kubelet-pki").display()),
                "--hostname-override=node",
            ],
        );
        this.wait_until("the node is ready", |this| {
            let words = ["wait", "--for=condition=Ready", "node/node", "--timeout=1s"];
            run(&mut this.kubectl(&words)).status.success()
        });
        this
    }

    pub fn kubectl(&self, words: &[&str]) -> Command {
        let mut command = self.site.command(conda::program(ALL, "kubectl"));
        command.arg("--kubeconfig").arg(self.path("kubeconfig"));
        command.args(words);
        command
    }

    /// Applies a YAML manifest.
    pub fn apply(&self, text: &str) {
        let file = self.path("applied.yaml");
        fs_err::write(&file, text).unwrap();
        must(&mut self.kubectl(&["apply", "--filename", file.to_str().unwrap()]));
    }

    /// Kills a pod's container from the outside, like the OOM killer would. Returns false if it
    /// has ended already.
    pub fn kill_container_of(&self, pod: &str) -> bool {
        let containers = "{.status.containerStatuses[0].containerID}";
        let output = format!("--output=jsonpath={containers}");
        let id = must(&mut self.kubectl(&["get", pod, &output]));
        let id = id.trim_start_matches("containerd://");
        let mut kill = self.ctr(&["tasks", "kill", "--signal", "KILL", id]);
        kill.output().unwrap().status.success()
    }

    /// Waits until a condition holds.
    #[track_caller]
    pub fn wait_until(&self, what: &str, is: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(TIMEOUT);
        while !is(self) {
            assert!(
                !deadline.has_passed(),
                "not within {TIMEOUT:?}: {what}\n{}",
                self.diagnostics()
            );
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Returns recent events and logs, for diagnostics.
    fn diagnostics(&self) -> String {
        let events = [
            "get",
            "pods,events",
            "--sort-by=.metadata.creationTimestamp",
        ];
        let events = run(&mut self.kubectl(&events)).stdout;
        let logs = "tail -n 5 \"$1\"/*.log";
        let mut tail = Command::new("sh");
        let logs = must(tail.args(["-c", logs, "sh"]).arg(self.site.path()));
        format!("{}\n{logs}", String::from_utf8_lossy(&events))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.site.path().join(name)
    }

    fn write_settings(&self, pause: &str) {
        let dir = self.site.path().display();
        let containerd = format!(
            "version = 2\nroot = \"{dir}/containers\"\nstate = \"{dir}/state\"\n\
             [grpc]\naddress = \"{dir}/containerd.sock\"\n\
             [plugins.\"io.containerd.grpc.v1.cri\"]\nsandbox_image = \"{pause}\"\n\
             # Not everybody may protect a program from the lack of memory.\n\
             restrict_oom_score_adj = true\n\
             [plugins.\"io.containerd.grpc.v1.cri\".cni]\nbin_dir = \"/usr/lib/cni\"\n\
             conf_dir = \"{dir}/cni\"\n"
        );
        // Each pod gets a point-to-point link to the node.
        let network = r#"{"cniVersion": "0.3.1", "name": "pods", "type": "ptp",
            "ipam": {"type": "host-local", "subnet": "10.41.0.0/24", "dataDir": "DIR/leases"}}"#;
        let kubeconfig = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: all\n\
             clusters: [{{name: all, cluster: {{server: \"https://{ADDRESS}:6443\", \
             insecure-skip-tls-verify: true}}}}]\n\
             users: [{{name: all, user: {{token: token}}}}]\n\
             contexts: [{{name: all, context: {{cluster: all, user: all}}}}]\n"
        );
        let kubelet = format!(
            "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n\
             containerRuntimeEndpoint: unix://{dir}/containerd.sock\npodLogsDir: {dir}/pods\n\
             cgroupDriver: cgroupfs\ncgroupsPerQOS: false\nenforceNodeAllocatable: []\n\
             failSwapOn: false\nresolvConf: \"\"\nevictionHard: {{nodefs.available: \"0%\"}}\n"
        );
        fs_err::create_dir(self.path("cni")).unwrap();
        for (name, text) in [
            ("containerd.toml", containerd),
            ("cni/pods.conf", network.replace("DIR", &dir.to_string())),
            ("kubeconfig", kubeconfig),
            ("kubelet.yaml", kubelet),
            ("tokens", "token,admin,1,system:masters\n".to_owned()),
        ] {
            fs_err::write(self.path(name), text).unwrap();
        }
    }

    fn ctr(&self, words: &[&str]) -> Command {
        let mut ctr = self.site.command("ctr");
        ctr.arg("--address").arg(self.path("containerd.sock"));
        ctr.args(["--namespace", "k8s.io"]).args(words);
        ctr
    }

    fn starts_containerd(&mut self, images: &[(&str, PathBuf)]) {
        self.daemon(Path::new("containerd"), &["--config=containerd.toml"]);
        self.wait_until("containerd answers", |this| {
            run(&mut this.ctr(&["version"])).status.success()
        });
        for (_, archive) in images {
            must(self.ctr(&["images", "import"]).arg(archive));
        }
    }

    fn starts_control_plane(&mut self) {
        let address = format!("--advertise-address={ADDRESS}");
        self.daemon(&etcd_binaries().join("etcd"), &["--data-dir=etcd"]);
        let key = self.path("accounts.key");
        tool(
            "openssl",
            &["genrsa", "-out", key.to_str().unwrap(), "2048"],
        );
        self.daemon(
            &conda::program(ALL, "kube-apiserver"),
            &[
                &address,
                "--etcd-servers=http://127.0.0.1:2379",
                "--cert-dir=pki",
                "--token-auth-file=tokens",
                "--authorization-mode=RBAC",
                "--service-cluster-ip-range=10.42.0.0/24",
                "--service-account-issuer=https://kubernetes",
                "--service-account-key-file=accounts.key",
                "--service-account-signing-key-file=accounts.key",
                // The test pods never call the Kubernetes API.
                "--disable-admission-plugins=ServiceAccount",
            ],
        );
        self.wait_until("the API answers", |this| {
            let ready = ["get", "--raw", "/readyz"];
            run(&mut this.kubectl(&ready)).status.success()
        });
        let client = ["--kubeconfig=kubeconfig", "--leader-elect=false"];
        let program = conda::program(ALL, "kube-controller-manager");
        self.daemon(&program, &client);
        self.daemon(&conda::program(ALL, "kube-scheduler"), &client);
    }

    fn daemon(&mut self, program: &Path, words: &[&str]) {
        let name = program.file_name().unwrap().to_str().unwrap();
        let log = fs_err::File::create(self.path(&format!("{name}.log"))).unwrap();
        let log = log.into_file();
        // Entering a mount namespace resets the working directory to its root.
        let mut daemon = self.site.command("env");
        daemon.arg("--chdir").arg(self.site.path()).arg(program);
        daemon.args(words);
        daemon
            .stdout(Stdio::null())
            .stdin(Stdio::null())
            .stderr(log);
        self.daemons.push(daemon.spawn().unwrap());
    }
}
