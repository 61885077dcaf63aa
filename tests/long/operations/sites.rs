//! Three sites update from one release on GitHub, and second builders who must not sign. The nodes are containers.

use crate::support::fixtures::appliance::{Appliance, GUIDE};
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::fixtures::manual::find_block;
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::servers::github::GitHub;
use crate::support::{must, must_fail, run, scratch};

/// Each site's bridge has this address, too.
const GITHUB: &str = "192.0.2.1";
const CHECK: &str =
    "checks = ['test ! -e /var/old-hardware || test \"$(cat /etc/product)\" = \"version 1\"']\n";

struct Site {
    name: &'static str,
    nodes: Containers,
    names: Vec<String>,
}

impl Site {
    fn start(appliance: &Appliance, name: &'static str, number: u8, count: usize) -> Self {
        let recipe = appliance.add_site(name, number, count);
        lock_and_build(appliance, name, "v1");
        let names = Vec::from_iter((1..=count).map(|node| format!("{name}-{node}")));
        let nodes = Containers::start(
            &recipe,
            &appliance.path(&format!("images/{name}")),
            &format!("10.{number}.0.1/24"),
            &Vec::from_iter(names.iter().map(String::as_str)),
        );
        must(
            nodes
                .command("ip")
                .args(["address", "add", GITHUB, "dev", "lo"]),
        );
        nodes.visit(|| appliance.github.serve(&format!("{GITHUB}:80")));
        Self { name, nodes, names }
    }

    fn open_window(&self) {
        for node in &self.names {
            must(
                &mut self
                    .nodes
                    .shell(node, "systemctl start --no-block imgbuild-update"),
            );
        }
    }

    /// Waits until each node has reported this.
    #[track_caller]
    fn await_reports(&self, words: &str) {
        eventually(&format!("{words} at {}", self.name), || {
            let reports = output(&mut self.nodes.imgbuild("updates"))?;
            let is_done = reports.matches(words).count() >= self.names.len();
            is_done.then_some(()).ok_or(reports)
        });
    }

    #[track_caller]
    fn assert_runs(&self, version: &str) {
        self.nodes.wait_healthy();
        for node in &self.names {
            assert_eq!(
                must(&mut self.nodes.shell(node, "cat /etc/product")),
                version
            );
        }
    }
}

fn lock_and_build(appliance: &Appliance, site: &str, tag: &str) {
    must(&mut appliance.installer(&format!(
        "imgbuild lock {site} --from github/{tag}; imgbuild build {site} --from github/{tag}"
    )));
}

#[test]
fn three_sites_update_from_one_release_and_one_rolls_back() {
    let dir = scratch();
    let appliance = Appliance::new(dir.path(), &format!("http://{GITHUB}"), "");
    let product = appliance.recipe("appliance");
    replace_in(&product, "[updates]\n", &format!("[updates]\n{CHECK}"));
    appliance.publish("v1");
    appliance.cosign_by_hand("v1");
    let sites = [("bern", 1, 3), ("chur", 2, 1), ("sion", 3, 1)];
    let sites = sites.map(|(name, number, count)| Site::start(&appliance, name, number, count));
    let [bern, chur, sion] = &sites;
    for site in &sites {
        site.assert_runs("version 1");
    }
    must(&mut bern.nodes.shell("bern-1", "etcdctl put kept yes"));
    // A failed trial would take a quarter of an hour.
    let script = r#"touch /var/old-hardware; cd /usr/local/lib/imgbuild; text=$(cat update)
        printf '%s\n' "${text%%TRIAL=900*}TRIAL=60${text#*TRIAL=900}" >/run/update
        chmod +x /run/update; mount --bind /run/update update"#;
    must(&mut chur.nodes.shell("chur-1", script));

    replace_in(&product, "'version 1'", "'version 2'");
    appliance.publish("v2");
    let waiting = format!(
        "waits for the signature of {}",
        appliance.read_key_id("second")
    );
    sion.open_window();
    sion.await_reports(&waiting);
    let status = must(&mut sion.nodes.imgbuild("status --json"));
    assert_says(&status, &[&waiting, "--countersign"]);
    sion.assert_runs("version 1");

    appliance.cosign_by_hand("v2");
    sites.iter().for_each(Site::open_window);
    for site in [bern, sion] {
        site.await_reports("running release");
        site.assert_runs("version 2");
    }
    chur.await_reports("rolled back release");
    chur.assert_runs("version 1");

    refuses_the_keys_of(&appliance, bern, sion);
    replaces_a_card(&appliance, bern);
    refuses_another_product(&appliance, sion);
}

fn refuses_the_keys_of(appliance: &Appliance, other: &Site, site: &Site) {
    let ask = |owner: &Site| {
        let (admin, mut curl) = (owner.nodes.admin(), site.nodes.command("curl"));
        curl.arg("--cacert").arg(site.nodes.admin().join("ca.crt"));
        curl.arg("--cert").arg(admin.join("client.crt"));
        curl.arg("--key").arg(admin.join("client.key"));
        output(curl.args(["--fail", "--silent", "https://10.3.0.11:2379/health"]))
    };
    ask(site).unwrap();
    ask(other).unwrap_err();
    // The site's recipe and lock, with the other's secret.
    must(&mut appliance.shell(
        "mkdir thief; cp recipes/appliance.toml recipes/sion.toml thief; cp recipes/bern.secret thief/sion.secret
         grep -v ^secret recipes/sion.lock >thief/sion.lock",
    ));
    let read_log = |dir: &str| {
        let mut logs = site
            .nodes
            .project_command(crate::support::imgbuild().get_program());
        run(logs
            .current_dir(appliance.path(dir))
            .args(["logs", "sion.toml", "sion-1"]))
    };
    assert_eq!(read_log("recipes").status.code(), Some(0));
    assert_eq!(read_log("thief").status.code(), Some(9));
}

fn replaces_a_card(appliance: &Appliance, site: &Site) {
    lock_and_build(appliance, site.name, "v2");
    site.nodes.replace_disk("bern-2");
    let image = appliance.path("images/bern/bern-2.img");
    site.nodes.replace_system("bern-2", &image);
    site.nodes.power_on("bern-2");
    let mut replace = site.nodes.imgbuild("member replace bern-2 --offline");
    must(replace.env("IMGBUILD_STORE", appliance.path("store")));
    site.assert_runs("version 2");
    let script = "etcdctl get kept --print-value-only";
    assert_eq!(must(&mut site.nodes.shell("bern-2", script)), "yes\n");
}

fn refuses_another_product(appliance: &Appliance, site: &Site) {
    let product = appliance.recipe("appliance");
    let text = fs_err::read_to_string(&product).unwrap();
    fs_err::write(&product, text.replace("\"appliance\"", "\"toaster\"")).unwrap();
    appliance.publish("v3");
    appliance.cosign_by_hand("v3");
    fs_err::write(&product, text).unwrap();
    site.open_window();
    site.await_reports("the release is for the cluster toaster");
}

/// The first builder's store is as trustworthy as its key, and both builders share one here.
#[test]
fn second_builder_signs_only_what_its_checkout_builds_also_with_secure_boot() {
    let dir = scratch();
    let server = GitHub::new(&dir.path().join("github")).serve("127.0.0.1:0");
    let appliance = Appliance::new(dir.path(), &server.url(""), "");
    let product = appliance.recipe("appliance");
    let countersign = find_block(GUIDE, "--countersign");
    replace_in(&product, "version 1", "version 1, with a back door");
    appliance.publish("2027-01");
    replace_in(&product, ", with a back door", "");
    let refusal = must_fail(&mut appliance.shell(&countersign), 6);
    assert_says(
        &refusal,
        &[
            "was not signed",
            "(only in the release)",
            "appliance-amd64.img.zst",
        ],
    );
    must(&mut appliance.shell("! ls SHA256SUMS.*"));

    let keys = "[image]\nsecure_boot = 'own'\nboot_cert = 'boot.crt'\nboot_key = 'boot.key'\n";
    replace_in(&product, "[image]\n", keys);
    let create_key = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=product -days 3650 \
        -keyout recipes/boot.key -out recipes/boot.crt";
    must(&mut appliance.shell(&format!(
        "{create_key}; imgbuild lock appliance; imgbuild build appliance --quiet"
    )));
    appliance.publish("2027-02");
    must(&mut appliance.shell(&format!(
        "mkdir private; mv recipes/boot.key recipes/appliance.secret private\n{}mv private/* recipes",
        countersign.replace("2027-01", "2027-02")
    )));
    appliance.add_site("bern", 1, 1);
    must(&mut appliance.installer("imgbuild lock bern; imgbuild build bern --from github/2027-02"));
    let refusal = must_fail(
        &mut appliance.installer(&format!("{create_key}; imgbuild lock bern")),
        4,
    );
    assert_says(&refusal, &["the same `boot_cert` and `boot_key`"]);
}
