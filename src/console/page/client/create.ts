// `kubectl create -f` and `kubectl apply --server-side` for a text with any number of objects.
// Import it lazily, as it needs the YAML parser.
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, kindOf, pathOf } from "../model/kind.ts";
import { type Manifest, type Problem, parseManifests, problemsOf } from "../model/manifests.ts";
import { ApiError, getJson, pause } from "./api.ts";
import { discover } from "./discover.ts";

export interface CreatedObject {
  kind: Kind;
  namespace: string | undefined;
  name: string;
  /** The YAML from which the object was created. */
  source: string;
}

export interface CreateResult {
  created: readonly CreatedObject[];
  problems: readonly Problem[];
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

const sourceOf = ({ text }: Manifest): string => text.trim();

async function send(
  manifest: Manifest,
  { kinds, namespace: defaultNamespace, verb, dryRun }: Omit<CreateOptions, "created">,
): Promise<CreatedObject> {
  const { apiVersion, kind: name, namespace, text: body } = manifest;
  if (!apiVersion || !name) throw new ApiError(400, "apiVersion and kind must be set");
  const kind = kindOf(kinds, manifest);
  if (!kind) throw new ApiError(404, `the cluster has no kind ${name} in ${apiVersion}`);
  const served = { ...kind, version: apiVersion.split("/").at(-1)! };
  const query = `fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`;
  const create = (): Promise<KubeObject> =>
    getJson(`${pathOf(served, namespace || defaultNamespace)}?${query}`, {
      method: "POST",
      type: "application/yaml",
      body,
    });
  const apply = (): Promise<KubeObject> =>
    getJson(
      `${pathOf(served, namespace || defaultNamespace, manifest.name)}?${query}&${APPLY_QUERY}`,
      {
        method: "PATCH",
        type: "application/apply-patch+yaml",
        body,
      },
    );
  const write = (): Promise<KubeObject> => {
    // An object with generateName can only be created.
    if (verb === "create" || !manifest.name) return create();
    if (!dryRun) return apply();
    // The errors of a create name their fields, so that the editor can show their lines.
    return create().catch((error: ApiError) =>
      error.code === 409 || error.code === 403 ? apply() : Promise.reject(error),
    );
  };
  const { metadata } = await write();
  return { kind, namespace: metadata.namespace, name: metadata.name!, source: sourceOf(manifest) };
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
  /** The objects that an earlier attempt created from this text. They are not sent again. */
  created: readonly CreatedObject[];
}

/**
 * Creates the objects in a YAML text. All objects get a dry run first, so that nothing is created
 * if any object is invalid.
 */
export async function createAll(
  text: string,
  { kinds: cachedKinds, namespace, verb, dryRun, created: alreadyCreated }: CreateOptions,
): Promise<CreateResult> {
  const { manifests: all, problems } = parseManifests(text);
  if (all.length === 0 && problems.length === 0)
    problems.push({ line: 1, message: "there is no object to create" });
  const manifests = all.filter(
    (manifest) => !alreadyCreated.some(({ source }) => source === sourceOf(manifest)),
  );
  const created = [...alreadyCreated];
  // The page polls discovery infrequently, so it may not know a new CRD yet.
  const kinds = manifests.every((manifest) => kindOf(cachedKinds, manifest))
    ? cachedKinds
    : await discover();
  /** Whether this object may depend on an earlier one in the text. */
  const mayDepend = (manifest: Manifest, error: ApiError): boolean => {
    const before = manifests.slice(0, manifests.indexOf(manifest));
    if (!kindOf(kinds, manifest))
      return (
        before.some(({ kind }) => kind === "CustomResourceDefinition") && !isContentError(error)
      );
    return before.length > 0 && !isContentError(error);
  };
  for (const manifest of manifests)
    await send(manifest, { kinds, namespace, verb, dryRun: true }).catch((error: ApiError) => {
      if (dryRun || !mayDepend(manifest, error)) problems.push(...problemsOf(manifest, error));
    });
  if (dryRun || problems.length > 0) return { created, problems };
  let discovered = kinds;
  for (const manifest of manifests) {
    try {
      discovered = await waitForKind(discovered, manifest);
      created.push(await send(manifest, { kinds: discovered, namespace, verb, dryRun: false }));
    } catch (error) {
      problems.push(...problemsOf(manifest, error as ApiError));
    }
  }
  return { created, problems };
}
