//! URLs of directories on web servers.

/// Validates a directory URL (http or https, with a host and no query) and strips its trailing
/// slash.
pub(super) fn directory(text: &str) -> Option<String> {
    let rest = text
        .strip_prefix("http://")
        .or_else(|| text.strip_prefix("https://"))?;
    let visible = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'?' | b'#' | b'"');
    let right = !rest.is_empty() && !rest.starts_with('/') && rest.bytes().all(visible);
    right.then(|| text.trim_end_matches('/').to_owned())
}
