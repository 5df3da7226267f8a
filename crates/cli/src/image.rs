//! The container image of the pods that commands create.

use crate::console::Console;

pub(crate) struct Image {
    pub name: String,
    /// Whether `--image` or `SEAWORTHY_IMAGE` has named it.
    pub is_named: bool,
    /// The settings with which the user can name it.
    settings: &'static str,
}

impl Image {
    /// Returns the image of `--image`, or else that of `SEAWORTHY_IMAGE`, or else the one that is compiled in.
    pub(crate) fn select(flag: Option<&str>) -> Self {
        let named = flag.map(str::to_owned).or_else(|| std::env::var("SEAWORTHY_IMAGE").ok());

        Self::new(named, "--image or SEAWORTHY_IMAGE")
    }

    /// Ignores `SEAWORTHY_IMAGE`, for an image that may need the user's programs in addition to Seaworthy.
    pub(crate) fn from_flag(flag: Option<&str>) -> Self {
        Self::new(flag.map(str::to_owned), "--image")
    }

    fn new(named: Option<String>, settings: &'static str) -> Self {
        match named.filter(|name| !name.is_empty()) {
            Some(name) => Self { name, is_named: true, settings },
            None => Self { name: compiled_in(), is_named: false, settings },
        }
    }

    /// Says how to build the image if no registry has it. That is no error, because it may be loaded onto the nodes.
    pub(crate) fn warn_if_unpublished(&self, console: &Console) {
        if self.is_named || published_repository().is_some() {
            return;
        }

        console.warn(
            &format!(
                "the image {} is in no registry, because this binary was built from source; \
                 pods start only on nodes that already have it",
                self.name
            ),
            &format!(
                "run `cargo xtask dist` in Seaworthy's source on Linux, push target/dist/*.oci.tar to your registry, \
                 and pass its name with {}",
                self.settings
            ),
        );
    }
}

pub(crate) fn compiled_in() -> String {
    format!("{}:{}", published_repository().unwrap_or("seaworthy"), env!("CARGO_PKG_VERSION"))
}

/// Returns the repository to which the release of this binary pushes its image.
fn published_repository() -> Option<&'static str> {
    option_env!("SEAWORTHY_BUILD_IMAGE").filter(|repository| !repository.is_empty())
}

pub(crate) fn pull_secrets() -> Vec<String> {
    let names = std::env::var("SEAWORTHY_IMAGE_PULL_SECRETS").unwrap_or_default();

    names.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}
