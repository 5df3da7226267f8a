//! Compressed and packed input, in every order people make it, and the limits it has.

use flate2::Compression;
use flate2::write::{DeflateEncoder, GzEncoder};
use object::ObjectExt;
use source::{Loaded, Options, read_path, read_stream};
use std::io::Write;
use testkit::TestDir;

const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: a, namespace: x}}\n";
const NODE: &str = r#"{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}}"#;

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

fn xz(content: &[u8]) -> Vec<u8> {
    let mut encoder = lzma_rust2::XzWriter::new(Vec::new(), lzma_rust2::XzOptions::with_preset(0)).unwrap();
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

/// Names are written as they are, also those that no tool should follow.
fn tar(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.as_gnu_mut().unwrap().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_cksum();
        archive.append(&header, *content).unwrap();
    }
    archive.into_inner().unwrap()
}

fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut archive = rawzip::ZipArchiveWriter::new(&mut bytes);
    for (name, content) in files {
        let file = archive.new_file(name).compression_method(rawzip::CompressionMethod::DEFLATE);
        let (mut entry, config) = file.start().unwrap();
        let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::default()));
        writer.write_all(content).unwrap();
        let (encoder, descriptor) = writer.finish().unwrap();
        encoder.finish().unwrap();
        entry.finish(descriptor).unwrap();
    }
    archive.finish().unwrap();
    bytes
}

fn read(bytes: &[u8]) -> Loaded {
    read_stream(bytes, &Options::default()).expect("something to read")
}

fn error_text(loaded: &Loaded) -> String {
    loaded.problems.iter().map(|problem| format!("{problem}\n")).collect()
}

#[test]
fn archives_are_read_in_every_order() {
    let files: [(&str, &[u8]); 4] = [
        ("./dump/pods.yaml", POD.as_bytes()),
        ("dump/node.json", NODE.as_bytes()),
        ("dump/._a.yaml", b"\0\x05"),
        ("a.log", b"kind: Pod"),
    ];
    let nested = zip(&[("all/dump.tgz", &gzip(&tar(&files)))]);
    for bytes in [tar(&files), xz(&tar(&files)), gzip(&tar(&files)), zip(&files), gzip(&zip(&files)), nested]
    {
        let loaded = read(&bytes);
        assert_eq!(error_text(&loaded), "");
        assert_eq!((loaded.view.count("pods"), loaded.view.count("nodes"), loaded.objects), (1, 1, 2));
        assert!(loaded.notes.iter().any(|note| note.starts_with("skipped 1 file")), "{:?}", loaded.notes);
    }
    let two = [gzip(POD.as_bytes()), gzip(NODE.as_bytes())].concat();
    assert_eq!(read(&two).objects, 2, "parts of one stream");
}

#[test]
fn an_archive_is_detected_by_content_even_in_a_directory() {
    let folder = TestDir::new();
    for (name, content) in [("b.bin", gzip(POD.as_bytes())), ("c.yaml", zip(&[("n.json", NODE.as_bytes())]))]
    {
        std::fs::write(folder.path().join(name), content).unwrap();
    }
    let loaded = read_path(folder.path(), &Options::default()).unwrap();
    assert_eq!((loaded.view.count("nodes"), error_text(&loaded).as_str()), (1, ""));
    let pod = read_path(&folder.path().join("b.bin"), &Options::default()).unwrap();
    assert_eq!(pod.view.list("pods").map(ObjectExt::name).collect::<Vec<_>>(), ["a"]);
}

#[test]
fn archive_entry_names_cannot_escape_the_directory() {
    let folder = TestDir::new();
    folder.write("in/a.txt", "");
    let names: [(&str, &[u8]); 2] =
        [("../../outside.yaml", POD.as_bytes()), ("/etc/\u{1b}[2Jhere.yaml", b"a: [")];
    for archive in [tar(&names), zip(&names)] {
        let path = folder.path().join("in/evil");
        std::fs::write(&path, archive).unwrap();
        let loaded = read_path(&path, &Options::default()).unwrap();
        assert_eq!(loaded.objects, 1);
        let message = error_text(&loaded);
        assert!(message.contains("in/evil/etc/\u{fffd}[2Jhere.yaml:"), "{message}");
    }
    let mut left: Vec<_> =
        std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    left.retain(|name| name != "in");
    assert_eq!(left, Vec::<std::ffi::OsString>::new());
}

#[test]
#[ignore = "slow"]
fn decompression_bombs_are_rejected() {
    let blanks = vec![b' '; 20 << 20];
    let packed = gzip(&blanks);
    for bomb in [xz(&blanks), gzip(&packed), packed] {
        let message = error_text(&read(&bomb));
        assert!(message.contains("more than 400 times its size"), "{message}");
    }
    let many = zip(&[("a.yaml", blanks[..1 << 20].as_ref()); 20]);
    let message = error_text(&read(&many));
    assert!(message.contains("more than 400 times its size"), "many files count together: {message}");
}

#[test]
fn archive_nesting_is_limited() {
    let mut bytes = POD.as_bytes().to_vec();
    for _ in 0..8 {
        bytes = gzip(&bytes);
    }
    assert_eq!(read(&bytes).objects, 1);
    let message = error_text(&read(&gzip(&bytes)));
    assert!(message.contains("nested more than 8 levels deep"), "{message}");
}

#[test]
fn a_truncated_archive_yields_its_earlier_entries() {
    let pods: String =
        (0..2000).map(|pod| POD.replace("name: a", &format!("name: a{pod}")) + "---\n").collect();
    let packed = gzip(pods.as_bytes());
    let loaded = read(&packed[..packed.len() / 2]);
    assert!(loaded.objects > 100, "{}", loaded.objects);
    assert!(error_text(&loaded).contains("the file is truncated"), "{}", error_text(&loaded));
}

#[test]
fn unsupported_archive_formats_get_a_hint() {
    for (head, expected) in [
        (&b"BZh91AY"[..], "bzip2 compression is not supported; unpack the file first with bunzip2"),
        (b"\x89PNG\r\n\x1a\n\0\0", "this is an image"),
        (b"%PDF-1.7\n%\xe2\xe3", "this is a PDF document"),
    ] {
        let message = error_text(&read(head));
        assert!(message.contains(expected), "{message}");
    }
    let table = zip(&[("[Content_Types].xml", b"<Types/>")]);
    assert!(error_text(&read(&table)).contains("an Office document"));
}

#[test]
fn a_truncated_or_damaged_xz_archive_is_an_error() {
    let packed = xz(&tar(&[("pod.yaml", POD.as_bytes())]));

    // The first six bytes identify the format.
    for position in 6..packed.len() {
        assert_ne!(error_text(&read(&packed[..position])), "", "cut at {position}");
    }

    let mut damaged = packed.clone();
    damaged[packed.len() / 2] ^= 1;
    assert_ne!(error_text(&read(&damaged)), "");
}

#[test]
fn an_xz_dictionary_above_the_memory_limit_is_refused() {
    let mut packed = xz(POD.as_bytes());
    assert_eq!(read(&packed).objects, 1);

    // The block header follows the 12 bytes of the stream header. Size code 36 means 1 GiB.
    packed[16] = 36;
    let mut checksum = flate2::Crc::new();
    checksum.update(&packed[12..20]);
    packed[20..24].copy_from_slice(&checksum.sum().to_le_bytes());

    let errors = error_text(&read(&packed));
    assert!(errors.contains("more than 128 MiB of memory"), "{errors}");
}
