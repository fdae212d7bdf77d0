// The image kubun.dev/bun: the Bun that came with kubun, and a small userland from the machine. The
// program is a link to the host's where that is safe, so it costs no space, and pods share its
// memory.
import {
  chmodSync,
  constants,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  realpathSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { digestOf } from "../../api/rules/image-manifest.ts";
import { appendedSize, extractAppended } from "../../platform/appended-file.ts";
import { logger } from "../../platform/log.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { bunProgram } from "../../platform/program.ts";
import { ENTRYPOINT, entrypointScript } from "./bun-entrypoint.ts";
import {
  findUserland,
  type HostFile,
  MISSING_LABEL,
  missingFilesWarning,
  type Userland,
} from "./bun-userland.ts";
import type { LayerOrigin } from "./layer-dir.ts";
import { architecture, type ImageConfig } from "./oci.ts";

export const BUN_REPOSITORY = "kubun.dev/bun";
export const BUN_IMAGE = `${BUN_REPOSITORY}:latest`;

const BUN = "/usr/local/bin/bun";
/** Unlike its path, this is still the running program after an upgrade. */
const OWN_EXECUTABLE = "/proc/self/exe";
/** The origin of a cached layer. No registry can have this name. */
const BUILT_IN = "(built in)";
/** The primary group of bun is 0, so that `runAsUser: 1000` has the group of any other UID. */
const PASSWD = `root:x:0:0:root:/root:/sbin/nologin
bun:x:1000:0:bun:/home/bun:/bin/sh
nobody:x:65534:65534:nobody:/:/sbin/nologin
`;

export const isAppended = (): boolean => bunProgram().inside === "native";

/** Returns false if the files are on different file systems, or belong to another user. */
function tryLink(source: string, target: string): boolean {
  try {
    linkSync(source, target);
    return true;
  } catch (error) {
    if (["EXDEV", "EPERM", "EMLINK"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return false;
    throw error;
  }
}

function addFile(source: string, target: string, mayLink: boolean): void {
  if (mayLink && tryLink(source, target)) return;
  copyFileSync(source, target, constants.COPYFILE_FICLONE);
  chmodSync(target, 0o755);
}

function extractBun(target: string): void {
  mkdirSync(dirname(target), { recursive: true, mode: 0o755 });
  extractAppended(OWN_EXECUTABLE, target);
  chmodSync(target, 0o755);
}

// The native build is made from Bun's program, so both need the same libraries.
const programFile = (): string => (isAppended() ? OWN_EXECUTABLE : realpathSync(bunProgram().path));

export function hostFiles(): Userland {
  const { files, missing } = findUserland(programFile());
  if (!isAppended()) files.unshift({ source: programFile(), target: BUN });
  const resolved = files.map(({ source, target }) => {
    const real = realpathSync(source);
    // A hard link cannot cross this process's bind mounts.
    const linkable = machineRoot() + real;
    return { source: existsSync(linkable) ? linkable : real, target };
  });
  return { files: resolved, missing };
}

function inodeOf(path: string): string {
  const { dev, ino } = statSync(path, { bigint: true });
  return `${dev}:${ino}`;
}

/** The total size of Bun and the host files in bytes. */
export function sizeOf({ files }: Userland): number {
  const sizes = new Map(files.map(({ source }) => [inodeOf(source), statSync(source).size]));
  const appended = isAppended() ? appendedSize(OWN_EXECUTABLE) : 0;
  return sizes.values().reduce((sum, size) => sum + size, appended);
}

export function warnOfMissingFiles({ missing }: Userland): void {
  if (missing.length > 0) logger("cri-runtime").warn(missingFilesWarning(missing.join(", ")));
}

/** Hashes the files' inodes, sizes and mtimes, to detect changes without reading their content. */
export function fingerprint(list: readonly HostFile[]): string {
  const identities = list.map(({ source, target }) => {
    const s = statSync(source);
    return [target, s.dev, s.ino, s.size, s.mtimeMs];
  });
  const { version, revision, inside } = bunProgram();
  const isKubun = inside === "bytecode";
  return digestOf(JSON.stringify(["kubun.dev/bun", 4, version, revision, isKubun, identities]));
}

/**
 * Writes the image's root file system into `root`.
 * @param linksProgram false where a `chown -R` of the user's would reach the host's file
 */
function writeRoot(root: string, host: Userland, linksProgram: boolean): void {
  if (isAppended()) extractBun(join(root, BUN));
  writeUserland(root, host, linksProgram);
}

/** The path without the links from /bin and others to /usr. */
const inUsr = (path: string): string => path.replace(/^\/(bin|lib|lib64|sbin)\//, "/usr/$1/");

const textFiles: Readonly<Record<string, string>> = {
  "/etc/passwd": PASSWD,
  "/etc/group": "root:x:0:\nbun:x:1000:bun\nnogroup:x:65534:\n",
  "/etc/nsswitch.conf": "hosts: files dns\n",
};
const BUN_LINKS = ["/usr/local/bin/bunx", "/usr/local/bin/node"];

/** The paths of the image's files. */
export const filesOfBunImage = (): string[] => [
  ...hostFiles().files.map(({ target }) => inUsr(target)),
  ...Object.keys(textFiles),
  ...BUN_LINKS,
  BUN,
  ENTRYPOINT,
];

/** Writes everything but an appended Bun. */
export function writeUserland(
  root: string,
  { files, missing }: Userland,
  linksProgram = false,
): void {
  // A merged /usr, as on Debian, so that both library paths work.
  for (const name of ["bin", "lib", "lib64", "sbin"]) {
    mkdirSync(join(root, "usr", name), { recursive: true, mode: 0o755 });
    symlinkSync(`usr/${name}`, join(root, name));
  }
  // One file can be many programs, as BusyBox is. Each is a hard link, because Ubuntu's utilities
  // refuse to run unless /proc/self/exe has the name by which they were called.
  const copies = new Map<string, string>();
  for (const { source, target } of files) {
    const destination = join(root, inUsr(target));
    if (existsSync(destination)) continue;
    const inode = inodeOf(source);
    const copy = copies.get(inode);
    mkdirSync(dirname(destination), { recursive: true, mode: 0o755 });
    if (copy) linkSync(copy, destination);
    else addFile(source, destination, linksProgram && target === BUN);
    copies.set(inode, copy ?? destination);
  }
  for (const name of ["dev", "proc", "sys", "etc", "root", "app", "home", "var/tmp", dirname(BUN)])
    mkdirSync(join(root, name), { recursive: true, mode: 0o755 });
  // Every file of this layer is root's, so the user bun gets its home by the mode.
  for (const name of ["tmp", "var/tmp", "home/bun", "home/bun/app"]) {
    mkdirSync(join(root, name), { recursive: true });
    chmodSync(join(root, name), 0o1777);
  }
  if (!missing.includes("sh")) {
    writeFileSync(join(root, ENTRYPOINT), entrypointScript(!missing.includes("bash")));
    chmodSync(join(root, ENTRYPOINT), 0o755);
  }
  for (const [path, text] of Object.entries(textFiles)) writeFileSync(join(root, path), text);
  for (const path of BUN_LINKS) symlinkSync("bun", join(root, path));
}

export function config(layer: string, { missing }: Userland): ImageConfig {
  const env = [
    "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "BUN_RUNTIME_TRANSPILER_CACHE_PATH=0",
  ];
  if (bunProgram().inside === "bytecode") env.push("BUN_BE_BUN=1");
  const labels: Record<string, string> = { "dev.kubun.bun.version": bunProgram().version };
  if (missing.length > 0) labels[MISSING_LABEL] = missing.join(", ");
  return {
    architecture,
    os: "linux",
    config: {
      Env: env,
      Entrypoint: [missing.includes("sh") ? "bun" : ENTRYPOINT],
      WorkingDir: "/",
      Labels: labels,
    },
    rootfs: { type: "layers", diff_ids: [layer] },
  };
}

/** See `ImageStore.buildLayer`. */
interface LayerBuilder {
  buildLayer(
    name: string,
    fill: (diff: string, isInDataDir: boolean) => number,
    origin?: LayerOrigin,
  ): Promise<void>;
}

/** Writes the image's layer under this name, with the files that the machine has now. */
export async function buildBunLayer(
  store: LayerBuilder,
  layer: string,
  host: Userland = hostFiles(),
): Promise<void> {
  // Extracting Bun is slow, so later clusters get the layer, unless the machine has changed since.
  const origin =
    isAppended() && fingerprint(host.files) === layer
      ? { registry: BUILT_IN, repository: BUN_REPOSITORY, blob: layer }
      : undefined;
  const fill = (diff: string, isInDataDir: boolean): number => {
    writeRoot(diff, host, !isInDataDir);
    return sizeOf(host);
  };
  await store.buildLayer(layer, fill, origin);
}

/** Identifies the image's content. It changes with Bun or its libraries. */
export const bunFingerprint = (): string => fingerprint(hostFiles().files);

/**
 * Writes the image's root file system into `root` and returns its process config, for importing the
 * image into containerd.
 */
export function writeBunRoot(root: string): { config: ImageConfig["config"] } {
  const host = hostFiles();
  warnOfMissingFiles(host);
  writeRoot(root, host, true);
  return { config: config("", host).config };
}

/** The image's files without Bun itself. */
export function userlandOfImage(): Userland {
  const { files, missing } = hostFiles();
  return { files: files.filter(({ target }) => target !== BUN), missing };
}

/** Why the Bun inside a native executable cannot be extracted, if so. */
export function appendedBunProblem(): string | undefined {
  try {
    if (isAppended()) extractAppended(OWN_EXECUTABLE, "/dev/null");
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
