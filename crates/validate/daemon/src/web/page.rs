//! The layout and components of all pages. Only templates write HTML, and they escape all text.

use super::{ErrorResponse, HTML, RequestContext, WebResult, body};
use askama::Template;
use bytes::Bytes;
use host::url::escape;
use http::{HeaderValue, Response, StatusCode};
use http_body_util::Full;
use object::Time;

/// The page size of long tables.
pub(super) const ROWS: i64 = 100;

const MENU: [(&str, &str); 6] = [
    ("/", "Overview"),
    ("/incidents", "Incidents"),
    ("/findings", "Findings"),
    ("/runs", "Runs"),
    ("/rehearsals", "Rehearsals and bugs"),
    ("/tasks", "Tasks"),
];

/// A piece of text, which may be a link or a button.
#[derive(Clone, Default)]
pub(super) struct Item {
    pub text: String,
    pub class: String,
    pub link: String,
    /// A second line of text.
    pub detail: String,
    /// If set, the item is a button that posts this task name to `link`.
    pub posts: Option<String>,
    /// The class and the percentage of a bar in front of the text.
    pub bar: Option<(&'static str, i64)>,
}

/// A field of a form. With choices, it is a drop-down list.
pub(super) struct Input {
    pub name: &'static str,
    pub value: String,
    pub choices: Vec<String>,
}

pub(super) fn text(text: impl ToString) -> Item {
    Item { text: text.to_string(), ..Item::default() }
}

pub(super) fn badge(word: &str) -> Item {
    text(word).class(format!("badge {word}"))
}

pub(super) fn time(seconds: Option<i64>) -> Item {
    let written = seconds
        .map(|seconds| Time::from_unix_seconds(seconds).rfc3339().replace('T', " ").replace('Z', " UTC"));
    text(written.unwrap_or_default()).class("time")
}

pub(super) fn task(name: &str) -> Item {
    text(name).link(format!("/runs?task={}", escape(name)))
}

impl Item {
    pub(super) fn link(self, link: impl Into<String>) -> Self {
        Self { link: link.into(), ..self }
    }

    pub(super) fn class(self, class: impl Into<String>) -> Self {
        Self { class: class.into(), ..self }
    }

    pub(super) fn detail(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }
}

pub(super) enum Block {
    /// Items side by side.
    Line(Vec<Item>),
    Facts(Vec<(&'static str, Item)>),
    Table {
        class: &'static str,
        head: Vec<&'static str>,
        rows: Vec<Vec<Item>>,
    },
    /// The HTML of a finding, which must come from [`report::write`].
    Finding(String),
    /// The namespaces to choose from, and the selected one.
    Namespaces(Vec<String>, String),
    /// The pieces of a log, each with the classes of its colors.
    Output(Vec<Item>),
    /// The log of a workflow step, which can be folded.
    Step {
        name: String,
        status: Item,
        spans: Vec<Item>,
        link: String,
        is_open: bool,
    },
    /// The form that starts a task for an object.
    Start(String, Vec<Input>),
    /// A search field, with the current query and `state` filter.
    Search(String, String),
    /// The login form, with the path to redirect to.
    Login(String),
}

impl Block {
    /// Creates a table, or the text `empty` if there are no rows.
    pub(super) fn table(head: &[&'static str], rows: Vec<Vec<Item>>, empty: &str) -> Self {
        if rows.is_empty() {
            Self::Line(vec![text(empty).class("muted")])
        } else {
            Self::Table { class: "rows", head: head.to_vec(), rows }
        }
    }
}

/// A heading and its content.
pub(super) type Section = (&'static str, Vec<Block>);

#[derive(Template)]
#[template(path = "page.html")]
struct Page<'a> {
    title: &'a str,
    prefix: &'a str,
    /// The user's name from a proxy, or empty.
    user: &'a str,
    cluster: &'a str,
    /// The active menu entry.
    open: &'a str,
    is_inside: bool,
    is_admin: bool,
    proof: &'a str,
    sections: &'a [Section],
}

impl RequestContext<'_> {
    pub(super) fn page(&self, title: &str, sections: &[Section]) -> WebResult {
        let user = self.user.as_ref();
        let page = Page {
            title,
            prefix: &self.server.prefix.0,
            user: user.map_or("", |user| &user.name),
            cluster: user.map_or("", |_| &self.server.engine.config.cluster),
            open: MENU
                .iter()
                .map(|(path, _)| *path)
                .rfind(|path| self.path.starts_with(path))
                .unwrap_or_default(),
            is_inside: user.is_some(),
            is_admin: user.is_some_and(|user| user.is_admin),
            proof: user.map_or("", |user| &user.proof),
            sections,
        };
        body(HTML, page.render()?)
    }

    pub(super) fn error_page(&self, ErrorResponse(status, message): &ErrorResponse) -> Response<Full<Bytes>> {
        let mut title = status.canonical_reason().unwrap_or_default();
        let needs_token = *status == StatusCode::UNAUTHORIZED;
        let mut blocks =
            Vec::from_iter((!message.is_empty()).then(|| Block::Line(vec![text(message).class("problem")])));
        if needs_token {
            title = "Log in";
            blocks.push(Block::Login(if self.head.method == "POST" {
                self.field("next")
            } else {
                self.head
                    .uri
                    .query()
                    .map_or_else(|| self.path.to_owned(), |query| format!("{}?{query}", self.path))
            }));
        }
        let response = if self.path.starts_with("/api/") {
            let message = if message.is_empty() {
                "Send the header Authorization: Bearer TOKEN."
            } else {
                message.as_str()
            };
            super::api::json_body(&object::value!({"error": message}))
        } else {
            self.page(title, &[("", blocks)])
        };
        let mut response = response.unwrap_or_default();
        *response.status_mut() = *status;
        response.headers_mut().extend(
            needs_token.then(|| (http::header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))),
        );
        response
    }

    /// Returns the offset of this page's first row.
    pub(super) fn offset(&self) -> i64 {
        self.field("from").parse::<u32>().unwrap_or(0).into()
    }

    /// Returns the pagination links for a table with `all` rows.
    pub(super) fn pager(&self, all: i64) -> Block {
        let kept: String = self
            .form
            .split('&')
            .filter(|pair| !pair.is_empty() && !pair.starts_with("from="))
            .map(|pair| format!("{pair}&"))
            .collect();
        let from = self.offset();
        let link = |words: &str, from: i64| text(words).link(format!("?{kept}from={from}"));

        let items = [
            (all > ROWS && from < all)
                .then(|| text(format!("{} to {} of {all}", from + 1, all.min(from + ROWS))).class("muted")),
            (from > 0).then(|| link("Previous", (from.min(all) - ROWS).max(0))),
            (from + ROWS < all).then(|| link("Next", from + ROWS)),
        ];
        Block::Line(items.into_iter().flatten().collect())
    }
}
