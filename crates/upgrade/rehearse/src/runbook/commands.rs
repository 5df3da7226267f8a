//! Reads `commands.yaml`, and selects the commands that fit a cluster.

use document::{Document, Fields, Node, Read};
use rules::{NodePlatforms, Pool};
use std::sync::LazyLock;

/// The name of the commands for an unknown platform.
const OTHER: &str = "unknown";
const KUBEADM: &str = "kubeadm";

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
    /// The same for an annotation of the nodes.
    pub(super) node_annotation: String,
}

/// How the API servers of a platform can emulate the previous version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Emulation {
    /// Users set the flag themselves.
    Flag,
    /// The provider offers it, but upgrades no node until the emulation has ended.
    EndsBeforeNodes,
    Unavailable,
}

pub(super) struct PlatformCommands {
    pub(super) name: String,
    /// Each with the day on which it was read.
    pub(super) sources: Vec<String>,
    pub(super) emulation: Emulation,
    /// The only pools that these commands are for. Empty for all.
    only_pools: Vec<String>,
    /// The pool of nodes that show none. May be empty.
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
    /// A minor upgrade in which the API servers first emulate the old version.
    Emulated,
    /// A minor upgrade in which they do not.
    NotEmulated,
}

impl Commands {
    fn find(&self, name: &str) -> Option<&PlatformCommands> {
        self.platforms.iter().find(|platform| platform.name == name)
    }

    pub(super) fn other(&self) -> &PlatformCommands {
        self.find(OTHER).expect("the built-in data has this entry")
    }

    pub(super) fn of_control_plane(&self, platforms: &NodePlatforms<'_>) -> &PlatformCommands {
        let mut known = platforms.control_plane_rows().iter().filter_map(|row| self.find(&row.name));
        known.find(|commands| commands.control_plane.is_some()).unwrap_or_else(|| self.other())
    }

    /// Returns the commands with a name that [`Self::of_pool`] has chosen.
    pub(super) fn named(&self, name: &str) -> &PlatformCommands {
        self.find(name).unwrap_or_else(|| self.other())
    }

    /// Returns the commands for a pool. kubeadm cannot upgrade the self-managed nodes of another control plane.
    pub(super) fn of_pool(&self, pool: &Pool<'_>, control_plane: &PlatformCommands) -> &PlatformCommands {
        if pool.is(KUBEADM) && control_plane.name != KUBEADM {
            return self.other();
        }

        let fits = |own: &&PlatformCommands| {
            own.only_pools.is_empty() || own.only_pools.iter().any(|name| name == pool.name)
        };
        self.find(&pool.platform.name).filter(fits).unwrap_or_else(|| self.named(pool.base))
    }
}

/// Returns how the control plane of a cluster can emulate the previous version.
pub(crate) fn emulation_of(platforms: &NodePlatforms<'_>) -> Emulation {
    COMMANDS.of_control_plane(platforms).emulation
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
            node_annotation: fields.text("nodeAnnotation")?,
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
        emulation: fields.or("emulation", Emulation::Flag, |node| {
            node.word(&[
                ("endsBeforeNodes", Emulation::EndsBeforeNodes),
                ("unavailable", Emulation::Unavailable),
            ])
        })?,
        only_pools: list(&mut fields, "onlyPools", text)?,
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
        ("emulated", Condition::Emulated),
        ("notEmulated", Condition::NotEmulated),
    ];
    let template = Template {
        when: fields.maybe("when", |node| node.word(&conditions))?,
        text: text(&fields.require("say")?)?,
        commands: list(&mut fields, "run", text)?,
    };
    fields.finish().map(|()| template)
}
