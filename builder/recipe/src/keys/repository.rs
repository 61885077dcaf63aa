//! Keys of `[[repository]]`.

use super::forms::{COMPONENT, REPOSITORY as NAME_FORM, SIGNING_KEY, SITE, SUITE as SUITE_FORM};
use crate::checker::{Key, ListOf, Located, Required};
use crate::language::Section;
use crate::values::{
    MirrorUrl, RepositoryComponent, RepositoryName, RepositorySuite, SigningKeyPath,
};

pub(crate) static REPOSITORY: Section = Section {
    name: "repository",
    doc: "A signed third-party apt repository. Packages that are also in Debian come from Debian, \
          unless `package.repository` is set.",
    overrides: None,
    own: &[
        &NAME.spec,
        &URL.spec,
        &SUITE.spec,
        &COMPONENTS.spec,
        &SIGNED_BY.spec,
    ],
};

pub(crate) static NAME: Key<RepositoryName, Required> = Key::required(
    "name",
    &NAME_FORM,
    "A name of your choice, for `package.repository` and messages.",
)
.aliases(&["id", "label", "origin", "filename"])
.public();

pub(crate) static URL: Key<MirrorUrl, Required> = Key::required(
    "url",
    &SITE,
    "Its URL: `URIs` in a .sources file, or the first word after `deb` and `[...]`.",
)
.aliases(&["uri", "uris", "source", "address", "baseurl", "mirror"])
.public();

pub(crate) static SUITE: Key<RepositorySuite, Required> = Key::required(
    "suite",
    &SUITE_FORM,
    "Its suite: `Suites` in a .sources file, or the word after the URL. `/`, or a directory that ends \
     with `/`, for a repository without suites.",
)
.aliases(&["suites", "distribution", "dist", "release", "codename"]).public();

pub(crate) static COMPONENTS: Key<Vec<Located<RepositoryComponent>>, Required> = Key::default(
    "components",
    &ListOf(&COMPONENT),
    "[\"main\"]",
    "Its components: `Components` in a .sources file, or the words after the suite.",
)
.aliases(&["component", "comps", "sections"])
.public();

pub(crate) static SIGNED_BY: Key<SigningKeyPath, Required> = Key::required(
    "signed_by",
    &SIGNING_KEY,
    "The OpenPGP key that signs it, as a file next to the recipe: `Signed-By` in a .sources file.",
)
.aliases(&[
    "signed-by",
    "signedby",
    "key",
    "keyring",
    "gpg",
    "gpgkey",
    "gpg_key",
    "keyid",
    "public_key",
])
.public();
