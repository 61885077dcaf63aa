//! Produces the content of the recipe's files and units: renders templates and expands trees.

use crate::layer::WHITEOUT;
use crate::render::context::{self, Scope};
use crate::render::credentials::SecretRef;
use crate::render::{RenderSettings, RenderedTemplate, SecretResolver, placeholder, render};
use crate::{ComposeNodeError, RecipeFiles};
use bytes::Bytes;
use imgbuild_base::{Body, Digest, Kind, TreePath};
use imgbuild_recipe::content::has_key;
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node, UserFile};
use imgbuild_recipe::values::CheckCommand;
use imgbuild_recipe::values::{FileMode, SecretName, SourcePath};
use imgbuild_recipe::{Recipe, find_expressions};

/// The recipe's files, as they are for one destination.
#[derive(Clone, Copy)]
pub struct ContentResolver<'a> {
    sources: &'a RecipeFiles,
    recipe: &'a Recipe,
    scope: Scope<'a>,
    reveal: Option<SecretResolver<'a, SecretRef>>,
}

/// The content of a regular file or a unit.
pub struct ResolvedContent {
    pub bytes: Bytes,
    pub uses_secrets: bool,
    /// Whether it changes with a secret, if only by having its public key.
    pub follows_secrets: bool,
    /// Known for a source, which all nodes share.
    digest: Option<Digest>,
}

impl ResolvedContent {
    pub fn into_entry(self, path: TreePath, mode: FileMode) -> FileEntry {
        FileEntry {
            has_private_key: has_key(&self.bytes),
            path,
            kind: Kind::File(match self.digest {
                Some(digest) => Body::known(self.bytes, digest),
                None => Body::new(self.bytes),
            }),
            mode,
            uses_secrets: self.uses_secrets,
            follows_secrets: self.follows_secrets,
        }
    }

    /// Returns the mode of a file with this content, if the recipe sets none.
    pub const fn default_mode(&self) -> FileMode {
        if self.uses_secrets {
            FileMode::PRIVATE
        } else {
            FileMode::DEFAULT
        }
    }
}

/// A file, directory or link that a `[[file]]` creates.
pub struct FileEntry {
    pub path: TreePath,
    pub kind: Kind,
    pub mode: FileMode,
    pub uses_secrets: bool,
    /// See [`ResolvedContent::follows_secrets`].
    pub follows_secrets: bool,
    pub has_private_key: bool,
}

impl FileEntry {
    /// Closes a private key to other users, unless its section has a `mode`.
    fn protect_key(mut self, file: &UserFile) -> Self {
        if self.has_private_key && file.mode.is_none() && !file.public {
            let private = if file.is_group_owned() {
                FileMode::GROUP_PRIVATE
            } else {
                FileMode::PRIVATE
            };
            self.mode = if self.mode.is_executable() {
                private.executable()
            } else {
                private
            };
        }
        self
    }
}

impl<'a> ContentResolver<'a> {
    /// Renders templates with placeholders instead of secrets.
    pub const fn masked(sources: &'a RecipeFiles, recipe: &'a Recipe, scope: Scope<'a>) -> Self {
        Self {
            sources,
            recipe,
            scope,
            reveal: None,
        }
    }

    pub(crate) const fn with_revealed_secrets(self, reveal: SecretResolver<'a, SecretRef>) -> Self {
        Self {
            reveal: Some(reveal),
            ..self
        }
    }

    /// Resolves a section's content.
    ///
    /// # Errors
    /// Fails if its file was not read, or is a template with an error.
    pub fn resolve(&self, content: &ContentSource) -> Result<ResolvedContent, ComposeNodeError> {
        self.resolve_at(content, None)
    }

    /// Resolves the content of each of the node's units and single files.
    pub(crate) fn resolve_all(
        self,
        node: &'a Node,
    ) -> impl Iterator<Item = Result<ResolvedContent, ComposeNodeError>> {
        let system = &node.system;
        let files = system
            .files
            .iter()
            .map(|file| (file.content.data(), Some(&file.path)));
        let units = system
            .units
            .iter()
            .map(|unit| (unit.action.content(), None));
        files
            .chain(units)
            .filter_map(move |(content, path)| Some(self.resolve_at(content?, path)))
    }

    fn resolve_at(
        &self,
        content: &ContentSource,
        at: Option<&TreePath>,
    ) -> Result<ResolvedContent, ComposeNodeError> {
        let read = |path: &SourcePath| {
            let bytes = self.sources.get(path).cloned();
            bytes.ok_or_else(|| ComposeNodeError::Source(path.clone()))
        };
        let (bytes, uses_secrets, follows_secrets) = match content {
            ContentSource::Text(text) => (text.clone().into(), false, false),
            ContentSource::Source(path) => (read(path)?, false, false),
            ContentSource::Secret(name) => (self.secret_bytes(name)?, true, true),
            ContentSource::Template(path) => {
                let rendered = self.render_template(path, &read(path)?, at)?;
                (
                    rendered.text.into(),
                    rendered.uses_secrets,
                    rendered.follows_secrets,
                )
            }
        };
        Ok(ResolvedContent {
            bytes,
            uses_secrets,
            follows_secrets,
            digest: match content {
                ContentSource::Source(path) => self.sources.digest(path),
                _ => None,
            },
        })
    }

    fn render_template(
        &self,
        path: &SourcePath,
        source: &[u8],
        at: Option<&TreePath>,
    ) -> Result<RenderedTemplate, ComposeNodeError> {
        let at = at.filter(|_| context::may_read(source, "file"));
        let key = (self.scope.node()).map(|node| (node.name.clone(), path.clone(), at.cloned()));
        let known = key.as_ref().and_then(|key| self.sources.find_rendered(key));
        if let Some(known) = known.filter(|it| self.reveal.is_none() || !it.follows_secrets) {
            return Ok(known);
        }
        let context = context::build(self.recipe, self.scope, at, source);
        let settings = RenderSettings::of(self.recipe);
        let rendered = render(&path.to_string(), source, &context, settings, self.reveal)?;
        if let Some(key) = key.filter(|_| self.reveal.is_none()) {
            self.sources.remember_rendered(key, &rendered);
        }
        Ok(rendered)
    }

    /// Fills in the variables in a check or a restart hook.
    pub(crate) fn render_command(
        &self,
        command: &CheckCommand,
    ) -> Result<String, ComposeNodeError> {
        let (command, settings) = (command.to_string(), RenderSettings::of(self.recipe));
        let mut text = command.clone();
        for range in find_expressions(&command).into_iter().rev() {
            let source = command[range.clone()].as_bytes();
            let context = context::build(self.recipe, self.scope, None, source);
            let value = render(
                &format!("the command `{command}`"),
                source,
                &context,
                settings,
                None,
            )?;
            if value.follows_secrets || value.uses_secrets || value.text.contains('\n') {
                return Err(ComposeNodeError::CommandVariable(command));
            }
            text.replace_range(range, &value.text);
        }
        Ok(text)
    }

    fn secret_bytes(&self, name: &SecretName) -> Result<Bytes, ComposeNodeError> {
        if matches!(self.scope, Scope::Public) {
            return Err(ComposeNodeError::PublicSecret(name.clone()));
        }
        let Some(reveal) = self.reveal else {
            return Ok(placeholder(&format!("secret.{name}")).into());
        };
        let secret = self.recipe.secret(name.as_str()).cloned();
        let secret = secret.ok_or_else(|| ComposeNodeError::NoSecret(name.to_string()))?;
        let node = self.scope.node().map(|node| node.name.clone());
        let value = reveal(&SecretRef::Value(secret, node))?;
        Ok(Bytes::copy_from_slice(value.as_bytes().unwrap_or_default()))
    }

    /// Returns everything that `file` creates, with parents before their entries.
    ///
    /// # Errors
    /// Fails like [`ContentResolver::resolve`].
    pub fn entries(&self, file: &UserFile) -> Result<Vec<FileEntry>, ComposeNodeError> {
        let path = file.path.clone();
        let special = |kind| FileEntry {
            path: file.path.clone(),
            kind,
            mode: file.mode(),
            uses_secrets: false,
            follows_secrets: false,
            has_private_key: false,
        };
        let entry = match &file.content {
            FileContent::Tree(source) => return self.tree_entries(file, source),
            FileContent::Link(target) => special(Kind::Symlink(target.to_string())),
            FileContent::Removed => special(WHITEOUT),
            FileContent::Data(content) => {
                let data = self.resolve_at(content, Some(&file.path))?;
                let mode = match file.mode {
                    Some(mode) => mode,
                    None if file.mode() != FileMode::DEFAULT => file.mode(),
                    None if data.uses_secrets && file.is_group_owned() => FileMode::GROUP_PRIVATE,
                    None => data.default_mode(),
                };
                data.into_entry(path, mode).protect_key(file)
            }
        };
        Ok(vec![entry])
    }

    fn tree_entries(
        &self,
        file: &UserFile,
        source: &SourcePath,
    ) -> Result<Vec<FileEntry>, ComposeNodeError> {
        let entries = self.sources.tree(source);
        let entries = entries.ok_or_else(|| ComposeNodeError::Source(source.clone()))?;
        let mut placed = Vec::with_capacity(entries.len());
        for entry in entries {
            let path = match &entry.path {
                Some(inner) => file.path.join(inner.as_str())?,
                None => file.path.clone(),
            };
            let mut mode = file.mode_at(&path);
            if entry.is_executable {
                mode = mode.executable();
            }
            let kind = entry.kind.clone();
            let entry = FileEntry {
                has_private_key: entry.has_private_key,
                path,
                kind,
                mode,
                uses_secrets: false,
                follows_secrets: false,
            };
            placed.push(entry.protect_key(file));
        }
        Ok(placed)
    }
}

impl RecipeFiles {
    /// Renders every template for every node, so that errors are found before a build starts.
    pub fn find_template_errors<'a>(
        &'a self,
        recipe: &'a Recipe,
    ) -> impl Iterator<Item = ComposeNodeError> {
        let masked = move |scope| ContentResolver::masked(self, recipe, scope);
        let of_nodes =
            (recipe.nodes.iter()).flat_map(move |node| masked(Scope::Node(node)).resolve_all(node));
        let of_admin = (recipe.admin_files.iter())
            .map(move |file| masked(Scope::Admin).resolve(&file.content));
        let of_commands = recipe.nodes.iter().flat_map(move |node| {
            let contents = masked(Scope::Node(node));
            node.commands()
                .filter_map(move |command| contents.render_command(command).err())
        });
        (of_nodes.chain(of_admin).filter_map(Result::err)).chain(of_commands)
    }
}
