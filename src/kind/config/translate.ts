// Translates kind's configuration to the settings of a cluster. It does no I/O.
import type { KubernetesVersion } from "../../api/version.ts";
import type { SettingKey, SpecValues } from "../../cluster/model/spec.ts";
import { SpecDraft } from "./draft.ts";
import { translateFeatures } from "./features.ts";
import { versionOfImages } from "./image.ts";
import { translateNetworking } from "./networking.ts";
import {
  type NodeRegistration,
  namedNodes,
  translateMount,
  translatePortMapping,
  withRole,
} from "./nodes.ts";
import type { KindConfig, KubeadmPatches, NamedNode } from "./types.ts";

export interface TranslateOptions {
  /** The prefix of the nodes' names. */
  name: string;
  /** Replaces the image of every node. */
  image?: string | undefined;
  /**
   * The Kubernetes version to run if no image is given, or if kubun does not support the image's
   * version.
   */
  fallbackVersion?: KubernetesVersion | undefined;
  /** The base of relative paths. */
  cwd: string;
  /**
   * The directory for audit logs that kind would write inside its node container. If unset, such a
   * log path is an error.
   */
  logDir?: string;
}

export interface Translation {
  values: SpecValues;
  /**
   * Maps each setting to the fields of kind's file that it comes from, so that startup errors can
   * name those fields.
   */
  fieldPaths: ReadonlyMap<SettingKey, string>;
  warnings: readonly string[];
}

/**
 * Defaults that match kind. The built-in Ingress controller is disabled, because users of kind
 * install their own.
 */
export const kindDefaults: SpecValues = {
  kindAddons: true,
  disable: ["gateway"],
};

const hasKubeadmPatches = (owner: KubeadmPatches): boolean =>
  Boolean(owner.kubeadmConfigPatches?.length || owner.kubeadmConfigPatchesJSON6902?.length);

function translateNodes(
  config: KindConfig,
  nodes: ReadonlyMap<NamedNode, NodeRegistration>,
  cwd: string,
  draft: SpecDraft,
): void {
  draft.set("nodes", nodes.size, "nodes");
  draft.set(
    "controlPlanes",
    [...nodes.keys()].filter(({ role }) => role !== "worker").length,
    "nodes: the number of control planes",
  );
  const anyAddress = config.networking?.ipFamily === "ipv6" ? "::" : "0.0.0.0";
  for (const [{ fieldPath, role, extraMounts = [], extraPortMappings = [] }, node] of nodes) {
    for (const [i, mount] of extraMounts.entries())
      translateMount(mount, node, `${fieldPath}.extraMounts[${i}]`, cwd, draft);
    for (const [i, mapping] of extraPortMappings.entries())
      translatePortMapping(
        mapping,
        node.name,
        `${fieldPath}.extraPortMappings[${i}]`,
        anyAddress,
        draft,
      );
    draft.add("perNode", withRole(node, role, nodes.size === 1), fieldPath);
  }
}

/** @throws FieldError for a setting that is invalid or has no equivalent */
export async function translate(
  config: KindConfig,
  { name, image, fallbackVersion, cwd, logDir }: TranslateOptions,
): Promise<Translation> {
  const draft = new SpecDraft({ ...kindDefaults, isolateNodes: true, port: 0 });
  const named = namedNodes(config, name);
  const ownImages = named.flatMap((node) =>
    node.image ? { image: node.image, fieldPath: `${node.fieldPath}.image` } : [],
  );
  const { version, imageVersion } = versionOfImages(
    image ? [{ image, fieldPath: "--image" }] : ownImages,
    fallbackVersion,
    draft.warn,
  );
  draft.values.kubernetesVersion = version;
  await translateFeatures(config, draft);
  translateNetworking(config.networking ?? {}, draft);
  const nodes = new Map<NamedNode, NodeRegistration>(
    named.map((node) => [
      node,
      {
        name: node.name,
        labels: { ...node.labels },
        kubeletArgs: [`provider-id=kind://docker/${name}/${node.name}`],
      },
    ]),
  );
  if ([config, ...named].some(hasKubeadmPatches))
    await (await import("./kubeadm.ts")).translateKubeadm(
      config,
      nodes,
      { imageVersion, cwd, logDir },
      draft,
    );
  if (config.containerdConfigPatches || config.containerdConfigPatchesJSON6902)
    (await import("./containerd.ts")).translateContainerd(config, draft);
  translateNodes(config, nodes, cwd, draft);
  return translationOf(draft);
}

/**
 * Several items are named by their list, because a file can have hundreds, and an error quotes the
 * value that it is about.
 */
function describeSources(sources: readonly string[]): string {
  const distinct = [...new Set(sources)];
  if (distinct.length === 1) return distinct[0]!;
  return [...new Set(distinct.map((path) => path.replace(/\[\d+\]$/, "")))].join(" or ");
}

export function translationOf(draft: SpecDraft): Translation {
  const fieldPaths = new Map(
    draft.sources.entries().map(([key, sources]) => [key, describeSources(sources)]),
  );
  return { values: draft.values, fieldPaths, warnings: [...draft.warnings] };
}
