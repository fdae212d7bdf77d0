import { notFound } from "../../api/status.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";

/** A request's verb and object, such as "delete services/a", and its last argument. */
export type Write = [request: string, argument: unknown];

/** Serves fixed objects, by keys such as "services/a", and records the writes. */
export function recordingApi(objects: Record<string, object>): {
  api: ApiTransport;
  writes: Write[];
} {
  const writes: Write[] = [];
  const keyOf = ({ resource, name = "" }: Target): string => `${resource}/${name}`;
  const recorded =
    (verb: string) =>
    async (target: Target, ...rest: unknown[]): Promise<void> =>
      void writes.push([`${verb} ${keyOf(target)}`, verb === "create" ? rest[0] : rest.at(-1)]);
  const api = {
    async get(target: Target) {
      if (keyOf(target) in objects) return objects[keyOf(target)];
      throw notFound(target, target.name!);
    },
    list: async (target: Target) => ({
      items: Object.keys(objects)
        .filter((key) => key.startsWith(keyOf(target)))
        .map((key) => objects[key]),
    }),
    ...Object.fromEntries(
      ["create", "patch", "delete", "deleteCollection"].map((verb) => [verb, recorded(verb)]),
    ),
  };
  return { api: api as unknown as ApiTransport, writes };
}
