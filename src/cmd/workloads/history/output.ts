// Changes as text.
import { parseJson } from "../../../api/codec/exact.ts";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { type Change, Change_Type, type Gap } from "../../../client/services.ts";
import { diffLines, hunks } from "../../../platform/diff.ts";
import { singleLine, unescapedOutput } from "../../../platform/output.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { localTime } from "../../model/time.ts";
import { excerpts } from "./excerpts.ts";

type Changes = Iterable<Change> | AsyncIterable<Change>;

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
      fieldList || problem,
    ];
  });
  return `${formatColumns([tableColumns.history, ...rows])}\n`;
}

export async function* changesAsDiffs(
  changes: Changes,
  isColored: boolean,
): AsyncGenerator<Uint8Array> {
  const paint = (kind: keyof typeof colors, text: string) =>
    isColored ? `\x1b[${colors[kind]}m${singleLine(text)}\x1b[0m` : singleLine(text);
  const parse = (json: string): unknown => (json ? parseJson(json) : undefined);
  const yaml = (object: unknown) => (object ? encodeYaml(object).trimEnd() : undefined);
  let separator = "";
  for await (const change of changes) {
    const { time, namespace, resource, name, manager, revision, before, after, problem } = change;
    const what = `${resource}/${name}${namespace && ` in ${namespace}`} ${typeOf(change)}`;
    const who = userOf(change) + (change.completedBy && `, completed by ${change.completedBy}`);
    const heading = `${localTime(Number(time))}  ${what} by ${who} (${manager && `${manager}, `}revision ${revision})`;
    const [old, next] = excerpts(parse(before), parse(after));
    const lines = hunks(diffLines(yaml(old), yaml(next)));
    const body = problem
      ? [...change.fields.map((field) => `changed: ${field}`), problem].map((line) =>
          singleLine(line),
        )
      : lines.map((line) => (line ? paint(line.mark, `${line.mark} ${line.text}`) : "  ..."));
    yield unescapedOutput(`${separator}${[paint("heading", heading), ...body].join("\n")}\n`);
    separator = "\n";
  }
}

/**
 * An array with one change on each line. The objects are inserted as text, which keeps large
 * integers exact.
 */
export async function* changesAsJson(changes: Changes): AsyncGenerator<string> {
  yield "[";
  let separator = "";
  for await (const change of changes) {
    const { $typeName, type, time, revision, before, after, ...rest } = change;
    const head = JSON.stringify({
      time: new Date(Number(time)).toISOString(),
      type: typeOf(change),
      revision: String(revision),
      ...rest,
    });
    yield `${separator}${head.slice(0, -1)}${before && `,"before":${before}`}${after && `,"after":${after}`}}`;
    separator = ",\n";
  }
  yield "]\n";
}
