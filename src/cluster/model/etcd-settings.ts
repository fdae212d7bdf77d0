// Where a cluster keeps its objects: in the built-in etcd, or in an external one. The flags have
// upstream's names.

import { list, optionalText, text } from "../../api/options/option.ts";
import { type StorageMediaType, storageMediaType } from "../../api/options/storage-media-type.ts";
import { toBytes } from "../../api/quantity.ts";
import { resolve } from "../../platform/file-system.ts";
import { clusterSetting, type Setting } from "./setting.ts";

/** Bytes. It leaves room for the objects of a new cluster. */
const MIN_QUOTA = 16 * 2 ** 20;

const file = (field: string, help: string): Setting<string | undefined> => {
  const option = optionalText("FILE", help);
  return clusterSetting(field, "explicit", {
    ...option,
    parse: (path) => (path ? resolve(option.parse(path)!) : undefined),
  });
};

export const etcdSettings = {
  etcdServers: clusterSetting(
    "etcd.servers",
    "explicit",
    list(
      "URLS",
      [],
      "URLs (https://, http:// or unix://) of an external etcd to use instead of the built-in one; an existing cluster moves there, and back with an empty value",
    ),
  ),
  etcdCafile: file("etcd.caFile", "CA bundle that verifies the certificate of --etcd-servers"),
  etcdCertfile: file("etcd.certFile", "client certificate for --etcd-servers"),
  etcdKeyfile: file("etcd.keyFile", "private key of --etcd-certfile"),
  etcdPrefix: clusterSetting("etcd.prefix", "never", {
    ...text("PREFIX", "/registry", "prefix of all keys in the built-in etcd or in --etcd-servers"),
    parse: (prefix) => `/${prefix.replace(/^\/+|\/+$/g, "")}`,
  }),
  storeQuota: clusterSetting("etcd.quota", "explicit", {
    ...text("SIZE", "2Gi", "size at which the built-in etcd refuses writes"),
    flag: "etcd-quota",
    parse(given) {
      if (/^\d{1,12}([KMG]i|[kMG])?$/.test(given) && toBytes(given) >= MIN_QUOTA) return given;
      throw new Error('must be a size of at least 16Mi, such as "8Gi"');
    },
  }),
  // An external etcd defaults to upstream's protobuf encoding, so that kube-apiserver can use its
  // data later.
  storageMediaType: clusterSetting<StorageMediaType | undefined>(
    "apiServer.storageMediaType",
    "explicit",
    {
      ...storageMediaType,
      fallback: undefined,
      help: `${storageMediaType.help} (default application/json, which is faster, in the built-in etcd; application/vnd.kubernetes.protobuf in an external one)`,
    },
  ),
};

export const storeQuotaBytes = (spec: { storeQuota?: string }): number =>
  toBytes(spec.storeQuota ?? etcdSettings.storeQuota.fallback);
