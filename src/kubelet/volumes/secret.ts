import type { Payload } from "./atomic-writer.ts";
import { type Keyed, pick, type RenderInput, referred, rendered } from "./rendered.ts";

export async function secretFiles(ref: Keyed, input: RenderInput): Promise<Payload> {
  const { pod, host } = input;
  const secret = await referred(ref, "secret", (name) => host.objects.secret(pod, name));
  const entries = Object.entries(secret?.data ?? {}).map(([key, base64]) => [key, Buffer.from(base64, "base64")] as const);
  return secret ? pick(new Map(entries), ref, input, "secret") : new Map();
}

export const secret = rendered({
  type: "secret",
  dirName: "secret",
  inMemory: true,
  files: ({ secretName, ...source }, input) => secretFiles({ ...source, name: secretName }, input),
});
