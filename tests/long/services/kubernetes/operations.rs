//! The operations of docs/kubernetes-recipe.md.

use super::build::{BUILD_TIMEOUT, NODES, WORKER, build};
use super::cluster::Cluster;
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::{eventually, output};
use crate::support::{imgbuild, must, must_within};
use std::path::Path;
use std::time::Duration;

const ADDRESSES: [&str; 3] = ["10.40.0.10", "10.40.0.11", "10.40.0.12"];
const WEB: &str = "http://NODE:30080";
/// The checks of etcd have a timeout that a busy host can miss.
const API: &str = "https://NODE:6443/readyz?exclude=etcd&exclude=etcd-readiness";

/// Counts the control planes that answer at `url`.
fn answering(cluster: &Cluster, url: &str) -> usize {
    let mut curl = cluster.nodes.command("curl");
    curl.args([
        "--silent",
        "--insecure",
        "--noproxy",
        "*",
        "--max-time",
        "20",
    ]);
    curl.args([
        "--parallel",
        "--parallel-immediate",
        "--write-out",
        "<%{http_code}>",
    ]);
    curl.args(ADDRESSES.map(|address| url.replace("NODE", address)));
    let (Ok(printed) | Err(printed)) = output(&mut curl);
    printed.matches("<200>").count()
}

/// Returns the lowest number of control planes that answered at `url` while imgbuild ran.
fn fewest_answering(cluster: &Cluster, url: &str, line: &str) -> usize {
    wait_for_all(cluster, url);
    std::thread::scope(|scope| {
        let imgbuild = scope.spawn(|| cluster.imgbuild(line));
        let mut fewest = NODES.len();
        while !imgbuild.is_finished() {
            fewest = fewest.min(answering(cluster, url));
            std::thread::sleep(Duration::from_secs(1));
        }
        fewest
    })
}

fn wait_for_all(cluster: &Cluster, url: &str) {
    eventually(url, || match answering(cluster, url) {
        3 => Ok(()),
        count => Err(format!("{count} nodes answer")),
    });
}

/// Starts both replicas on one node, so that a reboot without a drain would stop the service.
fn start_web_on(cluster: &Cluster, node: &str) {
    let others = format!("--selector=kubernetes.io/hostname!={node}");
    cluster.until(&format!("cordon {others}"));
    cluster.apply(include_str!("web.yaml"));
    cluster.until("rollout status deployment/web --timeout=1m");
    cluster.until(&format!("uncordon {others}"));
}

fn count_reboots(cluster: &Cluster, before: &[String; 3]) -> usize {
    let now = cluster.boot_ids();
    now.iter().filter(|id| !before.contains(id)).count()
}

#[test]
fn deploys_and_reboots_spare_the_workloads() {
    let cluster = Cluster::start();
    assert_bad_flag_rolls_one_node_back(&cluster);
    assert_deploy_keeps_service_and_data(&cluster);
    assert_dead_kubelet_is_repaired(&cluster);
    cluster.until("delete deployment/web --cascade=foreground");
    assert_blocked_drain_changes_nothing(&cluster);
}

#[test]
fn keys_are_replaced_while_the_api_answers() {
    let cluster = Cluster::start();
    assert_secrets_survive_a_new_key(&cluster);
    assert_api_answers_during_renewal(&cluster);
    assert_api_answers_during_new_ca(&cluster);
    assert_no_data_in_ram(&cluster);
}

fn assert_bad_flag_rolls_one_node_back(cluster: &Cluster) {
    let script = "systemctl show --property=InvocationID kube-scheduler";
    let schedulers = || NODES.map(|node| must(&mut cluster.nodes.shell(node, script)));
    let (boots, before) = (cluster.boot_ids(), schedulers());

    cluster.edit("scheduler = []", "scheduler = [\"--leader-elct\"]");
    let error = output(
        &mut cluster
            .nodes
            .imgbuild_in_real_time("deploy --yes --rollback-after 120"),
    );
    assert_says(&error.unwrap_err(), &["rolled back", "kube-scheduler"]);

    cluster.nodes.wait_healthy();
    assert_eq!(count_reboots(cluster, &boots), 1);
    let spared = schedulers().into_iter().filter(|id| before.contains(id));
    assert_eq!(spared.count(), 2);
    assert_eq!(cluster.cordoned(), "");
    cluster.edit("[\"--leader-elct\"]", "[]");
}

fn assert_deploy_keeps_service_and_data(cluster: &Cluster) {
    start_web_on(cluster, NODES[1]);
    let pods = cluster.until("get pods --output=name");
    let boots = cluster.boot_ids();

    cluster.edit("scheduler = []", "scheduler = [\"--v=1\"]");
    assert!(fewest_answering(cluster, WEB, "deploy --yes --reboot") >= 2);

    assert_eq!(count_reboots(cluster, &boots), 3);
    assert_eq!(cluster.cordoned(), "");
    cluster.until("delete deployment/web --cascade=foreground");
    start_web_on(cluster, NODES[1]);
    let data = cluster.until("exec deployment/web -- cat /data/pods");
    assert_eq!(data.lines().filter(|pod| pods.contains(pod)).count(), 2);
}

fn assert_blocked_drain_changes_nothing(cluster: &Cluster) {
    let timeout = "[updates]\nbefore_restart_timeout = 30\n\n[access]";
    cluster.edit("[access]", timeout);
    cluster.imgbuild("deploy --yes");
    start_web_on(cluster, NODES[1]);
    cluster.until(r#"patch pdb/web --patch={"spec":{"minAvailable":2}}"#);
    let boots = cluster.boot_ids();

    for cordoned in ["", "node/kube-1\n"] {
        let error = output(&mut cluster.nodes.imgbuild_in_real_time("reboot kube-1 --yes"));
        assert_says(&error.unwrap_err(), &["disruption budget"]);
        assert_eq!(cluster.cordoned(), cordoned);
        cluster.until("cordon kube-1");
    }
    assert_eq!(cluster.boot_ids(), boots);
}

fn assert_dead_kubelet_is_repaired(cluster: &Cluster) {
    cluster.apply(include_str!("web.yaml"));
    // Once the node counts as lost, the budget would protect its pods for five minutes.
    cluster.until("delete pdb/web");
    let break_kubelet = |script: &str| {
        cluster.until("scale deployment/web --replicas=0");
        cluster.until("delete pods --all --timeout=1m");
        cluster.until("cordon kube-0 kube-2");
        cluster.until("scale deployment/web --replicas=1");
        cluster.until("wait deployment/web --for=jsonpath={.status.readyReplicas}=1");
        cluster.until("uncordon kube-0 kube-2");
        must(&mut cluster.nodes.shell("kube-1", script));
    };
    let assert_recovered = || {
        cluster.nodes.wait_healthy();
        assert_eq!(cluster.cordoned(), "");
        cluster.until("exec deployment/web -- curl -fsS http://web");
    };

    let boots = cluster.boot_ids();
    break_kubelet("systemctl stop kubelet");
    cluster.imgbuild("reboot kube-1 --yes");
    assert_eq!(count_reboots(cluster, &boots), 1);
    assert_recovered();

    break_kubelet(
        "echo broken >/etc/kubernetes/kubelet.yaml; systemctl restart --no-block kubelet",
    );
    cluster.edit("[vars]\n", "[vars]\nreserved = { cpu = \"400m\" }\n");
    cluster.imgbuild("deploy --yes --node kube-1");
    assert_recovered();
}

fn assert_api_answers_during_renewal(cluster: &Cluster) {
    assert_eq!(fewest_answering(cluster, API, "renew"), 2);
    cluster.until("get nodes");
}

fn assert_api_answers_during_new_ca(cluster: &Cluster) {
    for step in ["", "--switch", "--finish"] {
        let line = format!("renew --yes --ca {step}");
        assert_eq!(fewest_answering(cluster, API, &line), 2, "{line}");
    }
    start_web_on(cluster, NODES[1]);
    cluster.until("exec deployment/web -- curl -fsS http://web");
}

#[test]
fn new_worker_runs_pods_and_outlives_a_control_plane() {
    let cluster = Cluster::start_with_new_worker();
    let boots = cluster.boot_ids();
    cluster.imgbuild("deploy --yes");
    assert_eq!(cluster.boot_ids(), boots);

    let script =
        "find /etc/kubernetes -name '*.key' -printf '%f\\n' -o -name 'encr*' -print | sort";
    let keys = must(&mut cluster.nodes.shell(WORKER, script));
    assert_eq!(
        keys,
        "coredns.key\nkubelet-server.key\nkubelet.key\nproxy.key\n"
    );
    let metrics = cluster.until(&format!("get --raw /api/v1/nodes/{WORKER}/proxy/metrics"));
    assert_says(&metrics, &["kubelet_running_pods"]);
    assert!(!metrics.contains("kubelet_cri_losing_support"));

    start_web_on(&cluster, WORKER);
    wait_for_all(&cluster, WEB);
    let from_pod = "exec deployment/web -- curl -fsS --max-time 10 --fail-early http://web \
        --cacert /var/run/secrets/kubernetes.io/serviceaccount/ca.crt https://kubernetes.default/readyz";
    cluster.until(from_pod);
    // kube-proxy listens there, behind the firewall.
    assert_eq!(answering(&cluster, "http://NODE:10256/livez"), 0);

    let has_address =
        |node: &&str| must(&mut cluster.nodes.shell(node, "ip address")).contains("10.40.0.9/");
    let lost = NODES.into_iter().find(has_address).unwrap();
    cluster.nodes.power_off(lost);
    cluster.until(from_pod);
    // Until Kubernetes notices the loss, it would move the worker's pods there.
    cluster.until(&format!("cordon {lost}"));
    // A request can fail until the worker's haproxy has noticed it too.
    let mut log = cluster.nodes.shell(
        WORKER,
        &format!("journalctl -u haproxy -g 'api/{lost} is' -n 1 | grep DOWN"),
    );
    eventually("haproxy's health check", || output(&mut log));
    must(&mut cluster.nodes.shell(WORKER, "kubernetes-node drain"));
    let pods = format!("get pods --field-selector=spec.nodeName={WORKER} --output=name");
    assert_eq!(cluster.until(&pods), "");
}

fn assert_secrets_survive_a_new_key(cluster: &Cluster) {
    const OLD: &str = r#"{ name = "first", secret = "encryption" }"#;
    const NEW: &str = r#"{ name = "second", secret = "encryption-2" }"#;
    const REWRITE: &str =
        "annotate secrets --all --all-namespaces --overwrite encryption-key=second";
    let manual = include_str!("../../../../docs/kubernetes-recipe.md");
    assert_says(manual, &[NEW, REWRITE]);

    cluster.until("create secret generic word --from-literal=word=swordfish");
    let deploy = |old: &str, new: &str, stored_with: &str| {
        cluster.edit(old, new);
        cluster.imgbuild("deploy --yes");
        for node in NODES {
            let get = format!(
                "get secret/word --context={node} --template={{{{.data.word|base64decode}}}}"
            );
            assert_eq!(cluster.until(&get), "swordfish");
        }
        let get = "etcdctl get /registry/secrets/default/word";
        let stored = must(&mut cluster.nodes.shell(NODES[0], get));
        assert_says(&stored, &[&format!("k8s:enc:secretbox:v1:{stored_with}:")]);
    };

    let secret = "[[secret]]\nname = \"encryption-2\"\nkind = \"bytes\"\n\n[[secret]]";
    cluster.edit("[[secret]]", secret);
    let (added, preferred) = (format!("{OLD}, {NEW}"), format!("{NEW}, {OLD}"));
    deploy(OLD, &added, "first");
    deploy(&added, &preferred, "first");
    cluster.until(REWRITE);
    deploy(&preferred, NEW, "second");
}

/// Changes Kubernetes' version, without its first number, in parts of the recipe.
fn change_version(recipe: &Path, parts: &[&str], from: &str, to: &str) {
    for part in parts {
        let part = recipe.with_extension("").join(part);
        let text = fs_err::read_to_string(&part).unwrap();
        assert_eq!(text.matches(from).count(), 3);
        fs_err::write(part, text.replace(from, to)).unwrap();
    }
    must_within(imgbuild().arg("lock").arg(recipe), BUILD_TIMEOUT);
}

#[test]
fn upgrade_from_the_previous_minor_version_keeps_a_service_available() {
    const OLD: &str = ".36.3";
    const NEW: &str = ".37.3";
    const PARTS: [&str; 2] = ["control-plane.toml", "kubelet.toml"];
    let cluster = Cluster::start_with(|recipe| change_version(recipe, &PARTS, NEW, OLD));
    let assert_versions = |api_server: &str, kubelet: &str| {
        for node in NODES {
            let version = cluster.until(&format!("get --raw /version --context={node}"));
            assert_says(&version, &[&format!("v1{api_server}")]);
            let status = cluster.until(&format!("get node {node}"));
            assert_says(&status, &[" Ready ", &format!("v1{kubelet}")]);
        }
    };
    assert_versions(OLD, OLD);
    start_web_on(&cluster, NODES[1]);

    for (part, kubelet) in PARTS.into_iter().zip([OLD, NEW]) {
        change_version(&cluster.recipe, &[part], OLD, NEW);
        // The nodes' network has no access to Go modules.
        build(&cluster.recipe, &[]);
        assert!(fewest_answering(&cluster, WEB, "deploy --yes") >= 2);
        assert_versions(NEW, kubelet);
    }
}

fn assert_no_data_in_ram(cluster: &Cluster) {
    let commands = "kubectl get nodes; kubernetes-node drain; kubernetes-node uncordon";
    must(&mut cluster.nodes.shell(NODES[1], commands));
    cluster.nodes.assert_no_data_in_ram();
}
