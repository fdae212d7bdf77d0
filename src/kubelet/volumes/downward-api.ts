import type * as coreV1 from "../../api/gen/core/v1.ts";
import { fieldValue, resourceValue } from "../../pod/field-path.ts";
import type { Payload } from "./atomic-writer.ts";
import { projectionPlugin, type RenderInput } from "./rendered.ts";

export function downwardFiles(
  items: readonly coreV1.DownwardAPIVolumeFile[] = [],
  { pod, host, mode, user }: RenderInput,
): Payload {
  const text = ({ fieldRef, resourceFieldRef }: coreV1.DownwardAPIVolumeFile) => {
    if (fieldRef) return fieldValue(pod, fieldRef.fieldPath, host.addresses(pod.metadata.uid!));
    return resourceFieldRef
      ? resourceValue(pod, resourceFieldRef, undefined, host.allocatable())
      : "";
  };
  return new Map(
    items.map((item) => [
      item.path,
      { data: Buffer.from(text(item)), mode: item.mode ?? mode, uid: item.user ?? user },
    ]),
  );
}

export const downwardAPI = projectionPlugin({
  type: "downwardAPI",
  dirName: "downward-api",
  inMemory: true,
  files: async ({ items }, input) => downwardFiles(items, input),
});
