//! The events of a sequence, and their random choice.

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde::{Deserialize, Serialize};

/// A version of the recipe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Version {
    /// The content of a file that changes without a reboot.
    pub live: u8,
    /// The content of a public file, which needs a reboot, and which releases contain.
    pub public: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<Fault>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    FailsAUnit,
    HangsAtBoot,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    Deploy(Version),
    Rollback,
    Renew,
    Reboot,
    Shutdown,
}

/// The moment just before a request to the agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stop {
    pub action: String,
    /// Counts the requests for that action, from 1.
    pub count: u8,
    /// Happens while the client is suspended and its connections are lost. Without it, the client is killed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub meanwhile: Option<Box<Event>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invocation {
    pub verb: Verb,
    /// `None` chooses all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<usize>,
    /// The node for `--ignore-unhealthy`, which consents to an outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignore: Option<usize>,
    /// Whether a second administrator runs it, whose checkout has the first lock.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub colleague: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<Stop>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    Run(Invocation),
    /// These nodes lose their power for a moment.
    PowerCut(Vec<usize>),
    SwitchOff(usize),
    /// All nodes that are off start.
    SwitchOn,
    /// Enough time passes for every trial to end.
    Wait,
    /// The web server gets the release with this public file.
    Publish(u8),
    /// The update window opens on a node.
    Window(usize),
}

/// Returns a sequence that depends only on the seed.
pub fn generate(seed: u64) -> Vec<Event> {
    let random = &mut StdRng::seed_from_u64(seed);
    let mut events = Vec::new();
    if random.gen_bool(0.3) {
        events.push(Event::Publish(random.gen_range(1..3)));
    }
    let has_release = !events.is_empty();
    // Most events are only interesting after a change.
    let first = Verb::Deploy(choose_version(random));
    events.push(Event::Run(choose_invocation(random, first, false)));
    for _ in 0..random.gen_range(2..5) {
        events.push(choose_event(random, has_release, false));
    }
    events
}

fn choose_version(random: &mut StdRng) -> Version {
    let faults = [
        None,
        None,
        Some(Fault::FailsAUnit),
        Some(Fault::HangsAtBoot),
    ];
    Version {
        live: random.gen_range(1..4),
        public: *[0, 0, 0, 0, 1, 3].choose(random).unwrap(),
        fault: *faults.choose(random).unwrap(),
    }
}

fn choose_event(random: &mut StdRng, has_release: bool, is_nested: bool) -> Event {
    let node = random.gen_range(0..3);
    if has_release && random.gen_bool(0.3) {
        return Event::Window(node);
    }
    let verb = match random.gen_range(0..21) {
        0..2 => return Event::PowerCut(vec![node]),
        2..4 => return Event::PowerCut(vec![0, 1, 2]),
        4 => return Event::SwitchOff(node),
        5 => return Event::SwitchOn,
        6 => return Event::Wait,
        7 => return Event::Publish(random.gen_range(1..3)),
        8..13 => Verb::Deploy(choose_version(random)),
        13..16 => Verb::Rollback,
        16 | 17 => Verb::Renew,
        18 => Verb::Reboot,
        _ => Verb::Shutdown,
    };
    Event::Run(choose_invocation(random, verb, is_nested))
}

fn choose_invocation(random: &mut StdRng, verb: Verb, is_nested: bool) -> Invocation {
    let node = match verb {
        Verb::Renew => None,
        Verb::Shutdown => Some(random.gen_range(0..3)),
        _ => random.gen_bool(0.5).then(|| random.gen_range(0..3)),
    };
    let may_ignore = node.is_none() && verb != Verb::Renew;
    let stops = !is_nested && random.gen_bool(0.5);
    Invocation {
        verb,
        node,
        ignore: (may_ignore && random.gen_bool(0.15)).then(|| random.gen_range(0..3)),
        colleague: is_nested || random.gen_bool(0.2),
        stop: stops.then(|| choose_stop(random, verb, node.is_none())),
    }
}

fn choose_stop(random: &mut StdRng, verb: Verb, is_for_all: bool) -> Stop {
    let own: &[&str] = match verb {
        Verb::Deploy(Version { public: 0, .. }) => {
            &["state", "put", "list", "switch", "take", "take", "keep"]
        }
        Verb::Deploy(_) | Verb::Rollback => &["list", "try", "reboot", "take", "take", "keep"],
        Verb::Renew => &["put", "list", "take", "apply", "keep"],
        Verb::Reboot => &["before-restart", "reboot"],
        Verb::Shutdown => &["before-restart", "poweroff"],
    };
    let actions = [
        own,
        own,
        &["hold", "generations", "problems", "record", "finish"],
    ]
    .concat();
    Stop {
        action: (*actions.choose(random).unwrap()).to_owned(),
        count: if is_for_all {
            random.gen_range(1..4)
        } else {
            1
        },
        meanwhile: random
            .gen_bool(0.4)
            .then(|| Box::new(choose_event(random, false, true))),
    }
}
