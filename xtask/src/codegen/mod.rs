//! Generates the tables of the `schema` and `api-formats` crates from the Go module `k8s.io/kubernetes` and
//! its staging modules.
//!
//! The tables are committed. Each records its sources and a digest of its content, so [`check_contents`]
//! detects an edited or outdated table without Go. `cargo xtask codegen --check` needs Go: it regenerates the
//! tables and compares them.

mod columns;
mod components;
mod descriptions;
mod enums;
mod gates;
mod gotext;
mod internal;
mod releases;
mod resources;
mod served;
mod structs;
mod table;
mod types;

use std::fs;
use std::path::Path;

use releases::Release;

/// Increment this with every change that alters a table. That marks the committed tables as outdated.
const GENERATOR: u32 = 3;

/// The releases in the tables, oldest first: the newest patch of each minor version that the Go module proxy
/// had.
///
/// Each has its hash from Go's checksum database, which covers all inputs of the tables.
const MODULES: [Module; 9] = [
    Module {
        minor: 29,
        version: "v1.29.15",
        sum: "h1:hLcyf3XmxtfkubCEmmPX5QVD7lDclXjvEUrJeP283LM=",
        staging: &[
            "h1:QxPcAheYujeBwkdiE0vMyKkAtqUq5YNyXVqimT+me44=",
            "h1:aLc0wghElkdnTO7TMVTxTrifoXah1lqRL8s6szDHGbg=",
            "h1:XI5axgsWqMlIIgpHbcz5vPjk06i3ibHv5FUdSfdtQLU=",
            "h1:pDw+YxD7Ck4w3xfiI//F33/DKSucFaoLcRnT7c1OSoc=",
            "h1:OgRJ1fJggTkpgZkRoz9kNsAONp3IvnvnbztQyI5NyB4=",
            "h1:CvmXXTDyk43FDaiJ/Rp+yWFjw6hkUI2t7mIJUrK5j00=",
            "h1:kfX2YVJfF6kKegVKxvUrhmWJz3powLLSFdZGJIzh7ik=",
        ],
    },
    Module {
        minor: 30,
        version: "v1.30.14",
        sum: "h1:MrlKXh9uhLIJpyxOeXhcndzRVSvwiV9iJ8NgH8nqPsg=",
        staging: &[
            "h1:iPq9YNOz1vHcSuN9YTmRUt8iPpB1cYPxxjgbY25xfS4=",
            "h1:2OvEYwWoWeb25+xzFGP/8gChu+MfRNv24BlCQdnfGzQ=",
            "h1:7hi4CMq9EVT4vjdFpDZ/E1yOqhfU5IDHl2M8bexjA4s=",
            "h1:pDvSOoCAeUJ8P9W7OO5uTzGYsI+zP+F+qGCgjfsfjYY=",
            "h1:3iafln8nzOOShuTogncNiIM83FXxfqy3EaZMENjNn2o=",
            "h1:kDevqj2uEZLJTh8wCsEkpELPUwSRHV64h0zA7N0fe38=",
            "h1:U4p2+pPefGi4XzhLjugQbYIhjIqKTM7LsUh5g5A1IOw=",
        ],
    },
    Module {
        minor: 31,
        version: "v1.31.14",
        sum: "h1:UtjLfqvXLuSVDdJ4+NpQCIfFkKkLnAAVmxAEMsnkhjk=",
        staging: &[
            "h1:xYn/S/WFJsksI7dk/5uBRd3Umm/D8W5g7sRnd4csotA=",
            "h1:/eMIwjv+GFm6A/sSGlB1NupBU6wTDPhEWsju0Fj69kY=",
            "h1:1KupD0PyU7CgiT/PiZPSgZhTCL2KGwvXd1ejGcxjEfg=",
            "h1:n0KI0zLT5WiL/zfk2sT315oGgGXrJ51DTdnUS+XQe4A=",
            "h1:DORopWIu2qg7gmVyA9UUGGGmO1Rmnq5Oe+GmsKen3yo=",
            "h1:VNjBuEMmvlwL4twRlMmlaVmsodIRaNivXcZoAx1/x7Q=",
            "h1:lfF6mCGLS4utmUNDCx9c2i8o6UPfSzL1z36I1OTDdfc=",
        ],
    },
    Module {
        minor: 32,
        version: "v1.32.13",
        sum: "h1:5TGYdZ6YZqdp6h/Rp1vX/4TIoybMPdgv97LCZCtPuNQ=",
        staging: &[
            "h1:CAtHUTtSau6UhSGcrypjKXc2365TncaxUtrIfnjUPGE=",
            "h1:OQ1djPkMwU8F9BQwZUW314DdYsalB8hRvBgLRqimJdo=",
            "h1:3M8y1UNKgAp/I+T4TDEeqXiR1wj8nrqzTqgMHRKsO8A=",
            "h1:g77ATtAar5MzM0P4XtBwkR1u7AgccUJzC6lZ4sADOns=",
        ],
    },
    Module {
        minor: 33,
        version: "v1.33.5",
        sum: "h1:uf0/5VVQodYf61FudCbwtWjg5ApQcKKA7mwanTLjxyw=",
        staging: &[
            "h1:YR+uhYj05jdRpcksv8kjSliW+v9hwXxn6Cv10aR8Juw=",
            "h1:NiT64hln4TQXeYR18/ES39OrNsjGz8NguxsBgp+6QIo=",
            "h1:93NZh6rmrcamX/tfv/dZrTsMiQX69ufANmDcKPEgSeA=",
            "h1:5libMG9e4m9lwhNBT89bBCd9x/rZebMahw5CHq9DE/Q=",
        ],
    },
    Module {
        minor: 34,
        version: "v1.34.4",
        sum: "h1:Yy6R4QB8C9kJPp25GFqEvX5XQwY5qzKeqD0Xx6oAcmk=",
        staging: &[
            "h1:Z5hsoQcZ2yBjelb9j5JKzCVo9qv9XLkVm5llnqS4h+0=",
            "h1:C5SiSzLEMyWIk53sSbnk0WlOOyqv/MFnWvuc/d6M+xc=",
            "h1:TAh2mEduc27sR7lfEthOL2oNeQuux9pQCEJCVC9Gxrs=",
            "h1:b2Y07+HfImko/ru5BSMsWOSndGJ7+gc5AyZe/rgc+wI=",
        ],
    },
    Module {
        minor: 35,
        version: "v1.35.4",
        sum: "h1:o/8dBC/pHVpYoGV4OAIytAlNPZbdYVTXJHoYvXC4qzM=",
        staging: &[
            "h1:P7nFYKl5vo9AGUp1Z+Pmd3p2tA7bX2wbFWCvDeRv988=",
            "h1:xtdom9RG7e+yDp71uoXoJDWEE2eOiHgeO4GdBzwWpds=",
            "h1:HeP+Upp7ItdvnyGmub0yoix+2z5+ev4M5cE5TCgtOUU=",
            "h1:6eR50WHwqSYJQTR6QxEG5fRW2vBA6Yoqzp72hw76koE=",
        ],
    },
    Module {
        minor: 36,
        version: "v1.36.3",
        sum: "h1:qDQdoMiluAE2Eab6Fa52YV+WjiGz9mZFFoagEA6cI+o=",
        staging: &[
            "h1:NxB+05W2UGqXWFXcLO0RB5cnqnUPP5v5sVlaOH0Iz4w=",
            "h1:PkzMRBRG8joFD8EhCuQAtNPvJlxb82FwplP26HIzvAM=",
            "h1:dPmOAPhwTtqb1bTxbFPsy18KHPhktQeO3WUPXunZIB0=",
            "h1:eypRCZKyGx3u9TLdnLva47l6R/67Zs9h9FQI+uMruaY=",
        ],
    },
    Module {
        minor: 37,
        version: "v1.37.0",
        sum: "h1:TDSD+Izz9inqs7SmtJCAu7L5/DuYW9hAZ3GBdF6Ddkw=",
        staging: &[
            "h1:Z//Vj9N7RA/yS2sDmxyeo7h+RR4zbUrd2vrd3Z0TbB4=",
            "h1:Np2AbDtf8x6RDHiD8T9LbKJ9gaegeVNa8yNm5FuGKm0=",
            "h1:zRMQ3+/LIE5oZ0tVvXwYHC+dIkSP5cjNWju7AZU1LOI=",
            "h1:XCCpIDBzwM1s+FdQEiTuyFcPtByVLfJ7NyVrj8YDbTw=",
        ],
    },
];

/// One version of the Go module `k8s.io/kubernetes`.
struct Module {
    /// The minor version, 36 for 1.36.
    minor: u8,
    version: &'static str,
    sum: &'static str,
    /// The hashes of the [`STAGING`] modules that are read for this release.
    staging: &'static [&'static str],
}

const TABLES: [&str; 6] = [
    "crates/kubernetes/schema/tables/resources.txt",
    "crates/kubernetes/schema/tables/types.txt",
    "crates/kubernetes/schema/tables/descriptions.txt",
    "crates/kubernetes/schema/tables/internal.txt",
    "crates/kubernetes/schema/tables/components.txt",
    "crates/kubernetes/api-formats/tables/columns.txt",
];

/// The release whose printer columns are used for all served versions.
const COLUMNS_MINOR: u8 = 36;
/// Modules that are released together with `k8s.io/kubernetes`, as v0 where that is v1, and declare API types. The last
/// three declare feature gates, and are read only before 1.32.
const STAGING: [&str; 7] = [
    "k8s.io/api",
    "k8s.io/apimachinery",
    "k8s.io/apiextensions-apiserver",
    "k8s.io/kube-aggregator",
    "k8s.io/apiserver",
    "k8s.io/component-base",
    "k8s.io/controller-manager",
];

type Outcome<T> = Result<T, String>;

/// Runs `cargo xtask codegen [--check | --digests]` in the workspace at `root`.
///
/// Without an option it writes the tables, and `--check` only compares them. Both need Go and, the first
/// time, the network. `--digests` needs neither and runs [`check_contents`].
pub fn run(root: &Path, arguments: &[String]) -> Outcome<String> {
    let check = match arguments {
        [] => false,
        [only] if only == "--check" => true,
        [only] if only == "--digests" => {
            let faults = check_contents(root);
            return if faults.is_empty() { Ok(String::new()) } else { Err(faults.join("\n")) };
        }
        _ => return Err("usage: cargo xtask codegen [--check | --digests]".to_owned()),
    };
    let releases = MODULES.iter().map(Release::fetch).collect::<Outcome<Vec<_>>>()?;
    let shown = releases.iter().find(|release| release.minor == COLUMNS_MINOR);
    let shown = shown.ok_or("the release whose columns are shown is not read")?;
    let contents = [
        resources::table(&releases)?,
        types::table(&releases)?,
        descriptions::table(&releases)?,
        internal::table(&releases)?,
        components::table(&releases)?,
        columns::table(shown)?,
    ];
    let mut summary = String::new();
    for (name, content) in TABLES.iter().zip(contents) {
        let path = root.join(name);
        if check {
            let committed =
                fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
            if committed != content {
                return Err(format!("{name} is not what codegen makes; run cargo xtask codegen"));
            }
        } else {
            fs::write(&path, &content).map_err(|error| format!("{}: {error}", path.display()))?;
        }
        let verb = if check { "is fresh" } else { "written" };
        summary.push_str(&format!("{name} {verb}, {} bytes\n", content.len()));
    }
    Ok(summary)
}

/// Returns the problems that can be detected without Go: a table that is missing, was edited by hand, or
/// comes from another generator version or other modules.
pub fn check_contents(root: &Path) -> Vec<String> {
    let mut faults = Vec::new();
    for name in TABLES {
        match fs::read_to_string(root.join(name)) {
            Ok(text) => faults.extend(table::fault(&text).map(|fault| format!("{name}: {fault}"))),
            Err(error) => faults.push(format!("{name}: {error}")),
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn committed_tables_are_what_the_generator_wrote() {
        let root = &crate::root();
        assert_eq!(check_contents(root), Vec::<String>::new());
    }
}
