// A Helm chart: its metadata, its dependencies and its rendered manifests.
import { cpSync, existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseDocument } from "../../api/config/documents.ts";
import { type KubernetesVersion, releaseOf } from "../../api/version.ts";
import { InputError, type Manifest } from "../model/manifest.ts";
import type { Kinds } from "../plan/kinds.ts";
import { parseRendered } from "../plan/parse.ts";
import { type Location, readText } from "./files.ts";
import type { Workspace } from "./workspace.ts";

export interface Chart extends Location {
  readonly release: string;
  readonly namespace: string;
  /** The paths of values files. */
  readonly values: readonly string[];
}

interface Metadata {
  readonly name?: unknown;
  readonly dependencies?: readonly { readonly name: string; readonly repository?: string }[];
}

/** The chart's `kubeVersion` excludes the cluster's version. */
export class IncompatibleChart extends Error {}

const MAX_RELEASE_NAME = 53;

/** Helm's error, without the warnings before it and the advice after it. */
export const helmErrorOf = (stderr: string): string =>
  stderr
    .slice(Math.max(0, stderr.search(/^Error: /m)))
    .replace(/^Error: (\w+ FAILED: )?|\s*Use --debug flag.*/g, "")
    .replace(/\s*\n\s*/g, " ")
    .trim();

export const chartArguments = ({ release, path, namespace, values }: Chart): string[] => [
  release,
  path,
  `--namespace=${namespace}`,
  ...values.map((file) => `--values=${file}`),
];

function parseMetadata(text: string, file: string): Metadata {
  try {
    return parseDocument(text, { allowDuplicates: true }) ?? {};
  } catch (error) {
    throw new InputError(`${file}: ${(error as Error).message}`);
  }
}

function readMetadata({ path, name }: Location, file = "Chart.yaml"): Metadata {
  const location = { path: join(path, file), name: join(name, file) };
  return existsSync(location.path) ? parseMetadata(readText(location), location.name) : {};
}

/** A release has the name of its chart. */
export async function releaseNameOf(chart: Location, workspace: Workspace): Promise<string> {
  if (!workspace.which("helm")) throw new InputError(`${chart.name} is a chart, which needs helm`);
  let { name } = readMetadata(chart);
  if (name === undefined) {
    const { code, stdout, stderr } = await workspace.run(["helm", "show", "chart", chart.path]);
    if (code !== 0) throw new InputError(`${chart.name}: ${helmErrorOf(stderr)}`);
    name = parseMetadata(stdout, chart.name).name;
  }
  const words = String(name)
    .slice(0, MAX_RELEASE_NAME)
    .toLowerCase()
    .match(/[a-z0-9]+/g);
  return words?.join("-") ?? "release";
}

export const dependenciesOf = (chart: Location): NonNullable<Metadata["dependencies"]> =>
  readMetadata(chart).dependencies ?? readMetadata(chart, "requirements.yaml").dependencies ?? [];

/**
 * Adds the dependencies that a copy from Git lacks, because repositories usually ignore `charts/`.
 * Returns the names of those that came from the working tree.
 */
export function addDependencies(copy: Location, original: Location): string[] {
  const entryOf = ({ path }: Location, name: string): string | undefined =>
    (existsSync(join(path, "charts")) ? readdirSync(join(path, "charts")) : []).find(
      (entry) => entry.replace(/-v?\d+\.\d+.*\.tgz$/, "") === name,
    );
  const borrowed: string[] = [];
  for (const { name, repository = "" } of dependenciesOf(copy)) {
    if (entryOf(copy, name)) continue;
    const local =
      repository.startsWith("file://") && resolve(copy.path, repository.slice("file://".length));
    const entry = entryOf(original, name);
    const options = { recursive: true, dereference: true };
    if (local && existsSync(local)) cpSync(local, join(copy.path, "charts", name), options);
    else if (entry) {
      cpSync(join(original.path, "charts", entry), join(copy.path, "charts", entry), options);
      borrowed.push(name);
    }
  }
  return borrowed;
}

/** @param cluster the variables with which Helm reaches the cluster */
export async function renderChart(
  chart: Chart,
  version: KubernetesVersion,
  kinds: Kinds,
  workspace: Workspace,
  cluster: Record<string, string>,
): Promise<Manifest[]> {
  const command = [
    ...["helm", "template", ...chartArguments(chart), "--include-crds", "--skip-tests"],
    `--kube-version=${releaseOf(version)}`,
    `--api-versions=${kinds.apiVersions().join()}`,
  ];
  const offline = await workspace.run(command);
  if (offline.code === 0) return parseRendered(offline.stdout, chart.name);
  const message = helmErrorOf(offline.stderr);
  if (message.startsWith("chart requires kubeVersion")) throw new IncompatibleChart(message);
  // The chart may insist on an object that it looks up.
  const online = await workspace.run([...command, "--dry-run=server"], { env: cluster });
  if (online.code === 0) return parseRendered(online.stdout, chart.name);
  throw new InputError(`${chart.name}: ${message}`);
}
