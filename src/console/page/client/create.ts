// Stores a text with any number of objects: it checks all, has the user review what changes, and
// then sends them. Import it lazily, as it needs the YAML parser.
import { deepEqual } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import { plural } from "../../../platform/plural.ts";
import { type Kind, kindOf } from "../model/kind.ts";
import {
  type Manifest,
  type Problem,
  parseManifests,
  unencodedValues,
} from "../model/manifests.ts";
import { pendingOf } from "../model/pending.ts";
import { ApiError, isOutage, pause } from "./api.ts";
import { discover } from "./discover.ts";
import { hasStringData, yamlOf } from "./edit.ts";
import { explainRefusal } from "./refusal.ts";
import { overlayOf, readObject, storeObject, type Target } from "./store-object.ts";

export interface StoredObject {
  kind: Kind;
  namespace: string | undefined;
  name: string;
  /** What the object's deletion waits for, if it is being deleted. */
  deletion?: string | undefined;
}

export interface Change {
  /** Such as "Deployment web in shop". */
  title: string;
  /** The object's YAML now and afterwards. Absent for a new object. */
  diff?: { before: string; after: string } | undefined;
}

export interface Progress {
  /** Stops before the next object. The one that is under way is awaited, to know its result. */
  signal: AbortSignal;
  onProgress(text: string): void;
}

export interface CreateResult {
  stored: readonly StoredObject[];
  problems: readonly Problem[];
  /** Why not all objects were sent, if that is no fault of the text. */
  interruption?: string | undefined;
  /** Set if nothing was stored, because the user must see what would be. */
  review?: {
    changes: readonly Change[];
    cautions: readonly Problem[];
    confirm(progress: Progress): Promise<CreateResult>;
  };
}

export interface CreateOptions extends Progress {
  kinds: readonly Kind[];
  /** For the objects that name none. */
  namespace: string;
}

/** The result of a manifest's check. */
interface Step {
  manifest: Manifest;
  /** Earlier versions of the same object in the text. */
  dropped: readonly Manifest[];
  before?: KubeObject | undefined;
  /** Set if there is a `before`. */
  after?: KubeObject | undefined;
  /** Remembered, because each later refusal asks again. */
  isChange?: boolean;
}

/** Milliseconds before each discovery attempt for a kind whose CRD was just created. */
const discoveryDelays = [100, 400, 1000, 3000];

/** @param step has been checked */
function isChange(step: Step): boolean {
  step.isChange ??= !step.before || yamlOf(step.before) !== yamlOf(step.after!);
  return step.isChange;
}

/** Whether an error may go away once the earlier objects of the text are stored. */
function mayDepend({ apiVersion }: Manifest, error: ApiError, earlier: readonly Step[]): boolean {
  const changed = earlier.filter(isChange).map(({ manifest }) => manifest);
  const has = (kind: string, matches: (name: string) => boolean): boolean =>
    changed.some((manifest) => manifest.kind === kind && matches(manifest.name));
  const missing = /^namespaces "(.*)" not found/.exec(error.message)?.[1];
  if (missing) return has("Namespace", (name) => name === missing);
  if (has("CustomResourceDefinition", (name) => name.endsWith(`.${apiVersion.split("/")[0]}`)))
    return true;
  if (error.message.includes("already allocated"))
    return earlier.some(
      (step) => step.manifest.kind === "Service" && step.before && isChange(step),
    );
  // Admission may need a ServiceAccount, a PriorityClass, a Role or a larger quota.
  return error.code === 403 && changed.length > 0;
}

/** Finds the invalid fields of an object whose namespace does not exist yet. It vouches for nothing. */
async function validateElsewhere({ kind, manifest }: Target): Promise<void> {
  const namespace = "default";
  const object = { ...manifest.object, metadata: { ...manifest.object.metadata, namespace } };
  await storeObject({ kind, namespace, manifest: { ...manifest, object } }, undefined, true).catch(
    (error: ApiError) => {
      const isInvalid = error.code === 422 && error.causes.some(({ field }) => field);
      if (isInvalid && !error.message.includes("already allocated")) throw error;
    },
  );
}

class TextWriter {
  #kinds: readonly Kind[];
  readonly #namespace: string;

  constructor({ kinds, namespace }: CreateOptions) {
    this.#kinds = kinds;
    this.#namespace = namespace;
  }

  async check(all: readonly Manifest[], progress: Progress): Promise<CreateResult | Step[]> {
    // The page polls discovery infrequently, so it may not know a new CRD yet.
    if (!all.every((manifest) => kindOf(this.#kinds, manifest))) this.#kinds = await discover();
    // Of an object that the text has twice, the last version counts.
    const same = Map.groupBy(all, (manifest) =>
      manifest.name ? `${manifest.apiVersion} ${this.titleOf(manifest)}` : manifest,
    );
    const steps = Array.from(same.values(), (versions): Step => {
      const manifest = versions.at(-1)!;
      return {
        manifest,
        dropped: versions.filter(({ object }) => !deepEqual(object, manifest.object)),
      };
    });
    const result = await this.#forEach("Checking", steps, progress, async (step, index) => {
      try {
        const target = this.#targetOf(step.manifest);
        step.before = await readObject(target);
        step.after = step.before && overlayOf(target, step.before).object;
        Object.assign(step, await storeObject(target, step.before, true));
      } catch (error) {
        const earlier = steps.slice(0, index);
        if (isOutage(error as ApiError) || !mayDepend(step.manifest, error as ApiError, earlier))
          throw error;
        if ((error as ApiError).message.startsWith("namespaces "))
          await validateElsewhere(this.#targetOf(step.manifest));
      }
    });
    return result.problems.length > 0 || result.interruption ? result : steps;
  }

  send(steps: readonly Step[], progress: Progress): Promise<CreateResult> {
    return this.#forEach("Sending", steps, progress, async ({ manifest, before }) => {
      for (const ms of discoveryDelays)
        if (!kindOf(this.#kinds, manifest)) this.#kinds = await pause(ms).then(discover);
      const target = this.#targetOf(manifest);
      const { after } = await storeObject(target, before, false).catch((error: ApiError) => {
        if (error.reason === "AlreadyExists")
          error.message += " since the check. Apply again to review the change.";
        if (before && error.code === 404) error.message += " any more. Apply again to create it.";
        throw error;
      });
      const deletion = after.metadata.deletionTimestamp && pendingOf(target.kind.id, after);
      return { ...target, name: after.metadata.name!, deletion };
    });
  }

  titleOf(manifest: Manifest): string {
    const { kind, name, object } = manifest;
    const namespace = this.#namespaceOf(manifest);
    return `${kind} ${name || `${object.metadata?.generateName}…`}${namespace ? ` in ${namespace}` : ""}`;
  }

  /** What the user may not expect, although the server accepts it. */
  cautionsOf({ manifest, dropped, before }: Step, steps: readonly Step[]): Problem[] {
    const { lineOf } = manifest;
    const cautions = unencodedValues(manifest, before);
    for (const earlier of dropped)
      cautions.push({
        line: earlier.lineOf("metadata.name"),
        message: `${this.titleOf(manifest)} is repeated at line ${lineOf("metadata.name")}; only the last one is stored.`,
      });
    const { kept = [] } = before ? overlayOf(this.#targetOf(manifest), before) : {};
    for (const { field, manager } of kept)
      cautions.push({
        line: lineOf(field),
        message: `${field} is not in the text, but stays, because ${manager} has set it. To remove it, use the object's YAML tab.`,
      });
    const namespace = this.#namespaceOf(manifest) ?? this.#namespace;
    const isOwn = ({ manifest: { kind, name } }: Step) =>
      kind === "Namespace" && name === namespace;
    if (namespace !== this.#namespace && !steps.some(isOwn))
      cautions.push({
        line: lineOf("metadata.namespace"),
        message: `this object goes to the namespace ${namespace}, not to ${this.#namespace}.`,
      });
    return cautions;
  }

  #namespaceOf(manifest: Manifest): string | undefined {
    const kind = kindOf(this.#kinds, manifest);
    return kind?.namespaced === false ? undefined : manifest.namespace || this.#namespace;
  }

  #kindOf(manifest: Manifest): Kind | undefined {
    const kind = kindOf(this.#kinds, manifest);
    return kind && { ...kind, version: manifest.apiVersion.split("/").at(-1)! };
  }

  #targetOf(manifest: Manifest): Target {
    const { apiVersion, kind: name } = manifest;
    if (!apiVersion || !name) throw new ApiError(400, "apiVersion and kind must be set");
    const kind = this.#kindOf(manifest);
    if (!kind) throw new ApiError(404, `the cluster has no kind ${name} in ${apiVersion}`);
    return { manifest, kind, namespace: this.#namespaceOf(manifest) };
  }

  async #forEach(
    activity: string,
    steps: readonly Step[],
    { signal, onProgress }: Progress,
    act: (step: Step, index: number) => Promise<StoredObject | void>,
  ): Promise<CreateResult> {
    const stored: StoredObject[] = [];
    const problems: Problem[] = [];
    const stop = (why: string): CreateResult => ({
      stored,
      problems,
      interruption: `${why.replace(/\.?$/, ".")} Stored ${stored.length} of ${plural(steps.length, "object")}.`,
    });
    for (const [i, step] of steps.entries()) {
      const { manifest } = step;
      if (signal.aborted) return stop("Stopped");
      onProgress(`${activity} ${i + 1} of ${steps.length} …`);
      try {
        const object = await act(step, i);
        if (object) stored.push(object);
      } catch (caught) {
        const error = caught as ApiError;
        if (isOutage(error))
          return stop(`Stopped at ${manifest.kind} ${manifest.name}: ${error.message}`);
        problems.push(...(await explainRefusal(this.#kindOf(manifest), manifest, error)));
      }
    }
    return { stored, problems };
  }
}

/**
 * Stores the objects of a YAML text, or returns a review if that changes an existing one. All get a
 * dry run first, so that nothing is stored if one is invalid.
 */
export async function createAll(text: string, options: CreateOptions): Promise<CreateResult> {
  const { manifests, problems, repeats } = parseManifests(text);
  if (manifests.length === 0 && problems.length === 0)
    problems.push({ line: 1, message: "there is no object to create" });
  if (problems.length > 0) return { stored: [], problems };
  const writer = new TextWriter(options);
  const steps = await writer.check(manifests, options);
  if (!Array.isArray(steps)) return steps;
  const confirm = (progress: Progress) => writer.send(steps, progress);
  const cautions = [
    ...repeats.map(({ line, message }) => ({ line, message: `${message}; the last one counts.` })),
    ...steps.flatMap((step) => writer.cautionsOf(step, steps)),
  ];
  const isDecoded = hasStringData(text);
  const changes = steps.filter(isChange).map(({ manifest, before, after }) => ({
    title: writer.titleOf(manifest),
    diff: before && { before: yamlOf(before, isDecoded), after: yamlOf(after!, isDecoded) },
  }));
  if (cautions.length === 0 && !changes.some(({ diff }) => diff)) return confirm(options);
  return { stored: [], problems, review: { changes, cautions, confirm } };
}
