//! Tries a worker's keys on etcd. The nodes have the recipe's keys and files, but not its programs, so
//! nothing is compiled.

use super::build::{NODES, WORKER, add_worker, recipe_with};
use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::tools::kube_apiserver::ApiServer;
use crate::support::{build, imgbuild, must, scratch};
use toml::Value;

const TRY_KEYS: &str = r#"for key in $(grep -rlIs -e '^-----BEGIN.* PRIVATE KEY' /etc /root /home /var /opt /srv /usr/local /usr/lib/imgbuild); do
        for request in 'get /registry/namespaces/default' 'put stolen yes' 'snapshot save /tmp/db'; do
            timeout 20 /usr/local/bin/etcdctl --dial-timeout 20s --command-timeout 20s --endpoints https://10.40.0.10:2379 --cacert /etc/etcd/pki/etcd/ca.crt \
                --key $key --cert ${key%.key}.crt $request >/dev/null 2>&1 && echo "${key##*/} may $request" &
        done
        echo "tried ${key##*/}"
    done; wait"#;

fn remove_programs(value: &mut Value) {
    match value {
        Value::Table(table) => {
            for key in [
                "program",
                "container_image",
                "unit",
                "updates",
                "packages",
                "restart",
                "reload",
            ] {
                table.remove(key);
            }
            table.iter_mut().for_each(|(_, it)| remove_programs(it));
        }
        Value::Array(all) => all.iter_mut().for_each(remove_programs),
        _ => {}
    }
}

fn assert_refuses_network_policies(server: &ApiServer, addon: &str) {
    let collections = [
        "validatingadmissionpolicies",
        "validatingadmissionpolicybindings",
    ];
    for (collection, object) in collections.iter().zip(addon.split("\n---\n")) {
        let path = format!("apis/admissionregistration.k8s.io/v1/{collection}");
        assert_says(&server.post(&path, object), &["\"uid\""]);
    }
    let policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {generateName: deny-}\nspec: {podSelector: {}}";
    eventually("the refusal", || {
        let answer = server.post(
            "apis/networking.k8s.io/v1/namespaces/default/networkpolicies",
            policy,
        );
        answer
            .contains("does not enforce NetworkPolicy")
            .then_some(())
            .ok_or(answer)
    });
}

#[test]
fn api_server_can_use_etcd_but_no_key_of_a_worker() {
    let dir = scratch();
    let recipe = recipe_with(dir.path(), &[("[image]\n", "[image]\nzstd_level = 1\n")]);
    add_worker(&recipe, 1);
    for file in files_below(dir.path()) {
        if file.extension().is_some_and(|it| it == "toml") {
            let mut part = Value::Table(fs_err::read_to_string(&file).unwrap().parse().unwrap());
            remove_programs(&mut part);
            fs_err::write(file, toml::to_string(&part).unwrap()).unwrap();
        }
    }
    must(imgbuild().arg("lock").arg(&recipe));
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &[NODES[0], WORKER]);
    eventually("etcd's users", || {
        output(&mut nodes.shell(NODES[0], "etcdctl auth status | grep true"))
    });

    let pki = nodes.root(NODES[0]).join("etc/kubernetes/pki");
    for end in ["crt", "key"] {
        let copy = nodes
            .admin()
            .join(format!("kubeadm/pki/apiserver-etcd-client.{end}"));
        fs_err::copy(pki.join(format!("apiserver-etcd.{end}")), copy).unwrap();
    }
    let enter = nodes.command("env");
    let inside = std::iter::once(enter.get_program()).chain(enter.get_args());
    let inside = inside
        .map(|word| word.to_str().unwrap().to_owned())
        .collect();
    let mut server = ApiServer::start(inside, "https://10.40.0.10:2379", &nodes.admin());
    server.stores("object");
    let addon = nodes
        .root(NODES[0])
        .join("etc/kubernetes/addons/network-policies.yaml");
    assert_refuses_network_policies(&server, &fs_err::read_to_string(addon).unwrap());

    let try_keys = |node| must(&mut nodes.shell(node, TRY_KEYS));
    assert_says(&try_keys(NODES[0]), &["apiserver-etcd.key may put"]);
    let tried = try_keys(WORKER);
    assert_says(
        &tried,
        &["tried healthcheck-client.key", "tried kubelet.key"],
    );
    assert!(!tried.contains(" may "), "{tried}");
}
