// The files of a repository that configure a check: its accepted findings, and chart-testing's.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { parseDocument } from "../../api/config/documents.ts";
import { type Shape, validateShape } from "../../api/config/shape.ts";
import type { Acceptance } from "../judge/verdict.ts";
import { InputError } from "../model/manifest.ts";
import { isDirectory, readText } from "./files.ts";

const ACCEPT_FILE = ".kubun-check.yaml";
/** ct looks in the first two, and workflows pass it a file from one of the others. */
const ctDirectories = [
  ".",
  ".ct",
  ".github",
  ".github/configs",
  ".github/linters",
  ".ci",
  "scripts",
  "test",
  "tests",
];
const ctFiles = ["ct-install.yaml", "ct.yaml", "ct.yml"];

/** A path and its parents, up to the top of its Git repository. */
function ancestorsOf(path: string): string[] {
  const isTop = dirname(path) === path || existsSync(join(path, ".git"));
  return isTop ? [path] : [path, ...ancestorsOf(dirname(path))];
}

function readSettings<T>(
  path: string,
  cwd: string,
  shape: Shape,
  unknownFields: "reject" | "ignore",
): T {
  const name = relative(cwd, path);
  const text = readText({ path, name });
  try {
    return validateShape<T>(parseDocument(text) ?? {}, shape, unknownFields);
  } catch (error) {
    throw new InputError(`${name}: ${(error as Error).message}`, { file: name });
  }
}

/** The accepted findings of an input, from the files in its directory and above. */
export function readAcceptances(input: string, cwd: string): Acceptance[] {
  const shape = { accept: [{ object: "string", message: "string", reason: "string" }] } as const;
  const files = ancestorsOf(input).map((directory) => join(directory, ACCEPT_FILE));
  return files
    .filter((file) => existsSync(file))
    .flatMap((path) => {
      const { accept = [] } = readSettings<{ accept?: Acceptance[] }>(path, cwd, shape, "reject");
      const index = accept.findIndex(({ message, reason }) => !message?.trim() || !reason?.trim());
      const file = relative(cwd, path);
      if (index >= 0)
        throw new InputError(`${file}: accept[${index}] needs a message and a reason`, { file });
      return accept;
    });
}

export interface CtSettings {
  /** Absent if there is none. */
  readonly file?: string;
  /** The directories that are or have the charts, if the file names any. */
  readonly directories: readonly string[];
  /** The names of charts' directories. */
  readonly excluded: readonly string[];
  readonly excludesDeprecated: boolean;
  /** Arguments for Helm, such as "--set=a=b". */
  readonly overrides: readonly string[];
  /** What the check does not follow. */
  readonly notes: readonly string[];
}

/** ct takes a list, or a text with commas. */
const asList = (value: unknown): string[] =>
  String(value ?? "")
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);

/** What the nearest ct.yaml says about the charts below a directory. */
export function readCtSettings(directory: string, cwd: string): CtSettings {
  for (const root of ancestorsOf(directory)) {
    const file = ctDirectories
      .flatMap((each) => ctFiles.map((name) => join(root, each, name)))
      .find((path) => existsSync(path));
    if (!file) continue;
    const settings = readSettings<Record<string, unknown>>(file, cwd, { "*": "any" }, "ignore");
    const named = asList(
      asList(settings.charts).length > 0 ? settings.charts : settings["chart-dirs"],
    );
    const args = `${settings["helm-extra-args"] ?? ""} ${settings["helm-extra-set-args"] ?? ""}`;
    const name = relative(cwd, file);
    return {
      file,
      directories: (named.length > 0 ? named : ["charts"]).map((path) => resolve(root, path)),
      excluded: asList(settings["excluded-charts"]),
      excludesDeprecated: settings["exclude-deprecated"] === true,
      overrides: (args.match(/--set[\w-]*(=|\s+)\S+/g) ?? []).map((each) =>
        each.replace(/\s+/, "="),
      ),
      notes: [
        ...named
          .filter((path) => !existsSync(resolve(root, path)))
          .map((path) => `${name}: ${path}, which does not exist`),
        ...(/(^|\s)(-f|--values)/.test(args)
          ? [`${name}: its values files; pass them with --values`]
          : []),
      ],
    };
  }
  return { directories: [], excluded: [], excludesDeprecated: false, overrides: [], notes: [] };
}

/** The YAML files in a chart's ci/, by their paths in the chart. */
export function ciFilesOf(chart: string): string[] {
  const directory = join(chart, "ci");
  if (!isDirectory(directory)) return [];
  return readdirSync(directory)
    .filter((name) => /\.ya?ml$/i.test(name) && existsSync(join(directory, name)))
    .sort()
    .map((name) => `ci/${name}`);
}

/** The values files with which ct installs a chart. */
export const ciValuesOf = (chart: string): string[] =>
  ciFilesOf(chart).filter((file) => /-values\.yaml$/i.test(file));

/** The values file of each case. The defaults have none, unless an empty file stands for them. */
export function casesOf(chart: string): (string | undefined)[] {
  const files = ciValuesOf(chart);
  const isEmpty = (file: string): boolean =>
    readFileSync(join(chart, file), "utf8")
      .replace(/#.*|---|\{\}/g, "")
      .trim() === "";
  return files.some(isEmpty) ? files : [undefined, ...files];
}
