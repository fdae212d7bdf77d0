// The one path on which the page changes a cluster. A write is always sent, is conditional on the
// object that the user reviewed, and is repeated if only other fields have changed.
import { jsonSerializer } from "../../../api/codec/serializer.ts";
import { deepEqual } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { Patch } from "../model/rollout.ts";
import { ApiError, getJson, type RequestOptions } from "./api.ts";

interface Write extends Pick<RequestOptions, "type" | "signal"> {
  method: "POST" | "PUT" | "PATCH" | "DELETE";
  path: string;
  /** A subresource or a query, which is left out when the object is read again. */
  suffix?: string;
  /** The object as the user saw it. Absent for a new object. */
  reviewed?: KubeObject | undefined;
  /**
   * Returns the body, an object or a text, with `current` as its precondition. That is `reviewed`,
   * and after each conflict the latest version, which `body` can refuse with `refuseChanges`.
   */
  body(current: KubeObject): unknown;
}

/** Only an object that changes faster than a round trip needs more than two. */
const MAX_ATTEMPTS = 20;

/** Returns the server's response. Throws an ApiError. */
export async function write({
  path,
  suffix = "",
  reviewed,
  body,
  ...options
}: Write): Promise<KubeObject> {
  for (let current = reviewed, attempt = 1; ; attempt++) {
    const value = body(current!);
    try {
      return await getJson(path + suffix, {
        type: "application/json",
        body: typeof value === "string" ? value : jsonSerializer.encodeObject(value),
        ...options,
      });
    } catch (error) {
      const { code, reason } = error as ApiError;
      if (code === 0 && !suffix.includes("dryRun"))
        throw new ApiError(0, "The server did not respond. The change may or may not be stored.");
      if (!reviewed || reason !== "Conflict" || attempt === MAX_ATTEMPTS) throw error;
    }
    current = await getJson<KubeObject>(path);
    if (current.metadata.uid !== reviewed.metadata.uid)
      throw new ApiError(409, "The object was replaced by a new one of the same name.");
  }
}

/** Throws if there are fields that someone else has changed since the user reviewed them. */
export function refuseChanges(fields: readonly string[]): void {
  const message =
    "changed on the server since you reviewed it. Nothing was saved; review it again.";
  const causes = fields.map((field) => ({ field, message }));
  if (causes.length > 0) throw new ApiError(409, `${fields.join(", ")} ${message}`, "", causes);
}

const valueAt = (object: unknown, field: string): unknown =>
  field.split(".").reduce((value, key) => (value as Record<string, unknown>)?.[key], object);

interface PatchOptions extends Pick<Write, "reviewed" | "suffix"> {
  /** The fields that the user's decision relied on, such as "spec.replicas". */
  fields?: readonly string[];
}

export const patch = (
  path: string,
  { type, body }: Patch,
  { fields = [], ...options }: PatchOptions = {},
): Promise<KubeObject> =>
  write({
    method: "PATCH",
    path,
    type: `application/${type}-patch+json`,
    ...options,
    body(current) {
      const { reviewed } = options;
      if (!reviewed) return body;
      refuseChanges(fields.filter((f) => !deepEqual(valueAt(reviewed, f), valueAt(current, f))));
      const { resourceVersion } = current.metadata;
      return Array.isArray(body)
        ? [...body, { op: "replace", path: "/metadata/resourceVersion", value: resourceVersion }]
        : { ...(body as object), metadata: { resourceVersion } };
    },
  });

export const create = (path: string, object: object, signal?: AbortSignal): Promise<KubeObject> =>
  write({ method: "POST", path, body: () => object, signal });
