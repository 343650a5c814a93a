use serde::Deserialize;

/// The system that runs the nodes. It selects the commands in the remedies of alerts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Platform {
    /// A service of systemd.
    #[default]
    Systemd,
    /// A Docker container.
    Docker,
    /// A pod in Kubernetes.
    Kubernetes,
}

impl Platform {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Systemd => "systemd",
            Self::Docker => "docker",
            Self::Kubernetes => "kubernetes",
        }
    }
}
