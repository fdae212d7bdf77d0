import type { Payload } from "./atomic-writer.ts";
import {
  getReferenced,
  type KeyProjection,
  makePayload,
  projectionPlugin,
  type RenderInput,
} from "./rendered.ts";

export async function secretFiles(ref: KeyProjection, input: RenderInput): Promise<Payload> {
  const { pod, host } = input;
  const secret = await getReferenced(ref, "secret", (name) => host.objects.secret(pod, name));
  const entries = Object.entries(secret?.data ?? {}).map(
    ([key, base64]) => [key, Buffer.from(base64, "base64")] as const,
  );
  return secret ? makePayload(new Map(entries), ref, input, "secret") : new Map();
}

export const secret = projectionPlugin({
  type: "secret",
  dirName: "secret",
  inMemory: true,
  files: ({ secretName, ...source }, input) => secretFiles({ ...source, name: secretName }, input),
});
