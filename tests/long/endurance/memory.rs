//! Many small keys fill the memory of a booted node with 256 MB sooner than its quota.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::nodes::first_year::{Year, etcd_started};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{run, scratch};
use std::path::Path;

const NODE: &str = "etcd-0";
/// etcd's limit.
const KEYS_PER_REQUEST: usize = 128;
const REQUESTS_PER_STEP: usize = 200;
const KEYS_PER_STEP: usize = KEYS_PER_REQUEST * REQUESTS_PER_STEP;

/// Encodes a field of a protobuf message, with less than 16 kB.
fn encode_field(number: u8, content: &[u8]) -> Vec<u8> {
    let [low, high] =
        [content.len() % 128, content.len() / 128].map(|it| u8::try_from(it).unwrap());
    [&[number << 3 | 2, low | 128, high], content].concat()
}

/// Returns a gRPC `TxnRequest` that puts keys of 32 bytes with values of 100. The gateway for JSON
/// is too slow on an emulated node.
fn encode_request(step: usize, request: usize) -> Vec<u8> {
    let operations = (0..KEYS_PER_REQUEST).flat_map(|number| {
        let key = format!("sensor/{step:06}/{request:06}/{number:011}");
        let put = [
            encode_field(1, key.as_bytes()),
            encode_field(2, &[b'x'; 100]),
        ];
        encode_field(2, &encode_field(2, &put.concat()))
    });
    let message: Vec<u8> = operations.collect();
    let length = u32::try_from(message.len()).unwrap().to_be_bytes();
    [&[0], &length[..], &message].concat()
}

/// Adds keys over one connection, and returns how many there are. A request may time out.
fn add_keys(cluster: &Cluster, dir: &Path, step: usize) -> usize {
    let url = format!("{}/etcdserverpb.KV/Txn", cluster.node(NODE).endpoint);
    let admin = cluster.admin().display();
    let requests = (0..REQUESTS_PER_STEP).map(|request| {
        fs_err::write(dir.join(request.to_string()), encode_request(step, request)).unwrap();
        format!(
            "url = {url}\ndata-binary = @{request}\nheader = content-type:application/grpc\n\
             http2\nnoproxy = *\noutput = /dev/null\n\
             cacert = {admin}/ca.crt\ncert = {admin}/client.crt\nkey = {admin}/client.key\n"
        )
    });
    fs_err::write(dir.join("config"), Vec::from_iter(requests).join("next\n")).unwrap();
    let mut curl = std::process::Command::new("curl");
    run(curl
        .current_dir(dir)
        .args(["--silent", "--config", "config"]));
    let metrics = cluster.read_page(NODE, "/metrics");
    let (_, rest) = metrics
        .split_once("\netcd_debugging_mvcc_keys_total ")
        .unwrap();
    rest.lines().next().unwrap().parse().unwrap()
}

#[test]
fn status_warns_before_small_keys_exhaust_the_memory() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &["--memory", "256"]);
    cluster.wait_healthy(&[NODE], 900);
    let (year, started) = (Year::new(&recipe, out.path()), etcd_started(&cluster, NODE));

    // Returns the number of keys, if `status` warns.
    let take_step = |step: usize| {
        let keys = add_keys(&cluster, dir.path(), step);
        assert!(keys > step * KEYS_PER_STEP / 2, "only {keys} keys");
        let status = run(&mut year.command("imgbuild status vm-3node")).stdout;
        let status = String::from_utf8(status).unwrap();
        eprintln!("with {keys} keys:\n{status}");
        status
            .contains("is short of memory")
            .then_some((step, keys))
    };
    let (warned, keys) = (1..14).find_map(take_step).unwrap();
    assert!(keys > 100_000, "the warning is too early");

    // The owner has time to react, also after a power cut.
    for step in warned + 1..=(warned * 6).div_ceil(5) {
        take_step(step);
    }
    assert_eq!(etcd_started(&cluster, NODE), started);
    cluster.power_off(NODE);
    cluster.command(&format!("start {NODE}"));
    cluster.wait_healthy(&[NODE], 900);
    cluster.put(NODE, "after", "the restart");
    cluster.quit();
}
