// What a program gets from a call. Transports return frozen objects, which components and caches
// share.
import { setKey } from "../api/equal.ts";
import { apiVersion, type KubeObject } from "../api/object.ts";
import { waitAtMost } from "../platform/time/wait.ts";
import { traced } from "./failed-requests.ts";
import type { ApiTransport, DeleteOptions, Target } from "./transport.ts";

/** A deep copy. Unlike `copy`, it keeps the hidden `toJSON` of an object that holds a BigInt. */
export function editable<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  const result = Array.isArray(value) ? value.map(editable) : {};
  if (!Array.isArray(value)) for (const key in value) setKey(result, key, editable(value[key]));
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === "function") Object.defineProperty(result, "toJSON", { value: toJSON });
  return result as T;
}

export async function resultOf<T>(target: Target, request: Promise<T>): Promise<T> {
  return editable(await traced(target, request));
}

export async function* editableEvents<T>(events: AsyncIterable<T>): AsyncIterable<T> {
  for await (const event of events) yield editable(event);
}

/** Milliseconds that a deletion waits for the read before it. */
const READ_TIMEOUT = 5000;

/**
 * Deletes an object and returns its last state. For most kinds the API responds with only a Status,
 * so this reads the object first. If it cannot, the result has only the object's identity.
 */
export async function deleteObject(
  transport: ApiTransport,
  target: Target & { name: string },
  kind: string | undefined,
  options: DeleteOptions | undefined,
): Promise<KubeObject> {
  // The deletion needs no read, and reports a missing object or server itself.
  const last = transport.deletesWithStatus
    ? await waitAtMost(transport.get(target), READ_TIMEOUT).catch(() => undefined)
    : undefined;
  const response = await transport.delete<KubeObject & { details?: { uid?: string } }>(
    target,
    options,
  );
  if (response.kind !== "Status" || response.apiVersion !== "v1") return response;
  const uid = response.details?.uid;
  if (last && (!uid || last.metadata.uid === uid)) return last;
  const { name, namespace } = target;
  return { apiVersion: apiVersion(target), kind, metadata: { name, namespace, uid } };
}
