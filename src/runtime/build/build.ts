// The built-in builder: one stage that copies files and sets metadata, or a directory as the root
// file system. It supports only features for which its output matches BuildKit's (checked in
// test/differential/images), and throws `Unsupported` for other features.

import { existsSync, mkdtempSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { errorMessage } from "../../platform/errors.ts";
import { temporaryDirectory } from "../../platform/temporary-directory.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import {
  architecture,
  areStrings,
  historyOf,
  type ImageConfig,
  type ProcessDefaults,
} from "../images/oci.ts";
import { signalNumber } from "../model/signals.ts";
import { type BaseImage, type BuiltImage, writeImage } from "./archive.ts";
import {
  type BuildArgs,
  declareArguments,
  hostPlatform,
  predefinedArguments,
} from "./arguments.ts";
import { BuildContext } from "./context.ts";
import { type CopyOptions, copySource, type Source, sourcesOf } from "./copy.ts";
import {
  type Dockerfile,
  DockerfileError,
  type Heredoc,
  type Instruction,
  nameAndValue,
  parseDockerfile,
  Unsupported,
  WHITESPACE,
} from "./dockerfile.ts";
import { heredocSource, isHeredocWord } from "./heredoc.ts";
import { ImageRoot, type NewFile, noFiles, type Owner, rootOwner } from "./image-root.ts";
import { type BuiltLayer, writeLayer } from "./layer.ts";
import type { LayerDigests } from "./layer-digests.ts";
import { DEFAULT_PATH } from "./nothing-to-run.ts";
import { ownerOf } from "./owner.ts";
import { IgnoreMatcher, readBuildFile } from "./patterns.ts";
import { checkSupported } from "./supported.ts";
import { expand, parseKeyValuePairs, type Variables } from "./words.ts";

export { type BaseImage, type BuiltImage, saveArchive } from "./archive.ts";

export interface BuildOptions {
  dir: string;
  name: string;
  /** The Dockerfile's path. By default, `dir` is searched for a Dockerfile or Containerfile. */
  file?: string;
  /** The build context of `dir`, if the caller has already scanned it. */
  context?: BuildContext;
  buildArgs?: BuildArgs;
  /** Leaves unchanged layers out of the archive, if it also leaves out those of the base. */
  digests?: LayerDigests;
  /** Whether an image without a base may leave layers out too, since its importer keeps them. */
  importerKeepsLayers?: boolean;
  /** Resolves the image of a FROM instruction, or throws. */
  base: (name: string) => Promise<BaseImage>;
}

const defaultDockerfiles = ["Dockerfile", "dockerfile", "Containerfile"];
const OTHER_DOCKERFILE = /^(docker|container)file([._-]|$)|\.(docker|container)file$/i;

/** Whether `buildImage` failed for something that another builder may support. */
export const isUnsupported = (error: unknown): error is DockerfileError =>
  error instanceof DockerfileError && error.cause instanceof Unsupported;

class Build {
  readonly #options: BuildOptions;
  readonly #workDir: string;
  readonly #dockerfile: string | undefined;
  readonly #context: BuildContext;
  readonly #buildArgs: BuildArgs;
  #base: BaseImage;
  #root = new ImageRoot(noFiles);
  readonly #layers: BuiltLayer<string | undefined>[] = [];
  readonly #history: NonNullable<ImageConfig["history"]> = [];
  #config: ProcessDefaults = {};
  #author: string | undefined;
  /** The variables that instructions can use, each with its value from the latest ARG or ENV. */
  #variables: Map<string, string>;
  /** The global build arguments, declared before FROM. Undefined until FROM has been processed. */
  #globals: Variables | undefined;
  /** The ENV variables, which are saved in the image config, unlike ARG variables. */
  readonly #environment = new Map<string, string>();
  #hasCmd = false;

  constructor(options: BuildOptions, workDir: string, dockerfile: string | undefined) {
    this.#options = options;
    this.#workDir = workDir;
    this.#dockerfile = dockerfile;
    this.#base = {
      config: { architecture, os: "linux", rootfs: { type: "layers", diff_ids: [] } },
      layers: options.importerKeepsLayers ? undefined : [],
    };
    this.#context = options.context ?? new BuildContext(options.dir, dockerfile);
    this.#buildArgs = options.buildArgs ?? new Map();
    this.#variables = predefinedArguments(this.#buildArgs);
  }

  plainDirectory(): BuiltImage {
    this.#addLayer([...this.#context.files()]);
    this.#addHistory("ADD . /", true);
    if (existsSync(join(this.#options.dir, "bin/sh"))) this.#config.Cmd = ["/bin/sh"];
    return { ...this.#write(), files: this.#context };
  }

  async dockerfile(dockerfile: Dockerfile): Promise<BuiltImage> {
    // Check the Dockerfile before anything is pulled or copied.
    checkSupported(dockerfile, this.#buildArgs);
    for (const i of dockerfile.instructions) {
      try {
        await this.#apply(i);
      } catch (error) {
        throw new DockerfileError(i.line, errorMessage(error), { cause: error });
      }
      const files = this.#root.takeLayer();
      if (files.length > 0) this.#addLayer(files);
      if (this.#globals !== undefined && i.name !== "FROM")
        this.#addHistory(`${i.name} ${i.rawArgs}`, files.length > 0);
    }
    if (this.#globals === undefined) throw new Error("the Dockerfile has no FROM instruction");
    const areFilesKnown = this.#base.files || this.#base.config.rootfs.diff_ids.length === 0;
    return { ...this.#write(), files: areFilesKnown ? this.#root : undefined };
  }

  #addLayer(files: [path: string, file: NewFile][]): void {
    const index = this.#layers.length;
    const write = () => writeLayer(join(this.#workDir, `${index}.tar`), files);
    const digests = this.#base.layers === undefined ? this.#options.digests : undefined;
    this.#layers.push(digests?.layerOf(`${this.#context.dir} ${index}`, files, write) ?? write());
  }

  /**
   * Adds an entry to the image's history. Its timestamp is fixed, so that builds are reproducible.
   */
  #addHistory(step: string, hasLayer: boolean): void {
    this.#history.push({
      created: new Date(0).toISOString(),
      created_by: step,
      ...(hasLayer ? {} : { empty_layer: true }),
    });
  }

  async #apply(i: Instruction): Promise<void> {
    if (i.name === "FROM") return await this.#from(i);
    if (i.name === "ARG")
      return declareArguments(
        i,
        this.#variables,
        this.#buildArgs,
        this.#globals ?? this.#variables,
      );
    if (this.#globals === undefined)
      throw new Error("no build stage in current context: the first instruction has to be FROM");
    switch (i.name) {
      case "COPY":
      case "ADD":
        return await this.#copy(i);
      case "ENV":
        // Variables expand to the values that they had before this instruction.
        for (const [name, value] of parseKeyValuePairs(i.name, i.rawArgs, this.#variables))
          this.#setEnvironment(name, value);
        return;
      case "LABEL":
        this.#config.Labels = {
          ...this.#config.Labels,
          ...Object.fromEntries(parseKeyValuePairs(i.name, i.rawArgs, this.#variables)),
        };
        return;
      case "ENTRYPOINT":
        this.#config.Entrypoint = this.#command(i);
        // As in Docker, ENTRYPOINT clears a CMD inherited from the base image.
        if (!this.#hasCmd) this.#config.Cmd = undefined;
        return;
      case "CMD":
        this.#config.Cmd = this.#command(i);
        this.#hasCmd = true;
        return;
      case "SHELL":
        if (!i.json?.length) throw new Error("SHELL requires the arguments to be in JSON form");
        this.#config.Shell = jsonWords(i);
        return;
      case "WORKDIR":
        return this.#workdir(this.#expand(i.rawArgs));
      case "USER":
        this.#config.User = this.#expand(i.rawArgs);
        return;
      case "EXPOSE":
        // Only in this instruction may a variable expand to several words.
        this.#config.ExposedPorts = withKeys(
          this.#config.ExposedPorts,
          this.#expand(i.rawArgs).match(/\S+/g)?.flatMap(portsOf) ?? [],
        );
        return;
      case "VOLUME":
        if (this.#words(i).includes(""))
          throw new Error("VOLUME specified can not be an empty string");
        this.#config.Volumes = withKeys(this.#config.Volumes, this.#words(i));
        return;
      case "STOPSIGNAL":
        this.#config.StopSignal = this.#expand(i.rawArgs);
        if (signalNumber(this.#config.StopSignal) === undefined)
          throw new Error(`invalid signal: ${this.#config.StopSignal}`);
        return;
      case "MAINTAINER":
        this.#author = i.rawArgs;
        return;
      default:
        throw new Error(`unknown instruction: ${i.name}`);
    }
  }

  #setEnvironment(name: string, value: string): void {
    this.#environment.set(name, value);
    this.#variables.set(name, value);
  }

  #expand(text: string): string {
    return expand(text, this.#variables);
  }

  /**
   * Splits and expands an instruction's arguments. Spaces split even inside quotes, so an argument
   * with spaces needs the JSON form.
   */
  #words(i: Instruction): string[] {
    return (jsonWords(i) ?? i.rawArgs.split(WHITESPACE)).map((word) => this.#expand(word));
  }

  #flag(i: Instruction, name: string): string[] {
    return i.flags.flatMap((flag) => (flag.name === name && flag.value ? [flag.value] : []));
  }

  #command(i: Instruction): string[] {
    return jsonWords(i) ?? [...(this.#config.Shell ?? ["/bin/sh", "-c"]), i.rawArgs];
  }

  async #from(i: Instruction): Promise<void> {
    const [, raw] = /^(\S+)(?:\s+as\s+[a-z][\w.-]*)?$/i.exec(i.rawArgs) ?? [];
    if (raw === undefined)
      throw new Error(
        "FROM requires an image, and optionally AS and a stage name that begins with a letter",
      );
    const name = this.#expand(raw);
    if (name === "") throw new Error(`base name (${raw}) should not be blank`);
    const platform = this.#expand(this.#flag(i, "platform")[0] ?? hostPlatform);
    if (platform !== hostPlatform)
      throw new Unsupported(
        `--platform=${platform} is not supported: this machine is ${hostPlatform}`,
      );
    this.#globals = this.#variables;
    this.#variables = new Map();
    if (name !== "scratch") this.#base = await this.#options.base(name);
    if (this.#base.config.config?.OnBuild?.length)
      throw new Unsupported(`the ONBUILD instructions of ${name} are not supported`);
    this.#root = new ImageRoot(this.#base.files ?? noFiles);
    this.#config = name === "scratch" ? { WorkingDir: "/" } : { ...this.#base.config.config };
    for (const [variable, value = ""] of (this.#config.Env ?? []).map(nameAndValue))
      this.#setEnvironment(variable, value);
    if (!this.#environment.has("PATH")) this.#setEnvironment("PATH", DEFAULT_PATH);
  }

  #inImage(path: string): string {
    return posix.resolve("/", this.#config.WorkingDir ?? "/", path);
  }

  #workdir(raw: string): void {
    const path = this.#inImage(raw);
    this.#config.WorkingDir = raw.startsWith("/") ? raw : path;
    const exists = this.#root.isDirectory(this.#root.resolve(toByteString(path)));
    if (!exists) this.#root.makeDirectories(toByteString(path), this.#user());
  }

  /** The owner of the directories that WORKDIR creates. */
  #user(): Owner {
    try {
      return this.#config.User ? this.#owner(this.#config.User) : rootOwner;
    } catch (error) {
      // The user may be defined only in a volume that is mounted later. BuildKit then uses root.
      if (error instanceof Unsupported && !this.#config.User!.includes(":")) return rootOwner;
      throw error;
    }
  }

  #owner(text: string): Owner {
    const read = (path: string) =>
      this.#root.read(path, (source) => readFileSync(bytesOf(source)))?.toString() ?? "";
    return ownerOf(text, read("/etc/passwd"), read("/etc/group"));
  }

  async #copy(i: Instruction): Promise<void> {
    const paths = i.hasHeredoc
      ? i.rawArgs.split(WHITESPACE).filter((word) => !isHeredocWord(word))
      : undefined;
    const list = paths?.map((word) => this.#expand(word)) ?? this.#words(i);
    if (list.length + i.heredocs.length < 2)
      throw new Error(`${i.name} requires at least two arguments`);
    const raw = list.pop()!;
    if (list.some((source) => /^[a-z]+:\/\/|^[\w-]+@[\w.-]+:/.test(source)))
      throw new Unsupported(
        `${i.name} of ${list.join(" ")} is not supported: only files in the build context are`,
      );
    const [owner, mode] = ["chown", "chmod"].map((name) =>
      this.#expand(this.#flag(i, name)[0] ?? ""),
    );
    if (mode && !/^[0-7]{3,4}$/.test(mode))
      throw new Unsupported(`--chmod=${mode}: only octal modes are supported, such as 755`);
    const copy: CopyOptions = {
      destination: toByteString(this.#inImage(raw)),
      isDirectory: /(^|\/)\.?$/.test(raw),
      owner: owner ? this.#owner(owner) : undefined,
      mode: mode ? Number.parseInt(mode, 8) : undefined,
      excluded: IgnoreMatcher.of(this.#flag(i, "exclude")),
      makeScratchDir: i.name === "ADD" ? () => mkdtempSync(join(this.#workDir, "add-")) : undefined,
    };
    for (const source of list.flatMap((pattern) => this.#sources(i, pattern)))
      await copySource(this.#root, this.#context, source, copy);
    // BuildKit also copies here-documents after the files of the context.
    for (const heredoc of i.heredocs)
      await copySource(this.#root, this.#context, this.#heredocSource(heredoc), copy);
  }

  #heredocSource(heredoc: Heredoc): Source {
    // Docker keeps carriage returns in the file, but reading the Dockerfile has removed them.
    if (readFileSync(this.#dockerfile!).includes("\r"))
      throw new Unsupported("here-documents are not supported in a file with CRLF line endings");
    return heredocSource(heredoc, this.#variables, mkdtempSync(join(this.#workDir, "heredoc-")));
  }

  #sources(i: Instruction, pattern: string): Source[] {
    try {
      return sourcesOf(this.#context, pattern);
    } catch (error) {
      throw error instanceof Unsupported
        ? error
        : new Error(`${i.name} failed: ${errorMessage(error)}`, { cause: error });
    }
  }

  #write(): BuiltImage {
    const base = this.#base.config;
    const env = [...this.#environment].map(([k, v]) => `${k}=${v}`);
    const config: ImageConfig = {
      architecture: base.architecture,
      variant: base.variant,
      os: "linux",
      author: this.#author ?? base.author,
      config: { ...this.#config, ...(env.length > 0 ? { Env: env } : {}) },
      rootfs: {
        type: "layers",
        diff_ids: [...base.rootfs.diff_ids, ...this.#layers.map((l) => l.digest)],
      },
      history: [...historyOf(base), ...this.#history],
    };
    return writeImage(
      join(this.#workDir, "image.tar"),
      this.#options.name,
      config,
      this.#base,
      this.#layers,
    );
  }
}

function jsonWords({ json }: Instruction): string[] | undefined {
  if (json === undefined || areStrings(json)) return json;
  throw new Error("a JSON list must contain only strings");
}

const withKeys = (
  set: Record<string, object> | null | undefined,
  keys: readonly string[],
): Record<string, object> => ({
  ...set,
  ...Object.fromEntries(keys.map((key) => [key, {}])),
});

/** Turns "80-81" into "80/tcp" and "81/tcp". */
function portsOf(word: string): string[] {
  const [, first, last = first, protocol = "tcp"] =
    /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/i.exec(word) ?? [];
  if (first === undefined && /[:/]/.test(word))
    throw new Unsupported(`EXPOSE ${word} is not supported: only ports such as 80 or 53/udp are`);
  if (first === undefined || Number(last) < Number(first) || Number(last) > 65_535)
    throw new Error(`invalid containerPort: ${word}`);
  return Array.from(
    { length: Number(last) - Number(first) + 1 },
    (_, i) => `${Number(first) + i}/${protocol.toLowerCase()}`,
  );
}

/**
 * Returns the Dockerfile's path: `given` if set, otherwise the Dockerfile or Containerfile in
 * `dir`, or undefined if there is none.
 * @throws Error if the directory or the given file does not exist, or if its only Dockerfiles have
 *   other names
 */
export function findDockerfile(dir: string, given: string | undefined): string | undefined {
  if (!existsSync(dir) || !statSync(dir).isDirectory())
    throw new Error(`${dir}: no such directory`);
  if (given !== undefined && !existsSync(given)) throw new Error(`${given}: no such file`);
  const found = given ?? defaultDockerfiles.map((f) => join(dir, f)).find((f) => existsSync(f));
  // A directory with a file such as Dockerfile.prod is a source tree, so fail instead of packing it
  // as a root file system.
  const other =
    found === undefined &&
    readdirSync(dir)
      .sort()
      .find((name) => OTHER_DOCKERFILE.test(name));
  if (other)
    throw new Error(
      `${dir} has no file named Dockerfile: select one with -f, such as -f ${join(dir, other)}`,
    );
  return found;
}

/**
 * Builds an image, passes it to `use`, and removes the temporary files. @throws Error for invalid
 * input.
 */
export async function buildImage<T>(
  options: BuildOptions,
  use: (image: BuiltImage) => Promise<T>,
): Promise<T> {
  const file = findDockerfile(options.dir, options.file);
  normalizeReference(options.name);
  using workDir = await temporaryDirectory("build");
  const build = new Build(options, workDir.path, file);
  return await use(
    await (file === undefined
      ? build.plainDirectory()
      : build.dockerfile(parseDockerfile(readBuildFile(file)))),
  );
}
