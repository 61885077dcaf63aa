use super::*;

const RECIPE: &str = r#"
cluster = { name = "home" }
image = { board = "vm" }
network = { subnet = "10.0.0.0/24" }
node = [{ name = "a", address = "10.0.0.1" }, { name = "b", address = "10.0.0.2" }]
"#;

fn with_cluster<T>(
    recipe: &str,
    secure_boot: bool,
    use_it: impl Fn(&LibvirtCluster<'_>) -> T,
) -> T {
    let recipe = imgbuild_recipe::load(recipe, "home.toml").unwrap();
    let guests = recipe.nodes.iter().map(|node| LibvirtGuest {
        node,
        image: "image",
        name: format!("home-{}", node.name),
        mac: mac_address(node),
    });
    use_it(&LibvirtCluster {
        recipe: &recipe,
        name: "home",
        driver: "qcow2",
        firmware: if secure_boot {
            &[]
        } else {
            &[("secure-boot", "no")]
        },
        bases: Vec::new(),
        guests: guests.collect(),
    })
}

fn network(recipe: &str) -> String {
    with_cluster(recipe, true, network::xml)
}

#[test]
fn secure_boot_is_disabled_only_without_a_signed_loader() {
    for secure_boot in [true, false] {
        let texts = with_cluster(RECIPE, secure_boot, |cluster| {
            [
                domain::xml(cluster, &cluster.guests[0]),
                script::render(cluster),
            ]
        });
        for text in texts {
            assert_eq!(text.contains("secure-boot"), !secure_boot, "{text}");
        }
    }
}

#[test]
fn network_without_gateway_is_isolated_and_host_gets_free_address() {
    let text = network(RECIPE);
    assert!(!text.contains("forward"), "{text}");
    assert!(text.contains(r#"address="10.0.0.3" prefix="24""#), "{text}");
}

#[test]
fn host_acts_as_the_gateway() {
    let text = network(&RECIPE.replace("/24\"", "/24\", gateway = \"10.0.0.254\""));
    assert!(text.contains(r#"<forward mode="nat"/>"#), "{text}");
    assert!(text.contains(r#"address="10.0.0.254""#), "{text}");
}

#[test]
fn dhcp_nodes_get_their_recipe_addresses() {
    let text = network(&RECIPE.replace("/24\"", "/24\", mode = \"dhcp\""));
    assert_eq!(text.matches("<host mac=\"52:54:00:").count(), 2, "{text}");
    assert!(text.contains(r#"name="b" ip="10.0.0.2""#), "{text}");
}

#[test]
fn supports_ipv6_subnets() {
    let six = RECIPE.replace("10.0.0.0/24", "fd00::/64");
    let text = network(
        &six.replace("10.0.0.1", "fd00::1")
            .replace("10.0.0.2", "fd00::2"),
    );
    assert!(
        text.contains(r#"family="ipv6" address="fd00::3" prefix="64""#),
        "{text}"
    );
}
