use super::*;
use crate::switch::{NetworkRules, Reach};
use smoltcp::socket::{dhcpv4, tcp};
use smoltcp::wire::DhcpPacket;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::net::TcpStream;

const NODE_MAC: [u8; 6] = [0x52, 0x54, 0, 1, 2, 3];

fn make_host(address: &str, router: Option<&str>) -> NetworkHost {
    NetworkHost {
        mac: NODE_MAC,
        address: address.parse().unwrap(),
        router: router.map(|router| router.parse().unwrap()),
    }
}

/// Runs a smoltcp node on the switch until `done` returns true.
fn node(
    switch: &Switch,
    address: Option<IpCidr>,
    sockets: &mut SocketSet<'_>,
    mut done: impl FnMut(&mut Interface, &mut SocketSet<'_>) -> bool,
) {
    let mut cable = SwitchLink::plug_into(switch, 1500).unwrap();
    let config = Config::new(HardwareAddress::Ethernet(EthernetAddress(NODE_MAC)));
    let mut interface = Interface::new(config, &mut cable, Instant::now());
    interface.update_ip_addrs(|addresses| {
        if let Some(cidr) = address {
            addresses.push(cidr).unwrap();
            if cidr.address().version() == smoltcp::wire::IpVersion::Ipv6 {
                let own = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 3);
                addresses.push(IpCidr::new(own.into(), 64)).unwrap();
            }
        }
    });
    let deadline = std::time::Instant::now() + Duration::from_secs(20);
    loop {
        cable.wait_for_frame(Duration::from_millis(2));
        interface.poll(Instant::now(), &mut cable, sockets);
        let over = done(&mut interface, sockets);
        interface.poll(Instant::now(), &mut cable, sockets);
        if over {
            return;
        }
        assert!(std::time::Instant::now() < deadline, "not within 20 s");
    }
}

/// Sends more data than the buffers hold through the gateway to a node that echoes it.
fn echo(subnet: Option<&str>, address: &str, router: Option<&str>, from: Option<&str>) -> IpAddr {
    let switch = Switch::new(NetworkRules::default());
    let subnet: Option<IpNet> = subnet.map(|subnet| subnet.parse().unwrap());
    let address: IpAddr = address.parse().unwrap();
    let forward = ForwardRule {
        to: SocketAddr::new(address, 2379),
        from: from.map(|from| from.parse().unwrap()),
        local: None,
    };
    let hosts = [make_host(&address.to_string(), router)];
    let gateway = Gateway::start(&switch, subnet, &hosts, &[forward]).unwrap();
    let port = gateway.ports()[0];
    let sent: Vec<u8> = (0..300_000_u32).map(|n| n.to_le_bytes()[0]).collect();
    let expected = sent.clone();
    let client = std::thread::spawn(move || {
        let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let (mut reader, mut writer) = (stream.try_clone().unwrap(), stream);
        let writing = std::thread::spawn(move || {
            writer.write_all(&sent).unwrap();
            writer.shutdown(std::net::Shutdown::Write).unwrap();
        });
        let mut echoed = Vec::new();
        reader.read_to_end(&mut echoed).unwrap();
        writing.join().unwrap();
        echoed
    });

    let buffer = || tcp::SocketBuffer::new(vec![0; 8192]);
    let mut socket = tcp::Socket::new(buffer(), buffer());
    socket.listen(2379).unwrap();
    let mut sockets = SocketSet::new(Vec::new());
    let handle = sockets.add(socket);
    // Unlike Linux, smoltcp ignores ARP requests from outside its own network.
    let default = if address.is_ipv4() { 0 } else { 64 };
    let cidr = IpCidr::new(
        address.into(),
        subnet.map_or(default, |subnet| subnet.prefix_len()),
    );
    let mut peer = None;
    let mut routed = false;
    node(&switch, Some(cidr), &mut sockets, |interface, sockets| {
        if let (Some(IpAddr::V4(router)), false) = (hosts[0].router, routed) {
            interface
                .routes_mut()
                .add_default_ipv4_route(router)
                .unwrap();
            routed = true;
        }
        if let (Some(IpAddr::V6(router)), false) = (hosts[0].router, routed) {
            interface
                .routes_mut()
                .add_default_ipv6_route(router)
                .unwrap();
            routed = true;
        }
        let socket = sockets.get_mut::<tcp::Socket<'_>>(handle);
        peer = socket.remote_endpoint().map(|end| end.addr.into()).or(peer);
        while socket.can_recv() && socket.can_send() {
            let room = socket.send_capacity() - socket.send_queue();
            let mut bytes = vec![0; room];
            let count = socket.recv_slice(&mut bytes).unwrap();
            socket.send_slice(&bytes[..count]).unwrap();
        }
        // Only the state distinguishes "no data yet" from "no more data".
        if socket.state() == tcp::State::CloseWait && !socket.can_recv() {
            socket.close();
        }
        client.is_finished()
    });
    assert!(
        client.join().unwrap() == expected,
        "not what was sent came back"
    );
    peer.unwrap()
}

#[test]
fn forwards_data_over_ipv4_and_ipv6() {
    let peer = echo(Some("10.0.0.0/24"), "10.0.0.10", None, None);
    assert_eq!(peer.to_string(), "10.0.0.254");
    let peer = echo(Some("fd00:7::/64"), "fd00:7::10", None, None);
    assert_eq!(peer.to_string(), "fd00:7::ffff:ffff:ffff:ffff");
}

#[test]
fn connects_from_the_allowed_client_address() {
    let peer = echo(
        Some("10.0.0.0/24"),
        "10.0.0.10",
        Some("10.0.0.1"),
        Some("10.9.0.1"),
    );
    assert_eq!(peer.to_string(), "10.9.0.1");
}

#[test]
fn reaches_nodes_that_share_no_subnet() {
    let peer = echo(None, "203.0.113.5", Some("203.0.113.1"), None);
    assert_eq!(peer.to_string(), "198.19.255.254");
    let peer = echo(None, "2001:db8::2", Some("fe80::1"), Some("2001:db8:9::1"));
    assert_eq!(peer.to_string(), "2001:db8:9::1");
}

fn web_forward(local: Option<u16>) -> ForwardRule {
    ForwardRule {
        to: "10.0.0.10:80".parse().unwrap(),
        from: None,
        local,
    }
}

#[test]
fn reports_a_loopback_port_that_is_in_use() {
    let first = ForwardListener::new(web_forward(None)).unwrap();
    let second = ForwardListener::new(web_forward(Some(first.port())));
    let error = second.err().unwrap().to_string();
    assert!(
        error.contains(&format!("127.0.0.1:{}", first.port())),
        "{error}"
    );
}

#[test]
fn two_forwards_to_one_port_connect_at_the_same_time() {
    let switch = Switch::new(NetworkRules::default());
    let hosts = [make_host("10.0.0.10", None)];
    let subnet = "10.0.0.0/24".parse().ok();
    let gateway = Gateway::start(&switch, subnet, &hosts, &[web_forward(None); 2]).unwrap();
    let mut sockets = SocketSet::new(Vec::new());
    let connections = [0, 1].map(|at| {
        let buffer = || tcp::SocketBuffer::new(vec![0; 64]);
        let mut socket = tcp::Socket::new(buffer(), buffer());
        socket.listen(80).unwrap();
        let client = TcpStream::connect(("127.0.0.1", gateway.ports()[at])).unwrap();
        (sockets.add(socket), client)
    });
    let cidr = IpCidr::new(hosts[0].address.into(), 24);
    node(&switch, Some(cidr), &mut sockets, |_, sockets| {
        connections
            .iter()
            .all(|(handle, _)| sockets.get::<tcp::Socket<'_>>(*handle).may_send())
    });
}

/// Returns the DHCP lease that node 192.168.1.20 gets on a network with these rules.
fn lease(rules: NetworkRules) -> Vec<u8> {
    let switch = Switch::new(rules);
    let hosts = [make_host("192.168.1.20", None)];
    let subnet = "192.168.1.0/24".parse().ok();
    let _gateway = Gateway::start(&switch, subnet, &hosts, &[]).unwrap();
    let mut sockets = SocketSet::new(Vec::new());
    let mut client = dhcpv4::Socket::new();
    client.set_receive_packet_buffer(vec![0; 1024].leak());
    let handle = sockets.add(client);
    let mut lease = None;
    node(&switch, None, &mut sockets, |_, sockets| {
        let socket = sockets.get_mut::<dhcpv4::Socket<'_>>(handle);
        if let Some(dhcpv4::Event::Configured(config)) = socket.poll() {
            lease = config.packet.map(|packet| packet.into_inner().to_vec());
        }
        lease.is_some()
    });
    lease.unwrap()
}

/// Returns the options of a lease, by code.
fn options(lease: &[u8]) -> BTreeMap<u8, Vec<u8>> {
    let packet = DhcpPacket::new_checked(lease).unwrap();
    let options = packet.options();
    options.map(|one| (one.kind, one.data.to_vec())).collect()
}

#[test]
fn dhcp_leases_the_reserved_address() {
    let lease = lease(NetworkRules::default());
    let address = DhcpPacket::new_checked(&lease[..]).unwrap().your_ip();
    assert_eq!(address.to_string(), "192.168.1.20");
    let options = options(&lease);
    let own = vec![192, 168, 1, 254];
    assert_eq!(options[&1], [255, 255, 255, 0], "the mask");
    assert_eq!((&options[&3], &options[&6]), (&own, &own), "router, names");
    assert!(!options.contains_key(&26) && !options.contains_key(&121));
}

#[test]
fn dhcp_advertises_routes_and_mtu_on_a_routed_network() {
    let options = options(&lease(NetworkRules {
        reach: Reach::Routed,
        mtu: Some(1460),
        ..NetworkRules::default()
    }));
    assert_eq!(options[&1], [255; 4]);
    assert_eq!(options[&26], 1460_u16.to_be_bytes());
    // The gateway is on-link, and everything else is routed through it.
    let on_link = [32, 192, 168, 1, 254, 0, 0, 0, 0];
    assert_eq!(
        options[&121],
        [&on_link[..], &[0, 192, 168, 1, 254]].concat()
    );
}

#[test]
fn picks_the_highest_free_address() {
    let hosts = [
        make_host("192.168.1.254", Some("192.168.1.253")),
        make_host("192.168.1.20", None),
    ];
    let free = free_address("192.168.1.0/24".parse().unwrap(), &hosts).unwrap();
    assert_eq!(free.to_string(), "192.168.1.252");
    let full = [make_host("10.0.0.1", Some("10.0.0.2"))];
    assert_eq!(free_address("10.0.0.0/30".parse().unwrap(), &full), None);
}
