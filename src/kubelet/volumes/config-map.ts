import type { Payload } from "./atomic-writer.ts";
import {
  getReferenced,
  type KeyProjection,
  makePayload,
  projectionPlugin,
  type RenderInput,
} from "./rendered.ts";

export async function configMapFiles(ref: KeyProjection, input: RenderInput): Promise<Payload> {
  const { pod, host } = input;
  const map = await getReferenced(ref, "configmap", (name) => host.objects.configMap(pod, name));
  const entries = new Map<string, Buffer>();
  for (const [key, text] of Object.entries(map?.data ?? {})) entries.set(key, Buffer.from(text));
  for (const [key, base64] of Object.entries(map?.binaryData ?? {}))
    entries.set(key, Buffer.from(base64, "base64"));
  return map ? makePayload(entries, ref, input, "config") : new Map();
}

export const configMap = projectionPlugin({
  type: "configMap",
  dirName: "configmap",
  inMemory: false,
  files: configMapFiles,
});
