use zeroize::Zeroizing;

/// A private key, or the cluster's secret, as text.
///
/// It implements none of `Debug`, `Display` and `Serialize`, so the text is only accessible through
/// [`PrivateText::expose`], which is easy to grep for. It is zeroized on drop.
#[derive(Clone)]
pub struct PrivateText(Zeroizing<String>);

impl PrivateText {
    /// Wraps secret text.
    pub(crate) fn new(text: Zeroizing<String>) -> Self {
        Self(text)
    }

    /// Returns the secret text. Write it only to its intended destination.
    pub fn expose(&self) -> &str {
        &self.0
    }
}
