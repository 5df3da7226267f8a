//! Integration tests of `apiserver`.

mod content_types;
mod fuzz;
mod incremental;
mod real_objects;
mod recordings;
mod replay;
mod scripted;
mod scripts;
