// Finds a kubectl that Kubernetes' version skew policy supports for a cluster, or downloads one.

import { createHash } from "node:crypto";
import { constants, existsSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { struct } from "../../../api/codec/go-types.ts";
import { decodeReply } from "../../../api/codec/reply.ts";
import { chownInUsersDirectory, makeDirectories } from "../../../cluster/model/owner.ts";
import { writeDurableStream } from "../../../platform/files.ts";
import { homeDirectory } from "../../../platform/home-directory.ts";
import { externalFetch } from "../../../platform/http/external.ts";
import { run } from "../../../platform/process.ts";
import { checkAccess } from "../../../platform/runtime/access.ts";
import { rememberedVersion } from "./versions.ts";

const RELEASES = "https://dl.k8s.io/release";
/** The idle timeout of a download, and the timeout of `kubectl version`, in milliseconds. */
const TIMEOUT = 20_000;
/**
 * An environment variable that prevents infinite recursion when a probed kubectl on PATH is a
 * script that runs `kubun kubectl`.
 */
const PROBING = "KUBUN_PROBING_KUBECTL";

export function cacheDir(home: string = homeDirectory()): string {
  const { KUBUN_HOME, XDG_CACHE_HOME = "" } = process.env;
  return KUBUN_HOME
    ? resolve(KUBUN_HOME, "cache")
    : join(isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(home, ".cache"), "kubun");
}

const minorOf = (version: string): number => Number(/^v1\.(\d+)/.exec(version)?.[1]);

function isProgram(path: string): boolean {
  try {
    checkAccess(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

const versionOutput = struct("version.Version", {
  clientVersion: struct("version.Info", { gitVersion: "string" }),
});

async function versionOf(kubectl: string): Promise<string | undefined> {
  try {
    const { stdout } = await run([kubectl, "version", "--client", "--output=json"], {
      timeout: TIMEOUT,
      env: { ...process.env, [PROBING]: "1" },
    });
    return decodeReply<{ clientVersion?: { gitVersion?: string } }>(stdout, versionOutput)
      .clientVersion?.gitVersion;
  } catch {
    // The candidate is not a working kubectl.
    return undefined;
  }
}

async function* fetchBytes(url: string): AsyncGenerator<Uint8Array> {
  const stalled = new AbortController();
  const timer = setTimeout(
    () => stalled.abort(new Error(`no data for ${TIMEOUT / 1000} s`)),
    TIMEOUT,
  );
  try {
    const response = await externalFetch(url, { signal: stalled.signal });
    if (!response.ok || !response.body) throw new Error(`HTTP ${response.status}`);
    for await (const chunk of response.body) {
      timer.refresh();
      yield chunk;
    }
  } catch (error) {
    throw new Error(`${withoutPassword(url)}: ${(error as Error).message}`, { cause: error });
  } finally {
    clearTimeout(timer);
  }
}

const withoutPassword = (url: string): string => url.replace(/\/\/[^/]*@/, "//");

/** Downloads a file, and renames it into place only after its checksum has matched. */
async function download(url: string, file: string): Promise<void> {
  const checksumFile = Buffer.concat(await Array.fromAsync(fetchBytes(`${url}.sha256`))).toString();
  const expected = /^[0-9a-f]{64}\b/i.exec(checksumFile.trim())?.[0].toLowerCase();
  if (!expected)
    throw new Error(`${withoutPassword(url)}.sha256 does not contain a SHA-256 checksum`);
  makeDirectories(dirname(file));
  await writeDurableStream(file, 0o755, async (output) => {
    chownInUsersDirectory(dirname(file))(output.fd);
    const hash = createHash("sha256");
    for await (const chunk of fetchBytes(url)) {
      hash.update(chunk);
      await output.writeFile(chunk);
    }
    const found = hash.digest("hex");
    if (found !== expected)
      throw new Error(`${withoutPassword(url)} has the SHA-256 checksum ${found}, not ${expected}`);
  });
}

const cachedKubectl = (version: string): string => join(cacheDir(), `kubectl-${version}`);

const isWithinSkew = (kubectl: string, cluster: string): boolean =>
  Math.abs(minorOf(kubectl) - minorOf(cluster)) <= 1;

/** The best kubectl that needs no download. Its version may be too far from the cluster's. */
export async function installedKubectl(
  version: string,
): Promise<{ path: string; version: string } | undefined> {
  if (process.env[PROBING]) throw new Error("this kubectl is kubun itself");
  if (existsSync(cachedKubectl(version))) return { path: cachedKubectl(version), version };
  const dirs = (process.env.PATH ?? "").split(":").filter((dir) => isAbsolute(dir));
  let fallback: { path: string; version: string } | undefined;
  for (const path of new Set(dirs.map((dir) => join(dir, "kubectl")).filter(isProgram))) {
    const found = await rememberedVersion(
      join(cacheDir(), "kubectl-versions.txt"),
      path,
      versionOf,
    );
    if (found && isWithinSkew(found, version)) return { path, version: found };
    if (found) fallback ??= { path, version: found };
  }
  return fallback;
}

/**
 * The path of a kubectl: an earlier download, one on PATH within one minor version, or a new
 * download. If that fails, any kubectl on PATH is better than none.
 * @param version of the cluster, such as "v1.35.0"
 * @param note receives messages for the user
 */
export async function findKubectl(version: string, note: (line: string) => void): Promise<string> {
  const fallback = await installedKubectl(version);
  if (fallback && isWithinSkew(fallback.version, version)) return fallback.path;
  const cached = cachedKubectl(version);
  const mirror = (process.env.KUBUN_KUBECTL_MIRROR || RELEASES).replace(/\/+$/, "");
  note(`Downloading kubectl ${version} from ${withoutPassword(mirror)}`);
  try {
    await download(
      `${mirror}/${version}/bin/${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}/kubectl`,
      cached,
    );
    return cached;
  } catch (error) {
    const failure = `failed to download kubectl: ${(error as Error).message}`;
    if (!fallback)
      throw new Error(`${failure}; install kubectl ${version}, or set KUBUN_KUBECTL_MIRROR`, {
        cause: error,
      });
    note(
      `${failure}; using ${fallback.path}, although ${fallback.version} is not supported with Kubernetes ${version}`,
    );
    return fallback.path;
  }
}
