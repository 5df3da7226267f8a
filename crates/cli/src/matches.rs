//! Helpers for parsed arguments.

use clap::ArgMatches;

/// Returns the arguments of the innermost subcommand.
pub(crate) fn leaf(matches: &ArgMatches) -> &ArgMatches {
    matches.subcommand().map_or(matches, |(_, inner)| leaf(inner))
}

/// Validates the name of a Kubernetes object.
pub(crate) fn parse_name(text: &str) -> Result<String, String> {
    let is_name = object::names::dns1123_subdomain_errors(text).is_empty();
    is_name
        .then(|| text.to_owned())
        .ok_or_else(|| "a name can contain only lowercase letters, digits, hyphens and dots".to_owned())
}
