//! Reduces the user of an audit event to a short name, and to what the default FlowSchemas match.

use object::{Value, value};

const NAME_CHARS_MAX: usize = 40;
/// The programs that ask for protobuf, by the start of their user agent.
const USE_PROTOBUF: [&str; 5] =
    ["kube-apiserver/", "kube-controller-manager/", "kube-proxy/", "kube-scheduler/", "kubelet/"];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Client {
    pub name: String,
    identity: Identity,
    /// Whether it is in `system:masters`, which flow control exempts.
    is_exempt: bool,
    pub protobuf: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Node,
    /// `NAMESPACE/NAME`
    ServiceAccount(String),
    /// The controller manager or the scheduler.
    Component,
    Other,
}

/// Returns a text as a part of a client's name.
pub(super) fn slug(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let joined = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
    joined[..joined.len().min(NAME_CHARS_MAX)].trim_end_matches('-').to_owned()
}

impl Client {
    pub(super) fn new(user: &str, groups: &[String], user_agent: &str) -> Self {
        let (name, identity) = match user.split(':').collect::<Vec<_>>()[..] {
            ["system", "node", ..] => ("kubelets".to_owned(), Identity::Node),
            ["system", "serviceaccount", namespace, name] => {
                (slug(name), Identity::ServiceAccount(format!("{}/{}", slug(namespace), slug(name))))
            }
            ["system", name @ ("kube-controller-manager" | "kube-scheduler")] => {
                (name.to_owned(), Identity::Component)
            }
            // What follows the second part can be the ID of a bootstrap token.
            ["system", name, ..] => (slug(name), Identity::Other),
            // The end of an OIDC or IAM name identifies the person, and the domain of an address adds nothing.
            _ => (
                slug(user.rsplit([':', '#', '/']).next().unwrap_or(user).split('@').next().unwrap_or(user)),
                Identity::Other,
            ),
        };

        Self {
            name: if name.is_empty() { "unnamed".to_owned() } else { name },
            identity,
            is_exempt: groups.iter().any(|group| group == "system:masters"),
            protobuf: USE_PROTOBUF.iter().any(|prefix| user_agent.starts_with(prefix)),
        }
    }

    /// Returns the fields of `topology.clients` that select the same priority level.
    pub(super) fn fields(&self) -> Value {
        let name = &self.name;
        let mut fields = match &self.identity {
            Identity::Node => value!({"user": "system:node:observed", "groups": ["system:nodes"]}),
            Identity::ServiceAccount(account) => value!({"serviceAccount": account}),
            Identity::Component => value!({"user": format!("system:{name}")}),
            Identity::Other => value!({"user": name}),
        };
        if self.is_exempt {
            fields.push(&["groups"], "system:masters");
        }
        fields
    }
}
