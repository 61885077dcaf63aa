//! Options of `graph`.

use super::common::BuildArgs;
use super::complete;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use imgbuild_recipe::resolved::ImageFormat;

/// Options of `graph`.
#[derive(Args, Debug, Clone)]
pub(crate) struct GraphArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The output format.
    #[arg(
        long = "format",
        value_name = "FORMAT",
        default_value = "dot",
        value_delimiter = ',',
        value_parser = form_parser()
    )]
    form: Vec<FormOrImage>,

    #[command(flatten)]
    build: BuildArgs,
}

/// Output format of the build graph.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum GraphForm {
    /// All steps, in Graphviz's DOT language.
    Dot,
    /// An SVG diagram with one box per kind of step.
    Svg,
}

/// A value of `--format`. It originally took image formats, which now belong to `--image-format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FormOrImage {
    Form(GraphForm),
    Image(ImageFormat),
}

fn form_parser() -> impl TypedValueParser<Value = FormOrImage> {
    let forms = GraphForm::value_variants()
        .iter()
        .filter_map(GraphForm::to_possible_value);
    let images = ImageFormat::ALL.map(|format| PossibleValue::new(format.as_str()).hide(true));
    PossibleValuesParser::new(forms.chain(images)).try_map(|word| {
        GraphForm::from_str(&word, false)
            .map(FormOrImage::Form)
            .or_else(|_| word.parse().map(FormOrImage::Image))
    })
}

impl GraphArgs {
    /// Returns the output form. If several are given, the last one wins.
    pub(crate) fn form(&self) -> GraphForm {
        self.form
            .iter()
            .rev()
            .filter_map(|one| match one {
                FormOrImage::Form(form) => Some(*form),
                FormOrImage::Image(_) => None,
            })
            .next()
            .unwrap_or(GraphForm::Dot)
    }

    /// Returns the arguments of the build to graph.
    pub(crate) fn build_args(&self) -> BuildArgs {
        let mut build = self.build.clone();
        build
            .format
            .extend(self.form.iter().filter_map(|one| match one {
                FormOrImage::Form(_) => None,
                FormOrImage::Image(format) => Some(*format),
            }));
        build
    }
}
