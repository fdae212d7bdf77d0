// An in-memory API server with the extras that a kubelet needs: strategic merge patches, service
// account tokens, access reviews and watches of one object.
import type * as authenticationV1 from "../../api/gen/authentication/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { applyStrategicMergePatch } from "../../api/patch/strategic.ts";
import { type MessageSchema, messageSchema } from "../../api/schema.ts";
import type { PatchType, Target, WatchEvent, WatchOptions } from "../../client/transport.ts";
import { MemoryApi } from "../../testing/memory-api.ts";

const schemas: Record<string, MessageSchema> = {
  pods: messageSchema("k8s.io.api.core.v1.Pod"),
  nodes: messageSchema("k8s.io.api.core.v1.Node"),
  events: messageSchema("k8s.io.api.core.v1.Event"),
};

export class KubeletTestApi extends MemoryApi {
  tokens = 0;
  /** The lifetime of issued tokens. */
  tokenSeconds = 3600;

  override async patch<T>(
    target: Target & { name: string },
    type: PatchType,
    patch: unknown,
  ): Promise<T> {
    const schema = schemas[target.resource];
    if (type !== "strategic" || !schema) return super.patch(target, type, patch);
    const present = await this.get<KubeObject>(target);
    return super.update<T>(target, applyStrategicMergePatch(present, patch, schema) as object);
  }

  override async *watch<T>(
    target: Target,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncIterable<WatchEvent<T>> {
    const [, name] = /^metadata\.name=([^,]+)$/.exec(options.fieldSelector ?? "") ?? [];
    for await (const event of super.watch<T>(target, options, signal))
      if (name === undefined || (event.object as KubeObject).metadata.name === name) yield event;
  }

  override async create<T>(target: Target, object: object): Promise<T> {
    if (target.subresource === "token") {
      const request = object as authenticationV1.TokenRequest;
      const expires = new Date(Date.now() + this.tokenSeconds * 1000).toISOString();
      return {
        ...request,
        status: {
          token: `token-${++this.tokens}-for-${target.name}`,
          expirationTimestamp: expires,
        },
      } as T;
    }
    if (target.resource === "subjectaccessreviews")
      return { ...object, status: { allowed: false } } as T;
    return super.create(target, object);
  }
}
