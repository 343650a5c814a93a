//! Finds the pages of the guide. Each is a link to a page of the manual, and a copy in the published package.

fn main() -> std::io::Result<()> {
    for (variable, file) in [("GUIDE_PATH", "issues.md"), ("RECOVERY_PATH", "recover-a-cluster.md")] {
        let text = std::fs::read_to_string(file)?;
        // Without symbolic links, as on Windows, Git writes the target of the link into the file.
        let path = if text.contains('\n') { file } else { &text };
        println!("cargo::rustc-env={variable}={path}");
        println!("cargo::rerun-if-changed={file}");
    }
    Ok(())
}
