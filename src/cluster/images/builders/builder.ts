// The interface through which `kubun image build` drives Docker, Podman or Buildah.
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { homeDirectory } from "../../../platform/home-directory.ts";
import type { ExportedImage } from "../../../runtime/build/archive.ts";
import type { BuildContext } from "../../../runtime/build/context.ts";
import { isRoot } from "../../model/owner.ts";

/** An image on this machine: in the cluster, in the user's Docker or Podman, or built in. */
export interface LocalImage {
  id: string;
  storedIn: "cluster" | "docker" | "podman" | "kubun";
  export(): Promise<ExportedImage>;
}

/** An image that the Dockerfile names. */
export interface BaseImage {
  name: string;
  platform: string;
  /** Undefined if the builder has to pull it. */
  local: LocalImage | undefined;
}

/** A flag of `docker build`, without its dashes, and its value if it takes one. */
export type BuildFlag = readonly [name: string, value?: string];

export const flagArguments = (flags: readonly BuildFlag[]): string[] =>
  flags.map((flag) => `--${flag.join("=")}`);

export interface BuildRequest {
  context: BuildContext;
  /** The text of the Dockerfile. */
  dockerfile: string;
  flags: readonly BuildFlag[];
}

/** An image in its builder's store. */
export interface BuildResult extends AsyncDisposable {
  /** The digest of its config, or with some versions of Docker, of its manifest. */
  readonly id: string;
  /** Whether a push asks the registry for layers by other digests than their diff IDs. */
  readonly hasCompressedDigests: boolean;
  /** Pushes it over plain HTTP, and resolves to whether that succeeded. */
  push(reference: string): Promise<boolean>;
  /** Writes all of it as a Docker archive. */
  save(file: string): Promise<void>;
}

export interface Builder {
  readonly kind: "docker" | "buildah";
  /** The directory for copies of the build's inputs. The builder may read them as another user. */
  readonly inputsDir: string;
  /** Such as "Buildah 1.28.2". */
  title(): Promise<string>;
  /** Whether the builder supports the flag. */
  supportsFlag(flag: BuildFlag): boolean;
  /** Runs a silent test build and discards the image. Returns the error output if it fails. */
  testBuild(dockerfile: string): Promise<string | undefined>;
  /**
   * Makes an image available to the next build, and returns the name by which its Dockerfile finds
   * it.
   */
  provideBaseImage(base: BaseImage, flags: readonly BuildFlag[]): Promise<string>;
  /** Shows the build on stderr. */
  build(request: BuildRequest): Promise<BuildResult>;
}

/** The repository under which a builder keeps copies of local images, tagged with their IDs. */
export const BASE_REPOSITORY = "localhost/kubun-base";

/** Writes a Dockerfile into a new directory among the inputs, and returns its path. */
export function writeDockerfile(text: string, inputsDir: string): string {
  mkdirSync(inputsDir, { recursive: true });
  const file = join(mkdtempSync(join(inputsDir, "dockerfile-")), "Dockerfile");
  writeFileSync(file, text);
  return file;
}

export const buildFailed = (program: string): Error =>
  new Error(`the build with ${program} failed`);

/**
 * Holds base images and layers between builds, apart from the user's own images. Under sudo it is
 * never in the user's home.
 */
export function buildCacheDir(): string {
  const { XDG_CACHE_HOME, SUDO_UID } = process.env;
  const fallback = isRoot() ? "/var/cache" : join(homeDirectory(), ".cache");
  return join((isRoot() && SUDO_UID ? undefined : XDG_CACHE_HOME) || fallback, "kubun", "build");
}

/** Where the built-in builder remembers the digests of its layers. */
export const layerDigestsDir = (): string => join(buildCacheDir(), "digests");
