// Builds with Docker's buildx, which keeps its own layer cache.
import { randomUUID } from "node:crypto";
import { chownSync, copyFileSync, createWriteStream, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { removeTree } from "../../../platform/remove-tree.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import { unpackArchive } from "../../../runtime/images/archive.ts";
import { hex, type Index } from "../../../runtime/images/oci.ts";
import { giveTree } from "../../model/owner.ts";
import { type BaseImage, type Builder, type BuildRequest, buildCacheDir, buildFailed, inputsDir } from "./builder.ts";
import { type Program, waysToRun } from "./program.ts";

const layoutsDir = (): string => join(buildCacheDir(), "layouts");

/** BuildKit looks a named context up by the short form of the image's name. */
export const contextName = (image: string): string => image.replace(/^(index\.)?docker\.io\/(library\/)?/, "").replace(/:latest$/, "");

/** Docker has no flag for it, but prefers NAME.dockerignore next to the Dockerfile. Returns the copy of the Dockerfile in `dir`. */
function withIgnoreFile(dockerfile: string, ignore: readonly string[], dir: string): string {
  const copy = join(dir, basename(dockerfile));
  mkdirSync(dir, { recursive: true });
  copyFileSync(dockerfile, copy);
  writeFileSync(`${copy}.dockerignore`, ignore.join("\n"));
  return copy;
}

export class Docker implements Builder {
  readonly #program: Program;

  private constructor(program: Program) {
    this.#program = program;
  }

  /** Undefined without buildx, or without a daemon that answers. */
  static async find(): Promise<Docker | undefined> {
    for (const program of waysToRun("docker"))
      if ((await program.succeeds("buildx", "version")) && (await program.succeeds("version"))) return new Docker(program);
    return undefined;
  }

  async build({ context, dockerfile, ignore, flags, progress, bases, scratch }: BuildRequest): Promise<string> {
    const contexts: string[] = [];
    for (const { name, inCluster } of bases)
      if (inCluster) contexts.push(`--build-context=${contextName(name)}=oci-layout://${await this.#layout(inCluster, scratch)}`);
    const inputs = inputsDir(scratch);
    const file = ignore.length > 0 ? withIgnoreFile(dockerfile, ignore, join(inputs, "dockerfile")) : dockerfile;
    const { user } = this.#program;
    if (user && existsSync(inputs)) {
      await giveTree(inputs, this.#program.user);
      chownSync(scratch, user.uid, user.gid);
    }
    // The default driver cannot write an archive, so the image passes through the daemon, under a name that is not the user's.
    const tag = `kubun-build:${randomUUID()}`;
    const args = ["--load", "--tag", tag, "--file", file, `--progress=${progress}`, ...contexts, ...flags];
    if (!(await this.#program.show("buildx", "build", ...args, context))) throw buildFailed("Docker");
    const archive = join(scratch, "image.tar");
    try {
      await pipeline(this.#program.stream("save", tag), createWriteStream(archive));
    } finally {
      await this.#program.succeeds("image", "rm", tag);
    }
    return archive;
  }

  /** A base image as an OCI layout, which is kept for later builds: "DIR@DIGEST". */
  async #layout(image: NonNullable<BaseImage["inCluster"]>, scratch: string): Promise<string> {
    const dir = join(layoutsDir(), `${hex(image.id)}-${this.#program.user?.uid ?? "own"}`);
    if (!existsSync(dir)) {
      const [archive, partial] = [join(scratch, "base.tar"), `${dir}.${randomUUID()}`];
      mkdirSync(layoutsDir(), { recursive: true });
      mkdirSync(partial, { mode: 0o700 });
      writeArchive(archive, "base", await image.export());
      await unpackArchive(archive, partial);
      await giveTree(partial, this.#program.user);
      if (existsSync(dir)) await removeTree(partial);
      else renameSync(partial, dir);
    }
    return `${dir}@${(JSON.parse(readFileSync(join(dir, "index.json"), "utf8")) as Index).manifests[0]!.digest}`;
  }

  static clearCache(): Promise<void> {
    return removeTree(layoutsDir());
  }
}
