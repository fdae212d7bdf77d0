// The `applyManifests` that programs get. As a method, it would add a YAML parser to every page.
// biome-ignore-all lint/complexity/noArguments: a rest parameter would change the public types
import type { KubeObject } from "../api/object.ts";
import {
  checkBody,
  checkOptions,
  checkSurplus,
  type OptionRules,
  warnOnce,
} from "./check-arguments.ts";
import { checkName } from "./checked-resource.ts";
import { type Client, checkClient } from "./client.ts";
import { applyManifests as applyInOrder, type Manifests, parseManifests } from "./manifests.ts";
import type { Stored } from "./object-types.ts";
import { editable } from "./results.ts";

/** The options of `applyManifests`. */
export interface ManifestOptions {
  /** For objects that have none. The default is the client's. An object in another one is an error. */
  namespace?: string;
  /** Returns the results without storing them. */
  dryRun?: boolean;
  /** With false, changing a field that another manager has set is a conflict. Default true. */
  force?: boolean;
  /** The manager of the applied fields. The default is the client's name. */
  fieldManager?: string;
}

const rules: OptionRules<ManifestOptions> = {
  types: { namespace: "string", dryRun: "boolean", force: "boolean", fieldManager: "string" },
  isClosed: true,
};

/**
 * Creates or updates objects of any kind in order, like `kubectl apply --server-side`.
 * @param manifests YAML or JSON with one or more documents, or objects
 * @throws StatusError at the first object that the server rejects, and TypeError for an invalid manifest
 */
export async function applyManifests(
  client: Client,
  manifests: Manifests,
  options: ManifestOptions = {},
): Promise<Stored<KubeObject>[]> {
  checkClient("applyManifests", client);
  checkSurplus("applyManifests", arguments, 3);
  checkOptions("applyManifests", options, rules);
  return await applyChecked("applyManifests", client, manifests, options, (mistake) => {
    throw mistake;
  });
}

/**
 * @param onMistake decides about input that is probably wrong, but can be applied
 * @internal
 */
export async function applyChecked(
  caller: string,
  client: Client,
  manifests: Manifests,
  options: ManifestOptions,
  onMistake: (mistake: TypeError) => void,
): Promise<Stored<KubeObject>[]> {
  if (typeof manifests === "string" && /^[^\s:]+\.(ya?ml|json)$/.test(manifests))
    throw new TypeError(`${caller}: pass the text of ${manifests}, and not its name`);
  try {
    if (!ArrayBuffer.isView(manifests)) checkBody(caller, manifests, "manifests");
  } catch (error) {
    onMistake(error as TypeError);
  }
  const { namespace = client.namespace, dryRun, force } = options;
  checkName(caller, "namespace", namespace);
  const objects = await parseManifests(manifests, (path) =>
    warnOnce(`${caller}: only the last ${path} of a document counts; is a --- missing?`),
  );
  // As in kubectl. Empty text is usually the output of a command that has failed.
  if (objects.length === 0 && !Array.isArray(manifests))
    onMistake(new TypeError(`${caller}: no objects passed to apply`));
  const stray = objects.find(({ metadata }) => (metadata.namespace || namespace) !== namespace);
  if (options.namespace && stray)
    onMistake(
      new TypeError(
        `${caller}: the ${stray.kind} ${stray.metadata.name} is in the namespace ${stray.metadata.namespace}, not in ${namespace}`,
      ),
    );
  const applied = await applyInOrder(client.transport, objects, {
    fieldManager: options.fieldManager || client.name,
    namespace,
    dryRun,
    force,
  });
  for (const { kind, metadata } of applied)
    if (metadata.deletionTimestamp)
      warnOnce(`${caller}: the ${kind} ${metadata.name} is being deleted`);
  return editable(applied);
}
