//! Tests that go from a release archive to a healthy cluster on freshly installed distributions.

mod distributions;
