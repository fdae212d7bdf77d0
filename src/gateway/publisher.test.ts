import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { coreEvents } from "../client/resources.ts";
import { Store } from "../client/store.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { eventually } from "../testing/until.ts";
import type { Plan } from "./core/model.ts";
import { ingresses } from "./model/ownership.ts";
import { Publisher } from "./publisher.ts";

const MINUTE = 60_000;

const planWith = (...warnings: object[]): Plan =>
  ({ frontendServices: [], statuses: [], warnings }) as unknown as Plan;

test("a warning that still applies is repeated before its Event expires", async () => {
  const api = new MemoryApi();
  const clock = new SimulatedClock();
  const publisher = new Publisher({
    transport: api,
    services: new Store(),
    endpointSlices: new Store(),
    address: "192.0.2.1",
    targetPortOf: () => undefined,
    clock,
  });
  await using _ = { [Symbol.asyncDispose]: () => publisher.stop() };
  const plan = planWith({
    collection: ingresses,
    object: { metadata: { name: "web", namespace: "default", uid: "1" } },
    reason: "UnsupportedAnnotation",
    message: "An annotation is ignored",
  });
  const counts = () => api.all<core.Event>(coreEvents).map(({ count }) => count);
  expect(await publisher.publish(plan)).toBe(30 * MINUTE);
  clock.advance(10 * MINUTE);
  expect(await publisher.publish(plan)).toBe(20 * MINUTE);
  clock.advance(20 * MINUTE);
  expect(await publisher.publish(plan)).toBe(30 * MINUTE);
  await eventually(() => expect(counts()).toEqual([2]));
  expect(await publisher.publish(planWith())).toBeUndefined();
});
