//! The Homebrew formula, which installs a tarball with its completions and man pages.

use super::SUMMARY;
use super::downloads::Downloads;

const METHODS: &str = r##"
  def install
    bin.install "seaworthy"
    bin.install_symlink "seaworthy" => "kubectl-seaworthy"
    bash_completion.install "completions/seaworthy.bash" => "seaworthy"
    zsh_completion.install "completions/_seaworthy"
    fish_completion.install "completions/seaworthy.fish"
    man1.install Dir["man/man1/*"]
    doc.install "THIRD-PARTY.txt"
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/seaworthy --version")
  end
end
"##;

pub(super) fn formula(downloads: &Downloads) -> String {
    let mut text = format!("class Seaworthy < Formula\n  desc \"{SUMMARY}\"\n");
    if let Some(homepage) = &downloads.homepage {
        text += &format!("  homepage \"{homepage}\"\n");
    }
    text += &format!("  version \"{}\"\n  license \"{}\"\n", downloads.version, env!("CARGO_PKG_LICENSE"));

    for tarball in &downloads.tarballs {
        let os = if tarball.platform.os == "darwin" { "mac" } else { "linux" };
        let cpu = if tarball.platform.architecture == "arm64" { "arm" } else { "intel" };
        text += &format!("\n  if OS.{os}? && Hardware::CPU.{cpu}?\n");
        text += &format!("    url \"{}\"\n", downloads.url(&tarball.file()));
        text += &format!("    sha256 \"{}\"\n  end\n", tarball.sha256);
    }

    text + METHODS
}
