// Builds with Buildah, or with Podman, which contains it and takes the same commands.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { normalizeReference, parseReference } from "../../../api/rules/image-reference.ts";
import { readJson } from "../../../platform/files.ts";
import { cgroups, cgroupsError } from "../../../platform/linux/cgroup.ts";
import { runSync } from "../../../platform/process.ts";
import { which } from "../../../platform/runtime/which.ts";
import { writeArchive } from "../../../runtime/build/archive.ts";
import { stageContext } from "../../../runtime/build/stage.ts";
import { digestHex, historyOf, parseConfig } from "../../../runtime/images/oci.ts";
import { isLoopback } from "../../../runtime/images/registry-hosts.ts";
import { subordinateIds } from "../../machine/namespaces/id-map.ts";
import { invokingHome, isRoot, sudoUser } from "../../model/owner.ts";
import {
  cacheSize,
  type Driver,
  evictionOrder,
  MAX_CACHE_SIZE,
  type StoredImage,
  type StoredLayer,
} from "./buildah-cache.ts";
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
import { Program } from "./program.ts";

const storageDir = (): string => join(buildCacheDir(), "storage");

/**
 * Under sudo, the registry logins of the calling user: the first of the files that
 * containers-auth.json(5) lists.
 */
function callersAuthFile(): string | undefined {
  const user = sudoUser();
  if (user === undefined) return undefined;
  const inHome = [".config/containers/auth.json", ".docker/config.json"].map((file) =>
    join(invokingHome(), file),
  );
  return [`/run/user/${user.uid}/containers/auth.json`, ...inHome].find((file) => existsSync(file));
}

/**
 * What this user lacks for a build without root, and what to do. Some builds work all the same, so
 * this only explains a failure.
 */
export function rootlessRemedy(): string | undefined {
  if (isRoot()) return undefined;
  const retry = "Run the command again with sudo";
  if (subordinateIds("uid").length === 0 || subordinateIds("gid").length === 0)
    return `A build without root needs subordinate IDs, and /etc/subuid or /etc/subgid has none for this user. ${retry}.`;
  return which("newuidmap")
    ? undefined
    : `A build without root needs newuidmap. ${retry}, or install the package uidmap.`;
}

function runtimeFlags(): string[] {
  const hasRunc = which("runc") !== undefined;
  // For other users than root, Buildah gets along without cgroups by itself.
  if (isRoot() && cgroupsError() !== undefined)
    return hasRunc
      ? ["--runtime=runc", "--runtime-flag=rootless=true"]
      : ["--runtime-flag=cgroup-manager=disabled"];
  // crun, the default, refuses the hybrid cgroup layout.
  return cgroups().version === 1 && hasRunc ? ["--runtime=runc"] : [];
}

/** Translates a `docker build` flag to a form that every version of Buildah accepts. */
function forBuildah(flag: BuildFlag): BuildFlag[] {
  const [name, value = ""] = flag;
  switch (name) {
    // Buildah has one way to show progress, and `provideBaseImage` has pulled the images.
    case "progress":
    case "pull":
      return [];
    case "network":
      return value === "default" ? [] : [flag];
    case "secret":
      return [[name, value.replace(/(?<=^|,)source=/, "src=")]];
    // Buildah cannot read BuildKit's caches, and a missing cache changes no result.
    case "cache-from":
      return isRepository(value) ? [flag] : [];
    default:
      return [flag];
  }
}

/** Buildah keeps a cache only in a repository, which has no tag. */
const isRepository = (cache: string): boolean => !/[=,@]|:[^/]*$/.test(cache);

type ProgramName = "buildah" | "podman";

function storageFlags(driver: Driver): string[] {
  const runtimeDir = isRoot() ? "/run" : process.env.XDG_RUNTIME_DIR;
  const runRoot = runtimeDir ? join(runtimeDir, "kubun-build") : join(buildCacheDir(), "run");
  return ["--root", storageDir(), "--runroot", runRoot, "--storage-driver", driver];
}

/**
 * Without root, Buildah can default to vfs although overlay works, and then copies the whole image
 * for each step. Opening the store tests the driver.
 */
function chooseDriver(name: ProgramName): Driver {
  if (process.env.STORAGE_DRIVER === "vfs") return "vfs";
  return runSync([name, ...storageFlags("overlay"), "images", "--quiet"]).code === 0
    ? "overlay"
    : "vfs";
}

const readTable = <T>(driver: Driver, table: "images" | "layers"): T[] =>
  readJson<T[] | null>(join(storageDir(), `${driver}-${table}`, `${table}.json`)) ?? [];

export class Buildah implements Builder {
  readonly kind = "buildah";
  readonly inputsDir: string;
  readonly #name: ProgramName;
  readonly #driver: Driver;
  readonly #program: Program;

  /** @param inputsDir a private directory */
  constructor(name: ProgramName, inputsDir: string) {
    const env = { REGISTRY_AUTH_FILE: process.env.REGISTRY_AUTH_FILE ?? callersAuthFile() };
    mkdirSync(buildCacheDir(), { recursive: true });
    mkdirSync(storageDir(), { recursive: true, mode: 0o700 });
    this.inputsDir = inputsDir;
    this.#name = name;
    this.#driver = chooseDriver(name);
    this.#program = new Program(name, storageFlags(this.#driver), env);
  }

  /** Deletes the images of the driver that is not in use. Failing to is no reason to stop. */
  async #clearOtherDriver(): Promise<void> {
    if (this.#driver === "overlay" && readTable("vfs", "images").length > 0)
      await new Program(this.#name, storageFlags("vfs")).run("rmi", "--all");
  }

  /**
   * Removes the oldest results while the cache is over its limit. Buildah refuses to remove those
   * that another build uses.
   */
  async #shrinkCache(startedAt: number, builtId: string): Promise<void> {
    await this.#clearOtherDriver();
    const layers = (): StoredLayer[] => readTable(this.#driver, "layers");
    const images = readTable<StoredImage>(this.#driver, "images");
    for (const id of evictionOrder(images, layers(), startedAt)) {
      if (cacheSize(layers(), this.#driver) <= MAX_CACHE_SIZE) return;
      if (!builtId.endsWith(id)) await this.#program.run("rmi", id);
    }
  }

  async title(): Promise<string> {
    const [version] = /\d+\.\d\S*/.exec(await this.#program.output("--version")) ?? [];
    return `${this.#program.name === "podman" ? "Podman" : "Buildah"} ${version}`;
  }

  supportsFlag([name, value = ""]: BuildFlag): boolean {
    return name !== "cache-to" || isRepository(value);
  }

  async testBuild(dockerfile: string): Promise<string | undefined> {
    const dir = dirname(writeDockerfile(dockerfile, this.inputsDir));
    // With --timestamp=0, a repeated test build adds nothing to the cache.
    const { code, stderr } = await this.#program.run(
      "build",
      "--layers",
      "--force-rm",
      "--timestamp=0",
      "--network=none",
      ...runtimeFlags(),
      dir,
    );
    return code === 0 ? undefined : stderr;
  }

  async provideBaseImage(
    { name, platform, local }: BaseImage,
    flags: readonly BuildFlag[],
  ): Promise<string> {
    if (local !== undefined) return await this.#copy(local);
    // Buildah would search different registries than Docker does for a short name, so pass the
    // fully qualified name.
    const full = normalizeReference(name);
    // Docker and the nodes speak plain HTTP to a registry on this machine.
    const insecure = isLoopback(parseReference(name).domain) ? ["--tls-verify=false"] : [];
    if (insecure.length === 0 && !flags.some(([flag]) => flag === "pull")) return full;
    const always = this.#program.name === "buildah" ? ["--policy=always"] : [];
    return await this.#program.output(
      "pull",
      "--quiet",
      `--platform=${platform}`,
      ...always,
      ...insecure,
      full,
    );
  }

  async #copy(image: LocalImage): Promise<string> {
    const name = `${BASE_REPOSITORY}:${digestHex(image.id)}`;
    if (await this.#program.succeeds("tag", name, name)) return name;
    const archive = join(this.inputsDir, "base.tar");
    const { configBytes, layers } = await image.export();
    const config = parseConfig(configBytes);
    writeArchive(archive, name, {
      configBytes: Buffer.from(JSON.stringify({ ...config, history: historyOf(config) })),
      layers,
    });
    await this.#program.output(
      "tag",
      await this.#program.output("pull", "--quiet", `oci-archive:${archive}`),
      name,
    );
    rmSync(archive);
    return name;
  }

  async build({ context, dockerfile, flags }: BuildRequest): Promise<BuildResult> {
    const idFile = join(this.inputsDir, "id");
    const ignoreFile = join(this.inputsDir, "ignore");
    // Buildah does not apply .dockerignore to RUN --mount=type=bind, and treats "!" patterns
    // differently from Docker. So it gets a filtered copy of the context and an empty ignore file.
    const dir =
      context.excludedPaths.size === 0
        ? context.dir
        : stageContext(context, join(this.inputsDir, "context"));
    writeFileSync(ignoreFile, "");
    const startedAt = Date.now();
    const buildahFlags = flags.flatMap(forBuildah);
    const built = await this.#program.runVisibly(
      ...[
        "build",
        "--layers",
        "--force-rm",
        "--format=docker",
        "--iidfile",
        idFile,
        "--file",
        writeDockerfile(dockerfile, this.inputsDir),
      ],
      // A separate build network would add a bridge and firewall rules to the machine.
      ...(buildahFlags.some(([name]) => name === "network") ? [] : ["--network=host"]),
      ...runtimeFlags(),
      `--ignorefile=${ignoreFile}`,
      ...flagArguments(buildahFlags),
      dir,
    );
    if (!built) throw buildFailed(this.#program.name);
    const id = readFileSync(idFile, "utf8").trim();
    const push = ["push", "--quiet", "--tls-verify=false", id];
    return {
      id,
      hasCompressedDigests: false,
      push: async (name) => (await this.#program.run(...push, `docker://${name}`)).code === 0,
      save: async (file) => void (await this.#program.output(...push, `docker-archive:${file}`)),
      [Symbol.asyncDispose]: () => this.#shrinkCache(startedAt, id),
    };
  }

  /** Buildah must delete its cache itself, because the files may belong to subordinate user IDs. */
  static async clearCache(): Promise<void> {
    const name = (["buildah", "podman"] as const).find((program) => which(program));
    if (!name || !existsSync(storageDir())) return;
    const buildah = new Buildah(name, buildCacheDir());
    await buildah.#clearOtherDriver();
    await buildah.#program.output("rmi", "--all", "--force");
  }
}
