// Builds an image from a Dockerfile without RUN, or else uses the directory as the root file system.
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, posix, resolve } from "node:path";
import { normalise } from "../../api/rules/image-reference.ts";
import { binary, bytesOf } from "../images/bytes.ts";
import { architecture, type ImageConfig, type ProcessDefaults } from "../images/oci.ts";
import { message } from "../model/errors.ts";
import { signalNumber } from "../model/signals.ts";
import { addArchive, isArchive } from "./add-archive.ts";
import { type Base, type BuiltImage, writeImage } from "./archive.ts";
import { Context, copyTo, type Source, type Target } from "./copy.ts";
import { DockerfileError, expand, type Instruction, pairs, parseDockerfile, Unsupported, unsupportedAt, words } from "./dockerfile.ts";
import { exclusionsOf } from "./exclusions.ts";
import { ImageRoot, noFiles, type Owner } from "./image-root.ts";
import { type BuiltLayer, writeLayer } from "./layer.ts";
import { ownerOf } from "./owner.ts";
import { readBuildFile } from "./patterns.ts";

export { type Base, type BuiltImage, saveArchive } from "./archive.ts";

export interface BuildOptions {
  dir: string;
  name: string;
  /** Dockerfile; looked for in the directory if absent. */
  file?: string;
  /** The patterns of `exclusionsOf`, if the caller has them already. */
  ignore?: readonly string[];
  buildArgs?: Record<string, string>;
  /** Resolves the image of a FROM instruction, or throws. */
  base: (name: string) => Promise<Base>;
}

const usualFiles = ["Dockerfile", "dockerfile", "Containerfile"];
const OTHER_DOCKERFILE = /^(docker|container)file([._-]|$)|\.(docker|container)file$/i;

/** Instructions that are known, and why they are refused. */
const refusedInstructions: Readonly<Record<string, string>> = {
  RUN: "RUN is not supported by the built-in builder, which only copies files and sets metadata",
  ONBUILD: "ONBUILD is not supported",
  HEALTHCHECK: "HEALTHCHECK is not supported: Kubernetes has probes for it",
};

/** Supported instruction flags. Cache flags have no effect, because there is no build cache. */
const flags: Readonly<Record<string, readonly string[]>> = {
  FROM: ["platform"],
  COPY: ["chown", "chmod", "link", "exclude"],
  ADD: ["chown", "chmod", "link", "exclude"],
};

const root: Owner = { uid: 0, gid: 0 };
const ownPlatform = `linux/${architecture}`;
/** Arguments that every Dockerfile may declare. */
const platformArguments = ["TARGET", "BUILD"].flatMap((side) => [
  [`${side}PLATFORM`, ownPlatform] as const,
  [`${side}OS`, "linux"] as const,
  [`${side}ARCH`, architecture] as const,
  [`${side}VARIANT`, ""] as const,
]);

function checkSupported(instructions: readonly Instruction[]): void {
  const from = instructions.find(({ name }) => name === "FROM");
  for (const i of instructions) {
    const refused = refusedInstructions[i.name];
    if (refused !== undefined) throw unsupportedAt(i.line, refused);
    if (i.name === "FROM" && i !== from) throw unsupportedAt(i.line, "more than one FROM is not supported");
    if (i.flags.from !== undefined) throw unsupportedAt(i.line, `${i.name} --from is not supported: there is only one stage`);
    const flag = Object.keys(i.flags).find((name) => !flags[i.name]?.includes(name));
    if (flag !== undefined) throw unsupportedAt(i.line, `${i.name} --${flag} is not supported`);
  }
}

/** Whether `buildImage` failed for something that another builder may support. */
export const isUnsupported = (error: unknown): error is DockerfileError =>
  error instanceof DockerfileError && error.cause instanceof Unsupported;

class Build {
  readonly #options: BuildOptions;
  readonly #work: string;
  readonly #ignoreLines: readonly string[];
  #base: Base = { config: { architecture, os: "linux", rootfs: { type: "layers", diff_ids: [] } }, layers: [] };
  #root = new ImageRoot(noFiles);
  readonly #layers: BuiltLayer[] = [];
  #config: ProcessDefaults = {};
  /** ARG and ENV variables. ENV takes precedence and persists in the image. */
  #arguments = new Map<string, string>(platformArguments);
  /** ARGs declared before FROM. They apply to FROM, and later only if redeclared. */
  #globals: ReadonlyMap<string, string> = new Map();
  readonly #environment = new Map<string, string>();
  #started = false;
  #hasCmd = false;
  #archives = 0;

  constructor(options: BuildOptions, work: string, dockerfile: string | undefined) {
    this.#options = options;
    this.#work = work;
    this.#ignoreLines = options.ignore ?? exclusionsOf(resolve(options.dir), dockerfile).patterns;
  }

  plainFolder(): BuiltImage {
    const { dir } = this.#options;
    this.#layers.push(writeLayer(join(this.#work, "0.tar"), new Context(resolve(dir), this.#ignoreLines).files()));
    if (existsSync(join(dir, "bin/sh"))) this.#config.Cmd = ["/bin/sh"];
    return this.#write();
  }

  async dockerfile(file: string): Promise<BuiltImage> {
    const instructions = parseDockerfile(readBuildFile(file));
    // Before anything is pulled or copied.
    checkSupported(instructions);
    for (const i of instructions) {
      try {
        await this.#apply(i);
      } catch (error) {
        throw error instanceof DockerfileError ? error : new DockerfileError(i.line, message(error), { cause: error });
      }
    }
    if (!this.#started) throw new Error(`${file}: no FROM instruction`);
    return this.#write();
  }

  async #apply(i: Instruction): Promise<void> {
    if (i.name === "FROM") return await this.#from(i);
    if (i.name === "ARG") return this.#arg(i);
    if (!this.#started) throw new Error("no build stage in current context: the first instruction has to be FROM");
    if (i.rest === "") throw new Error(`${i.name} requires at least one argument`);
    switch (i.name) {
      case "COPY":
      case "ADD":
        return await this.#copy(i);
      case "ENV":
        // Values are those from before the instruction.
        for (const [name, value] of pairs(i.name, i.rest, this.#variables())) this.#environment.set(name, value);
        return;
      case "LABEL":
        this.#config.Labels = { ...this.#config.Labels, ...Object.fromEntries(pairs(i.name, i.rest, this.#variables())) };
        return;
      case "ENTRYPOINT":
        this.#config.Entrypoint = this.#command(i);
        // A CMD of the base was meant for the base's entrypoint.
        if (!this.#hasCmd) this.#config.Cmd = undefined;
        return;
      case "CMD":
        this.#config.Cmd = this.#command(i);
        this.#hasCmd = true;
        return;
      case "SHELL":
        if (i.json === undefined || i.json.length === 0) throw new Error("SHELL requires the arguments to be in JSON form");
        this.#config.Shell = i.json;
        return;
      case "WORKDIR":
        return this.#workdir(this.#expand(i.rest));
      case "USER":
        this.#config.User = this.#expand(i.rest);
        return;
      case "EXPOSE":
        for (const port of this.#words(i)) this.#expose(port);
        return;
      case "VOLUME":
        for (const volume of this.#words(i)) this.#config.Volumes = { ...this.#config.Volumes, [volume]: {} };
        return;
      case "STOPSIGNAL":
        this.#config.StopSignal = this.#expand(i.rest);
        if (signalNumber(this.#config.StopSignal) === undefined) throw new Error(`invalid signal: ${this.#config.StopSignal}`);
        return;
      case "MAINTAINER":
        this.#config.Labels = { ...this.#config.Labels, maintainer: this.#expand(i.rest) };
        return;
      default:
        throw new Error(`unknown instruction: ${i.name}`);
    }
  }

  #variables(): ReadonlyMap<string, string> {
    return new Map([...this.#arguments, ...this.#environment]);
  }

  #expand(text: string): string {
    return expand(text, this.#variables());
  }

  #words(i: Instruction): string[] {
    return i.json?.map((word) => this.#expand(word)) ?? words(i.rest, this.#variables());
  }

  #command(i: Instruction): string[] {
    return i.json ?? [...(this.#config.Shell ?? ["/bin/sh", "-c"]), i.rest];
  }

  async #from(i: Instruction): Promise<void> {
    this.#started = true;
    const [name = "", as, stage, ...more] = this.#words(i);
    if (name === "" || more.length > 0 || (as !== undefined && (as.toLowerCase() !== "as" || stage === undefined)))
      throw new Error("FROM requires either one or three arguments");
    const platform = this.#expand(i.flags.platform ?? ownPlatform);
    if (platform !== ownPlatform) throw new Unsupported(`--platform=${platform} is not supported: this machine is ${ownPlatform}`);
    this.#globals = this.#arguments;
    this.#arguments = new Map();
    if (name === "scratch") return;
    this.#base = await this.#options.base(name);
    if (this.#base.config.config?.OnBuild?.length) throw new Unsupported(`the ONBUILD instructions of ${name} are not supported`);
    this.#root = new ImageRoot(this.#base.files ?? noFiles);
    this.#config = { ...this.#base.config.config };
    for (const pair of this.#config.Env ?? []) this.#environment.set(pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1));
  }

  #arg(i: Instruction): void {
    for (const word of words(i.rest, this.#variables())) {
      const [, name = "", written] = /^([^=]*)(?:=(.*))?$/s.exec(word)!;
      if (name === "") throw new Error("ARG names can not be blank");
      const value = this.#options.buildArgs?.[name] ?? written ?? this.#globals.get(name);
      if (value !== undefined) this.#arguments.set(name, value);
    }
  }

  #expose(port: string): void {
    const [, first, last = first, protocol = "tcp"] = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/i.exec(port) ?? [];
    if (first === undefined || Number(last) < Number(first) || Number(last) > 65_535) throw new Error(`invalid containerPort: ${port}`);
    for (let number = Number(first); number <= Number(last); number++)
      this.#config.ExposedPorts = { ...this.#config.ExposedPorts, [`${number}/${protocol.toLowerCase()}`]: {} };
  }

  #inImage(path: string): string {
    return posix.resolve("/", this.#config.WorkingDir ?? "/", path);
  }

  #workdir(path: string): void {
    this.#config.WorkingDir = this.#inImage(path);
    this.#root.makeFolders(binary(this.#config.WorkingDir), this.#user());
    this.#layer();
  }

  /** Returns the owner of directories that WORKDIR creates: USER, or root if the image lacks that user. */
  #user(): Owner {
    try {
      return this.#config.User ? this.#owner(this.#config.User) : root;
    } catch {
      // The name may be one that comes with a volume; BuildKit takes root too.
      return root;
    }
  }

  #owner(text: string): Owner {
    const read = (path: string) => this.#root.read(path, (source) => readFileSync(bytesOf(source)))?.toString() ?? "";
    return ownerOf(text, read("/etc/passwd"), read("/etc/group"));
  }

  /** Writes what has changed in the image's files, if anything has. */
  #layer(): void {
    const files = this.#root.takeLayer();
    if (files.length > 0) this.#layers.push(writeLayer(join(this.#work, `${this.#layers.length}.tar`), files));
  }

  async #copy(i: Instruction): Promise<void> {
    const list = this.#words(i);
    if (list.length < 2) throw new Error(`${i.name} requires at least two arguments`);
    const written = list.pop()!;
    if (i.name === "ADD" && list.some((source) => /^(https?|git):|^git@/.test(source)))
      throw new Unsupported(`ADD of ${list.join(" ")} is not supported: only files in the build context are`);
    const excluded = i.excludes.map((pattern) => this.#expand(pattern));
    const context = new Context(resolve(this.#options.dir), this.#ignoreLines, excluded);
    const sources = list.flatMap((pattern) => this.#sources(i, context, pattern));
    const mode = i.flags.chmod === undefined ? undefined : this.#expand(i.flags.chmod);
    if (mode !== undefined && !/^[0-7]{3,4}$/.test(mode))
      throw new Unsupported(`--chmod=${mode}: only octal modes are supported, such as 755`);
    const owner = i.flags.chown === undefined ? undefined : this.#owner(this.#expand(i.flags.chown));
    const target: Target = {
      path: binary(this.#inImage(written)),
      // Several files can only go into a directory.
      isFolder: /(^|\/)\.{0,2}$/.test(written) || sources.length > 1,
      owner: owner ?? root,
      mode: mode === undefined ? undefined : Number.parseInt(mode, 8),
    };
    const archives = new Set<Source>();
    if (i.name === "ADD") for (const source of sources) if (await isArchive(source.path)) archives.add(source);
    const plain = sources.filter((s) => !archives.has(s));
    if (plain.length > 0) copyTo(this.#root, context, plain, target);
    for (const { path } of archives) await addArchive(this.#root, path, target.path, join(this.#work, `add-${this.#archives++}`), owner);
    this.#layer();
  }

  #sources(i: Instruction, context: Context, pattern: string): Source[] {
    try {
      return context.sources(pattern);
    } catch (error) {
      throw new Error(`${i.name} failed: ${message(error)}`, { cause: error });
    }
  }

  #write(): BuiltImage {
    const env = [...this.#environment].map(([k, v]) => `${k}=${v}`);
    const config: ImageConfig = {
      architecture: this.#base.config.architecture,
      os: "linux",
      config: { ...this.#config, ...(env.length > 0 ? { Env: env } : {}) },
      rootfs: { type: "layers", diff_ids: [...this.#base.config.rootfs.diff_ids, ...this.#layers.map((l) => l.digest)] },
    };
    return writeImage(join(this.#work, "image.tar"), this.#options.name, config, this.#base, this.#layers);
  }
}

/**
 * The given file, or else the directory's own, if it has one.
 * @throws Error if the directory or the given file does not exist, or if its only Dockerfiles have other names
 */
export function findDockerfile(dir: string, given: string | undefined): string | undefined {
  if (!existsSync(dir) || !statSync(dir).isDirectory()) throw new Error(`${dir}: no such directory`);
  if (given !== undefined && !existsSync(given)) throw new Error(`${given}: no such file`);
  const found = given ?? usualFiles.map((f) => join(dir, f)).find((f) => existsSync(f));
  // Such a directory is a source tree, and must not become a root file system.
  const other =
    found === undefined &&
    readdirSync(dir)
      .sort()
      .find((name) => OTHER_DOCKERFILE.test(name));
  if (other) throw new Error(`${dir} has no file named Dockerfile: select one with -f, such as -f ${join(dir, other)}`);
  return found;
}

/** Builds an image, passes it to `use`, and removes the temporary files. @throws Error for invalid input. */
export async function buildImage<T>(options: BuildOptions, use: (image: BuiltImage) => Promise<T>): Promise<T> {
  const file = findDockerfile(options.dir, options.file);
  normalise(options.name);
  const work = mkdtempSync(join(tmpdir(), "kubun-build-"));
  try {
    const build = new Build(options, work, file);
    return await use(await (file === undefined ? build.plainFolder() : build.dockerfile(file)));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
