//! The files in which a node describes its last boot, and their interpretation.

#[derive(Debug, Default)]
pub struct LastBoot {
    /// `boot-error.txt`, which exists while the node cannot start.
    pub error: Option<String>,
    /// `last-boot.txt`: see `overlays/base/usr/lib/imgbuild/last-boot`.
    pub report: Option<String>,
}

impl LastBoot {
    /// Returns the likeliest reason why the node could not be reached, and the next step.
    pub fn likely_cause(&self) -> &'static str {
        let has = |text| self.report.iter().any(|report| report.contains(text));
        if self.error.is_some() {
            "the system cannot start: look up the message in docs/troubleshooting.md"
        } else if !has("\nKernel: ") {
            "it has not run for three minutes from this disk: check the power, and that the image is for this model"
        } else if !has("\nNetwork card: ") {
            "it found no network card: attach one, or check the kernel's errors for a missing driver or firmware"
        } else if !has(", link up\n") {
            "no network card has a link: check the cable, or the Wi-Fi settings"
        } else if has("\nAddress: missing") {
            "it did not get its address: check `network.interface`, and with DHCP the reservation"
        } else if has("\nNeighbours that answer: 0 ") {
            "no machine in its subnet answers: set `network.subnet` and the addresses to those of your network"
        } else if has("\nProblem: ") {
            "it has booted, but is not healthy: see the problems above, and run `imgbuild status NAME`"
        } else {
            "your computer has no route to its address: the node found nothing wrong"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earliest_obstacle_is_the_likely_cause() {
        const UP: &str = "Network card: eth0, driver genet, link up";
        for (lines, expected) in [
            (["", "Address: missing"], "found no network card"),
            (
                [
                    "Network card: wlan0, driver brcmfmac, link down",
                    "Address: missing",
                ],
                "has a link",
            ),
            ([UP, "Address: missing"], "did not get its address"),
            (
                [UP, "Neighbours that answer: 0 of 2\nProblem: etcd"],
                "subnet",
            ),
            (
                [UP, "Neighbours that answer: 1 of 2\nProblem: etcd"],
                "not healthy",
            ),
            ([UP, "Neighbours that answer: 10 of 10"], "nothing wrong"),
        ] {
            let mut boot = LastBoot {
                error: None,
                report: Some(format!("Model: Pi\nKernel: 6\n{}\n", lines.join("\n"))),
            };
            assert!(boot.likely_cause().contains(expected), "{lines:?}");
            boot.error = Some("emergency mode".to_owned());
            assert!(boot.likely_cause().contains("cannot start"));
        }
    }
}
