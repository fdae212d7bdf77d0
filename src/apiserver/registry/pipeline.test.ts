import { afterAll, beforeAll, expect, test } from "bun:test";
import { FeatureGates } from "../../api/features/gates.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { realClock } from "../../platform/time/clock.ts";
import { timeSlicerOf } from "../../platform/time/time-slicer.ts";
import { MemoryStore } from "../../store/memory.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { ControllerMetrics } from "../model/controller-metrics.ts";
import { loopbackUser } from "../model/request.ts";
import { Storage } from "../storage/storage.ts";
import { Storages } from "../storage/storages.ts";
import { remove } from "./delete.ts";
import { pipeline } from "./pipeline.ts";
import type { AdmissionRequest, Registry } from "./registry.ts";
import { ResourceTable } from "./resources.ts";
import { create, update } from "./write.ts";

const ended: string[] = [];
/** Records each write's outcome, as a plugin that counts writes would. */
const recordOutcome = ({ operation, attempt }: AdmissionRequest) =>
  attempt.onFinish((stored) => void ended.push(`${operation} ${stored}`));
const protobuf = { decode: () => ({}) as never, encode: () => undefined };
const storages = new Storages(
  new MemoryStore(),
  new Map(),
  (client) => new Storage(client, "/registry", protobuf),
);
const resources = new ResourceTable(storages, {}, defaultGates);
const registry: Registry = {
  metrics: new ControllerMetrics(),
  storage: storages.main,
  resources,
  gates: new FeatureGates({}, DEFAULT_VERSION),
  now: Date.now,
  admission: {
    admitReview: async () => {},
    admit: async (request: AdmissionRequest) => recordOutcome(request),
    validate: async () => {},
  },
  slicer: timeSlicerOf(realClock),
  dependencies: {} as Registry["dependencies"],
};
const maps = resources.mustFind("", "v1", "configmaps");
const make = (name: string, context = {}, more = {}) =>
  create(registry, maps, { user: loopbackUser, ...context }, "n", {
    metadata: { name },
    ...more,
  } as never);

beforeAll(() => storages.start());
afterAll(() => storages.stop());

test("each pipeline step has a unique name and a description", () => {
  expect(new Set(pipeline.map((step) => step.name)).size).toBe(pipeline.length);
  for (const { description } of pipeline) expect(description).toEndWith(".");
});

test("admission is notified once of each write's outcome", async () => {
  const outcomesOf = async (write: Promise<unknown>) => {
    ended.length = 0;
    await write.catch(() => undefined);
    return ended.join();
  };
  expect(await outcomesOf(make("a"))).toBe("create true");
  expect(await outcomesOf(make("a"))).toBe("create false");
  expect(await outcomesOf(make("b", { dryRun: true }))).toBe("create false");
  expect(await outcomesOf(make("b", {}, { data: { "no/key": "" } }))).toBe("create false");
  const change = (data: object) =>
    update(
      registry,
      maps,
      { user: loopbackUser },
      "n",
      "a",
      (current) => ({ ...structuredClone(current), data }) as never,
    );
  expect(await outcomesOf(change({ x: "1" }))).toBe("update true");
  expect(await outcomesOf(change({ x: "1" }))).toBe("update false");
  expect(await outcomesOf(change({ "no/key": "" }))).toBe("update false");
  expect(await outcomesOf(remove(registry, maps, { user: loopbackUser }, "n", "a"))).toBe(
    "delete true",
  );
});
