// Changes as text.
import { parseJson } from "../../../api/codec/exact.ts";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { type Change, Change_Type, type Gap } from "../../../client/services.ts";
import { diffLines, hunks } from "../../../platform/diff.ts";
import { singleLine } from "../../../platform/output.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { localTime } from "../../model/time.ts";

const MAX_FIELDS = 3;
/** ANSI color codes (SGR parameters) for each kind of diff line. */
const colors = { heading: 1, "-": 31, "+": 32, " ": 0 } as const;

const typeOf = ({ type }: Change): string => Change_Type[type].toLowerCase();

const userOf = ({ user, impersonator }: Change): string =>
  impersonator ? `${impersonator} as ${user}` : user || "(unknown)";

export function describeGap({ from, to }: Gap): string {
  const [start, end] = [from, to].map((time) => localTime(Number(time)));
  return from === 0n
    ? `The history begins at ${end}.`
    : `Changes between ${start} and ${end} were not recorded.`;
}

export function changesAsTable(changes: readonly Change[]): string {
  const rows = changes.map((change) => {
    const { time, namespace, resource, name, fields, problem } = change;
    const fieldList =
      fields.slice(0, MAX_FIELDS).join(", ") +
      (fields.length > MAX_FIELDS ? `, +${fields.length - MAX_FIELDS}` : "");
    return [
      localTime(Number(time)),
      typeOf(change),
      namespace,
      `${resource}/${name}`,
      userOf(change),
      problem || fieldList,
    ];
  });
  return `${formatColumns([tableColumns.history, ...rows])}\n`;
}

export function changesAsDiffs(changes: readonly Change[], isColored: boolean): string {
  const paint = (kind: keyof typeof colors, text: string) =>
    isColored ? `\x1b[${colors[kind]}m${singleLine(text)}\x1b[0m` : singleLine(text);
  const yaml = (json: string) => (json ? encodeYaml(parseJson(json)).trimEnd() : undefined);
  const sections = changes.map((change) => {
    const { time, namespace, resource, name, manager, revision, before, after, problem } = change;
    const what = `${resource}/${name}${namespace && ` in ${namespace}`} ${typeOf(change)}`;
    const heading = `${localTime(Number(time))}  ${what} by ${userOf(change)} (${manager && `${manager}, `}revision ${revision})`;
    const lines = hunks(diffLines(yaml(before), yaml(after)));
    const body = problem
      ? [singleLine(problem)]
      : lines.map((line) => (line ? paint(line.mark, `${line.mark} ${line.text}`) : "  ..."));
    return `${[paint("heading", heading), ...body].join("\n")}\n`;
  });
  return sections.join("\n");
}

/**
 * An array with one change on each line. The objects are inserted as text, which keeps large
 * integers exact.
 */
export function changesAsJson(changes: readonly Change[]): string {
  const lines = changes.map((change) => {
    const { $typeName, type, time, revision, before, after, ...rest } = change;
    const head = JSON.stringify({
      time: new Date(Number(time)).toISOString(),
      type: typeOf(change),
      revision: String(revision),
      ...rest,
    });
    return `${head.slice(0, -1)}${before && `,"before":${before}`}${after && `,"after":${after}`}}`;
  });
  return `[${lines.join(",\n")}]\n`;
}
