// Builds with Docker's BuildKit, which keeps its own layer cache.

import { randomUUID } from "node:crypto";
import {
  chownSync,
  createWriteStream,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { decodeManifest } from "../../../api/codec/image-manifest.ts";
import { removeTree } from "../../../platform/remove-tree.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import type { BuildContext } from "../../../runtime/build/context.ts";
import { parseDockerfile, usesCustomFrontend } from "../../../runtime/build/dockerfile.ts";
import { escapeIgnorePattern } from "../../../runtime/build/patterns.ts";
import { rewriteArchive } from "../../../runtime/build/rewrite-archive.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { unpackArchive } from "../../../runtime/images/archive-files.ts";
import { bytesOf } from "../../../runtime/images/bytes.ts";
import { digestHex, parseConfig } from "../../../runtime/images/oci.ts";
import { chownTree } from "../../model/owner.ts";
import {
  BASE_REPOSITORY,
  type BaseImage,
  type Builder,
  type BuildFlag,
  type BuildRequest,
  buildCacheDir,
  buildFailed,
  flagArguments,
  inputsDir,
  type LocalImage,
  writeDockerfile,
} from "./builder.ts";
import { invocationsOf, type Program } from "./program.ts";

/**
 * Docker matches every ignore pattern against every file. Above this many patterns, a filtered copy
 * of the context is faster.
 */
const MAX_IGNORE_LINES = 1000;
/** The first version whose client needs buildx to use BuildKit. */
const NEEDS_BUILDX = 23;
/**
 * Flags that need buildx. Docker 20 rejects --build-context and --cache-to, and ignores --shm-size
 * and --ulimit.
 */
const buildxFlags = ["build-context", "cache-to", "shm-size", "ulimit"];

const layoutsDir = (): string => join(buildCacheDir(), "layouts");

/**
 * Returns an ignore file that lists each excluded path, which all Docker versions read alike.
 * Undefined if that is not possible.
 */
function ignoreFileOf({ excludedPaths }: BuildContext): string | undefined {
  if (excludedPaths.size > MAX_IGNORE_LINES) return undefined;
  const lines = [...excludedPaths].map((path) =>
    escapeIgnorePattern(bytesOf(path.slice(1)).toString()),
  );
  return lines.includes(undefined) ? undefined : lines.join("\n");
}

export class Docker implements Builder {
  readonly kind = "docker";
  readonly #program: Program;
  readonly #version: string;
  /** The driver of the buildx builder that the user has selected; undefined without buildx. */
  readonly #driver: string | undefined;
  /** The --build-context flags for the images that were provided as layouts. */
  readonly #layouts: BuildFlag[] = [];

  private constructor(program: Program, version: string, driver: string | undefined) {
    this.#program = program;
    this.#version = version;
    this.#driver = driver;
  }

  /** Finds Docker. Returns undefined if its daemon does not respond or lacks BuildKit. */
  static async find(): Promise<Docker | undefined> {
    for (const program of invocationsOf("docker", { DOCKER_BUILDKIT: "1" })) {
      const { code, stdout } = await program.probe(
        "version",
        "--format={{.Client.Version}} {{.Server.Version}}",
      );
      if (code !== 0) continue;
      const [client = "", server = ""] = stdout.trim().split(" ");
      const driver = /^Driver:\s*(\S+)/m.exec(
        (await program.probe("buildx", "inspect")).stdout,
      )?.[1];
      // BuildKit came with Docker 18. Podman, under the name docker, has a lower version.
      const major = Number.parseInt(client, 10);
      if (major >= 18 && (driver !== undefined || major < NEEDS_BUILDX))
        return new Docker(program, server, driver);
    }
    return undefined;
  }

  async title(): Promise<string> {
    return `Docker ${this.#version}${this.#driver === undefined ? " without buildx" : ""}`;
  }

  supportsFlag([name]: BuildFlag): boolean {
    return this.#driver !== undefined || !buildxFlags.includes(name);
  }

  get #buildCommand(): string[] {
    return this.#driver === undefined ? ["build"] : ["buildx", "build"];
  }

  /** Lets the user as whom Docker runs read the inputs. */
  async #shareInputs(scratch: string): Promise<void> {
    const { user } = this.#program;
    await chownTree(inputsDir(scratch), user);
    if (user) chownSync(scratch, user.uid, user.gid);
  }

  async testBuild(dockerfile: string, scratch: string): Promise<string | undefined> {
    const dir = dirname(writeDockerfile(dockerfile, scratch));
    await this.#shareInputs(scratch);
    const { code, stderr } = await this.#program.run(
      ...this.#buildCommand,
      "--network=none",
      "--output=type=tar,dest=/dev/null",
      dir,
    );
    return code === 0 ? undefined : stderr;
  }

  async provideBaseImage(
    { name, local }: BaseImage,
    { scratch }: Pick<BuildRequest, "scratch">,
  ): Promise<string> {
    if (local === undefined) return name;
    const copy = `${BASE_REPOSITORY}:${digestHex(local.id)}`;
    // A builder in a container does not see the daemon's images, and the daemon's own builder may
    // not read layouts.
    if ((this.#driver ?? "docker") !== "docker")
      this.#layouts.push(["build-context", `${copy}=${await this.#layout(local, scratch)}`]);
    else if (local.storedIn === "docker") return name;
    else if (!(await this.#program.succeeds("image", "inspect", copy)))
      await this.#load(local, copy, scratch);
    return copy;
  }

  async #load(image: LocalImage, name: string, scratch: string): Promise<void> {
    const { configBytes, layers } = await image.export();
    const named = { config: parseConfig(configBytes), configBytes, names: [name] };
    mkdirSync(inputsDir(scratch), { recursive: true });
    const archive = rewriteArchive(join(inputsDir(scratch), "base.tar"), [
      { image: named, layers: layers.map(({ file }) => file) },
    ]);
    await this.#shareInputs(scratch);
    await this.#program.output("load", "--quiet", "--input", archive);
  }

  /** A base image as an OCI layout, which is kept for later builds. Returns its URL. */
  async #layout(image: LocalImage, scratch: string): Promise<string> {
    const dir = join(layoutsDir(), `${digestHex(image.id)}-${this.#program.user?.uid ?? "own"}`);
    if (!existsSync(dir)) {
      const [archive, partial] = [join(scratch, "base.tar"), `${dir}.${randomUUID()}`];
      mkdirSync(layoutsDir(), { recursive: true });
      mkdirSync(partial, { mode: 0o700 });
      writeArchive(archive, "base", await image.export());
      await unpackArchive(archive, partial);
      await chownTree(partial, this.#program.user);
      if (existsSync(dir)) await removeTree(partial);
      else renameSync(partial, dir);
    }
    // buildx 0.33 refuses a digest without a tag.
    return `oci-layout://${dir}:latest@${decodeManifest(readFileSync(join(dir, "index.json"))).manifests![0]!.digest}`;
  }

  async build({ context, dockerfile, flags, scratch }: BuildRequest): Promise<string> {
    const file = writeDockerfile(dockerfile, scratch);
    // Docker has no flag for an ignore file, but prefers one next to the Dockerfile. Other
    // frontends may not know that.
    const ignore = usesCustomFrontend(parseDockerfile(dockerfile))
      ? undefined
      : ignoreFileOf(context);
    writeFileSync(`${file}.dockerignore`, `${ignore ?? ""}\n`);
    // Docker identifies a context by the name of its directory, to transfer only what has changed.
    const dir =
      ignore === undefined
        ? stageContext(context, join(inputsDir(scratch), "context", basename(context.dir)))
        : context.dir;
    await this.#shareInputs(scratch);
    // The default driver cannot write an archive, so the image passes through the daemon, under a
    // temporary tag.
    const tag = `kubun-build:${randomUUID()}`;
    const args = [...(this.#driver === undefined ? [] : ["--load"]), "--tag", tag, "--file", file];
    if (
      !(await this.#program.runVisibly(
        ...this.#buildCommand,
        ...args,
        ...flagArguments([...this.#layouts, ...flags]),
        dir,
      ))
    )
      throw buildFailed("Docker");
    const archive = join(scratch, "image.tar");
    try {
      await pipeline(this.#program.stream("save", tag), createWriteStream(archive));
    } finally {
      await this.#program.succeeds("image", "rm", tag);
    }
    return archive;
  }

  static async clearCache(): Promise<void> {
    await removeTree(layoutsDir());
    const docker = await Docker.find();
    if (docker === undefined) return;
    const copies = await docker.#program.output(
      "image",
      "ls",
      "--format={{.Repository}}:{{.Tag}}",
      BASE_REPOSITORY,
    );
    if (copies !== "") await docker.#program.output("image", "rm", ...copies.split("\n"));
  }
}
