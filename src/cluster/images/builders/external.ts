// Hands a build over to Docker, Podman or Buildah, with the files and base images that kubun has
// chosen.
import { statSync } from "node:fs";
import { basename, join } from "node:path";
import type { BuildArgs } from "../../../runtime/build/arguments.ts";
import {
  type ImageUse,
  targetDependencies,
  withImage,
} from "../../../runtime/build/base-images.ts";
import { BuildContext } from "../../../runtime/build/context.ts";
import {
  type Dockerfile,
  type Instruction,
  nameAndValue,
  parseDockerfile,
  rewrite,
  usesCustomFrontend,
} from "../../../runtime/build/dockerfile.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { type BaseSources, findBase } from "./bases.ts";
import { rootlessRemedy } from "./buildah.ts";
import type { Builder, BuildFlag, BuildRequest, BuildResult } from "./builder.ts";
import { type BuilderChoice, type BuilderName, chooseBuilder } from "./choose.ts";

export interface ExternalBuild extends BuildRequest {
  buildArgs: BuildArgs;
  sources: BaseSources;
  /** Gets the result, and what else must be removed after the build. */
  resources: AsyncDisposableStack;
}

const valuesOf = (flags: readonly BuildFlag[], flagName: string): string[] =>
  flags.flatMap(([name, value = ""]) => (name === flagName ? [value] : []));

/**
 * Builders accept no ignore file for a --build-context directory, so one with excluded files is
 * replaced by a filtered copy.
 */
function withStagedContext(flag: BuildFlag, parent: string): BuildFlag {
  const [name, dir] = nameAndValue(flag[1] ?? "");
  if (
    flag[0] !== "build-context" ||
    !dir ||
    !statSync(dir, { throwIfNoEntry: false })?.isDirectory()
  )
    return flag;
  const context = new BuildContext(dir);
  return context.excludedPaths.size === 0
    ? flag
    : [flag[0], `${name}=${stageContext(context, join(parent, basename(context.dir)))}`];
}

/** BuildKit looks a named context up by the short form of an image's name. */
const shortName = (image: string): string =>
  image.replace(/^(index\.)?docker\.io\/(library\/)?/, "").replace(/:latest$/, "");

/** The name under which the builder finds an image. */
async function provide(
  builder: Builder,
  { name: written, platform }: ImageUse,
  build: ExternalBuild,
): Promise<string> {
  const contexts = valuesOf(build.flags, "build-context").map(nameAndValue);
  const [key, context] = contexts.findLast(([key]) => shortName(key) === shortName(written)) ?? [];
  const name = context === undefined ? written : /^docker-image:\/\/(.+)/.exec(context)?.[1];
  if (name === undefined) return key!;
  const local =
    valuesOf(build.flags, "pull").length > 0
      ? undefined
      : await findBase(name, platform, build.sources);
  return await builder.provideBaseImage({ name, platform, local }, build.flags);
}

export async function buildWith(name: BuilderName, build: ExternalBuild): Promise<BuildResult> {
  const { flags, buildArgs, sources, resources } = build;
  const dockerfile = parseDockerfile(build.dockerfile);
  const [target, platform] = [valuesOf(flags, "target")[0], valuesOf(flags, "platform")[0]];
  const { instructions, images } = targetDependencies(dockerfile, { buildArgs, target, platform });
  const { builder, stripLinkFlag } = await chooseBuilder(name, {
    dockerfile,
    instructions,
    flags,
    scratch: sources.scratch,
    resources,
  });
  if (builder.kind === "buildah" && valuesOf(flags, "quiet").length === 0)
    process.stderr.write(
      `Building with ${await builder.title()}. Its images can differ from Docker's: see docs/reference/images.md.\n`,
    );
  try {
    return resources.use(await runBuild({ builder, stripLinkFlag }, dockerfile, images, build));
  } catch (error) {
    const remedy = builder.kind === "buildah" && rootlessRemedy();
    throw remedy ? new Error(`${(error as Error).message}\n${remedy}`, { cause: error }) : error;
  }
}

async function runBuild(
  { builder, stripLinkFlag }: BuilderChoice,
  dockerfile: Dockerfile,
  images: readonly ImageUse[],
  build: ExternalBuild,
): Promise<BuildResult> {
  const { flags } = build;
  const changed = new Map<Instruction, Instruction>();
  const provided = new Map<string, string>();
  for (const use of usesCustomFrontend(dockerfile) ? [] : images) {
    const { instruction, rawReference } = use;
    const key = `${use.platform} ${use.name}`;
    if (!provided.has(key)) provided.set(key, await provide(builder, use, build));
    changed.set(
      instruction,
      withImage(changed.get(instruction) ?? instruction, rawReference, provided.get(key)!),
    );
  }
  const withoutLink = (i: Instruction): Instruction => ({
    ...i,
    flags: i.flags.filter((flag) => !stripLinkFlag || flag.name !== "link"),
  });
  return await builder.build({
    ...build,
    dockerfile: rewrite(dockerfile, (i) => withoutLink(changed.get(i) ?? i)),
    flags: flags.map((flag, i) => withStagedContext(flag, join(builder.inputsDir, `context-${i}`))),
  });
}
