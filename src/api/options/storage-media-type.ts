import { choice, type Option } from "./option.ts";

const types = ["application/vnd.kubernetes.protobuf", "application/json"] as const;

export type StorageMediaType = (typeof types)[number];

/** Upstream's --storage-media-type. */
export const storageMediaType: Option<StorageMediaType> = {
  ...choice(
    types,
    "application/vnd.kubernetes.protobuf",
    `encoding of objects in etcd: ${types.join(" or ")}; both can be read`,
  ),
  placeholder: "TYPE",
};
