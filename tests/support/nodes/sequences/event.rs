//! The events of a sequence, and their random choice.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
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
    /// All nodes lose their power, and the switch takes longer to start than they do.
    LateNetwork,
    /// The node loses its power, and three more times while it starts.
    Flicker(usize),
    SwitchOff(usize),
    /// All nodes that are off start.
    SwitchOn,
    /// Enough time passes for every trial to end.
    Wait,
    /// The web server gets the release with this public file.
    Publish(u8),
    /// The update window opens on a node.
    Window(usize),
    /// These are played last, once the nodes agree on a recipe.
    Mishap(Mishap),
    /// These are played after the mishaps.
    Team(TeamEvent),
}

/// An event in one of two clones of a git repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TeamEvent {
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub colleague: bool,
    pub action: TeamAction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TeamAction {
    /// Begins to replace these keys, or takes the next step of a replacement that has begun.
    Replace(Keys),
    /// Replaces this in the recipe, and deploys.
    Revoke(Login),
    /// The command is run after the accident.
    Accident(Accident, TeamCommand),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keys {
    Leaves,
    Ca,
    Secret,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Login {
    SshKey,
    ServicePassword,
}

/// A number says from how many changes ago the lock is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Accident {
    /// The checkout has not pulled.
    Stale(usize),
    /// The same, with a recipe from so many changes ago.
    StaleRecipe(usize),
    Reverted(usize),
    /// A branch has changed that lock, and its merge conflicts.
    Merged {
        age: usize,
        takes_branch: bool,
    },
    LockDeleted,
    /// The recipe and the secret get a new name, but the lock does not.
    Renamed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TeamCommand {
    Build,
    Deploy,
    Rollback,
    Renew,
    Reboot,
}

/// An event that no command causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mishap {
    /// A byte of a value changes on the node's disk.
    DamagedValue(usize),
    BlankDisk(usize),
    /// The node gets a blank disk that is too small for the database, and the owner runs `member replace`.
    SmallDisk(usize),
    /// The node fails for good.
    LostNode(usize),
    /// The owner replaces the CA, and later the power fails more often than a first boot may.
    CutsAfterNewCa(usize),
    /// The first node is a cluster of one, and the others start before they were added.
    EarlyStart {
        is_first_off: bool,
    },
}

/// Returns a sequence that depends only on the seed.
pub fn generate(seed: u64) -> Vec<Event> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut dice = Dice {
        favourite: random.random_range(0..3),
        has_release: random.random_bool(0.25),
        random,
    };
    if seed % 4 == 3 {
        return (0..8)
            .map(|at| Event::Team(dice.choose_team_event(at)))
            .collect();
    }
    let mut events = Vec::from_iter(dice.has_release.then_some(Event::Publish(1)));
    // Most events are only interesting after a change.
    let first = Verb::Deploy(dice.choose_version());
    events.push(Event::Run(dice.choose_invocation(first, false)));
    for _ in 0..dice.random.random_range(1..4) {
        events.push(dice.choose_event(false));
    }
    let mut last = None;
    for _ in 0..dice.choose(&[0, 0, 0, 1, 2]) {
        last = Some(dice.choose_mishap(last));
        events.extend(last.map(Event::Mishap));
    }
    events
}

struct Dice {
    random: StdRng,
    /// Most events happen to this node, because most faults need several on the same one.
    favourite: usize,
    has_release: bool,
}

impl Dice {
    fn choose<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(&mut self.random).unwrap()
    }

    fn choose_node(&mut self) -> usize {
        self.choose(&[
            0,
            1,
            2,
            self.favourite,
            self.favourite,
            self.favourite,
            self.favourite,
        ])
    }

    fn choose_version(&mut self) -> Version {
        let changes_public = self
            .random
            .random_bool(if self.has_release { 0.6 } else { 0.15 });
        Version {
            live: self.random.random_range(1..4),
            public: if changes_public {
                self.choose(&[1, 3, 3])
            } else {
                0
            },
            fault: self.choose(&[
                None,
                None,
                Some(Fault::FailsAUnit),
                Some(Fault::HangsAtBoot),
            ]),
        }
    }

    /// An accident needs an earlier change of keys.
    fn choose_team_event(&mut self, position: usize) -> TeamEvent {
        let action = if position == 0 || self.random.random_bool(0.35) {
            TeamAction::Replace(self.choose(&[Keys::Leaves, Keys::Ca, Keys::Secret, Keys::Secret]))
        } else if position == 1 || self.random.random_bool(0.2) {
            TeamAction::Revoke(self.choose(&[Login::SshKey, Login::ServicePassword]))
        } else {
            let (age, takes_branch) = (self.choose(&[1, 1, 2, 4]), self.random.random_bool(0.7));
            let accident = self.choose(&[
                Accident::Stale(age),
                Accident::StaleRecipe(1),
                Accident::StaleRecipe(age),
                Accident::Reverted(age),
                Accident::Merged { age, takes_branch },
                Accident::LockDeleted,
                Accident::Renamed,
            ]);
            let command = self.choose(&[
                TeamCommand::Build,
                TeamCommand::Deploy,
                TeamCommand::Deploy,
                TeamCommand::Rollback,
                TeamCommand::Renew,
                TeamCommand::Reboot,
            ]);
            TeamAction::Accident(accident, command)
        };
        TeamEvent {
            colleague: self.random.random_bool(0.5),
            action,
        }
    }

    /// Some mishaps need a working cluster, and so come first.
    fn choose_mishap(&mut self, last: Option<Mishap>) -> Mishap {
        let node = match last {
            // The first node then has the only copy of the data, and no comparison could reveal its loss.
            Some(Mishap::EarlyStart { .. }) => self.choose(&[1, 2]),
            _ => self.choose(&[0, 1, 2]),
        };
        match self
            .random
            .random_range(if last.is_none() { 0..8 } else { 0..4 })
        {
            0 | 1 => Mishap::DamagedValue(node),
            2 => Mishap::BlankDisk(node),
            3 => Mishap::LostNode(node),
            4 => Mishap::SmallDisk(node),
            7 => Mishap::CutsAfterNewCa(node),
            other => Mishap::EarlyStart {
                is_first_off: other == 5,
            },
        }
    }

    /// An event that is nested happens while a client is suspended.
    fn choose_event(&mut self, is_nested: bool) -> Event {
        let node = self.choose_node();
        if self.has_release && self.random.random_bool(0.4) {
            return Event::Window(node);
        }
        let verb = match self
            .random
            .random_range(if is_nested { 0..26 } else { 0..21 })
        {
            0 | 1 => return Event::PowerCut(vec![node]),
            2 => return Event::Flicker(node),
            3 => return Event::LateNetwork,
            4 => return Event::PowerCut(vec![0, 1, 2]),
            5 => return Event::SwitchOff(self.choose(&[0, 1, 2])),
            6 => return Event::SwitchOn,
            7 => return Event::Wait,
            8 => return Event::Publish(self.choose(&[1, 2])),
            9..13 => Verb::Rollback,
            13 | 14 => Verb::Renew,
            15 => Verb::Reboot,
            16 | 17 => Verb::Shutdown,
            _ => Verb::Deploy(self.choose_version()),
        };
        Event::Run(self.choose_invocation(verb, is_nested))
    }

    fn choose_invocation(&mut self, verb: Verb, is_nested: bool) -> Invocation {
        let node = match verb {
            Verb::Renew => None,
            Verb::Shutdown => Some(self.choose(&[0, 1, 2])),
            _ => self.random.random_bool(0.8).then(|| self.choose_node()),
        };
        let ignores = node.is_none() && verb != Verb::Renew && self.random.random_bool(0.2);
        let stops = !is_nested && self.random.random_bool(0.5);
        Invocation {
            verb,
            node,
            ignore: ignores.then(|| self.choose(&[0, 1, 2])),
            colleague: is_nested || self.random.random_bool(0.2),
            stop: stops.then(|| self.choose_stop(verb, node.is_none())),
        }
    }

    fn choose_stop(&mut self, verb: Verb, is_for_all: bool) -> Stop {
        let own: &[&str] = match verb {
            Verb::Deploy(Version { public: 0, .. }) => {
                &["put", "list", "switch", "take", "take", "keep"]
            }
            Verb::Deploy(_) | Verb::Rollback => &["list", "try", "reboot", "take", "take", "keep"],
            Verb::Renew => &["put", "list", "take", "apply", "keep"],
            Verb::Reboot => &["before-restart", "reboot"],
            Verb::Shutdown => &["before-restart", "poweroff"],
        };
        let common = [
            "hold",
            "state",
            "generations",
            "problems",
            "record",
            "finish",
        ];
        Stop {
            action: self.choose(&[own, own, own, &common].concat()).to_owned(),
            count: if is_for_all {
                self.choose(&[1, 2, 3])
            } else {
                1
            },
            meanwhile: self
                .random
                .random_bool(0.4)
                .then(|| Box::new(self.choose_event(true))),
        }
    }
}
