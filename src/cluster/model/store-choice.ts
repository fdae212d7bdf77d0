// Where a cluster keeps its objects: in a store of its own, or in an etcd that
// somebody else runs. A data directory stays with what it was made with.
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { list, type Option, optionalText, text } from "../../api/options/option.ts";
import { type StorageMediaType, storageMediaType } from "../../api/options/storage-media-type.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { checkEndpoints } from "../../client/external-etcd.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { recreateRemedy } from "./remedy.ts";
import type { EtcdSettings } from "./spec.ts";

/** Without it an etcd gets upstream's own form, since upstream's apiserver may use the same etcd one day. */
const mediaType: Option<StorageMediaType | undefined> = {
  ...storageMediaType,
  fallback: undefined,
  help: `${storageMediaType.help} (default application/json, which is faster, in the built-in etcd; application/vnd.kubernetes.protobuf in an external one)`,
};

/** Of `up`; upstream's names. */
export const etcdFlags = {
  "etcd-servers": list("URLS", [], "URLs (https://, http:// or unix://) of an external etcd to use instead of the built-in one"),
  "etcd-cafile": optionalText("FILE", "CA bundle that verifies the certificate of --etcd-servers"),
  "etcd-certfile": optionalText("FILE", "client certificate for --etcd-servers"),
  "etcd-keyfile": optionalText("FILE", "private key of --etcd-certfile"),
  "etcd-prefix": text("PREFIX", "/registry", "prefix of all keys in --etcd-servers"),
  "storage-media-type": mediaType,
};

type EtcdFlagValues = {
  "etcd-servers": readonly string[];
  "etcd-cafile": string | undefined;
  "etcd-certfile": string | undefined;
  "etcd-keyfile": string | undefined;
  "etcd-prefix": string;
};

/** What the flags say, checked; undefined where they name no server. */
export function etcdSettings(v: EtcdFlagValues): EtcdSettings | undefined {
  if (!v["etcd-certfile"] !== !v["etcd-keyfile"]) throw new UsageError("--etcd-certfile and --etcd-keyfile must be set together");
  const files = ["etcd-cafile", "etcd-certfile", "etcd-keyfile"] as const;
  if (v["etcd-servers"].length === 0) {
    const alone = files.find((name) => v[name]);
    if (alone) throw new UsageError(`--${alone} needs --etcd-servers`);
    return undefined;
  }
  checkEndpoints(v["etcd-servers"]);
  for (const name of files) {
    const file = v[name];
    if (file && !existsSync(file)) throw new UsageError(`invalid value ${JSON.stringify(file)} for flag --${name}: no such file`);
  }
  const path = (file: string | undefined) => (file ? resolve(file) : undefined);
  return {
    servers: [...v["etcd-servers"]],
    caFile: path(v["etcd-cafile"]),
    certFile: path(v["etcd-certfile"]),
    keyFile: path(v["etcd-keyfile"]),
    prefix: `/${v["etcd-prefix"].replace(/^\/+|\/+$/g, "")}`,
  };
}

/**
 * A stored cluster with the way to its etcd that the user asks for now. Throws
 * UsageError where its objects would not be where it has them.
 */
export function openStored(stored: ClusterFile, etcd: EtcdSettings | undefined, given: ReadonlySet<string>, dir: string): ClusterFile {
  const where = stored.etcd && `the etcd at ${stored.etcd.servers.join(",")}`;
  if (!stored.etcd && etcd)
    throw new UsageError(
      `--etcd-servers: ${dir} keeps its objects in the built-in etcd, and they would be missing there: ${recreateRemedy({ path: dir })}`,
    );
  if (stored.etcd && !etcd && given.has("etcd-servers"))
    throw new UsageError(
      `--etcd-servers: ${dir} keeps its objects in ${where}, not in the built-in etcd: ${recreateRemedy({ path: dir })}`,
    );
  if (stored.etcd && given.has("etcd-prefix") && etcd && etcd.prefix !== stored.etcd.prefix)
    throw new UsageError(
      `--etcd-prefix ${etcd.prefix}: ${dir} keeps its objects in ${where} below ${stored.etcd.prefix}: ${recreateRemedy({ path: dir })}`,
    );
  // Its members may have other addresses by now.
  return stored.etcd && etcd ? { ...stored, etcd: { ...etcd, prefix: stored.etcd.prefix } } : stored;
}
