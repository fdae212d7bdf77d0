// `kubectl create -f` for a text with any number of objects. Import it lazily, as it needs the YAML parser.
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, kindOf, pathOf } from "../model/kind.ts";
import { type Manifest, type Problem, parseManifests, problemsOf } from "../model/manifests.ts";
import { ApiError, getJson, pause } from "./api.ts";
import { discover } from "./discover.ts";

export interface Created {
  kind: Kind;
  namespace: string | undefined;
  name: string;
  /** The YAML that it was created from. */
  source: string;
}

export interface Outcome {
  created: readonly Created[];
  problems: readonly Problem[];
}

/** Milliseconds before each look for a kind whose CRD was just created. */
const discoveryDelays = [100, 400, 1000, 3000];

/** The status codes that are about an object's own contents. Others may be about one that the text creates first, such as its namespace. */
const isAboutContents = ({ code }: ApiError): boolean => [400, 409, 422].includes(code);

const sourceOf = ({ text }: Manifest): string => text.trim();

async function post(manifest: Manifest, kinds: readonly Kind[], fallback: string, dryRun: boolean): Promise<Created> {
  const { apiVersion, kind: name, namespace, text: body } = manifest;
  if (!apiVersion || !name) throw new ApiError(400, "apiVersion and kind must be set");
  const kind = kindOf(kinds, manifest);
  if (!kind) throw new ApiError(404, `the cluster has no kind ${name} in ${apiVersion}`);
  const path = pathOf({ ...kind, version: apiVersion.split("/").at(-1)! }, namespace || fallback);
  const query = `fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`;
  const { metadata } = await getJson<KubeObject>(`${path}?${query}`, { method: "POST", type: "application/yaml", body });
  return { kind, namespace: metadata.namespace, name: metadata.name!, source: sourceOf(manifest) };
}

async function withNewKind(kinds: readonly Kind[], manifest: Manifest): Promise<readonly Kind[]> {
  let known = kinds;
  for (const ms of discoveryDelays) if (!kindOf(known, manifest)) known = await pause(ms).then(discover);
  return known;
}

export interface CreateOptions {
  kinds: readonly Kind[];
  /** For objects that name none. */
  namespace: string;
  dryRun: boolean;
  /** What an earlier attempt created from this text. It is not sent again. */
  created: readonly Created[];
}

/** Every object is checked by a dry run first, so that a mistake in one creates none. */
export async function createAll(text: string, { kinds: listed, namespace, dryRun, created: earlier }: CreateOptions): Promise<Outcome> {
  const { manifests: all, problems } = parseManifests(text);
  if (all.length === 0 && problems.length === 0) problems.push({ line: 1, message: "there is no object to create" });
  const manifests = all.filter((manifest) => !earlier.some(({ source }) => source === sourceOf(manifest)));
  const created = [...earlier];
  // The page looks for new CRDs only now and then.
  const kinds = manifests.every((manifest) => kindOf(listed, manifest)) ? listed : await discover();
  /** Whether an earlier object of the text may be what this one lacks. */
  const mayDepend = (manifest: Manifest, error: ApiError): boolean => {
    const before = manifests.slice(0, manifests.indexOf(manifest));
    if (!kindOf(kinds, manifest)) return before.some(({ kind }) => kind === "CustomResourceDefinition") && !isAboutContents(error);
    return before.length > 0 && !isAboutContents(error);
  };
  for (const manifest of manifests)
    await post(manifest, kinds, namespace, true).catch((error: ApiError) => {
      if (dryRun || !mayDepend(manifest, error)) problems.push(...problemsOf(manifest, error));
    });
  if (dryRun || problems.length > 0) return { created, problems };
  let known = kinds;
  for (const manifest of manifests) {
    try {
      known = await withNewKind(known, manifest);
      created.push(await post(manifest, known, namespace, false));
    } catch (error) {
      problems.push(...problemsOf(manifest, error as ApiError));
    }
  }
  return { created, problems };
}
