import { expect, test } from "bun:test";
import { leases, resource } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import { Leadership } from "./leadership.ts";

function candidate(api: ApiTransport, identity: string): Leadership & AsyncDisposable {
  const leadership = new Leadership(api, identity, () => {});
  return Object.assign(leadership, { [Symbol.asyncDispose]: () => leadership.stop() });
}

test("a machine's gateway that is alone publishes without a Lease", async () => {
  const api = new MemoryApi();
  await using addon = candidate(api, "vm");
  expect(await addon.mayPublish()).toBe(true);
  expect((await resource(api, leases, "kube-system").list()).items).toEqual([]);
});

test("only one of several gateways publishes, also with a single API server", async () => {
  const api = new MemoryApi();
  await using first = candidate(api, "vm_1");
  first.contest();
  await until("the first gateway to lead", () => first.mayPublish());
  await using second = candidate(api, "vm_2");
  second.contest();
  await using addon = candidate(api, "vm");
  expect([await second.mayPublish(), await addon.mayPublish()]).toEqual([false, false]);
  addon.update([]);
  expect([await first.mayPublish(), await addon.mayPublish()]).toEqual([true, false]);
});
