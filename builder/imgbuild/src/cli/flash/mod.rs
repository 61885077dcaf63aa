//! `imgbuild flash`: writes a node's disk or an image file to a card.

mod targets;

use super::args::{BuildArgs, FlashArgs, GlobalArgs};
use super::request::{build_request, import_release};
use super::shorthand::reject_node_as_recipe;
use crate::failure::{PrintError, Result};
use crate::messages::{self, Message};
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, ByteSize, Failure, Untrusted, counted, date, quoted};
use imgbuild_engine::lock::{first_valid_time, is_in_future};
use imgbuild_engine::output::node_history::{NodeHistory, explain_fixed_name};
use imgbuild_engine::project::epoch;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::{hazards, release_dirs};
use imgbuild_engine::{build, checks::previous_images};
use imgbuild_media::flash::content::{DiskContent, ImageFile};
use imgbuild_media::flash::host::{PathKind, SysRoot};
use imgbuild_media::flash::{self, FlashReport, OldData, OldDisk};
use imgbuild_media::inspect::NodeIdentity;
use imgbuild_media::medium::LARGEST;
use imgbuild_recipe::resolved::{DiskSize, Encryption, Node};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use targets::{describe_contents, list_disks};

/// The content to write, as selected on the command line.
enum FlashSource<'a> {
    Image(&'a Path),
    Node(&'a str, &'a str),
    All(&'a str),
}

/// A disk to write.
struct SourceDisk {
    /// The node's name, or the image's path.
    name: String,
    /// `None` for an image file.
    node: Option<(NodeIdentity, Encryption)>,
    /// The names under which the node's data may be on a disk.
    former_names: Vec<String>,
    /// `None` for an image file.
    request: Option<Rc<BuildRequest>>,
    content: Box<dyn DiskContent>,
    old_data: OldData,
}

impl SourceDisk {
    /// Returns `node`, or its former identity if `device` still has that.
    fn identify_owner(&self, node: &NodeIdentity, device: &Path) -> NodeIdentity {
        let rename = |name: &String| NodeIdentity {
            cluster: node.cluster.clone(),
            node: name.clone(),
        };
        let mut former = self.former_names.iter().map(rename);
        let found = former.find(|it| flash::identify_card(device) == Some(it.to_string()));
        found.unwrap_or_else(|| rename(&node.node))
    }

    /// Forgets the node's former names and addresses, once it has no data that could be moved.
    fn forget_history(&self) {
        let (Some(request), Ok(node)) = (&self.request, self.name.parse()) else {
            return;
        };
        let mut history = NodeHistory::read(&request.project.recipe, &request.out);
        if !history.list_former(&node).is_empty() {
            history.forget_former(&node);
            // The card is written, and a stale record only costs a needless hint.
            let _ = history.write(&request.out);
        }
    }
}

/// Runs `imgbuild flash`.
pub(crate) fn flash(terminal: &Terminal, global: &GlobalArgs, args: &FlashArgs) -> Result<()> {
    let Some((selection, device)) = parse_selection(args)? else {
        list_disks(terminal, args, None);
        return Ok(());
    };
    let session = FlashSession {
        terminal,
        args,
        device: device.map(PathBuf::from),
        host: SysRoot::current(),
    };
    match selection {
        FlashSource::Image(file) => {
            let task = terminal.events().start(
                format!("reading {}", file.display()),
                None,
                imgbuild_base::event::Unit::Bytes,
            );
            let most = device.and_then(|path| flash::free_space(&session.host, Path::new(path)));
            let content = ImageFile::open(file, most.unwrap_or(LARGEST))?;
            flash::check_image(file, &content, device.map(Path::new))?;
            let properties =
                flash::examine_image(&content, &terminal.events()).map_err(|error| {
                    let error = error.while_doing(format!("checking {}", file.display()));
                    error.hint("nothing was written: download or build the image again")
                })?;
            task.done();
            if properties.lacks_keys {
                terminal.events().warn(format!(
                    "{} has no node layer, so the card will lack its keys and not boot. To write a \
                     complete card: imgbuild flash NAME NODE --from RELEASE --key KEY. To complete this \
                     one: imgbuild node-layer NAME NODE",
                    file.display()
                ));
            }
            if !args.expiry.allow_expired {
                refuse_invalid_certificates(file, &properties)?;
            }
            session.flash_one(&SourceDisk {
                name: file.display().to_string(),
                node: None,
                former_names: Vec::new(),
                request: None,
                content: Box::new(content),
                old_data: properties.old_data,
            })
        }
        FlashSource::Node(recipe, node) => {
            let build = args.keys.build_args(vec![node.to_owned()]);
            for disk in session.source_disks(global, recipe, &build)? {
                session.flash_one(&disk)?;
            }
            Ok(())
        }
        FlashSource::All(recipe) => {
            if !terminal.can_ask() {
                let text = "--all prompts for each card, so it needs a terminal";
                return Err(Failure::Device.error(text).hint(
                    "without a terminal, run `imgbuild flash NAME NODE DEVICE --yes` for each node",
                ));
            }
            let build = args.keys.build_args(Vec::new());
            let mut written = Vec::new();
            for disk in session.source_disks(global, recipe, &build)? {
                let device = session.wait_for_card(&disk, &written)?;
                session.write_card(&disk, &device)?;
                written.extend(disk.node.map(|(node, _)| node.to_string()));
            }
            Ok(())
        }
    }
}

fn refuse_invalid_certificates(image: &Path, properties: &flash::ImageProperties) -> Result<()> {
    let now = epoch::system_time();
    let fault = match (properties.certificates_from, properties.certificates_until) {
        (Some(from), _) if is_in_future(from, now) => {
            format!("are not valid before {}", date(first_valid_time(from)))
        }
        (_, Some(until)) if until <= now => format!("expired on {}", date(until)),
        _ => return Ok(()),
    };
    let error = Failure::Lock.error(format!(
        "the certificates in {} {fault}, by this machine's clock",
        image.display()
    ));
    Err(error
        .hint("build the image again from a renewed lock. To use it anyway, pass --allow-expired"))
}

/// Returns the source and the device, or `None` if neither is given.
fn parse_selection(args: &FlashArgs) -> Result<Option<(FlashSource<'_>, Option<&str>)>> {
    let wrong = |what: &str| {
        let usage = "expected NAME NODE [DEVICE], NAME --all [DEVICE], or --image FILE [DEVICE]";
        let error = Failure::Usage.error(format!("{what}: {usage}"));
        Err(error.hint("`imgbuild show NAME` lists the recipe's nodes"))
    };
    let words: Vec<&str> = args.what.iter().map(String::as_str).collect();
    let is_image = |word: &str| {
        [".img", ".zst", ".xz", ".iso"]
            .iter()
            .any(|end| word.ends_with(end))
    };
    if let (None, [file, ..]) = (&args.image, &words[..])
        && is_image(file)
        && imgbuild_recipe::find(file, Path::new("")).is_err()
    {
        let error = Failure::Recipe.error(format!("{file} is not a recipe"));
        return Err(error.hint(format!("to write an image, pass --image {}", quoted(file))));
    }
    if let (None, [first, _]) = (&args.image, &words[..]) {
        reject_node_as_recipe(first)?;
    }
    Ok(Some(match (&args.image, args.all, &words[..]) {
        (Some(file), false, []) => (FlashSource::Image(file), None),
        (Some(file), false, [device]) => (FlashSource::Image(file), Some(device)),
        (None, true, [name]) => (FlashSource::All(name), None),
        (None, true, [name, device]) => (FlashSource::All(name), Some(device)),
        (None, false, [name, node]) => (FlashSource::Node(name, node), None),
        (None, false, [name, node, device]) => (FlashSource::Node(name, node), Some(device)),
        (None, false, []) => return Ok(None),
        (None, false, [_]) => return wrong("missing node"),
        (None, true, []) => return wrong("missing recipe"),
        _ => return wrong("too many arguments"),
    }))
}

/// State shared across cards.
struct FlashSession<'a> {
    terminal: &'a Terminal,
    args: &'a FlashArgs,
    device: Option<PathBuf>,
    host: SysRoot,
}

impl FlashSession<'_> {
    /// Returns the selected nodes' disks, assembled in memory without writing files. Falls back to
    /// the last build's images if the store lacks their parts. An unwritable device is rejected
    /// before anything is built.
    fn source_disks(
        &self,
        global: &GlobalArgs,
        name: &str,
        build: &BuildArgs,
    ) -> Result<Vec<SourceDisk>> {
        let build = build.with_expiry(self.args.expiry.policy());
        let global = &self.args.release.restrict(global);
        let request = Rc::new(build_request(self.terminal, global, name, &build)?);
        if self.args.all {
            hazards::check_build(&request)?;
        }
        if let Some(device) = &self.device {
            release_dirs::warn(&request.project, device, &request.events);
            let largest = request
                .nodes()
                .into_iter()
                .map(|node| match node.image.size_with_headroom() {
                    DiskSize::Exactly(size) | DiskSize::AtLeast(size) => Some(size),
                    DiskSize::Fit => None,
                })
                .max()
                .flatten()
                .and_then(|size| self.needed_size(size));
            flash::check(&self.host, device, largest, self.args.allow_fixed)?;
        }
        let history = NodeHistory::read(&request.project.recipe, &request.out);
        if let Some(warning) = history.describe_changes(request.project.name()) {
            self.terminal.events().warn(warning);
        }
        let source = |node: &Node, content: Box<dyn DiskContent>| SourceDisk {
            name: node.name.to_string(),
            node: Some((
                NodeIdentity {
                    cluster: request.project.recipe.cluster.name.to_string(),
                    node: node.name.to_string(),
                },
                node.image.encrypt,
            )),
            former_names: match explain_fixed_name(node) {
                None => Vec::from_iter(
                    history
                        .list_names(&node.name)
                        .iter()
                        .map(|it| it.to_string()),
                ),
                Some(_) => Vec::new(),
            },
            request: Some(Rc::clone(&request)),
            content,
            old_data: if node.image.encrypt.is_on() {
                OldData::Erase
            } else {
                OldData::Leave
            },
        };
        import_release(&request, &self.args.release)?;
        if let Some(images) = previous_images::find_reusable(&request)? {
            return request
                .nodes()
                .into_iter()
                .zip(images)
                .map(|(node, path)| {
                    let note = format!(
                        "using {}: the store no longer has its parts",
                        path.display()
                    );
                    self.terminal.events().note(note);
                    let file = ImageFile::open(&path, LARGEST)?;
                    Ok(source(node, Box::new(file)))
                })
                .collect();
        }
        let disks = build::node_disks(&request)?;
        disks
            .iter()
            .map(|own| Ok(source(own.node, Box::new(own.disk()?.image.clone()))))
            .collect()
    }

    /// Returns the size that a device needs for an `image`. A kept boot partition has its own limit.
    fn needed_size(&self, image: ByteSize) -> Option<ByteSize> {
        (!self.args.keep_state).then_some(image)
    }

    /// Writes one card.
    fn flash_one(&self, disk: &SourceDisk) -> Result<()> {
        self.write_card(disk, &self.find_device(disk)?)
    }

    fn find_device(&self, disk: &SourceDisk) -> Result<PathBuf> {
        match &self.device {
            Some(device) => Ok(device.clone()),
            None => self.choose_device(&*disk.content),
        }
    }

    /// Asks for a node's card until the device has none of the nodes that were just `written`.
    fn wait_for_card(&self, disk: &SourceDisk, written: &[String]) -> Result<PathBuf> {
        let name = &disk.name;
        self.ask_for_answer(&format!("\nInsert the card for {name}, then press Enter "))?;
        loop {
            let device = self.find_device(disk)?;
            let owner = flash::identify_card(&device).filter(|owner| written.contains(owner));
            let Some(owner) = owner else {
                return Ok(device);
            };
            // It may also be an older card of that node. `y` would be typed out of habit.
            let question = format!(
                "{} holds {owner}, which was just written. Insert the card for {name} and press \
                 Enter, or type `overwrite`: ",
                device.display()
            );
            match self
                .terminal
                .ask(&question)
                .map_err(PrintError::Ask)?
                .as_deref()
            {
                Some("overwrite") => return Ok(device),
                Some(_) => {}
                None => return Err(report_unchanged(&device)),
            }
        }
    }

    fn write_card(&self, disk: &SourceDisk, device: &Path) -> Result<()> {
        let (what, content) = (disk.name.as_str(), &*disk.content);
        let found = flash::check(
            &self.host,
            device,
            self.needed_size(content.size()),
            self.args.allow_fixed,
        )?;
        let old = self.old_disk(disk, device)?;
        self.confirm_overwrite(what, device, &found, content)?;
        let events = self.terminal.events();
        let done = match (&old, &disk.node) {
            (Some(old), _) => {
                flash::flash_with_state(device, content, old, disk.old_data, &events)?
            }
            (None, Some((node, _))) if self.args.keep_state => {
                let node = disk.identify_owner(node, device);
                flash::flash_keeping_state(device, content, &node, disk.old_data, &events)?
            }
            (None, _) => {
                let done = flash::flash(device, content, disk.old_data, &events)?;
                disk.forget_history();
                done
            }
        };
        self.report_flash(what, &done, old.as_ref());
        Ok(())
    }

    /// Opens the disk that `--state-from` names, if any.
    fn old_disk(&self, disk: &SourceDisk, device: &Path) -> Result<Option<OldDisk>> {
        let (Some(path), Some((node, encrypt))) = (&self.args.state_from, &disk.node) else {
            return Ok(None);
        };
        let node = disk.identify_owner(node, path);
        let old = OldDisk::open(&self.host, path, device, &*disk.content, &node, *encrypt)?;
        if old.extra_partitions > 0 {
            self.terminal.events().warn(format!(
                "{} has {} after /var, which will not be copied",
                path.display(),
                counted(old.extra_partitions, "partition")
            ));
        }
        Ok(Some(old))
    }

    /// Prompts for an answer. Returns an empty string at end of input.
    fn ask_for_answer(&self, question: &str) -> Result<String> {
        let answer = self.terminal.ask(question).map_err(PrintError::Ask)?;
        Ok(answer.unwrap_or_default())
    }

    /// Prompts for the target device.
    fn choose_device(&self, content: &dyn DiskContent) -> Result<PathBuf> {
        list_disks(self.terminal, self.args, self.needed_size(content.size()));
        if !self.terminal.can_ask() {
            let hint = "pass one of the writable devices above as the last argument";
            return Err(Failure::Device.error("no device was given").hint(hint));
        }
        let answer = self.ask_for_answer("Which device? ")?;
        match answer.as_str() {
            "" => Err(Failure::Device.error("no device was chosen")),
            name if name.starts_with('/') => Ok(PathBuf::from(name)),
            name => Ok(Path::new("/dev").join(name)),
        }
    }

    /// Asks for confirmation before overwriting the device.
    fn confirm_overwrite(
        &self,
        what: &str,
        device: &Path,
        found: &PathKind,
        content: &dyn DiskContent,
    ) -> Result<()> {
        if self.args.yes {
            return Ok(());
        }
        if !self.terminal.can_ask() {
            let error = Failure::Device.error(format!(
                "cannot ask for permission to overwrite {}: not a terminal",
                device.display()
            ));
            return Err(error.hint("to confirm without a terminal, pass --yes"));
        }
        let about = match (flash::identify_card(device), found) {
            (Some(owner), _) => format!(", which holds {}", Untrusted(owner.as_str())),
            (None, PathKind::Disk(disk)) => format!(" ({})", describe_contents(disk)),
            (None, _) => String::new(),
        };
        let fate = if self.args.keep_state {
            "The node's data in /var is kept."
        } else {
            "All data on it will be lost."
        };
        let question = format!(
            "Write {what} ({}) to {}{about}? {fate} [y/N] ",
            content.size(),
            device.display()
        );
        match self.ask_for_answer(&question)?.as_str() {
            "y" | "Y" | "yes" => Ok(()),
            _ => Err(report_unchanged(device)),
        }
    }

    fn report_flash(&self, what: &str, done: &FlashReport, old: Option<&OldDisk>) {
        self.terminal
            .print_json(&Message::Flash(messages::card::Flash {
                what: what.to_owned(),
                device: done.device.clone(),
                written: done.written,
                erased: done.erased,
                seconds: done.seconds,
            }));
        let erased = match done.erased {
            0 => String::new(),
            bytes => format!("{} erased, ", ByteSize::bytes(bytes)),
        };
        self.terminal.print_summary(&format!(
            "wrote {what} to {}: {erased}{} written and verified in {:.1} s",
            done.device.display(),
            ByteSize::bytes(done.written),
            done.seconds
        ));
        if let Some((path, old)) = self.args.state_from.as_ref().zip(old) {
            let copied = if old.has_state() {
                "copied /var from"
            } else {
                "found no /var to copy on"
            };
            self.terminal.print_summary(&format!(
                "{copied} {}: disconnect that disk before you start the node",
                path.display()
            ));
        }
        if let Some(boards) = imgbuild_media::boards::supported_by_card(&done.device) {
            self.terminal.print_summary(&format!("boards: {boards}"));
        }
    }
}

fn report_unchanged(device: &Path) -> AnyError {
    Failure::Device.error(format!("{} was not changed", device.display()))
}
