// Chooses a builder that supports the Dockerfile's features and the build flags, before the build
// starts.
import { UsageError } from "../../../api/options/usage-error.ts";
import { which } from "../../../platform/runtime/which.ts";
import {
  type Dockerfile,
  type Instruction,
  usesCustomFrontend,
} from "../../../runtime/build/dockerfile.ts";
import { buildah, installPackages } from "../../doctor/packages.ts";
import { Buildah } from "./buildah.ts";
import { type Builder, type BuildFlag, flagArguments } from "./builder.ts";
import { Docker } from "./docker.ts";
import { type Feature, featuresOf } from "./features.ts";

export type BuilderName = "auto" | "docker" | "podman" | "buildah";

export interface BuildRequirements {
  dockerfile: Dockerfile;
  /** The instructions of the stages that are built. */
  instructions: readonly Instruction[];
  flags: readonly BuildFlag[];
  /** A private directory of this user. */
  scratch: string;
  /** Gets what must be removed after the build. */
  resources: AsyncDisposableStack;
}

export interface BuilderChoice {
  builder: Builder;
  /**
   * Whether the builder lacks --link. The flag only helps the cache, and Docker too ignores it
   * without the containerd image store.
   */
  stripLinkFlag: boolean;
}

/** The available builders, in order of preference. Installs Buildah if there is none. */
async function* candidates(
  name: BuilderName,
  { scratch, resources }: BuildRequirements,
): AsyncGenerator<Builder> {
  const docker = name === "auto" || name === "docker" ? await Docker.find(resources) : undefined;
  if (docker !== undefined) yield docker;
  const installed = (["podman", "buildah"] as const).filter(
    (program) => [program, "auto"].includes(name) && which(program),
  );
  for (const program of installed) yield new Buildah(program, scratch);
  if (docker !== undefined || installed.length > 0) return;
  if (name === "docker")
    throw new UsageError(
      "--builder docker needs a daemon that 'docker version' can reach, and from Docker 23 on, buildx",
    );
  if (name === "podman") throw new UsageError("--builder podman: podman is not installed");
  installPackages([buildah]);
  yield new Buildah("buildah", scratch);
}

function remedyFor(
  { kind }: Builder,
  { minBuildahVersion, workaround }: Pick<Feature, "minBuildahVersion" | "workaround">,
): string {
  const upgrade =
    kind === "docker"
      ? "upgrade Docker, or begin the Dockerfile with '# syntax=docker/dockerfile:1'"
      : `use Docker${minBuildahVersion ? `, or Buildah ${minBuildahVersion} or later` : ""}`;
  return workaround ? `${workaround}, or ${upgrade}` : upgrade;
}

async function supports(builder: Builder, { sample, unsupportedError }: Feature): Promise<boolean> {
  const attempt = (lines: string) => builder.testBuild(`FROM scratch\n${lines}\n`);
  const error = await attempt(sample);
  if (error === undefined) return true;
  // If a plain COPY fails too, the failure is unrelated to the feature. Assume support, and let the
  // real build report the error.
  return unsupportedError
    ? !unsupportedError.test(error)
    : (await attempt("COPY Dockerfile /")) !== undefined;
}

/** Returns what the builder lacks and the remedy, if it cannot do the build. */
async function assess(
  builder: Builder,
  { dockerfile, instructions, flags }: BuildRequirements,
): Promise<BuilderChoice | string> {
  const unsupportedMessage = async (what: string, remedy: string) =>
    `${await builder.title()} does not support ${what}: ${remedy}`;
  const flag = flags.find((flag) => !builder.supportsFlag(flag));
  if (flag !== undefined)
    return await unsupportedMessage(flagArguments([flag])[0]!, "use Docker with buildx");
  const { syntax } = dockerfile.directives;
  // Docker downloads the frontend that the directive names, and that frontend determines which
  // features work.
  if (syntax !== undefined && builder.kind === "docker") return { builder, stripLinkFlag: false };
  if (usesCustomFrontend(dockerfile))
    return `Dockerfile line ${syntax!.line}: ${await unsupportedMessage(`the frontend ${syntax!.value}`, "use Docker")}`;
  const tried = new Set<string>();
  let stripLinkFlag = false;
  // A here-document also breaks the parsing of a stage that is not built.
  for (const i of dockerfile.instructions.filter((i) => i.hasHeredoc || instructions.includes(i)))
    for (const feature of featuresOf(i).filter(({ name }) => !tried.has(name))) {
      tried.add(feature.name);
      if (await supports(builder, feature)) continue;
      if (!feature.name.endsWith(" --link"))
        return `Dockerfile line ${i.line}: ${await unsupportedMessage(feature.name, remedyFor(builder, feature))}`;
      stripLinkFlag = true;
    }
  return { builder, stripLinkFlag };
}

/**
 * For "auto", the first of Docker, Podman and Buildah that can do the build. @throws Error that
 * says what each one lacks
 */
export async function chooseBuilder(
  name: BuilderName,
  needs: BuildRequirements,
): Promise<BuilderChoice> {
  const unsupportedReasons: string[] = [];
  for await (const builder of candidates(name, needs)) {
    const result = await assess(builder, needs);
    if (typeof result !== "string") return result;
    unsupportedReasons.push(result);
  }
  throw new Error(
    unsupportedReasons.length === 1
      ? unsupportedReasons[0]
      : ["no builder on this machine can do this build:", ...unsupportedReasons].join("\n  "),
  );
}
