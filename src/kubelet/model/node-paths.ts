// Maps well-known host paths, such as /var/lib/kubelet, to per-node directories, because several
// nodes may share one machine.

import { join, relative, resolve } from "node:path";
import { isWithin } from "../../platform/is-within.ts";

export interface PathMapping {
  /** The well-known path, as it appears in pod specs. */
  readonly wellKnownPath: string;
  /** The path on the machine, without symbolic links. */
  readonly perNodePath: string;
}

export class NodePaths {
  readonly #mappings: readonly PathMapping[];
  /**
   * Creates an empty host directory at a well-known path, on which containers mount the per-node
   * directory. Returns false on failure.
   */
  readonly ensureMountPoint: (wellKnownPath: string) => boolean;

  /** With no mappings, all paths are used unchanged. */
  constructor(
    mappings: readonly PathMapping[] = [],
    ensureMountPoint: (wellKnownPath: string) => boolean = () => false,
  ) {
    this.#mappings = mappings;
    this.ensureMountPoint = ensureMountPoint;
  }

  /**
   * Returns the mapping whose well-known directory contains `path`, a host path from a pod spec.
   */
  mappingOf(path: string): PathMapping | undefined {
    const clean = resolve("/", path);
    // Do not translate a path twice: a per-node directory may itself be inside a well-known
    // directory.
    if (this.#mappings.some(({ perNodePath }) => isWithin(clean, perNodePath))) return undefined;
    return this.#mappings.find(({ wellKnownPath }) => isWithin(clean, wellKnownPath));
  }

  /** Translates a well-known path from a pod spec to its per-node location on the host. */
  toPerNodePath(path: string): string {
    const mapping = this.mappingOf(path);
    return mapping
      ? join(mapping.perNodePath, relative(mapping.wellKnownPath, resolve("/", path)))
      : path;
  }

  /** Translates a per-node host path back to the well-known path that pods use. */
  toWellKnownPath(path: string): string {
    // Sort the longest first, because the pod logs are inside the kubelet's directory.
    const [mapping] = this.#mappings
      .filter(({ perNodePath }) => isWithin(path, perNodePath))
      .sort((a, b) => b.perNodePath.length - a.perNodePath.length);
    return mapping ? join(mapping.wellKnownPath, relative(mapping.perNodePath, path)) : path;
  }

  /** Returns the mappings whose well-known path is below a host directory, such as /var/log. */
  mappingsBelow(dir: string): PathMapping[] {
    const clean = resolve("/", dir);
    return this.#mappings.filter(
      ({ wellKnownPath }) => wellKnownPath !== clean && isWithin(wellKnownPath, clean),
    );
  }
}
