// The files of a repository that configure a check: its own, and chart-testing's.

import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseDocument } from "../../api/config/documents.ts";
import { type Shape, validateShape } from "../../api/config/shape.ts";
import { isWithin } from "../../platform/is-within.ts";
import type { Acceptance } from "../judge/verdict.ts";
import { InputError } from "../model/manifest.ts";
import { ancestorsOf, isDirectory, readText } from "./files.ts";

const SETTINGS_FILE = ".kubun-check.yaml";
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

interface Settings {
  readonly accept?: Acceptance[];
  readonly generate?: boolean;
}

/** The settings in an input's directory and above, with the nearest first. */
function settingsOf(input: string, cwd: string): (Settings & { file: string })[] {
  const shape = {
    accept: [{ object: "string", message: "string", reason: "string" }],
    generate: "boolean",
  } as const;
  return ancestorsOf(input)
    .map((directory) => join(directory, SETTINGS_FILE))
    .filter((path) => existsSync(path))
    .map((path) => ({
      ...readSettings<Settings>(path, cwd, shape, "reject"),
      file: relative(cwd, path),
    }));
}

export function readAcceptances(input: string, cwd: string): Acceptance[] {
  return settingsOf(input, cwd).flatMap(({ accept = [], file }) => {
    const index = accept.findIndex(({ message, reason }) => !message?.trim() || !reason?.trim());
    if (index >= 0)
      throw new InputError(`${file}: accept[${index}] needs a message and a reason`, { file });
    return accept;
  });
}

export const generatesCases = (chart: string, cwd: string): boolean =>
  settingsOf(chart, cwd).flatMap(({ generate }) => generate ?? [])[0] ?? true;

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
  /** The URLs of chart repositories, by their names. */
  readonly repositories: ReadonlyMap<string, string>;
  /** What the check does not follow. */
  readonly notes: readonly string[];
}

/** ct takes a list, or a text with commas. */
const asList = (value: unknown): string[] =>
  String(value ?? "")
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);

/** A pull request can change ct.yaml, and must not get at the machine's files that way. */
function readsOutside(argument: string, root: string, cwd: string): boolean {
  const assignments = /^--set-file=(.*)/.exec(argument)?.[1]?.split(",") ?? [];
  return assignments.some((assignment) => {
    // Helm would read escapes, lists and URLs in any other text.
    const file = /^[^=]*[^=\\]=([\w./-]+)$/.exec(assignment)?.[1];
    if (!file || file.split("/").includes("..") || !existsSync(resolve(cwd, file))) return true;
    return !isWithin(realpathSync(resolve(cwd, file)), realpathSync(root));
  });
}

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
    const overrides = (args.match(/--set[\w-]*(=|\s+)\S+/g) ?? []).map((each) =>
      each.replace(/\s+/, "="),
    );
    const outside = overrides.find((argument) => readsOutside(argument, root, cwd));
    if (outside)
      throw new InputError(`${name}: ${outside} must name a file of the repository`, {
        file: name,
      });
    return {
      file,
      directories: (named.length > 0 ? named : ["charts"]).map((path) => resolve(root, path)),
      excluded: asList(settings["excluded-charts"]),
      excludesDeprecated: settings["exclude-deprecated"] === true,
      overrides,
      repositories: new Map(
        asList(settings["chart-repos"]).map((each) => [
          each.replace(/=.*/, ""),
          each.replace(/^.*?=/, ""),
        ]),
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
  return {
    directories: [],
    excluded: [],
    excludesDeprecated: false,
    overrides: [],
    repositories: new Map(),
    notes: [],
  };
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
