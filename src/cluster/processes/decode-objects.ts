import { parseJson } from "../../api/codec/exact.ts";
import { protobufSerializer } from "../../apiserver/stored-form.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { isEncrypted, relativeKeyOf, storePrefixOf } from "../model/stored-object.ts";
import { readObjects } from "./read-objects.ts";

function decode(value: Uint8Array): unknown {
  const bytes = Buffer.from(value);
  return bytes.toString("latin1", 0, 4) === "k8s\0"
    ? protobufSerializer.decode(value)
    : parseJson(bytes.toString());
}

/**
 * The objects of a running or stopped cluster whose keys below the prefix match, by those keys. An
 * encrypted one is undefined.
 */
export async function decodeObjects(
  dir: { path: string },
  cluster: ClusterFile,
  keys: RegExp,
): Promise<Map<string, unknown>> {
  const prefix = storePrefixOf(cluster);
  const found = new Map<string, unknown>();
  for await (const { objects } of readObjects(dir, cluster, () => {}))
    for (const object of objects) {
      const key = relativeKeyOf(object, prefix);
      if (keys.test(key)) found.set(key, isEncrypted(object) ? undefined : decode(object.value));
    }
  return found;
}
