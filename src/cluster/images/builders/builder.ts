// What `kubun image build` needs of a program that builds any Dockerfile.
import { homedir } from "node:os";
import { join } from "node:path";
import type { ExportedImage } from "../../../runtime/build/archive.ts";
import { isRoot } from "../../model/owner.ts";

/** An image that the Dockerfile names. */
export interface BaseImage {
  /** As the Dockerfile has it. */
  name: string;
  /** Set if the cluster has it. */
  inCluster?: { id: string; export(): Promise<ExportedImage> };
}

export interface BuildRequest {
  context: string;
  dockerfile: string;
  /** Patterns to use instead of those of .dockerignore. */
  ignore: readonly string[];
  /** Flags that `docker build`, `podman build` and `buildah build` all take. */
  flags: readonly string[];
  /** For builders that have `--progress`. */
  progress: string;
  bases: readonly BaseImage[];
  /** A private directory of this user. */
  scratch: string;
}

export interface Builder {
  /** Shows the build on stderr. Returns a Docker archive in `scratch` that holds the image. */
  build(request: BuildRequest): Promise<string>;
}

/** For the copies that the builder's program reads, which may run as another user. */
export const inputsDir = (scratch: string): string => join(scratch, "inputs");

export const buildFailed = (program: string): Error => new Error(`the build with ${program} failed`);

/** Holds base images and layers between builds, apart from the user's own images. Under sudo it is never in the user's home. */
export function buildCacheDir(): string {
  const { XDG_CACHE_HOME, SUDO_UID } = process.env;
  const fallback = isRoot() ? "/var/cache" : join(homedir(), ".cache");
  return join((isRoot() && SUDO_UID ? undefined : XDG_CACHE_HOME) || fallback, "kubun", "build");
}
