// Detects problems from the files in a data directory.
import { createPublicKey } from "node:crypto";
import { existsSync, readdirSync, statfsSync, statSync } from "node:fs";
import { join } from "node:path";
import { formatFreeSpace, MIB } from "../../platform/byte-size.ts";
import { findKeyPair } from "../../platform/crypto/key-pair.ts";
import { readText } from "../../platform/files.ts";
import { expiryOf, RENEW_BEFORE } from "../credentials/pki.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isControlPlaneDir } from "../model/layout.ts";
import { hasWal, incomingStoreDir } from "../model/members.ts";
import { type Problem, problem } from "../model/problems.ts";

const DAY = 86_400_000;
/**
 * How many milliseconds before its expiry a certificate is reported. By then its renewal has failed
 * for a day.
 */
const warnBefore = { certificate: RENEW_BEFORE - DAY, ca: 90 * DAY };
/** etcd needs 16 MiB to renew its reserve. A pod needs a few dozen inodes. */
const minFree = {
  bytes: { warning: 1024 * MIB, error: 16 * MIB },
  inodes: { warning: 1000, error: 100 },
};

const date = (ms: number): string => new Date(ms).toISOString().slice(0, 10);

/** @param expiry milliseconds since the epoch, as is `now` */
export function certificateProblems(path: string, expiry: number, now: number): Problem[] {
  if (expiry - now > warnBefore.certificate) return [];
  return [problem(expiry < now ? "CertificateExpired" : "CertificateExpiring", path, date(expiry))];
}

/**
 * Checks a certificate that another process holds. A damaged file is not reported, because the next
 * start replaces it.
 */
export function certificateFileProblems(path: string, now: number): Problem[] {
  try {
    return certificateProblems(path, expiryOf(readText(path) ?? ""), now);
  } catch {
    return [];
  }
}

function caProblems(dir: string, isRunning: boolean, now: number): Problem[] {
  const [cert, key] = [readText(join(dir, "ca.crt")), readText(join(dir, "ca.key"))];
  // A missing CA is created at startup. The key is written first, so a key without a certificate is
  // not damage.
  if (cert === undefined && !isRunning) return [];
  const ca = findKeyPair(cert ?? "", key ?? "");
  if (!ca) return [problem("CADamaged", dir)];
  const expiry = expiryOf(ca.cert);
  return expiry - now > warnBefore.ca
    ? []
    : [problem(expiry < now ? "CAExpired" : "CAExpiring", join(dir, "ca.crt"), date(expiry))];
}

function isKeyPair(privateKey: string, publicKeys: string): boolean {
  try {
    const derivedPublicKey = createPublicKey(privateKey);
    return (publicKeys.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? []).some((pem) =>
      createPublicKey(pem).equals(derivedPublicKey),
    );
  } catch {
    // The file is not a valid key.
    return false;
  }
}

function serviceAccountKeyProblems(dir: string, isRunning: boolean): Problem[] {
  const [key, pub] = [readText(join(dir, "sa.key")), readText(join(dir, "sa.pub"))];
  // If either file is missing, a new key pair is generated at startup.
  if ((key === undefined || pub === undefined) && !isRunning) return [];
  return isKeyPair(key ?? "", pub ?? "") ? [] : [problem("ServiceAccountKeyDamaged", dir)];
}

/**
 * Reports a problem only if no member has a log. A single member that lost its log shows as an
 * unhealthy component.
 */
function storeProblems(dir: DataDir, { etcd, server }: ClusterFile): Problem[] {
  // `server` is recorded when the first start has succeeded.
  if (etcd || !server) return [];
  const replicas = readdirSync(dir.path).filter((name) => isControlPlaneDir(name));
  const stores = [...replicas.sort().map((name) => dir.file(name, "etcd")), dir.file("etcd")];
  return [...stores, incomingStoreDir(dir.file("etcd"))].some(hasWal)
    ? []
    : [problem("StoreLogMissing", stores[0]!)];
}

/** Checks the CAs, the keys and the store. Throws if this user may not read them. */
export function stateProblems(
  dir: DataDir,
  cluster: ClusterFile,
  isRunning: boolean,
  now: number,
): Problem[] {
  if (cluster.worker) return [];
  const pki = dir.file("pki");
  return [
    ...caProblems(pki, isRunning, now),
    ...((cluster.controlPlanes ?? 1) > 1 && !cluster.etcd
      ? caProblems(join(pki, "etcd"), isRunning, now)
      : []),
    ...serviceAccountKeyProblems(pki, isRunning),
    ...storeProblems(dir, cluster),
  ];
}

/** @param usage as statfs(2) reports it */
export function usageProblems(
  path: string,
  usage: Record<"bsize" | "blocks" | "bavail" | "files" | "ffree", number>,
): Problem[] {
  const { bytes, inodes } = minFree;
  const free = usage.bavail * usage.bsize;
  const problems: Problem[] = [];
  // A file system without a limit reports a total of 0, as btrfs does for inodes.
  if (usage.blocks > 0 && free < bytes.warning)
    problems.push(
      problem(free < bytes.error ? "DiskFull" : "DiskNearlyFull", path, formatFreeSpace(free)),
    );
  if (usage.files > 0 && usage.ffree < inodes.warning)
    problems.push(
      problem(
        usage.ffree < inodes.error ? "InodesExhausted" : "InodesLow",
        path,
        String(usage.ffree),
      ),
    );
  return problems;
}

/** Checks free space in the data directory, and in the image file system if that is separate. */
export function diskProblems(dir: DataDir): Problem[] {
  const images = dir.file("runtime-fs");
  const isSeparate = existsSync(images) && statSync(images).dev !== statSync(dir.path).dev;
  return [dir.path, ...(isSeparate ? [images] : [])].flatMap((path) =>
    usageProblems(path, statfsSync(path)),
  );
}

/** /run is small by design, and a container needs only a few files there. */
const minFreeInRunDir = { bytes: MIB / 4, inodes: 20 };

/** Checks the file system in which the runtime keeps the state of running containers. */
export function runDirProblems({ runDir }: Pick<ClusterFile, "runDir">): Problem[] {
  if (!existsSync(runDir)) return [];
  const usage = statfsSync(runDir);
  const isFull = ({ code }: Problem): boolean =>
    (code === "DiskFull" && usage.bavail * usage.bsize < minFreeInRunDir.bytes) ||
    (code === "InodesExhausted" && usage.ffree < minFreeInRunDir.inodes);
  return usageProblems(runDir, usage)
    .filter(isFull)
    .map((found) => ({ ...found, remedy: "delete files on that file system, or enlarge it" }));
}
