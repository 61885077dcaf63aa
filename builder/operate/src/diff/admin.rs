//! Compares the admin bundles, whose certificates give access although no node has them.

use super::files::{FileChange, FilePlace, MaskedPair, describe_changes};
use crate::stage::ChangeOutline;
use imgbuild_base::{AnyError, Tree};
use imgbuild_engine::preview::PreviewRequest;
use imgbuild_pki::Certificate;

/// It has the time at which the certificates expire.
const ALERTS: &str = "prometheus/alerts.yml";

#[derive(Debug, Default)]
pub struct AdminDiff {
    pub files: Vec<FileChange>,
    pub outline: ChangeOutline,
}

impl AdminDiff {
    pub(super) fn between(states: [&PreviewRequest; 2]) -> Result<Self, AnyError> {
        let (old, new) = rayon::join(|| states[0].admin_bundle(), || states[1].admin_bundle());
        let bundles = [&old?, &new?];
        let compose = |side: usize| states[side].masked_admin_bundle().ok();
        let files = describe_changes(FilePlace::Admin, bundles, &MaskedPair::new(&compose));
        let mut outline = ChangeOutline::default();
        for file in &files {
            add_to_outline(&mut outline, &file.path, bundles);
        }
        Ok(Self { files, outline })
    }
}

fn add_to_outline(outline: &mut ChangeOutline, path: &str, bundles: [&Tree; 2]) {
    if path == ALERTS && list_alert_words(bundles[0]).eq(list_alert_words(bundles[1])) {
        outline.reissued.insert(path.to_owned());
    }
    let issued = path.strip_suffix(".key").map(|name| format!("{name}.crt"));
    let parse = |bundle: &Tree| {
        let text = str::from_utf8(bundle.file(issued.as_deref().unwrap_or(path))?).ok()?;
        Certificate::parse_all(text).ok()?.into_iter().next()
    };
    let (verb, certificate) = match bundles.map(parse) {
        [None, None] => return,
        [Some(old), Some(new)] if old.identify_holder() == new.identify_holder() => {
            outline.reissued.insert(path.to_owned());
            return;
        }
        [Some(_), Some(new)] => ("changes the names or purposes of", new),
        [None, Some(new)] => ("adds", new),
        [Some(old), None] => ("removes", old),
    };
    if issued.is_none() {
        let subject = certificate.subject();
        (outline.notable).insert(format!("{verb} the certificate {path}, for {subject}"));
    }
}

/// Leaves out the times.
fn list_alert_words(bundle: &Tree) -> impl Iterator<Item = &[u8]> {
    let is_time = |word: &[u8]| word.len() == 10 && word.iter().all(u8::is_ascii_digit);
    let text = bundle.file(ALERTS).into_iter();
    let words = text.flat_map(|text| text.split(|byte| *byte == b' '));
    words.filter(move |word| !is_time(word))
}
