// Applies `kubeadmConfigPatches` and `kubeadmConfigPatchesJSON6902` by the rules of kind's
// pkg/internal/patch.
import { parseDocument, parseDocuments } from "../../api/config/documents.ts";
import { isObject } from "../../api/equal.ts";
import { applyJsonPatch } from "../../api/patch/json.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { withFieldPath } from "./field-error.ts";
import {
  argumentsByName,
  isArgumentList,
  type Json,
  type PatchedDocument,
} from "./patched-document.ts";
import type { KubeadmPatches } from "./types.ts";

export interface Patch {
  fieldPath: string;
  kind: unknown;
  /** A patch without an apiVersion applies to every version. */
  apiVersion: unknown;
  apply(document: Json): Json;
}

export const argumentList = (args: Json): Json[] =>
  Object.entries(args).map(([name, value]) => ({ name, value }));

function mergedArguments(target: unknown, patch: unknown, isVersioned: boolean): Json[] {
  if (isObject(patch) && isVersioned)
    throw new Error("kubeadm's v1beta4 takes arguments as a list of name and value");
  const changes = Array.isArray(patch)
    ? Object.fromEntries(patch.map(({ name, value = null }) => [name, value]))
    : (patch ?? {});
  return argumentList(
    applyMergePatch(Array.isArray(target) ? argumentsByName(target) : target, changes) as Json,
  );
}

/**
 * A JSON merge patch, except that `certSANs` and the argument lists of v1beta4 are merged instead
 * of replaced.
 */
function mergePatch(document: Json, patch: Json): Json {
  const usesArgumentLists = String(document.apiVersion).endsWith("v1beta4");
  const withMergedLists = (target: unknown, change: unknown, field?: string): unknown => {
    if (isArgumentList(field) && usesArgumentLists)
      return mergedArguments(target, change, Boolean(patch.apiVersion));
    if (field === "certSANs") return [...new Set([target ?? [], change ?? []].flat())];
    if (!isObject(change)) return change;
    const fields = isObject(target) ? target : {};
    return Object.fromEntries(
      Object.entries(change).map(([name, inner]) => [
        name,
        withMergedLists(fields[name], inner, name),
      ]),
    );
  };
  return applyMergePatch(document, withMergedLists(document, patch)) as Json;
}

/**
 * The patches of a cluster or a node, in the order in which they apply. @param prefix "" or
 * "nodes[1]."
 */
export function patchesOf(
  { kubeadmConfigPatches = [], kubeadmConfigPatchesJSON6902 = [] }: KubeadmPatches,
  prefix: string,
): Patch[] {
  const merges = kubeadmConfigPatches.flatMap((text, index) => {
    const fieldPath = `${prefix}kubeadmConfigPatches[${index}]`;
    return (
      withFieldPath(fieldPath, () => parseDocuments(text, { allowDuplicates: true })) as Json[]
    ).map(
      ({ metadata: _, ...patch }): Patch => ({
        fieldPath,
        kind: patch.kind,
        apiVersion: patch.apiVersion,
        apply: (document) => mergePatch(document, patch),
      }),
    );
  });
  const operations = kubeadmConfigPatchesJSON6902.map(
    ({ group, version, kind, patch = "" }, index): Patch => ({
      fieldPath: `${prefix}kubeadmConfigPatchesJSON6902[${index}]`,
      kind,
      apiVersion: group ? `${group}/${version}` : version,
      apply: (document) =>
        applyJsonPatch(document, parseDocument(patch, { allowDuplicates: true }) ?? []) as Json,
    }),
  );
  return [...merges, ...operations];
}

/** Applies the patches that match the document, and returns them. */
export function applyPatches(document: PatchedDocument, patches: readonly Patch[]): Patch[] {
  const { kind, apiVersion } = document.value;
  const matching = patches.filter(
    (patch) => patch.kind === kind && (!patch.apiVersion || patch.apiVersion === apiVersion),
  );
  for (const { fieldPath, apply } of matching)
    withFieldPath(fieldPath, () => document.update(apply(document.value), fieldPath));
  return matching;
}
