// What applications expect beside Bun, because its standard image is based on Debian: a shell for
// package.json's scripts, the usual utilities, and the libraries of native packages. kubun.dev/bun
// gets the machine's.
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { CA_BUNDLES } from "../../platform/tls-trust.ts";
import { LibraryResolver } from "./elf.ts";

export interface HostFile {
  source: string;
  /** The path in the image. */
  target: string;
}

export interface Userland {
  files: HostFile[];
  /** The names of the shells and libraries that the machine lacks. */
  missing: string[];
}

/** Not PATH, so that the image does not depend on who starts the cluster. */
const PROGRAM_DIRS = ["/usr/bin", "/bin", "/run/current-system/sw/bin"];

const SHELLS = ["sh", "bash", "env"];
/** `kubectl cp` needs tar and test. */
const UTILITIES = `basename cat chmod chown cp cut date dirname echo false find grep head id ln ls
  mkdir mktemp mv printenv readlink rm sed sleep sort tail tar tee test touch tr true uname wc
  xargs`.split(/\s+/);

const LIBRARIES = ["libstdc++.so.6", "libgcc_s.so.1", "libz.so.1", "libssl.so.3"];
/** Parts of glibc that Bun itself may not need. musl has them built in. */
const GLIBC_LIBRARIES = [
  "libdl.so.2",
  "libm.so.6",
  "libpthread.so.0",
  "libresolv.so.2",
  "librt.so.1",
  "libutil.so.1",
];
/** Native packages read these to choose among their builds. */
const SYSTEM_DESCRIPTIONS = ["/usr/bin/ldd", "/etc/os-release"];

/** Bash prints a warning if LC_ALL names a locale that is missing. */
const UTF8_LOCALE = "/usr/lib/locale/C.utf8";

function localeFiles(): string[] {
  if (!existsSync(UTF8_LOCALE)) return [];
  return readdirSync(UTF8_LOCALE, { recursive: true, encoding: "utf8" })
    .map((name) => join(UTF8_LOCALE, name))
    .filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile())
    .sort();
}

/** Where Debian, and so Bun's standard image, has the CA certificates. */
const DEBIAN_BUNDLE = "/etc/ssl/certs/ca-certificates.crt";
/** Red Hat's OpenSSL reads this name, which Go does not search. */
const RED_HAT_BUNDLE = "/etc/pki/tls/cert.pem";

/** The machine's CA bundles, where its own libraries look for them and where applications do. */
export function caBundles(paths: readonly string[] = [...CA_BUNDLES, RED_HAT_BUNDLE]): HostFile[] {
  const found = paths.filter((path) => existsSync(path));
  const files = found.map((path) => ({ source: path, target: path }));
  if (found.length > 0 && !found.includes(DEBIAN_BUNDLE))
    files.push({ source: found[0]!, target: DEBIAN_BUNDLE });
  return files;
}

/** Bytes. A larger script does more than start one program under another name. */
const MAX_WRAPPER_SIZE = 4096;

/**
 * The programs that a wrapper script runs: its interpreter, and the one that gets its arguments.
 * Undefined for any other file.
 */
function programsOfWrapper(path: string): string[] | undefined {
  let text: string;
  try {
    if (statSync(path).size > MAX_WRAPPER_SIZE) return undefined;
    text = readFileSync(path, "latin1");
  } catch {
    // The caller tries the next directory.
    return undefined;
  }
  const interpreter = /^#!\s*(\/\S+)/.exec(text)?.[1];
  if (interpreter === undefined) return undefined;
  const calls = text.matchAll(/^\s*(?:exec\s+(?:-a\s+\S+\s+)?)?["']?([\w/.+-]+)["']?\s.*\$\{?@/gm);
  return [interpreter, ...Array.from(calls, (call) => call[1]!)];
}

/**
 * Finds the machine's files for an image with this Bun, including Bun's own libraries.
 * @param bun undefined to learn only what is missing
 * @throws Error if a library of Bun is missing
 */
export function findUserland(
  bun: string | undefined,
  resolver = new LibraryResolver(),
  programDirs: readonly string[] = PROGRAM_DIRS,
): Userland {
  const own = bun === undefined ? [] : resolver.sharedObjects(bun);
  const sources = new Map(own.map((path) => [path, path]));
  // The image has no ld.so.cache, so the linker searches only its default directories.
  const libc = own.find((path) => basename(path).startsWith("libc."));
  const libraryTarget = (path: string): string =>
    join(libc ? dirname(libc) : "/usr/lib", basename(path));

  function add(source: string | undefined, target: string): boolean {
    if (source === undefined) return false;
    try {
      for (const path of resolver.sharedObjects(source))
        if (!own.includes(path)) sources.set(libraryTarget(path), path);
    } catch {
      // It is no binary, is unreadable, or lacks a library.
      return false;
    }
    sources.set(target, source);
    return true;
  }
  const addLibrary = (name: string): boolean => add(resolver.find(name), libraryTarget(name));
  const addBinary = (name: string): boolean =>
    isAbsolute(name)
      ? add(name, name)
      : programDirs.some((dir) => add(join(dir, name), `/usr/bin/${name}`));
  function addWrapper(source: string, target: string): boolean {
    if (!programsOfWrapper(source)?.every(addBinary)) return false;
    sources.set(target, source);
    return true;
  }
  function addProgram(name: string): boolean {
    const target = `/usr/bin/${name}`;
    const candidates = programDirs.map((dir) => join(dir, name));
    return candidates.some((source) => add(source, target) || addWrapper(source, target));
  }

  const missing: string[] = [];
  for (const name of SHELLS) if (!addProgram(name)) missing.push(name);
  for (const name of LIBRARIES) if (!addLibrary(name)) missing.push(name);
  for (const name of UTILITIES) addProgram(name);
  for (const name of GLIBC_LIBRARIES) addLibrary(name);
  for (const path of SYSTEM_DESCRIPTIONS) if (existsSync(path)) sources.set(path, path);
  for (const path of localeFiles()) sources.set(path, path);
  for (const { source, target } of caBundles()) sources.set(target, source);
  return { files: Array.from(sources, ([target, source]) => ({ source, target })), missing };
}

/** The label of kubun.dev/bun that has `Userland.missing`, if there is any. */
export const MISSING_LABEL = "dev.kubun.bun.missing";

export const missingFilesWarning = (names: string): string =>
  `kubun.dev/bun lacks ${names}, which this machine does not have. If a script or native package needs that, install it and restart the cluster`;
