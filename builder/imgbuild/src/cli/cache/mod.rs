//! Opens shared caches and implements `imgbuild cache`.

mod audit;

use super::args::{CacheCommand, GlobalArgs};
use super::signing::{CREATE_KEY, public_key, signing_key};
use crate::failure::Result;
use crate::messages::{self, Message};
use crate::settings::UserSettings;
use crate::terminal::Terminal;
use imgbuild_base::{ByteSize, Failure, counted, with_causes};
use imgbuild_cache::{AddressError, Cache, CacheAddress, CacheContents, CacheOptions};
use imgbuild_engine::checks::audit::AuditSample;
use imgbuild_engine::resources::{self, ResourceOptions};
use imgbuild_store::Store;
use std::sync::Arc;

/// Returns the resource options for a build, including shared caches.
pub(super) fn resource_options(
    terminal: &Terminal,
    global: &GlobalArgs,
) -> Result<ResourceOptions> {
    Ok(ResourceOptions {
        cache: open_caches(terminal, global)?.map(Arc::new),
        ..global.resource_options()?
    })
}

/// Opens the caches configured on the command line, in the environment or in the settings.
fn open_caches(terminal: &Terminal, global: &GlobalArgs) -> Result<Option<Cache>> {
    let (args, settings) = (&global.cache, UserSettings::read()?.cache);
    let mut addresses = args.cache.clone();
    if addresses.is_empty() {
        let named = settings.urls.iter().map(|url| url.parse::<CacheAddress>());
        addresses = named
            .collect::<Result<_, AddressError>>()
            .map_err(|error| {
                Failure::Usage.error(format!("in the settings: {}", with_causes(&error)))
            })?;
    }
    if addresses.is_empty() {
        return if args.cache_push {
            let error = Failure::Usage.error("--cache-push needs a cache to upload to");
            Err(error.hint("specify one with --cache URL or IMGBUILD_CACHE"))
        } else {
            Ok(None)
        };
    }
    let keys = if args.cache_key.is_empty() {
        &settings.keys
    } else {
        &args.cache_key
    };
    let mut trusted = Vec::new();
    for key in keys {
        trusted.push(public_key(key)?);
    }
    let events = terminal.events();
    let signer = match (&args.cache_sign_key, args.cache_push) {
        (_, false) => None,
        (None, true) => {
            let hint = format!("pass its file with --cache-sign-key; {CREATE_KEY}");
            let error = Failure::Usage.error("--cache-push needs a signing key");
            return Err(error.hint(hint));
        }
        (Some(file), true) => Some(signing_key(file, None, terminal)?),
    };
    let options = CacheOptions {
        addresses,
        trusted,
        signer,
        strict: args.cache_strict,
    };
    Ok(Some(Cache::open(options, &events)?))
}

/// Runs `imgbuild cache`.
pub(super) fn cache(
    terminal: &Terminal,
    global: &GlobalArgs,
    command: &CacheCommand,
) -> Result<()> {
    match command {
        CacheCommand::Revoke { key } => return revoke_key(terminal, global, key),
        CacheCommand::Audit { name, sample, seed } => {
            let sample = AuditSample {
                count: *sample,
                seed: seed.clone(),
            };
            return audit::audit(terminal, global, name, &sample);
        }
        CacheCommand::Du | CacheCommand::Verify | CacheCommand::Gc { .. } => {}
    }
    let cache = open_caches(terminal, global)?.ok_or(imgbuild_cache::CacheError::NoCache)?;
    match command {
        CacheCommand::Du => {
            let usage = cache.usage()?;
            terminal.print_json(&Message::CacheDu(usage_message(usage)));
            terminal.print_result(&format_usage(usage));
        }
        CacheCommand::Verify => return verify_cache(terminal, &cache),
        CacheCommand::Gc {
            older_than,
            dry_run,
        } => {
            let done = cache.collect(*older_than, *dry_run)?;
            terminal.print_json(&Message::CacheGc(messages::cache::CacheGc {
                removed: usage_message(done.removed),
                kept: usage_message(done.kept),
                dry_run: *dry_run,
            }));
            let verb = if *dry_run { "would remove" } else { "removed" };
            let (removed, kept) = (format_usage(done.removed), format_usage(done.kept));
            terminal.print_result(&format!("{verb} {removed}; {kept} remain"));
        }
        CacheCommand::Revoke { .. } | CacheCommand::Audit { .. } => {}
    }
    Ok(())
}

fn verify_cache(terminal: &Terminal, cache: &Cache) -> Result<()> {
    let checked = cache.check()?;
    terminal.print_json(&Message::CacheVerify(messages::cache::CacheVerify {
        usage: usage_message(checked.usage),
        wrong: checked.wrong.clone(),
    }));
    if !checked.wrong.is_empty() {
        let error = Failure::Verify.error(format!(
            "{} in the cache damaged or forged\n  {}",
            counted(checked.wrong.len(), "file"),
            checked.wrong.join("\n  ")
        ));
        let hint = "no build uses them; remove them from the cache, and find out who wrote them";
        return Err(error.hint(hint));
    }
    terminal.print_result(&format!("{}, all intact", format_usage(checked.usage)));
    Ok(())
}

fn revoke_key(terminal: &Terminal, global: &GlobalArgs, key: &str) -> Result<()> {
    let is_number = key.len() == 16 && key.bytes().all(|byte| byte.is_ascii_hexdigit());
    let number = if is_number {
        key.to_ascii_uppercase()
    } else {
        public_key(key)?.id().to_string()
    };
    let path = resources::store_path(global.store.as_deref())?;
    let forgotten = Store::open(&path, &terminal.events())?.revoke(&number)?;
    terminal.print_json(&Message::CacheRevoke(messages::cache::Revoke {
        key: number.clone(),
        results: forgotten,
    }));
    terminal.print_result(&format!(
        "discarded {} signed with the key {number}; also remove the key from --cache-key and the settings",
        counted(forgotten, "result")
    ));
    Ok(())
}

fn usage_message(usage: CacheContents) -> messages::cache::CacheUsage {
    messages::cache::CacheUsage {
        results: usage.records,
        objects: usage.objects,
        bytes: usage.bytes,
    }
}

fn format_usage(usage: CacheContents) -> String {
    format!(
        "{} and {} ({})",
        counted(usage.records, "result"),
        counted(usage.objects, "object"),
        ByteSize::bytes(usage.bytes)
    )
}
