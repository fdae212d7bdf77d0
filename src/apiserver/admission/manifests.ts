// Webhooks and policies from the files of a plugin's staticManifestsDir (KEP-5793). They are active
// from startup, also intercept requests for webhook configurations and policies, and can't be
// changed through the API.
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseDocuments } from "../../api/config/documents.ts";
import { isObject } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as admission from "../../api/gen/admissionregistration/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import type { KubeObject } from "../../api/object.ts";
import { type FieldError, invalid } from "../../api/status.ts";
import { validate } from "../../api/validation/mod.ts";
import { logger } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { loopbackUser } from "../model/request.ts";
import { decodeBody } from "../registry/body.ts";
import type { Manifests } from "./model/configuration.ts";
import { STATIC_SUFFIX } from "./model/reserved.ts";
import {
  checkBinding,
  checkMutatingBinding,
  checkMutatingPolicy,
  checkPolicy,
} from "./policies/check.ts";
import { checkWebhooks } from "./webhooks/check.ts";

const log = logger("kube-apiserver");

const GROUP = "admissionregistration.k8s.io";
/** The files are read again by the first request after this many milliseconds. */
const RELOAD_INTERVAL = 1000;

const webhookErrors = (
  { webhooks }: admission.MutatingWebhookConfiguration,
  old: undefined,
  gates: FeatureGates,
) => checkWebhooks(webhooks ?? [], old, gates);

const checks = {
  MutatingAdmissionPolicy: checkMutatingPolicy,
  MutatingAdmissionPolicyBinding: checkMutatingBinding,
  MutatingWebhookConfiguration: webhookErrors,
  ValidatingAdmissionPolicy: checkPolicy,
  ValidatingAdmissionPolicyBinding: checkBinding,
  ValidatingWebhookConfiguration: webhookErrors,
} satisfies Record<
  string,
  (object: never, old: undefined, gates: FeatureGates) => readonly FieldError[]
>;

export type ManifestKind = keyof typeof checks;

/**
 * An object of any ManifestKind. The type declares only the fields that can refer to other API
 * objects.
 */
type Manifest = KubeObject &
  Pick<admission.MutatingWebhookConfiguration, "webhooks"> & {
    spec?: { paramKind?: object; paramRef?: object; policyName?: string };
  };

type File = readonly [path: string, text: string];

export class ManifestDirectory implements Manifests {
  readonly #path: string;
  readonly #kinds: readonly ManifestKind[];
  readonly #gates: FeatureGates;
  readonly #now: () => number;
  #objects: ReadonlyMap<string | undefined, readonly Manifest[]> = new Map();
  #content: string | undefined;
  #problem: string | undefined;
  #readAt: number;

  /** Throws an Error that names the file and what is wrong with it. */
  constructor(
    path: string,
    kinds: readonly ManifestKind[],
    gates: FeatureGates,
    now: () => number = () => performance.now(),
  ) {
    this.#path = path;
    this.#kinds = kinds;
    this.#gates = gates;
    this.#now = now;
    this.#readAt = now();
    this.#load();
  }

  objectsOfKind(kind: string): readonly KubeObject[] {
    if (this.#now() - this.#readAt >= RELOAD_INTERVAL) this.#reload();
    return this.#objects.get(kind) ?? [];
  }

  #reload(): void {
    this.#readAt = this.#now();
    try {
      this.#load();
      this.#problem = undefined;
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem)
        log.error("Failed to reload admission manifests; keeping the previous ones", error, {
          dir: this.#path,
        });
      this.#problem = message;
    }
  }

  #load(): void {
    const files = filesIn(this.#path);
    const content = JSON.stringify(files);
    if (content === this.#content) return;
    this.#content = content;
    const all = files.flatMap((file) => objectsIn(file, this.#kinds, this.#gates));
    checkNames(all);
    this.#objects = Map.groupBy(
      all.sort((a, b) => (a.metadata.name! < b.metadata.name! ? -1 : 1)),
      ({ kind }) => kind,
    );
  }
}

function filesIn(directory: string): File[] {
  const paths = readdirSync(directory)
    .filter((name) => /\.(ya?ml|json)$/i.test(name))
    .map((name) => join(directory, name));
  return paths
    .sort()
    .flatMap((path) => (statSync(path).isDirectory() ? [] : [[path, readTextFile(path)] as const]));
}

function objectsIn(
  [path, text]: File,
  kinds: readonly ManifestKind[],
  gates: FeatureGates,
): Manifest[] {
  try {
    return parseDocuments(text)
      .flatMap(itemsOf)
      .map((value) => manifestOf(value, kinds, gates));
  } catch (error) {
    throw new Error(`error loading ${path}: ${(error as Error).message}`, { cause: error });
  }
}

/**
 * Flattens a list into its items. Items of a typed list, such as ValidatingAdmissionPolicyList, may
 * omit apiVersion and kind.
 */
function itemsOf(value: unknown): unknown[] {
  if (
    !isObject(value) ||
    typeof value.kind !== "string" ||
    !value.kind.endsWith("List") ||
    !Array.isArray(value.items)
  )
    return [value];
  const type =
    value.kind === "List"
      ? {}
      : { apiVersion: value.apiVersion, kind: value.kind.slice(0, -"List".length) };
  return value.items.map((item) => ({ ...type, ...item }));
}

function manifestOf(value: unknown, kinds: readonly ManifestKind[], gates: FeatureGates): Manifest {
  const given = isObject(value) ? value : {};
  const kind = kinds.find((name) => name === given.kind);
  if (!kind || given.apiVersion !== `${GROUP}/v1`)
    throw new Error(
      `unsupported resource type ${given.apiVersion} ${given.kind}: expected ${GROUP}/v1 ${kinds.join(" or ")}`,
    );
  const info = kindOf({ group: GROUP, version: "v1", kind })!;
  const object = {
    ...decodeBody(
      { info, gates, context: { user: loopbackUser, fieldValidation: "Strict" } },
      { value },
    ),
    kind,
  } as Manifest;
  const { name = "" } = object.metadata;
  const manifestError = (why: string) => new Error(`${kind} ${JSON.stringify(name)}: ${why}`);
  if (!name.endsWith(STATIC_SUFFIX))
    throw manifestError(`must have a name ending with "${STATIC_SUFFIX}"`);
  const errors = [
    ...validate(info, object ?? [], undefined, "", gates),
    ...checks[kind](object as never, undefined, gates),
  ];
  if (errors.length > 0) throw invalid(info, name, errors);
  // These fields would make the manifest depend on objects in the API.
  for (const field of ["paramKind", "paramRef"] as const)
    if (object.spec?.[field])
      throw manifestError(`spec.${field} is not supported for static manifests`);
  if (object.webhooks?.some(({ clientConfig }) => clientConfig.service))
    throw manifestError(
      "clientConfig.service is not supported for static manifests; use clientConfig.url instead",
    );
  return object;
}

function checkNames(all: readonly Manifest[]): void {
  const names = new Set<string>();
  for (const { kind, metadata } of all) {
    if (names.has(`${kind}/${metadata.name}`))
      throw new Error(`duplicate name ${JSON.stringify(metadata.name)} of a ${kind}`);
    names.add(`${kind}/${metadata.name}`);
  }
  for (const { kind = "", metadata, spec } of all)
    if (spec?.policyName && !names.has(`${kind.replace(/Binding$/, "")}/${spec.policyName}`))
      throw new Error(
        `binding "${metadata.name}" references policy "${spec.policyName}" which does not exist in the manifest directory`,
      );
}
