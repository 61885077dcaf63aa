//! `imgbuild pki`: shows when certificates expire, and issues additional client certificates.

use super::args::{IdentityArgs, PkiArgs, PkiCommand};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::terminal::{Terminal, render_table};
use imgbuild_base::{AnyError, Epoch, Failure, date};
use imgbuild_cluster::{ClientRequest, Composer, RecipeFiles};
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{make_private_dir, put_file};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::authority;
use imgbuild_engine::project::epoch::{self, BuildTimes};
use imgbuild_engine::project::release_dirs;
use imgbuild_engine::project::secret::SecretFile;
use imgbuild_engine::project::secret::record::SecretRecord;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use imgbuild_pki::Certificate;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{ClientAccess, ROOT};
use std::path::Path;

/// Runs `imgbuild pki`.
pub(crate) fn pki(terminal: &Terminal, args: &PkiArgs) -> Result<()> {
    let project = Project::find(&args.name)?;
    let lock = project.existing_lock()?;
    let issuance = BuildTimes::of(&lock)?.issuance(&lock);
    if args.command.is_some()
        && let Some(given) = epoch::source_date_epoch()?
        && let Some(warning) = epoch::clock_skew_warning(given, epoch::system_time().seconds())
    {
        terminal.events().warn(warning);
    }
    let opening = IdentityArgs {
        identity: args.identity.clone(),
    };
    let secret = opening.options(args.secret.as_ref());
    let secret = SecretFile::for_project(&secret, &project);
    let record = SecretRecord::from_output_or_lock(&project.out_path(), &project, &lock);
    let secret = secret.read(record, &terminal.events())?;
    // Certificates do not depend on the recipe's source files.
    let sources = RecipeFiles::default();
    let composer = authority::create_composer(
        &project,
        &args.authority.files(),
        &secret,
        issuance,
        &sources,
    )?;
    match &args.command {
        None => show_certificates(terminal, &project, &composer),
        Some(PkiCommand::Client {
            common_name,
            organisation,
            signer,
            days,
            out,
        }) => {
            let wanted = ClientRequest {
                common_name,
                organisation: organisation.as_deref(),
                authority: signer.as_ref(),
                days: *days,
                now: epoch::source_date_epoch()?.unwrap_or_else(epoch::system_time),
            };
            let out = out
                .clone()
                .unwrap_or_else(|| project.out_path().join("clients"));
            issue_client(terminal, &project, &composer, &wanted, &out)
        }
    }
}

fn days_left(until: Epoch) -> i64 {
    let signed = |seconds: u64| i64::try_from(seconds).unwrap_or(i64::MAX);
    (signed(until.seconds()) - signed(epoch::system_time().seconds())).div_euclid(86_400)
}

fn show_certificates(
    terminal: &Terminal,
    project: &Project,
    composer: &Composer<'_>,
) -> Result<()> {
    let row = |place: &str, file: String, certificate: &imgbuild_pki::Certificate| {
        let validity = certificate.validity();
        messages::pki::Certificate {
            place: place.to_owned(),
            file,
            subject: certificate.subject().to_owned(),
            from: validity.not_before().seconds(),
            until: validity.not_after().seconds(),
            days_left: days_left(validity.not_after()),
        }
    };
    let mut rows: Vec<_> = composer
        .bundle()
        .iter()
        .map(|authority| row("CA", String::new(), authority))
        .collect();
    let mut authorities = composer.bundle().to_vec();
    for (name, bundle) in composer.service_bundles() {
        rows.extend(
            bundle
                .iter()
                .map(|it| row("CA", format!("{name}-ca.crt"), it)),
        );
        authorities.extend_from_slice(bundle);
    }
    let admin = composer.build_admin_files()?;
    let trees = project.recipe.nodes.iter().map(|node| {
        let tree = composer.certificate_tree(node)?;
        Ok::<_, AnyError>((node.name.to_string(), "/", tree))
    });
    for found in std::iter::once(Ok(("admin".to_owned(), "", admin))).chain(trees) {
        let (place, root, tree) = found?;
        for (path, certificate) in imgbuild_cluster::leaf_certificates(&tree, &authorities) {
            rows.push(row(&place, format!("{root}{path}"), &certificate));
        }
    }
    let lines: Vec<Vec<String>> = rows
        .iter()
        .map(|row| {
            let [from, until] =
                [row.from, row.until].map(|time| Epoch::try_from(time).unwrap_or(Epoch::ZERO));
            let left = match row.days_left {
                _ if epoch::system_time() < from => format!("not valid before {}", date(from)),
                days @ 0.. => format!("{days} days"),
                _ => "ended".to_owned(),
            };
            vec![
                row.place.clone(),
                row.file.clone(),
                row.subject.clone(),
                date(until),
                left,
            ]
        })
        .collect();
    let head = ["of", "file", "subject", "valid until", "left"];
    terminal.print_result(&render_table(&head, &lines));
    terminal.print_json(&Message::Pki(rows));
    Ok(())
}

/// Returns a description of a client certificate's access, and its etcd roles.
fn describe_access(recipe: &Recipe, wanted: &ClientRequest<'_>) -> (String, Vec<String>) {
    if let Some(authority) = wanted.authority {
        return (
            format!("is for the services that trust the CA {authority}"),
            Vec::new(),
        );
    }
    if recipe.members().next().is_none() {
        let text = "is for the services that the recipe adds: it has no etcd";
        return (text.to_owned(), Vec::new());
    }
    match recipe.access_of(wanted.common_name) {
        ClientAccess::All => {
            let why = match recipe.rights {
                None => ": the recipe has no [[etcd.user]]",
                Some(_) => "",
            };
            (format!("has full access{why}"), vec![ROOT.to_owned()])
        }
        ClientAccess::Roles([]) => (
            "can only read metrics and health: the recipe gives it no role in [[etcd.user]]"
                .to_owned(),
            Vec::new(),
        ),
        ClientAccess::Roles(roles) => {
            let roles: Vec<String> = roles.iter().map(ToString::to_string).collect();
            (format!("has the etcd roles {}", roles.join(", ")), roles)
        }
    }
}

fn issue_client(
    terminal: &Terminal,
    project: &Project,
    composer: &Composer<'_>,
    wanted: &ClientRequest<'_>,
    out: &Path,
) -> Result<()> {
    release_dirs::refuse(project, out)?;
    let issued = composer.issue_client_certificate(wanted)?;
    let until = issued.certificate.validity().not_after();
    let name = file_name(wanted.common_name)?;
    let from = issued.certificate.validity().not_before();
    let upkeep = MaintenanceHints::of(project);
    if days_left(until) < 0 {
        terminal.events().warn(format!(
            "the certificate expired on {}: pass --days, which counts from now, or {}",
            date(until),
            upkeep.change_lock_hint("`imgbuild lock NAME --renew`")
        ));
    } else if epoch::system_time() < from {
        terminal.events().warn(format!(
            "the certificate is not valid before {}: if this machine's clock is right, {}",
            date(from),
            upkeep.renew_hint()
        ));
    }
    let (ca, bundle) = composer
        .service_bundles()
        .find(|(authority, _)| Some(*authority) == wanted.authority)
        .map_or_else(
            || ("ca.crt".to_owned(), composer.bundle()),
            |(authority, bundle)| (format!("{authority}-ca.crt"), bundle),
        );
    if ca == format!("{name}.crt") {
        let error = Failure::Other.error(format!("{ca} is the CA's file"));
        return Err(error.hint("choose a different common name"));
    }
    let files = [
        (ca, bundle.iter().map(Certificate::pem).collect()),
        (format!("{name}.crt"), issued.pem()),
        (format!("{name}.key"), issued.key.expose().to_owned()),
    ];
    make_private_dir(out)?;
    keep_out_of_git(PrivateFile::Directory(out), &terminal.events());
    for (file, text) in &files {
        put_file(out, file, text.as_bytes(), 0o600)?;
    }
    let [ca, cert, key] = files.map(|(file, _)| out.join(file));
    let (power, roles) = describe_access(&project.recipe, wanted);
    terminal.print_result(&format!(
        "{} is valid until {}, and {power}\n  --cacert={} --cert={} --key={}",
        issued.certificate.subject(),
        date(until),
        ca.display(),
        cert.display(),
        key.display()
    ));
    terminal.print_json(&Message::PkiClient(messages::pki::Client {
        subject: issued.certificate.subject().to_owned(),
        roles,
        until: until.seconds(),
        ca,
        cert,
        key,
    }));
    Ok(())
}

/// Returns the base name of a client's files: its common name, with unsafe characters replaced by
/// `-`.
fn file_name(common_name: &str) -> Result<String> {
    let name: String = common_name
        .chars()
        .map(|c| match c {
            'a'..='z' | 'A'..='Z' | '0'..='9' | '.' | '_' | '-' => c,
            _ => '-',
        })
        .collect();
    if name.is_empty() || name.starts_with('.') || name == "ca" {
        let error = Failure::Other.error(format!("{common_name:?} cannot be used as a file name"));
        return Err(error.hint("use only letters and digits, as in prometheus"));
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derives_safe_file_names_from_common_names() {
        let name = |text: &str| file_name(text).ok();
        assert_eq!(name("system:node:e1").as_deref(), Some("system-node-e1"));
        for bad in ["", ".x", "ca"] {
            assert_eq!(name(bad), None, "{bad}");
        }
        assert_eq!(name("../x"), None);
        assert_eq!(name("a/../b").as_deref(), Some("a-..-b"));
    }
}
