//! Reads `commands.yaml`, and selects the commands that fit a cluster.

use document::{Document, Fields, Node, Read};
use object::ObjectExt;
use rules::{NodePlatforms, Parameters};
use std::sync::LazyLock;
use view::View;

/// The name of the commands for an unknown platform.
const OTHER: &str = "other";
/// The platform of nodes that have no label of any other.
const DEFAULT_PLATFORM: &str = "kubeadm";

pub(super) static COMMANDS: LazyLock<Commands> = LazyLock::new(|| {
    read(include_str!("commands.yaml")).unwrap_or_else(|error| panic!("built-in data is invalid: {error}"))
});

pub(super) struct Commands {
    pub(super) variables: Vec<Variable>,
    pub(super) prepare: Procedure,
    pub(super) every_step: Procedure,
    pub(super) finish: Procedure,
    platforms: Vec<PlatformCommands>,
}

pub(super) struct Variable {
    pub(super) name: String,
    pub(super) meaning: String,
    /// The label that has the value. May be empty.
    pub(super) node_label: String,
}

pub(super) struct PlatformCommands {
    pub(super) name: String,
    /// Each with the day on which it was read.
    pub(super) sources: Vec<String>,
    /// Parts of a version or of an OS image, such as `-eks-`, that identify the control plane.
    version_markers: Vec<String>,
    /// A label of nodes that identifies the control plane. May be empty.
    cluster_label: String,
    /// A resource that only this control plane has. May be empty.
    cluster_resource: String,
    /// The platform that has the commands for the control plane. May be empty.
    control_plane_of: String,
    /// The label that names a node's pool. May be empty.
    pub(super) pool_label: String,
    /// The pool of nodes without that label. May be empty.
    pub(super) default_pool: String,
    /// Whether the command for the control plane also drains and upgrades its nodes.
    pub(super) upgrades_control_plane_nodes: bool,
    /// What each pool needs before the control plane is upgraded.
    pub(super) before_control_plane: Option<Procedure>,
    pub(super) control_plane: Option<Procedure>,
    /// `None` if the command for the control plane also upgrades the add-ons.
    pub(super) add_ons: Option<Procedure>,
    pub(super) apis: Option<Procedure>,
    pub(super) nodes: Procedure,
}

/// The templates of one step.
pub(super) struct Procedure {
    /// What the platform calls the nodes that one command upgrades. Empty if it has no such pools.
    pub(super) pool: String,
    pub(super) warnings: Vec<Template>,
    pub(super) irreversible: Vec<Template>,
    pub(super) actions: Vec<Template>,
    pub(super) checks: Vec<Template>,
    pub(super) stop: Vec<Template>,
    pub(super) rollback: Vec<Template>,
}

pub(super) struct Template {
    pub(super) when: Option<Condition>,
    pub(super) text: String,
    pub(super) commands: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition {
    MinorUpgrade,
    PatchUpgrade,
    RestoresEtcd,
}

impl Commands {
    fn find(&self, name: &str) -> Option<&PlatformCommands> {
        self.platforms.iter().find(|platform| platform.name == name)
    }

    pub(super) fn other(&self) -> &PlatformCommands {
        self.find(OTHER).expect("the built-in data has this entry")
    }

    /// Returns the commands for the control plane. Its provider may differ from the platform of the nodes.
    pub(super) fn of_control_plane(&self, view: &View, platforms: &NodePlatforms<'_>) -> &PlatformCommands {
        let of_nodes = platforms.in_use().iter().filter(|row| row.name != DEFAULT_PLATFORM);
        let of_nodes = of_nodes
            .filter_map(|row| self.find(&row.name))
            .map(|own| self.find(&own.control_plane_of).unwrap_or(own));
        if let Some(found) = of_nodes.into_iter().find(|platform| platform.control_plane.is_some()) {
            return found;
        }
        let is_default = |platforms: &NodePlatforms<'_>| platforms.main().name == DEFAULT_PLATFORM;
        let no_parameters = Parameters::default();
        let is_overridden = is_default(platforms)
            && NodePlatforms::of_cluster(view, &no_parameters).is_ok_and(|detected| !is_default(&detected));
        let versions = view.list("nodes").flat_map(|node| {
            ["kubeletVersion", "osImage"].map(|field| node["status"]["nodeInfo"][field].str())
        });
        let versions: Vec<&str> = versions.chain(view.kubernetes_version()).collect();
        let is_marked = |platform: &&PlatformCommands| {
            platform
                .version_markers
                .iter()
                .any(|marker| versions.iter().any(|version| version.contains(marker)))
                || view.list("nodes").any(|node| node.label(&platform.cluster_label).is_some())
                || !platform.cluster_resource.is_empty() && view.count(platform.cluster_resource.as_str()) > 0
        };
        let marked = self.platforms.iter().find(is_marked).filter(|_| !is_overridden);
        marked
            .or_else(|| self.find(DEFAULT_PLATFORM).filter(|_| is_default(platforms)))
            .unwrap_or_else(|| self.other())
    }

    /// Returns the commands for a node. kubeadm cannot upgrade the self-managed nodes of another control plane.
    pub(super) fn of_node(&self, platform: &str, control_plane: &PlatformCommands) -> &PlatformCommands {
        let fits = platform != DEFAULT_PLATFORM || control_plane.name == DEFAULT_PLATFORM;
        self.find(platform).filter(|_| fits).unwrap_or_else(|| self.other())
    }
}

fn read(text: &str) -> Read<Commands> {
    let (document, value) = Document::parse("commands.yaml", text)?;
    let mut fields = document.root(&value).fields()?;
    let variable = |(name, node): (&str, Node<'_>)| {
        let mut fields = node.fields()?;
        let variable = Variable {
            name: name.to_owned(),
            meaning: fields.text("meaning")?,
            node_label: fields.text("nodeLabel")?,
        };
        fields.finish().map(|()| variable)
    };
    let commands = Commands {
        variables: fields.require("variables")?.entries()?.into_iter().map(variable).collect::<Read<_>>()?,
        prepare: procedure(&fields.require("prepare")?)?,
        every_step: procedure(&fields.require("everyStep")?)?,
        finish: procedure(&fields.require("finish")?)?,
        platforms: list(&mut fields, "platforms", platform)?,
    };
    fields.finish().map(|()| commands)
}

fn list<T>(fields: &mut Fields<'_>, name: &'static str, read: fn(&Node<'_>) -> Read<T>) -> Read<Vec<T>> {
    fields.or(name, Vec::new(), |node| node.items()?.iter().map(read).collect())
}

fn text(node: &Node<'_>) -> Read<String> {
    node.text().map(str::to_owned)
}

fn platform(node: &Node<'_>) -> Read<PlatformCommands> {
    let mut fields = node.fields()?;
    let checked = text(&fields.require("checked")?)?;
    let sources = list(&mut fields, "sources", text)?;
    let platform = PlatformCommands {
        name: text(&fields.require("name")?)?,
        sources: sources.iter().map(|source| format!("{source} (checked {checked})")).collect(),
        version_markers: list(&mut fields, "versionMarkers", text)?,
        cluster_label: fields.text("clusterLabel")?,
        cluster_resource: fields.text("clusterResource")?,
        control_plane_of: fields.text("controlPlaneOf")?,
        pool_label: fields.text("poolLabel")?,
        default_pool: fields.text("defaultPool")?,
        upgrades_control_plane_nodes: fields.or("upgradesControlPlaneNodes", false, Node::bool)?,
        before_control_plane: fields.maybe("beforeControlPlane", procedure)?,
        control_plane: fields.maybe("controlPlane", procedure)?,
        add_ons: fields.maybe("addOns", procedure)?,
        apis: fields.maybe("apis", procedure)?,
        nodes: procedure(&fields.require("nodes")?)?,
    };
    fields.finish().map(|()| platform)
}

fn procedure(node: &Node<'_>) -> Read<Procedure> {
    let mut fields = node.fields()?;
    let procedure = Procedure {
        pool: fields.text("pool")?,
        warnings: list(&mut fields, "warnings", template)?,
        irreversible: list(&mut fields, "irreversible", template)?,
        actions: list(&mut fields, "do", template)?,
        checks: list(&mut fields, "check", template)?,
        stop: list(&mut fields, "stop", template)?,
        rollback: list(&mut fields, "rollback", template)?,
    };
    fields.finish().map(|()| procedure)
}

fn template(node: &Node<'_>) -> Read<Template> {
    if let Some(text) = node.value.as_str() {
        return Ok(Template { when: None, text: text.to_owned(), commands: Vec::new() });
    }
    let mut fields = node.fields()?;
    let conditions = [
        ("minor", Condition::MinorUpgrade),
        ("patch", Condition::PatchUpgrade),
        ("etcd", Condition::RestoresEtcd),
    ];
    let template = Template {
        when: fields.maybe("when", |node| node.word(&conditions))?,
        text: text(&fields.require("say")?)?,
        commands: list(&mut fields, "run", text)?,
    };
    fields.finish().map(|()| template)
}
