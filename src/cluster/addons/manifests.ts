// --manifests: keeps applying the files of a directory with server-side apply.
// Removing a file, or an object from a file, deletes nothing.

import { readdir, readFile, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  applyManifests,
  parseManifests,
  UnknownKindError,
  withoutServerMetadata,
} from "../../client/manifests.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Cause, Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { decodeText } from "../../platform/text.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { remedy } from "../model/remedy.ts";
import type { ControlPlaneContext } from "./addon.ts";
import { AppliedJobs, deletesItself, isJob } from "./applied-jobs.ts";

const log = logger("manifests");

const FIELD_MANAGER = "kubun-manifests";
/**
 * Milliseconds between scans. Unlike inotify, a scan also follows links and a directory that is
 * replaced.
 */
const SCAN_INTERVAL = 1000;
/** An object that the API server rejected is retried once in this many scans. */
const RETRY_SCANS = 3;
/**
 * The maximum milliseconds that cluster startup waits for the first sync, which an admission
 * webhook can block.
 */
const START_TIMEOUT = 10_000;

/**
 * The apply order: dependencies first. Webhooks come last, because their pods may be among the
 * objects.
 */
const applyOrder: Readonly<Record<string, number>> = {
  CustomResourceDefinition: -2,
  Namespace: -2,
  ServiceAccount: -1,
  PriorityClass: -1,
  RuntimeClass: -1,
  MutatingWebhookConfiguration: 1,
  ValidatingWebhookConfiguration: 1,
};

interface ManifestFile {
  /** The file's inode, size and ctime, which change with its content. */
  version: string;
  /** By `identityOf`. */
  objects: ReadonlyMap<string, KubeObject>;
  /** Objects that are not applied yet, with the reason if they were refused. */
  pending: Map<KubeObject, string | undefined>;
  /** Why the file can't be read. */
  problem?: string;
}

const isHidden = (name: string): boolean => /(^|\/)\./.test(name);
const isManifest = (name: string): boolean => /\.(ya?ml|json)$/i.test(name);

const identityOf = ({ apiVersion, kind, metadata }: KubeObject): string =>
  `${String(apiVersion).replace(/\/?[^/]*$/, "")} ${kind} ${metadata?.namespace || "default"}/${metadata?.name}`;

function describeRefusal(object: KubeObject, { message }: Error): string {
  const { name, namespace = "default" } = object.metadata;
  const problem = `${object.kind} ${name}: ${message}`;
  if (!isJob(object) || !message.includes("field is immutable")) return problem;
  return `${problem}; to run the changed Job, delete the old one with 'kubectl delete job ${name} -n ${namespace}'`;
}

/** Only its text, which is upstream's, marks the error for a webhook that does not answer. */
const awaitsInstallation = (error: Error): boolean =>
  error instanceof UnknownKindError || error.message.includes("failed calling webhook");

async function readObjects(file: string): Promise<KubeObject[]> {
  const objects = await parseManifests(decodeText(await readFile(file)), (key) => {
    if (key === "kind")
      log.warn('Skipping an object that the next one replaces; separate them with "---"', { file });
  });
  return objects.map(withoutServerMetadata);
}

/** What keeps the directory or its manifests from being read, without asking a cluster. */
export async function unreadableManifests(dir: string): Promise<string[]> {
  const problems: string[] = [];
  const names = await readdir(dir, { recursive: true }).catch((error: Error) => {
    problems.push(error.message);
    return [];
  });
  for (const name of names.filter((each) => !isHidden(each) && isManifest(each)).sort()) {
    const path = join(dir, name);
    try {
      if ((await stat(path)).isFile()) await readObjects(path);
    } catch (error) {
      problems.push(`${path}: ${(error as Error).message}`);
    }
  }
  return problems;
}

/** Returns whether the path is a file. */
async function logIfFile(path: string): Promise<boolean> {
  const isFile = (await stat(path).catch(() => undefined))?.isFile() ?? false;
  if (isFile) log.warn("Skipping a file that does not end in .yaml, .yml or .json", { file: path });
  return isFile;
}

export class Manifests implements Component {
  readonly name = "manifests";
  readonly #dir: string;
  readonly #api: ApiTransport;
  readonly #jobs: AppliedJobs;
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  #files = new Map<string, ManifestFile>();
  #overridden: ReadonlySet<KubeObject> = new Set();
  /** The refused objects whose CRD or webhook server is yet to be installed. */
  readonly #waiting = new WeakSet<KubeObject>();
  #hasScanned = false;
  #dirProblem: string | undefined;
  #logged = new Set<string>();
  /** The names in the directory that are no manifests, and whether each is a file. */
  #others = new Map<string, boolean>();

  /** @param jobsFile outlasts this process, but not the cluster's next stop */
  constructor(dir: string, api: ApiTransport, jobsFile: string, clock: Clock = realClock) {
    this.#jobs = new AppliedJobs(jobsFile, api);
    this.#dir = dir;
    this.#api = api;
    this.#clock = clock;
  }

  /** Resolves after the first pass, also if it had errors. */
  async start(): Promise<void> {
    const first = this.sync(true);
    void first.then(() => this.#scanLoop());
    await waitAtMost(first, START_TIMEOUT, this.#clock);
  }

  notReady(): string | undefined {
    const [first, ...more] = this.#problems();
    return more.length === 0 ? first : `${first} (and ${more.length} more in ${remedy("logs")})`;
  }

  /** That of the first problem. */
  get cause(): Cause | undefined {
    for (const { problem, pending } of this.#files.values()) {
      if (problem) return undefined;
      const [refused] = pending.entries().find(([, refusal]) => refusal !== undefined) ?? [];
      if (refused) return this.#waiting.has(refused) ? "AwaitsInstallation" : undefined;
    }
    return undefined;
  }

  /** The files that are not applied because of their names. */
  skipped(): string[] {
    return [...this.#others].flatMap(([name, isFile]) => (isFile ? name : []));
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
  }

  /**
   * Applies the files that have changed and, with `retries`, the objects that were refused. Never
   * rejects.
   */
  async sync(retries: boolean): Promise<void> {
    await this.#scan();
    const overridden = this.#holdOverridden();
    const due = [...this.#files.values()].flatMap(({ pending }) =>
      [...pending]
        .filter(([object]) => !overridden.has(object))
        .filter(([, applyError]) => retries || applyError === undefined)
        .map(([object]) => ({ object, pending })),
    );
    for (const { object, pending } of due.sort(
      (a, b) => (applyOrder[a.object.kind!] ?? 0) - (applyOrder[b.object.kind!] ?? 0),
    )) {
      if (this.#stopped.signal.aborted) return;
      try {
        await this.#jobs.applyIfDue(object, () =>
          applyManifests(this.#api, object, { fieldManager: FIELD_MANAGER }),
        );
        pending.delete(object);
      } catch (error) {
        pending.set(object, describeRefusal(object, error as Error));
        if (awaitsInstallation(error as Error)) this.#waiting.add(object);
        else this.#waiting.delete(object);
      }
    }
    const problems = this.#problems();
    for (const problem of problems)
      if (!this.#logged.has(problem))
        log.warn("Failed to apply a manifest; retrying", { err: problem });
    if (this.#logged.size > 0 && problems.length === 0) log.info("Applied all manifests");
    this.#logged = new Set(problems);
  }

  /**
   * Returns the objects that a file with a later name has too. They stay pending, to be applied
   * once that file lacks them.
   */
  #holdOverridden(): ReadonlySet<KubeObject> {
    const last = new Map<string, { path: string; object: KubeObject }>();
    const overridden = new Set<KubeObject>();
    for (const [path, { objects, pending }] of [...this.#files].reverse())
      for (const [identity, object] of objects) {
        const winner = last.get(identity);
        if (!winner) {
          last.set(identity, { path, object });
          continue;
        }
        overridden.add(object);
        pending.set(object, undefined);
        if (!this.#overridden.has(object) && !deepEqual(object, winner.object))
          log.warn("Skipping an object that a later file has too", {
            object: `${object.kind} ${object.metadata?.name}`,
            file: path,
            later: winner.path,
          });
      }
    this.#overridden = overridden;
    return overridden;
  }

  async #scanLoop(): Promise<void> {
    const { signal } = this.#stopped;
    for (let scan = 1; ; scan++) {
      await wait(this.#clock, SCAN_INTERVAL, signal);
      if (signal.aborted) return;
      await this.sync(scan % RETRY_SCANS === 1);
    }
  }

  async #scan(): Promise<void> {
    this.#dirProblem = undefined;
    const names = await readdir(this.#dir, { recursive: true }).catch((error: Error) => {
      this.#dirProblem = error.message;
      return [];
    });
    const files = new Map<string, ManifestFile>();
    const others = new Map<string, boolean>();
    for (const name of names.filter((each) => !isHidden(each)).sort()) {
      const path = join(this.#dir, name);
      if (isManifest(name)) files.set(path, await this.#read(path));
      else others.set(name, this.#others.get(name) ?? (await logIfFile(path)));
    }
    this.#files = files;
    this.#others = others;
    this.#hasScanned = true;
  }

  async #read(path: string): Promise<ManifestFile> {
    let version = "";
    try {
      const stats = await stat(path, { bigint: true });
      version = `${stats.ino} ${stats.size} ${stats.ctimeNs}`;
      const known = this.#files.get(path);
      if (known?.version === version) return known;
      const objects = stats.isFile() ? await readObjects(path) : [];
      log.info("Applying a manifest", { file: path, objects: objects.length });
      // An edit of the file brings back a Job that the user has deleted. `applyIfDue` decides for one
      // with a TTL.
      const due = objects.filter(
        (object) => !this.#jobs.has(object) || this.#hasScanned || deletesItself(object),
      );
      return {
        version,
        objects: new Map(objects.map((object) => [identityOf(object), object])),
        pending: new Map(due.map((object) => [object, undefined])),
      };
    } catch (error) {
      // An earlier file's objects must not take the place of these because of a typo.
      const objects = this.#files.get(path)?.objects ?? new Map();
      return { version, objects, pending: new Map(), problem: (error as Error).message };
    }
  }

  #problems(): string[] {
    if (this.#dirProblem) return [this.#dirProblem];
    return [...this.#files].flatMap(([path, { problem, pending }]) =>
      [problem, ...pending.values()]
        .filter((text) => text !== undefined)
        .map((text) => `${path}: ${text}`),
    );
  }
}

export async function startManifests(
  { dir, cluster, api, progress, addComponent }: ControlPlaneContext,
  path: string,
): Promise<void> {
  const jobsFile = join(cluster.runDir, "applied-jobs.json");
  const manifests = new Manifests(resolve(dir.path, path), api, jobsFile);
  const { name } = manifests;
  const started = performance.now();
  addComponent(manifests);
  progress.step({ name, state: "starting", note: "", took: 0 });
  await manifests.start();
  const problem = manifests.notReady();
  const [first, ...more] = manifests.skipped();
  const others = more.length > 0 ? ` and ${more.length} more` : "";
  const skipped = first ? `skipped ${first}${others}: not .yaml, .yml or .json` : "";
  progress.step({
    name,
    state: problem ? "failed" : "ready",
    note: problem ?? skipped,
    took: performance.now() - started,
  });
}
