// A custom resource with two versions, and objects of it, for the tests of operators.
import * as z from "zod";
import { SimulatedClock } from "../../../platform/time/clock.ts";
import { MemoryApi } from "../../../testing/memory-api.ts";
import { Client } from "../../client.ts";
import { customResource } from "../../custom-resource.ts";
import { ClientEnvironment } from "../../environment.ts";

// biome-ignore lint/suspicious/noExplicitAny: the objects change their version
export type Any = any;

export const V1 = "example.com/v1";
export const V2 = "example.com/v2";
export const KEPT = "operator.kubun.dev/v2";
export const LABEL = "operator.kubun.dev/conversion";
export const text = z.string().optional();
export const number = z.int().optional();
export const names = { group: "example.com", kind: "Site", plural: "sites" };

export function versioned(
  first: Any,
  second: Any,
  up: (spec: Any) => Any,
  down: (spec: Any) => Any,
  storage = false,
): Any {
  const of = customResource({ ...names, version: "v1", spec: first });
  const previous: Any = {
    of,
    storage,
    up: ({ spec }: Any) => ({ spec: up(spec) }),
    down: ({ spec }: Any) => ({ spec: down(spec) }),
  };
  return customResource({
    ...names,
    version: "v2",
    spec: second,
    status: z.object({ url: text }),
    previous,
  });
}

export const same = (spec: Any): Any => spec;
export const sitesStoredAs = (version: string) =>
  versioned(
    z.object({ port: number, secret: text, layout: text }),
    z.object({
      listeners: z.array(z.object({ port: z.int().max(65_535), name: text })).optional(),
      tls: z.object({ secret: z.string(), version: text }).optional(),
      env: z.record(z.string(), z.string()).optional(),
    }),
    ({ port, secret }) => ({ listeners: port && [{ port }], tls: secret && { secret } }),
    ({ listeners, tls }) => ({ port: listeners?.[0]?.port, secret: tls?.secret }),
    version === "v1",
  );
export const sites = sitesStoredAs("v2");

export const objectOf = (apiVersion: string, spec: object, metadata = {}): Any => ({
  apiVersion,
  kind: "Site",
  metadata: { name: "a", uid: "1", ...metadata },
  spec,
});

export const withKept = (losses: unknown): Any =>
  objectOf(
    V1,
    {},
    { annotations: { [KEPT]: typeof losses === "string" ? losses : JSON.stringify(losses) } },
  );

export const large = objectOf(V1, { port: 1, layout: "x".repeat(300_000) });
export const unfit = objectOf(V1, { port: 70_000 });
export const huge = objectOf(V2, { env: { a: "x".repeat(300_000) } });
export const deletionTimestamp = "2030-01-01T00:00:00Z";

export const withMetadata = (object: Any, change: object): Any => ({
  ...object,
  metadata: { ...object.metadata, ...change },
});

/** v2 renames `size`, and each version can be scaled. */
export const pools = customResource({
  ...names,
  version: "v2",
  spec: z.object({ replicas: z.int() }),
  scale: { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" },
  previous: {
    of: customResource({
      ...names,
      version: "v1",
      spec: z.object({ size: z.int() }),
      scale: { specReplicasPath: ".spec.size", statusReplicasPath: ".status.replicas" },
    }),
    up: ({ spec }) => ({ spec: { replicas: spec.size } }),
    down: ({ spec }) => ({ spec: { size: spec.replicas } }),
  },
});

export const unversioned = customResource({ ...names, version: "v1", spec: z.object({}) });

export const operatorOf = (of: object, parts: object = {}): Any => ({
  of,
  async reconcile() {},
  ...parts,
});

/** The client of the operator "team", with an in-memory API and a simulated clock. */
export function memoryClient(): { api: MemoryApi; clock: SimulatedClock; client: Client } {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const client = new Client(api, "team");
  client.environment = new ClientEnvironment(clock);
  return { api, clock, client };
}
