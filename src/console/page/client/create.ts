// `kubectl create -f` and `kubectl apply --server-side` for a text with any number of objects.
// Import it lazily, as it needs the YAML parser.
import type { KubeObject } from "../../../api/object.ts";
import { plural } from "../../../platform/plural.ts";
import { type Kind, kindOf, pathOf } from "../model/kind.ts";
import { type Manifest, type Problem, parseManifests, problemsOf } from "../model/manifests.ts";
import { pendingOf } from "../model/pending.ts";
import { ApiError, pause } from "./api.ts";
import { discover } from "./discover.ts";
import { write } from "./write.ts";

export interface CreatedObject {
  kind: Kind;
  namespace: string | undefined;
  name: string;
  /** The YAML from which the object was created. */
  source: string;
  /** What the object's deletion waits for, if Apply has updated one that is being deleted. */
  deletion?: string | undefined;
}

export interface CreateResult {
  created: readonly CreatedObject[];
  problems: readonly Problem[];
  /** The objects that a dry run could not check, because they need an earlier one to exist. */
  unchecked: readonly string[];
  /** Why not all objects were sent, if that is no fault of the text. */
  interruption?: string;
}

/** As with `kubectl apply`, the text wins over what others have set. */
const APPLY_QUERY = "fieldManager=kubun-console&force=true";

/** Milliseconds before each discovery attempt for a kind whose CRD was just created. */
const discoveryDelays = [100, 400, 1000, 3000];

/**
 * Whether the error is caused by the object itself. A dry run can also fail because the object
 * depends on an earlier manifest, such as its Namespace, that has not been created yet.
 */
const isContentError = ({ code }: ApiError): boolean => [400, 409, 422].includes(code);

const isOutage = ({ code }: ApiError): boolean => [0, 502, 503, 504].includes(code);

async function send(
  manifest: Manifest,
  { kinds, namespace: defaultNamespace, verb, dryRun, earlier }: CreateOptions,
): Promise<CreatedObject> {
  const { apiVersion, kind: name, namespace, text } = manifest;
  if (!apiVersion || !name) throw new ApiError(400, "apiVersion and kind must be set");
  const kind = kindOf(kinds, manifest);
  if (!kind) throw new ApiError(404, `the cluster has no kind ${name} in ${apiVersion}`);
  const served = { ...kind, version: apiVersion.split("/").at(-1)! };
  const target = kind.namespaced ? namespace || defaultNamespace : undefined;
  const suffix = `?fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`;
  const create = (): Promise<KubeObject> =>
    write({
      method: "POST",
      path: pathOf(served, target),
      suffix,
      type: "application/yaml",
      body: () => text,
    });
  const apply = (): Promise<KubeObject> =>
    write({
      method: "PATCH",
      path: pathOf(served, target, manifest.name),
      suffix: `${suffix}&${APPLY_QUERY}`,
      type: "application/apply-patch+yaml",
      body: () => text,
    });
  const createOrApply = (): Promise<KubeObject> => {
    // An object with generateName can only be created.
    if (verb === "create" || !manifest.name) return create();
    if (!dryRun) return apply();
    // The errors of a create name their fields, so that the editor can show their lines.
    return create().catch((error: ApiError) =>
      error.code === 409 || error.code === 403 ? apply() : Promise.reject(error),
    );
  };
  const source = text.trim();
  try {
    const object = await createOrApply();
    const deletion = object.metadata.deletionTimestamp && pendingOf(kind.id, object);
    return { kind, namespace: target, name: object.metadata.name!, source, deletion };
  } catch (error) {
    const own = earlier.find((one) => one.source === source && one.namespace === target);
    if (own && (error as ApiError).reason === "AlreadyExists") return own;
    throw error;
  }
}

async function waitForKind(kinds: readonly Kind[], manifest: Manifest): Promise<readonly Kind[]> {
  let discovered = kinds;
  for (const ms of discoveryDelays)
    if (!kindOf(discovered, manifest)) discovered = await pause(ms).then(discover);
  return discovered;
}

export interface CreateOptions {
  kinds: readonly Kind[];
  /** The default namespace for objects that have none. */
  namespace: string;
  /** "apply" also updates the objects that exist. */
  verb: "create" | "apply";
  dryRun: boolean;
  /** What an attempt that partly failed has created. That these exist already is no error. */
  earlier: readonly CreatedObject[];
  /** Stops before the next object. The one that is under way is awaited, to know its result. */
  signal: AbortSignal;
  onProgress(text: string): void;
}

/**
 * Creates the objects in a YAML text. All objects get a dry run first, so that nothing is created
 * if any object is invalid.
 */
export async function createAll(text: string, options: CreateOptions): Promise<CreateResult> {
  const { manifests, problems } = parseManifests(text);
  if (manifests.length === 0 && problems.length === 0)
    problems.push({ line: 1, message: "there is no object to create" });
  // The page polls discovery infrequently, so it may not know a new CRD yet.
  let { kinds } = options;
  if (!manifests.every((manifest) => kindOf(kinds, manifest))) kinds = await discover();
  const [created, unchecked]: [CreatedObject[], string[]] = [[], []];
  /** Whether the error may go away once the earlier objects of the text exist. */
  const mayDepend = (manifest: Manifest, error: ApiError): boolean => {
    const before = manifests.slice(0, manifests.indexOf(manifest));
    if (isContentError(error)) return false;
    if (!kindOf(kinds, manifest))
      return before.some(({ kind }) => kind === "CustomResourceDefinition");
    // A real attempt finds out. A dry run needs the error to name the missing object.
    if (!options.dryRun) return before.length > 0;
    const [, missing] = /([^\s"]+)"? (?:not|was) found/.exec(error.message) ?? [];
    return before.some(({ name }) => name === missing);
  };
  /** Returns why it has stopped early, if it has. */
  const forEach = async (
    activity: string,
    act: (manifest: Manifest) => Promise<unknown>,
    onRefusal: (manifest: Manifest, error: ApiError) => void,
  ): Promise<string | undefined> => {
    for (const [i, manifest] of manifests.entries()) {
      if (options.signal.aborted) return "Stopped.";
      options.onProgress(`${activity} ${i + 1} of ${manifests.length} …`);
      try {
        await act(manifest);
      } catch (error) {
        if (isOutage(error as ApiError))
          return `Stopped at ${manifest.kind} ${manifest.name}: ${(error as Error).message.replace(/\.?$/, ".")}`;
        onRefusal(manifest, error as ApiError);
      }
    }
    return undefined;
  };
  const refuse = (manifest: Manifest, error: ApiError) =>
    problems.push(...problemsOf(manifest, error));
  let stop = await forEach(
    "Checking",
    (manifest) => send(manifest, { ...options, kinds, dryRun: true }),
    (manifest, error) =>
      mayDepend(manifest, error)
        ? unchecked.push(`${manifest.kind} ${manifest.name}`)
        : refuse(manifest, error),
  );
  if (!stop && (options.dryRun || problems.length > 0)) return { created, problems, unchecked };
  stop ??= await forEach(
    "Sending",
    async (manifest) => {
      kinds = await waitForKind(kinds, manifest);
      created.push(await send(manifest, { ...options, kinds }));
    },
    refuse,
  );
  const interruption =
    stop && `${stop} Stored ${created.length} of ${plural(manifests.length, "object")}.`;
  return { created, problems, unchecked: [], interruption };
}
