// kubeadm's `patches.directory`: files named TARGET[SUFFIX][+TYPE].yaml or .json, which are applied
// in the order of their names.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parseDocuments } from "../../api/config/documents.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { applyJsonPatch } from "../../api/patch/json.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import type { KubeadmDocuments } from "../../cluster/model/kubeadm.ts";
import { logger } from "../../platform/log.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { resolveInside } from "../../runtime/images/layer.ts";
import type { ControlPlaneComponent } from "./images.ts";

export type PatchTarget = ControlPlaneComponent | "kubeletconfiguration" | "corednsdeployment";

/** Has the directory of a node that joins the node image's cluster, whose spec it cannot change. */
export const PATCHES_VARIABLE = "KUBUN_KUBEADM_PATCHES";

const FILE_NAME = /^([^+]*)(?:\+(.*))?\.(?:json|yaml)$/;

async function applyPatch(document: object, patch: unknown, type: string): Promise<unknown> {
  const { kind } = document as { kind: string };
  if (type === "json") return applyJsonPatch(document, patch);
  if (type !== "merge" && type !== "strategic")
    throw new Error(
      `unknown patch type ${JSON.stringify(type)}: it must be json, merge or strategic`,
    );
  // A KubeletConfiguration has no lists that are merged by a key.
  if (type === "merge" || kind === "KubeletConfiguration") return applyMergePatch(document, patch);
  const [{ applyStrategicMergePatch }, { kindNamed }] = await Promise.all([
    import("../../api/patch/strategic.ts"),
    import("../../api/kinds/mod.ts"),
  ]);
  const { schema } = kindNamed(kind === "Pod" ? "v1/Pod" : "apps/v1/Deployment");
  return applyStrategicMergePatch(document, patch, schema);
}

export class Patches {
  readonly #root: string;
  readonly #directory: string | undefined;

  /** @param root where this process sees the node's root directory */
  constructor(documents: KubeadmDocuments | undefined, nodeName: string, root: string) {
    this.#root = root;
    this.#directory = documents?.patchDirectories?.[nodeName] ?? process.env[PATCHES_VARIABLE];
  }

  /** @throws UsageError that names a patch which is invalid or does not apply */
  async apply<T extends object>(target: PatchTarget, original: T): Promise<T> {
    let document = original;
    for (const name of this.#fileNames()) {
      const [, base, type = "strategic"] = FILE_NAME.exec(name) ?? [];
      if (!base?.startsWith(target)) continue;
      const file = join(this.#directory!, name);
      try {
        for (const patch of parseDocuments(readTextFile(resolveInside(this.#root, file)), {
          allowDuplicates: true,
        }))
          document = (await applyPatch(document, patch, type)) as T;
      } catch (cause) {
        throw new UsageError(`patches.directory: ${file}: ${(cause as Error).message}`, { cause });
      }
    }
    return document;
  }

  #fileNames(): string[] {
    if (!this.#directory) return [];
    const path = resolveInside(this.#root, this.#directory);
    if (existsSync(path)) return readdirSync(path).sort();
    // A clone does not have its source's mounts.
    logger("kubun").warn("Skipping kubeadm's patches: their directory does not exist", {
      directory: this.#directory,
    });
    return [];
  }
}
