// Prepares the tables for tables.css.
for (const table of document.querySelectorAll("table")) {
  const columns = [...table.querySelectorAll("th")].map((header) => header.textContent);
  for (const row of table.tBodies[0]?.rows ?? []) {
    // A row with only one value is a subheading.
    const cells = [...row.cells].filter((cell) => cell.textContent);
    for (const cell of cells.length > 1 ? cells : []) {
      if (columns[cell.cellIndex]) cell.dataset.column = columns[cell.cellIndex];
    }
  }
  // Lets a long name wrap after a separator.
  for (const code of table.querySelectorAll("code")) {
    if (/\S{25}/.test(code.textContent)) {
      const parts = code.textContent.split(/(?<=[_./])/);
      code.replaceChildren(...parts.flatMap((part) => [part, document.createElement("wbr")]));
    }
  }
  // If the table is still too wide, words break anywhere.
  const fit = () => {
    table.style.overflowWrap = "";
    if (table.offsetWidth > (table.parentElement?.clientWidth ?? Infinity)) table.style.overflowWrap = "anywhere";
  };
  fit();
  addEventListener("load", fit);
  addEventListener("resize", fit);
}
