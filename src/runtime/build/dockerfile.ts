// Splits any Dockerfile into instructions, as BuildKit's frontend/dockerfile/parser does. The
// builder validates them.

export interface InstructionFlag {
  name: string;
  /** The unquoted value. Undefined if the flag has no "=". */
  value: string | undefined;
  /** The whole flag, as written. */
  text: string;
}

export interface Heredoc {
  delimiter: string;
  /** The content, without the tabs that "<<-" strips. */
  text: string;
  /** Whether the delimiter has quotes, which turn off the expansion of variables. */
  isQuoted: boolean;
}

export interface Instruction {
  /** The keyword, in upper case. */
  name: string;
  /** The number of the instruction's first line, from 1. */
  line: number;
  /** The number of the instruction's last line, not counting here-documents. */
  lastLine: number;
  /** Options such as --chown, before the arguments. */
  flags: InstructionFlag[];
  /** The arguments, as written. */
  rawArgs: string;
  /** The arguments, if they are written as a JSON list. */
  json: unknown[] | undefined;
  hasHeredoc: boolean;
  /** The here-documents that have a closing delimiter. */
  heredocs: Heredoc[];
}

export interface Dockerfile {
  lines: readonly string[];
  /** The parser directives at the top, such as `# syntax=…`. */
  directives: Readonly<
    Partial<Record<"syntax" | "escape" | "check", { line: number; value: string }>>
  >;
  instructions: readonly Instruction[];
}

/** A Dockerfile that can't be built; the message says the line. */
export class DockerfileError extends Error {
  override name = "DockerfileError";
  constructor(line: number, message: string, options?: ErrorOptions) {
    super(`Dockerfile line ${line}: ${message}`, options);
  }
}

/**
 * Thrown for a Dockerfile feature that the built-in builder lacks, but that an external builder
 * such as Docker may support.
 */
export class Unsupported extends Error {
  override name = "Unsupported";
}

/** What separates arguments. Other Unicode spaces do not. */
export const WHITESPACE = /[\t\v\f\r ]+/;
const DIRECTIVE = /^\s*#\s*(syntax|escape|check)\s*=\s*(.*\S)/i;
const FLAG = /^--((?:\\.|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^\s"'\\])+)\s*/;
/** A word of a shell command, together with a "<<" before it. */
const SHELL_WORD = /(?:\d*<<-?[ \t]*)?(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|[^\s"'\\])+/g;

function directivesOf(lines: readonly string[]): Dockerfile["directives"] {
  const end = lines.findIndex((line) => !DIRECTIVE.test(line));
  const matches = lines.slice(0, end < 0 ? undefined : end).map((line) => DIRECTIVE.exec(line)!);
  return Object.fromEntries(
    matches.map(([, name, value], i) => [name!.toLowerCase(), { line: i + 1, value }]),
  );
}

/** @param text with "\n" as the line ending */
export function parseDockerfile(text: string): Dockerfile {
  const lines = text.split("\n");
  const directives = directivesOf(lines);
  // The escape character at the end of a line joins it with the next, unless the escape character
  // is doubled.
  const continued = directives.escape?.value === "`" ? /(?<!`)`[ \t]*$/ : /(?<!\\)\\[ \t]*$/;
  const isBlank = (line: string): boolean => /^\s*(#|$)/.test(line);
  const instructions: Instruction[] = [];
  for (let at = 0; at < lines.length; at++) {
    if (isBlank(lines[at]!)) continue;
    const line = at + 1;
    let joined = lines[at]!.replace(continued, "");
    for (let continues = continued.test(lines[at]!); continues && at + 1 < lines.length;) {
      const next = lines[++at]!;
      if (isBlank(next)) continue;
      joined += next.replace(continued, "");
      continues = continued.test(next);
    }
    const parts = split(joined.trim());
    const { end, ...documents } = readHeredocs(parts, lines, at);
    instructions.push({ ...parts, line, lastLine: at + 1, ...documents });
    at = end;
  }
  return { lines, directives, instructions };
}

type Parts = Pick<Instruction, "name" | "flags" | "rawArgs" | "json">;

function split(line: string): Parts {
  const name = line.split(WHITESPACE, 1)[0]!;
  const flags: InstructionFlag[] = [];
  let rawArgs = line.slice(name.length).trimStart();
  for (let match = FLAG.exec(rawArgs); match !== null; match = FLAG.exec(rawArgs)) {
    const unquoted = match[1]!
      .replace(/"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|(\\.)/g, "$1$2$3")
      .replace(/\\(.)/g, "$1");
    const [flag, value] = nameAndValue(unquoted);
    flags.push({ name: flag, value, text: `--${match[1]}` });
    rawArgs = rawArgs.slice(match[0].length);
  }
  return { name: name.toUpperCase(), flags, rawArgs, json: jsonList(rawArgs) };
}

/** Splits at the first "=". */
export const nameAndValue = (text: string): [name: string, value?: string] =>
  text.split(/=(.*)/s, 2) as [string, string?];

function jsonList(text: string): unknown[] | undefined {
  try {
    return text.startsWith("[") ? (JSON.parse(text) as unknown[]) : undefined;
  } catch {
    // Invalid JSON is the shell form.
    return undefined;
  }
}

interface FoundHeredocs extends Pick<Instruction, "hasHeredoc" | "heredocs"> {
  /** The index of their last line. */
  end: number;
}

/** Reads the here-documents that follow the line at `at`. */
function readHeredocs(
  { name, rawArgs, json }: Parts,
  lines: readonly string[],
  at: number,
): FoundHeredocs {
  const found: FoundHeredocs = { hasHeredoc: false, heredocs: [], end: at };
  if (!/^(ADD|COPY|RUN|ONBUILD)$/.test(name) || json !== undefined) return found;
  for (const word of rawArgs.match(SHELL_WORD) ?? []) {
    const [, stripsTabs, space, quoted] = /^\d*<<(-?)(\s*)([^<]+)$/.exec(word) ?? [];
    if (quoted === undefined) continue;
    const delimiter = quoted.replace(/["'\\]/g, "");
    const stripped = (line: string): string => (stripsTabs ? line.replace(/^\t+/, "") : line);
    const end = lines.findIndex((line, i) => i > found.end && stripped(line) === delimiter);
    // Without a closing delimiter, "<<" is a shift, as in "1 << 2".
    found.hasHeredoc ||= end >= 0 || space === "";
    if (end < 0) continue;
    const content = lines.slice(found.end + 1, end).map((line) => `${stripped(line)}\n`);
    found.heredocs.push({ delimiter, text: content.join(""), isQuoted: /["']/.test(quoted) });
    found.end = end;
  }
  return found;
}

/** Whether `# syntax=` names a frontend for another language than Dockerfiles. */
export const usesCustomFrontend = ({ directives: { syntax } }: Dockerfile): boolean =>
  syntax !== undefined && !/(^|\/)docker\/dockerfile(-upstream)?([:@ ]|$)/.test(syntax.value);

/** The Dockerfile's text with some instructions changed. Every other line keeps its number. */
export function rewrite(
  { lines, instructions }: Dockerfile,
  change: (instruction: Instruction) => Instruction,
): string {
  const textOf = ({ name, flags, rawArgs }: Instruction): string =>
    [name, ...flags.map(({ text }) => text), rawArgs].join(" ");
  const result = [...lines];
  for (const instruction of instructions) {
    const changed = textOf(change(instruction));
    if (changed === textOf(instruction)) continue;
    result.fill("", instruction.line - 1, instruction.lastLine);
    result[instruction.lastLine - 1] = changed;
  }
  return result.join("\n");
}
