// When a pod mounts a hostPath such as /var/log or /, adds nested mounts so that the per-node
// directories (see NodePaths) appear at their well-known paths, such as /var/log/pods.

import { lstatSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { MountPropagation } from "../../rpc/gen/cri/runtime_pb.ts";
import type { NodePaths } from "../model/node-paths.ts";
import type { MountConfig } from "../model/runtime-config.ts";
import type { MountPaths } from "./mount-points.ts";

/**
 * Whether the path goes through a symbolic link. A link such as /var/run would resolve differently
 * in a container.
 */
function crossesLink(dir: string, path: string): boolean {
  const names = path.split("/");
  return names.some((_, i) =>
    lstatSync(join(dir, ...names.slice(0, i + 1)), { throwIfNoEntry: false })?.isSymbolicLink(),
  );
}

/**
 * The mounts that show the node's directories inside a hostPath mount.
 * @param specPath the hostPath in the pod spec
 * @param all the container's mounts, which take precedence
 */
export function mountsInside<M extends MountConfig & MountPaths>(
  mount: M,
  specPath: string,
  all: readonly MountPaths[],
  paths: NodePaths,
): M[] {
  // With Bidirectional propagation, the nested mounts would propagate to the host and hide the
  // host's directories.
  if (mount.propagation === MountPropagation.PROPAGATION_BIDIRECTIONAL) return [];
  const outer = resolve("/", mount.containerPath);
  const inner = all
    .map((m) => resolve("/", m.containerPath))
    .filter((path) => path !== outer && isWithin(path, outer));
  return paths.mappingsBelow(specPath).flatMap(({ wellKnownPath, perNodePath }) => {
    const path = relative(specPath, wellKnownPath);
    const containerPath = join(outer, path);
    if (
      inner.some((other) => isWithin(containerPath, other)) ||
      crossesLink(specPath, path) ||
      !paths.ensureMountPoint(wellKnownPath)
    )
      return [];
    return [{ ...mount, hostPath: perNodePath, containerPath }];
  });
}
