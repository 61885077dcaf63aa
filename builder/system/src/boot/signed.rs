//! Boot files for `secure_boot = "own"`. They are derived in memory from the unsigned files, so
//! that nothing in the store depends on a key.
//!
//! The firmware verifies systemd-boot and the unified kernel image. That image's command line
//! contains the root hashes of the shared layers and the digest of the certificate that signs node
//! layers.

use super::partition::{BootPartition, STUB};
use super::uefi::put_first_entry;
use imgbuild_base::{AnyError, Epoch, Failure, Hasher, Tree};
use imgbuild_formats::boot_partition::systemd_boot::KernelFiles;
use imgbuild_formats::boot_partition::{INITRAMFS, KERNEL, UNIFIED_KERNEL, VM_COMMAND_LINE};
use imgbuild_formats::efi_variable::{KeyVariable, SignatureList, VariableUpdate};
use imgbuild_formats::pe::EfiProgram;
use imgbuild_formats::verity::{self, LayerSignature, Trailer};
use imgbuild_pki::BootKeys;
use std::error::Error;

/// Default boot loader paths on amd64 and arm64.
pub const LOADERS: [&str; 2] = ["EFI/BOOT/BOOTX64.EFI", "EFI/BOOT/BOOTAA64.EFI"];
/// The db that systemd-boot enrols on a machine in setup mode.
pub const ENROLLED_DB: &str = "loader/keys/auto/db.auth";
/// Argument prefixes on the signed command line. See `overlays/initramfs/verified`.
pub const SIGNER_WORD: &str = "imgbuild.signer=";
pub const LAYER_WORD: &str = "imgbuild.layer=";

/// `if-safe` enrols keys only in virtual machines, because a PC's expansion cards may not start
/// without Microsoft's keys.
const LOADER_CONF: &str = "timeout 0\neditor no\nsecure-boot-enroll if-safe\n";
/// The length at which Linux truncates the command line (`COMMAND_LINE_SIZE`), minus space for the
/// arguments that a boot entry adds.
const LONGEST_COMMAND_LINE: usize = 2048 - 64;

/// The newest systemd-stub version known to reject an `initrd` from a boot loader entry. Since 261,
/// the stub adds that file to the signed initramfs instead (systemd pull request 41748). Run the
/// `secured` boot test before raising this.
const NEWEST_STUB: u32 = 257;

/// Wraps an error that is not caused by the recipe.
fn internal_error(error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Other.error(error)
}

/// Signs the `unsigned` boot files for the given shared layers, lowest first.
pub fn sign_files(unsigned: &Tree, layers: &[&[u8]], keys: &BootKeys) -> Result<Tree, AnyError> {
    let file = |path: &str| {
        unsigned
            .file(path)
            .ok_or_else(|| internal_error(format!("the boot files have no {path}")))
    };
    let stub = EfiProgram::parse(file(STUB)?).map_err(internal_error)?;
    check_stub(&stub)?;
    let (kernel, initramfs) = (file(KERNEL)?, file(INITRAMFS)?);
    let words = String::from_utf8_lossy(file(VM_COMMAND_LINE)?);
    let words = command_line(&words, [kernel, initramfs], layers, keys)?;
    // When an initramfs is embedded, the stub rejects one from a boot entry.
    let sections = [
        (".cmdline", words.as_bytes()),
        (".initrd", initramfs),
        (".linux", kernel),
    ];
    let unified = stub.with_sections(&sections);

    let mut files = BootPartition {
        tree: Tree::new(),
        epoch: unsigned
            .at(KERNEL)
            .map_or(Epoch::ZERO, |entry| entry.meta.mtime),
    };
    files.put_file(
        UNIFIED_KERNEL,
        sign_program(&unified.map_err(internal_error)?, keys)?,
    );
    for path in LOADERS {
        if let Some(loader) = unsigned.file(path) {
            files.put_file(path, sign_program(loader, keys)?);
        }
    }
    put_first_entry(&mut files, KernelFiles::Unified(UNIFIED_KERNEL), &words);
    files.put_file(VM_COMMAND_LINE, format!("{words}\n"));
    files.put_file("loader/loader.conf", LOADER_CONF);
    for (name, bytes) in enrolment_files(keys)? {
        if name.ends_with(".auth") {
            files.put_file(&format!("loader/keys/auto/{name}"), bytes);
        }
    }
    Ok(files.tree)
}

/// Rejects a stub that may allow unsigned files into the initramfs.
fn check_stub(stub: &EfiProgram<'_>) -> Result<(), AnyError> {
    // `#### LoaderInfo: systemd-stub 257.13-1 ####`
    let magic = String::from_utf8_lossy(stub.section(".sdmagic").unwrap_or_default());
    let version = magic.split_once("systemd-stub ").and_then(|(_, rest)| {
        let major = rest.split(|c: char| !c.is_ascii_digit()).next()?;
        major.parse::<u32>().ok()
    });
    let name = match version {
        Some(..=NEWEST_STUB) => return Ok(()),
        Some(version) => format!("systemd-stub {version}"),
        None => "a systemd-stub of unknown version".to_owned(),
    };
    let error = Failure::Recipe.error(format!(
        "cannot sign {name}: versions after {NEWEST_STUB} may add unsigned files to the initramfs"
    ));
    Err(error.hint("use the package systemd-boot-efi of Debian 13, or update imgbuild"))
}

fn command_line(
    words: &str,
    [kernel, initramfs]: [&[u8]; 2],
    layers: &[&[u8]],
    keys: &BootKeys,
) -> Result<String, AnyError> {
    // Normalise whitespace like the stub does, because the initramfs checks the command line's
    // digest.
    let mut words: Vec<String> = words.split_ascii_whitespace().map(str::to_owned).collect();
    words.push(format!("{SIGNER_WORD}{}", keys.signer()));
    for layer in layers {
        let trailer =
            Trailer::read(*layer).ok_or_else(|| internal_error("a layer has no hash tree"))?;
        words.push(format!("{LAYER_WORD}{}", trailer.root));
    }
    let mut hasher = Hasher::new();
    hasher.field(kernel).field(initramfs);
    words.push(format!("imgbuild.kernel={}", hasher.finish()));
    let line = words.join(" ");
    if line.len() > LONGEST_COMMAND_LINE {
        let excess = line.len() - LONGEST_COMMAND_LINE;
        let error =
            Failure::Recipe.error("with the layers' hashes, the kernel's command line is too long");
        return Err(error.hint(format!("shorten `kernel.args` by {excess} characters")));
    }
    Ok(line)
}

fn sign_program(unsigned: &[u8], keys: &BootKeys) -> Result<Vec<u8>, AnyError> {
    let program = EfiProgram::parse(unsigned).map_err(internal_error)?;
    program
        .with_signature(&keys.sign_program(program.digest())?)
        .map_err(internal_error)
}

/// Appends a hash tree and a signature to a node layer.
pub fn sign_layer(mut squashfs: Vec<u8>, keys: &BootKeys) -> Result<Vec<u8>, AnyError> {
    let root = verity::append_tree(&mut squashfs);
    let signed = Some(LayerSignature {
        signature: keys.sign(root.line().as_bytes())?,
        certificate: keys.certificate().der().to_vec(),
    });
    squashfs.extend(
        Trailer { root, signed }
            .to_block()
            .map_err(|error| Failure::Recipe.error(error))?,
    );
    Ok(squashfs)
}

/// Returns the named enrolment files for `PK`, `KEK` and `db`: `.auth` for firmware and `.der` for
/// clouds.
pub fn enrolment_files(keys: &BootKeys) -> Result<Vec<(String, Vec<u8>)>, AnyError> {
    let mut files = Vec::new();
    for variable in KeyVariable::ALL {
        let der = match variable {
            KeyVariable::Pk | KeyVariable::Kek => keys.platform_certificate().der(),
            KeyVariable::Db => keys.certificate().der(),
        };
        let lists = &[SignatureList::of_certificate(der).map_err(internal_error)?];
        let time = BootKeys::VALID_FROM;
        let auth = sign_update(
            VariableUpdate {
                variable,
                time,
                lists,
            },
            keys,
        )?;
        files.push((format!("{}.auth", variable.name()), auth));
        files.push((format!("{}.der", variable.name()), der.to_vec()));
    }
    Ok(files)
}

/// Signs a variable update and returns it as an `.auth` file.
pub fn sign_update(update: VariableUpdate<'_>, keys: &BootKeys) -> Result<Vec<u8>, AnyError> {
    update
        .with_signature(&keys.sign_variable(&update.message())?)
        .map_err(internal_error)
}
