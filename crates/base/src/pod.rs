//! The Kubernetes pod in which this process runs.

/// Returns the pod as `NAMESPACE/POD`, or as `POD` if the namespace is unknown; `None` outside of Kubernetes.
pub fn own() -> Option<String> {
    from_variables(|name| std::env::var(name).ok(), host_name)
}

/// Returns the host name of the machine or pod; `None` on other systems than Linux.
pub fn host_name() -> Option<String> {
    Some(std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned())
}

/// The Helm chart sets `POD` and `TIDEGATE_NAMESPACE`. Without it, the host name of a pod is usually its name.
fn from_variables(get: impl Fn(&str) -> Option<String>, host_name: impl FnOnce() -> Option<String>) -> Option<String> {
    let variable = |name| get(name).filter(|value| !value.is_empty());
    get("KUBERNETES_SERVICE_HOST")?;
    let host = || Some(variable("HOSTNAME").or_else(host_name)?.trim().split('.').next()?.to_owned());
    let pod = variable("POD").or_else(host).unwrap_or_else(|| "POD".to_owned());
    Some(match variable("TIDEGATE_NAMESPACE") {
        Some(namespace) => format!("{namespace}/{pod}"),
        None => pod,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_is_the_variable_or_else_the_host_name() {
        for (variables, expected) in [
            ("POD=a-0 HOSTNAME=b TIDEGATE_NAMESPACE=shop", None),
            ("KUBERNETES_SERVICE_HOST=1 POD=a-0 HOSTNAME=b TIDEGATE_NAMESPACE=shop", Some("shop/a-0")),
            ("KUBERNETES_SERVICE_HOST=1 POD= HOSTNAME=b-0.b.shop.svc TIDEGATE_NAMESPACE=", Some("b-0")),
            ("KUBERNETES_SERVICE_HOST=1", Some("c-0")),
        ] {
            let get = |name: &str| {
                variables.split(' ').find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            assert_eq!(from_variables(get, || Some("c-0\n".to_owned())).as_deref(), expected, "{variables}");
        }
    }
}
