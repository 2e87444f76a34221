// The definition of an index, from FT.INFO.

import { el } from "../ui/dom.js";
import { Table, column } from "../ui/table.js";
import { card, data, facts } from "../ui/widgets.js";

/** What has a column of its own. */
const NAMED = ["identifier", "attribute", "type"];

/** Such as `WEIGHT 1, SORTABLE`. @param {Map<string, any>} field */
function options(field) {
  const others = [...field].filter(([name]) => !NAMED.includes(name));
  return others.flatMap(([name, value]) => (name === "flags" ? value : [`${name} ${value}`])).join(", ");
}

/** With the path that it reads, if that differs. @param {Map<string, any>} field */
function fieldName(field) {
  const [name, path] = [field.get("attribute"), field.get("identifier")];
  return el("div", {}, data(name), path !== name && el("p", "note", data(path)));
}

const COLUMNS = [
  column("Field", fieldName, "element"),
  column("Type", (field) => field.get("type")),
  column("Options", (field) => options(field) && data(options(field))),
];

/** @param {any[]} values */
const listed = (values) => values.length > 0 && el("span", "tools", ...values.map((value) => data(value)));

/** @param {Map<string, any>} report */
export function schemaCards(report) {
  const [definition, errors] = [report.get("index_definition"), report.get("Index Errors")];
  const hasFailures = Number(errors?.get("indexing failures")) > 0;
  const about = facts({
    "Key type": definition.get("key_type"),
    Prefixes: listed(definition.get("prefixes").filter(Boolean)) || "all keys",
    Filter: definition.get("filter") && data(definition.get("filter")),
    Options: listed(report.get("index_options")),
    "Last refused key": hasFailures && data(errors.get("last indexing error key")),
    Reason: hasFailures && data(errors.get("last indexing error")),
  });
  const fields = new Table(COLUMNS).show(report.get("attributes"));
  return el("div", "columns", card("Schema", fields), card("Definition", about));
}
