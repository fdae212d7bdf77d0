// Gives the node of a restored or cloned cluster the edits of its source: see
// cluster/model/manifest-edits.ts.

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { parseDocument } from "../../api/config/documents.ts";
import type * as core from "../../api/gen/core/v1.ts";
import {
  type ManifestEdits,
  nodeFileCopyOf,
  readManifestEdits,
} from "../../cluster/model/manifest-edits.ts";
import { mountsOfNode } from "../../cluster/model/node-mounts.ts";
import { readText, writeDurable } from "../../platform/files.ts";
import { isWithin } from "../../platform/is-within.ts";
import { resolveInside } from "../../runtime/images/layer.ts";
import { flagOf, parseCommandLine } from "./command-line.ts";
import type { NodeFile } from "./generated-files.ts";
import { argumentsOf, controlPlaneComponents } from "./images.ts";
import { type ControlPlaneHost, manifestFile } from "./node.ts";

/** They would lead the copy to the servers of its source. */
const SERVER_FLAGS = /^(etcd-(servers|cafile|certfile|keyfile)|master|(\w+-)?kubeconfig)$/;

function withEdits(pod: core.Pod, edits: ManifestEdits): core.Pod {
  const [container, ...others] = pod.spec.containers as [core.Container, ...core.Container[]];
  const added = edits.args.filter((argument) => !SERVER_FLAGS.test(flagOf(argument)));
  const replaced = [...added.map(flagOf), ...edits.removedFlags].filter(
    (flag) => !SERVER_FLAGS.test(flag),
  );
  const kept = parseCommandLine(argumentsOf(container)).filter(
    (each) => !replaced.includes(flagOf(each)),
  );
  const volumes = (pod.spec.volumes ?? []).filter(
    ({ name }) => !edits.volumes.some((each) => each.name === name),
  );
  const mounts = (container.volumeMounts ?? []).filter(
    ({ mountPath }) => !edits.volumeMounts.some((each) => each.mountPath === mountPath),
  );
  const edited = {
    ...container,
    command: [container.command![0]!, ...[...kept, ...added].map((argument) => `--${argument}`)],
    args: undefined,
    workingDir: edits.workingDir,
    volumeMounts: [...mounts, ...edits.volumeMounts],
  };
  const spec = {
    ...pod.spec,
    containers: [edited, ...others],
    hostAliases: edits.hostAliases,
    volumes: [...volumes, ...edits.volumes],
  };
  return { ...pod, spec };
}

/**
 * It overwrites no file of the user's, and so can be repeated.
 * @param root where this process sees the node's root directory
 * @param generated the files that the node has just got
 */
export function restoreEdits(
  dataDir: string,
  { cluster }: ControlPlaneHost,
  root: string,
  generated: readonly NodeFile[],
): void {
  const isFree = (path: string): boolean => {
    const found = resolveInside(root, path);
    return (
      !existsSync(found) &&
      !mountsOfNode(cluster, 0).some(({ nodePath }) =>
        isWithin(found, resolveInside(root, nodePath)),
      )
    );
  };
  for (const component of controlPlaneComponents) {
    const edits = readManifestEdits(dataDir, component);
    const text = generated.find(({ path }) => path === manifestFile(component))?.text;
    const manifest = resolveInside(root, manifestFile(component));
    if (!edits || !text || readText(manifest) !== text) continue;
    for (const path of edits.files.filter(isFree)) {
      const target = resolveInside(root, path);
      mkdirSync(dirname(target), { recursive: true, mode: 0o755 });
      writeDurable(target, readFileSync(nodeFileCopyOf(dataDir, component, path)), 0o600);
    }
    for (const { hostPath } of edits.volumes)
      if (hostPath?.type === "Directory" && isFree(hostPath.path))
        mkdirSync(resolveInside(root, hostPath.path), { recursive: true, mode: 0o755 });
    writeDurable(manifest, encodeYaml(withEdits(parseDocument(text) as core.Pod, edits)), 0o600);
  }
}
