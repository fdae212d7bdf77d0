// Hands a build over to Docker, Podman or Buildah.

import { statSync } from "node:fs";
import { join, resolve } from "node:path";
import { UsageError } from "../../../api/options/usage-error.ts";
import { which } from "../../../platform/runtime/which.ts";
import { baseImages } from "../../../runtime/build/base-images.ts";
import { exclusionsOf } from "../../../runtime/build/exclusions.ts";
import { readBuildFile } from "../../../runtime/build/patterns.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { parseConfig } from "../../../runtime/images/oci.ts";
import { historyOf } from "../../../runtime/targets/export.ts";
import type { ImageTarget } from "../../../runtime/targets/target.ts";
import { buildah, installPackages } from "../../doctor/packages.ts";
import { Buildah } from "./buildah.ts";
import { type BaseImage, type Builder, type BuildRequest, inputsDir } from "./builder.ts";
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

/** No builder takes patterns for the directory of a --build-context flag, so one with exclusions is replaced by a copy. */
function withStagedContext(flag: string, copy: string): string {
  const [, start, dir] = /^(--build-context=[^=]+=)(.+)$/s.exec(flag) ?? [];
  if (dir === undefined || !statSync(dir, { throwIfNoEntry: false })?.isDirectory()) return flag;
  const { patterns } = exclusionsOf(resolve(dir));
  return patterns.length === 0 ? flag : start + stageContext(resolve(dir), patterns, copy);
}

export interface ExternalBuild extends Omit<BuildRequest, "bases"> {
  buildArgs: Readonly<Record<string, string>>;
  /** Where base images are looked for first. */
  images: ImageTarget | undefined;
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
  const { dockerfile, buildArgs, scratch } = build;
  const replaced = build.flags.flatMap((flag) => /^--build-context=([^=]+)=/.exec(flag)?.[1] ?? []);
  const names = baseImages(readBuildFile(dockerfile), buildArgs).filter((name) => !replaced.includes(name));
  return builder.build({
    ...build,
    flags: build.flags.map((flag, i) => withStagedContext(flag, join(inputsDir(scratch), `context-${i}`))),
    bases: await Promise.all(names.map((name) => baseImage(name, build))),
  });
}
