// Checks a page on a desktop and a phone, light and dark. If SCREENSHOTS names a folder, a picture of each is saved there.
import axe from "axe-core";

export const SCREENS = { desktop: { width: 1440, height: 900 }, phone: { width: 360, height: 740 } };

/**
 * Returns the problems of the present page: findings of axe-core, horizontal scrolling and links that leave the sub-path.
 * @param {import("playwright-core").Page} page
 * @param {{ url: string, token?: string }} site
 * @param {string} name
 */
export async function inspect(page, site, name) {
  const links = await page.evaluate(() => [
    ...Array.from(document.links, (link) => link.href),
    ...Array.from(document.forms, (form) => form.action),
  ]);
  const { origin } = new URL(site.url);
  const outside = links.filter((link) => link.startsWith(origin) && !link.startsWith(site.url));
  const problems = outside.map((link) => `${name}: links to ${link}`);
  await page.evaluate(axe.source);
  for (const [screen, size] of Object.entries(SCREENS)) {
    await page.setViewportSize(size);
    const width = await page.evaluate(() => document.documentElement.scrollWidth);
    if (width > size.width) problems.push(`${name}: ${width} pixels wide on a ${screen}`);
    for (const colorScheme of /** @type {const} */ (["light", "dark"])) {
      await page.emulateMedia({ colorScheme });
      const look = `${name}-${screen}-${colorScheme}`;
      // Dark mode changes only colours.
      const rules = colorScheme === "dark" ? { runOnly: ["color-contrast", "link-in-text-block"] } : {};
      const { violations } = await page.evaluate((rules) => axe.run({ ...rules, resultTypes: ["violations"] }), rules);
      problems.push(...violations.map(({ id, nodes }) => `${look}: ${id}: ${nodes[0].html} ${nodes[0].failureSummary}`));
      if (process.env.SCREENSHOTS && (!site.token || name === "login")) {
        await page.screenshot({ path: `${process.env.SCREENSHOTS}/${look}.png`, fullPage: name !== "guide" });
      }
    }
  }
  return problems;
}
