//! The public versions of the recipe and lock that are included in a release.

use super::BuildRequest;
use crate::lock::{Lock, PinnedIds};
use crate::plan::{BuildPlan, PlanInput};
use crate::project::ProjectError;
use imgbuild_base::{AnyError, Failure, credentials};
use imgbuild_cluster::KeyGenerations;
use imgbuild_recipe::{Recipe, public_recipe};

/// The recipe and lock, reduced to the minimum needed to rebuild a cluster's shared parts.
#[derive(Debug)]
pub struct PublicInputs {
    pub recipe: String,
    pub lock: String,
}

impl BuildRequest {
    /// Strips the recipe down to the settings that affect the shared parts, and checks that it
    /// still builds the same parts.
    pub fn public_inputs(&self) -> Result<PublicInputs, AnyError> {
        let project = &self.project;
        let (lock, lock_name) = project
            .lock_file()?
            .ok_or_else(|| ProjectError::NoLock(project.name().to_owned()))?;
        let mut public = self.lock.clone().without_credentials();
        // The names of the recipe's users are private.
        public.ids.recipe = PinnedIds::default();
        // So are those of its secrets, and whether old keys still work. Only the boot files are signed.
        public.former_secrets.clear();
        let public = public.with_keys(KeyGenerations {
            boot: self.lock.keys().boot,
            ..KeyGenerations::default()
        });
        let lock = if public.is_written_as(&lock) {
            lock
        } else {
            public.to_text()?
        };
        let public = PublicInputs {
            recipe: public_recipe(project.text(), &project.recipe)
                .map_err(|error| Failure::Recipe.error(error))?,
            lock: credentials::without_login(&lock),
        };
        self.check_same_shared_parts(&public, &lock_name)
            .map_err(|error| {
                error
                    .while_doing("removing private settings from the release's recipe")
                    .hint("this is a bug in imgbuild: report it with the output of `imgbuild show NAME`")
            })?;
        self.warn_about_queries();
        Ok(public)
    }

    fn check_same_shared_parts(
        &self,
        public: &PublicInputs,
        lock_name: &str,
    ) -> Result<(), AnyError> {
        let mut source = self.project.source.clone();
        source.text.clone_from(&public.recipe);
        let recipe = source.load().map_err(ProjectError::Mistakes)?.recipe;
        Lock::parse(&public.lock, lock_name, &public.recipe)?.check(&recipe)?;
        let (full, reduced) = (
            self.plan_for(&self.project.recipe)?,
            self.plan_for(&recipe)?,
        );
        if full.platforms != reduced.platforms || full.platform_of != reduced.platform_of {
            return Err(Failure::Other.error("the result would build different images"));
        }
        Ok(())
    }

    fn plan_for(&self, recipe: &Recipe) -> Result<BuildPlan, AnyError> {
        Ok(BuildPlan::new(&PlanInput {
            recipe,
            lock: &self.lock,
            epoch: self.times.now,
            shared: self.times.shared,
            nodes: &Vec::from_iter(&recipe.nodes),
            formats: &self.formats,
            sources: &self.sources,
            local: self.local_content()?,
            owner: &self.project.root_owner(),
        })?)
    }

    /// Warns about the parts of queries that were not recognised as credentials.
    fn warn_about_queries(&self) {
        for download in &self.lock.content.downloads {
            let kept = Vec::from_iter(credentials::kept_parameters(&download.url));
            if !kept.is_empty() {
                self.events.warn(format!(
                    "the release publishes the query string of the download {} ({}): if it has a token, \
                     remove that and put a login for the server into ~/.netrc",
                    download.name,
                    kept.join(", ")
                ));
            }
        }
    }
}
