//! Finds the text of the guide. `issues.md` is a link to the page of the manual, and a copy in the published package.

fn main() -> std::io::Result<()> {
    let text = std::fs::read_to_string("issues.md")?;
    // Without symbolic links, as on Windows, Git writes the target of the link into the file.
    let path = if text.contains('\n') { "issues.md" } else { &text };
    println!("cargo::rustc-env=GUIDE_PATH={path}");
    println!("cargo::rerun-if-changed=issues.md");
    Ok(())
}
