//! Integration tests of `apiserver`.

mod fuzz;
mod real_objects;
mod recordings;
mod replay;
mod scripted;
mod scripts;
