// Builds with Docker's BuildKit, which keeps its own layer cache.

import { randomUUID } from "node:crypto";
import {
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
import { readText } from "../../../platform/files.ts";
import { homeDirectory } from "../../../platform/home-directory.ts";
import { removeTree } from "../../../platform/remove-tree.ts";
import { temporaryDirectory } from "../../../platform/temporary-directory.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import type { BuildContext } from "../../../runtime/build/context.ts";
import { parseDockerfile, usesCustomFrontend } from "../../../runtime/build/dockerfile.ts";
import { escapeIgnorePattern } from "../../../runtime/build/patterns.ts";
import { rewriteArchive } from "../../../runtime/build/rewrite-archive.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { unpackArchive } from "../../../runtime/images/archive-files.ts";
import { bytesOf } from "../../../runtime/images/bytes.ts";
import { digestHex, parseConfig } from "../../../runtime/images/oci.ts";
import { chownTree, invokingHome } from "../../model/owner.ts";
import {
  BASE_REPOSITORY,
  type BaseImage,
  type Builder,
  type BuildFlag,
  type BuildRequest,
  type BuildResult,
  buildCacheDir,
  buildFailed,
  flagArguments,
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

interface Installation {
  program: Program;
  version: string;
  /** The driver of the buildx builder that the user has selected; undefined without buildx. */
  driver: string | undefined;
}

/** Returns undefined if the daemon does not respond or lacks BuildKit. */
async function findInstallation(): Promise<Installation | undefined> {
  for (const program of invocationsOf("docker", { DOCKER_BUILDKIT: "1" })) {
    const { code, stdout } = await program.probe(
      "version",
      "--format={{.Client.Version}} {{.Server.Version}}",
    );
    if (code !== 0) continue;
    const [client = "", version = ""] = stdout.trim().split(" ");
    const driver = /^Driver:\s*(\S+)/m.exec((await program.probe("buildx", "inspect")).stdout)?.[1];
    // BuildKit came with Docker 18. Podman, under the name docker, has a lower version.
    const major = Number.parseInt(client, 10);
    if (major >= 18 && (driver !== undefined || major < NEEDS_BUILDX))
      return { program, version, driver };
  }
  return undefined;
}

/** Docker from a snap has a /tmp of its own, and reads only the home directory. */
async function canRead(program: Program, dir: string): Promise<boolean> {
  const file = join(dir, "empty");
  writeFileSync(file, "");
  await chownTree(dir, program.user);
  // The client names the file only if it cannot open it.
  return !(await program.probe("load", "--input", file)).stderr.includes(dir);
}

export class Docker implements Builder {
  readonly kind = "docker";
  readonly inputsDir: string;
  /** Where base images are kept as OCI layouts. */
  readonly #layoutsDir: string;
  readonly #program: Program;
  readonly #version: string;
  readonly #driver: string | undefined;
  /** The --build-context flags for the images that were provided as layouts. */
  readonly #layouts: BuildFlag[] = [];

  private constructor({ program, version, driver }: Installation, inputs: string, layouts: string) {
    this.#program = program;
    this.#version = version;
    this.#driver = driver;
    this.inputsDir = inputs;
    this.#layoutsDir = layouts;
  }

  /**
   * Finds Docker. Returns undefined if its daemon does not respond or lacks BuildKit.
   * @param resources gets the directory of the inputs
   */
  static async find(resources: AsyncDisposableStack): Promise<Docker | undefined> {
    const found = await findInstallation();
    if (found === undefined) return undefined;
    const inputs = resources.use(await temporaryDirectory("docker")).path;
    if (await canRead(found.program, inputs)) return new Docker(found, inputs, layoutsDir());
    const home = found.program.user ? invokingHome() : homeDirectory();
    const inHome = resources.use(await temporaryDirectory("docker", home)).path;
    return new Docker(found, inHome, inHome);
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
  #shareInputs(): Promise<void> {
    return chownTree(this.inputsDir, this.#program.user);
  }

  async testBuild(dockerfile: string): Promise<string | undefined> {
    const dir = dirname(writeDockerfile(dockerfile, this.inputsDir));
    await this.#shareInputs();
    const { code, stderr } = await this.#program.run(
      ...this.#buildCommand,
      "--network=none",
      "--output=type=tar,dest=/dev/null",
      dir,
    );
    return code === 0 ? undefined : stderr;
  }

  async provideBaseImage({ name, local }: BaseImage): Promise<string> {
    if (local === undefined) return name;
    const copy = `${BASE_REPOSITORY}:${digestHex(local.id)}`;
    // A builder in a container does not see the daemon's images, and the daemon's own builder may
    // not read layouts.
    if ((this.#driver ?? "docker") !== "docker")
      this.#layouts.push(["build-context", `${copy}=${await this.#layout(local)}`]);
    else if (local.storedIn === "docker") return name;
    else if (!(await this.#program.succeeds("image", "inspect", copy)))
      await this.#load(local, copy);
    return copy;
  }

  async #load(image: LocalImage, name: string): Promise<void> {
    const { configBytes, layers } = await image.export();
    const named = { config: parseConfig(configBytes), configBytes, names: [name] };
    const archive = rewriteArchive(join(this.inputsDir, "base.tar"), [
      { image: named, layers: layers.map(({ file }) => file) },
    ]);
    await this.#shareInputs();
    await this.#program.output("load", "--quiet", "--input", archive);
  }

  /** A base image as an OCI layout, which is kept for later builds. Returns its URL. */
  async #layout(image: LocalImage): Promise<string> {
    const dir = join(
      this.#layoutsDir,
      `${digestHex(image.id)}-${this.#program.user?.uid ?? "own"}`,
    );
    if (!existsSync(dir)) {
      const [archive, partial] = [join(this.inputsDir, "base.tar"), `${dir}.${randomUUID()}`];
      mkdirSync(this.#layoutsDir, { recursive: true });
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

  async build({ context, dockerfile, flags }: BuildRequest): Promise<BuildResult> {
    const file = writeDockerfile(dockerfile, this.inputsDir);
    // Docker has no flag for an ignore file, but prefers one next to the Dockerfile. Other
    // frontends may not know that.
    const ignore = usesCustomFrontend(parseDockerfile(dockerfile))
      ? undefined
      : ignoreFileOf(context);
    writeFileSync(`${file}.dockerignore`, `${ignore ?? ""}\n`);
    // Docker identifies a context by the name of its directory, to transfer only what has changed.
    const dir =
      ignore === undefined
        ? stageContext(context, join(this.inputsDir, "context", basename(context.dir)))
        : context.dir;
    await this.#shareInputs();
    // The default driver cannot write an archive, so the image passes through the daemon, under a
    // temporary tag.
    const tag = `kubun-build:${randomUUID()}`;
    const idFile = join(this.inputsDir, "id");
    const args = ["--tag", tag, "--iidfile", idFile, "--file", file];
    if (this.#driver !== undefined) args.unshift("--load");
    if (
      !(await this.#program.runVisibly(
        ...this.#buildCommand,
        ...args,
        ...flagArguments([...this.#layouts, ...flags]),
        dir,
      ))
    )
      throw buildFailed("Docker");
    return resultOf(this.#program, tag, readText(idFile)?.trim() ?? "");
  }

  static async clearCache(): Promise<void> {
    await removeTree(layoutsDir());
    const program = (await findInstallation())?.program;
    const format = "--format={{.Repository}}:{{.Tag}}";
    const copies = await program?.output("image", "ls", format, BASE_REPOSITORY);
    if (copies) await program!.output("image", "rm", ...copies.split("\n"));
  }
}

/** Disposing of the result removes the temporary tags, and with them the image. */
function resultOf(program: Program, tag: string, id: string): BuildResult {
  const tags = new Set([tag]);
  return {
    id,
    hasCompressedDigests: true,
    async push(name) {
      if (!tags.has(name)) await program.output("tag", tag, name);
      tags.add(name);
      return (await program.run("push", name)).code === 0;
    },
    save: (file) => pipeline(program.stream("save", tag), createWriteStream(file)),
    [Symbol.asyncDispose]: async () => void (await program.run("image", "rm", ...tags)),
  };
}
