//! From a release's archive to a healthy cluster on freshly installed distributions.

mod distributions;
