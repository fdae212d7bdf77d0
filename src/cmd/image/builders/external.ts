// Hands a build over to Docker, Podman or Buildah.

import { existsSync, readdirSync } from "node:fs";
import { join, relative } from "node:path";
import { which } from "../../../platform/runtime/which.ts";
import { baseImages } from "../../../runtime/build/base-images.ts";
import { isClusterData } from "../../../runtime/build/copy.ts";
import { ignoreLines, readBuildFile } from "../../../runtime/build/patterns.ts";
import { binary } from "../../../runtime/images/bytes.ts";
import { parseConfig } from "../../../runtime/images/oci.ts";
import { historyOf } from "../../../runtime/targets/export.ts";
import type { ImageTarget } from "../../../runtime/targets/target.ts";
import { buildah, installPackages } from "../../doctor/packages.ts";
import { UsageError } from "../../model/flags.ts";
import { Buildah } from "./buildah.ts";
import type { BaseImage, Builder, BuildRequest } from "./builder.ts";
import { Docker } from "./docker.ts";

export type BuilderName = "auto" | "docker" | "podman" | "buildah";

/** For "auto", the first of Docker, Podman and Buildah that is there. Installs Buildah if it is needed. */
export async function chooseBuilder(name: BuilderName): Promise<Builder> {
  const docker = name === "auto" || name === "docker" ? await Docker.find() : undefined;
  if (docker) return docker;
  if (name === "docker") throw new UsageError("--builder docker needs Docker with buildx, and a daemon that 'docker version' can reach");
  if (name !== "buildah" && which("podman")) return new Buildah("podman");
  if (name === "podman") throw new UsageError("--builder podman: podman is not installed");
  installPackages([buildah]);
  return new Buildah("buildah");
}

/** The ignore patterns with those of clusters' data directories, which hold private keys. Undefined if the context has none. */
function ignoringClusters(context: string, dockerfile: string, dataDir: string | undefined): string[] | undefined {
  const candidates = [...readdirSync(context).map((name) => join(context, name)), ...(dataDir ? [dataDir] : [])];
  const found = candidates.filter((dir) => isClusterData(binary(dir))).map((dir) => relative(context, dir));
  const inside = found.filter((path) => path !== "" && !path.startsWith("../")).map((path) => path.replace(/[\\*?[!#]/g, "\\$&"));
  if (inside.length === 0 && !existsSync(`${dockerfile}.dockerignore`)) return undefined;
  return [...ignoreLines(context, dockerfile), "**/.kubun", ...inside];
}

export interface ExternalBuild extends Omit<BuildRequest, "bases" | "ignore"> {
  buildArgs: Readonly<Record<string, string>>;
  /** Where base images are looked for first. */
  images: ImageTarget | undefined;
  dataDir: string | undefined;
}

async function baseImage(name: string, { images, scratch }: ExternalBuild): Promise<BaseImage> {
  // A copy of an image has other digests, so the builder has to pull one that is named by its digest.
  const found = name.includes("@") ? undefined : await images?.find(name);
  const exportImage = async () => {
    const { configBytes, layers } = await images!.export(name, { dir: scratch });
    const config = parseConfig(configBytes);
    return { configBytes: Buffer.from(JSON.stringify({ ...config, history: historyOf(config) })), layers };
  };
  return found ? { name, inCluster: { id: found.id, export: exportImage } } : { name };
}

/** Returns an archive of the image, which has no name. */
export async function buildWith(builder: Builder, build: ExternalBuild): Promise<string> {
  const { context, dockerfile, buildArgs, dataDir } = build;
  const replaced = build.flags.flatMap((flag) => /^--build-context=([^=]+)=/.exec(flag)?.[1] ?? []);
  const names = baseImages(readBuildFile(dockerfile), buildArgs).filter((name) => !replaced.includes(name));
  return builder.build({
    ...build,
    flags: [...Object.entries(buildArgs).map(([name, value]) => `--build-arg=${name}=${value}`), ...build.flags],
    ignore: ignoringClusters(context, dockerfile, dataDir),
    bases: await Promise.all(names.map((name) => baseImage(name, build))),
  });
}
