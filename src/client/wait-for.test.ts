import { expect, test } from "bun:test";
import { once } from "node:events";
import { internalError } from "../api/status.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { configMaps, resource } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";
import { waitFor } from "./wait-for.ts";

test("while its watch is still opening, waitFor says that an object does not exist only if that is so", async () => {
  const api: ApiTransport = new MemoryApi();
  await resource(api, configMaps, "default").create({ metadata: { name: "there" } });
  api.watch = async function* (_target, _options, signal) {
    if (!signal!.aborted) await once(signal!, "abort");
    yield* [];
  };
  const wait = (name: string) => waitFor(api, configMaps, name, () => true, { timeout: 1 });
  await expect(wait("there")).rejects.toThrow(
    "ConfigMap default/there, which exists, but the API server has not started to send its watch",
  );
  await expect(wait("none")).rejects.toThrow("ConfigMap default/none, which does not exist");
});

test("waitFor lists first where the API server refuses streaming lists", async () => {
  const api: ApiTransport = new MemoryApi();
  const maps = resource(api, configMaps, "default");
  await maps.create({ metadata: { name: "a" } });
  const watch = api.watch.bind(api);
  api.watch = async function* (target, options, signal) {
    if (!options?.resourceVersion)
      throw internalError("a watch stream was requested by the client");
    await api.patch({ ...target, name: "a" }, "merge", { data: { a: "b" } });
    yield* watch(target, options, signal);
  };
  expect((await waitFor(api, configMaps, "a", () => true)).data).toBeUndefined();
  expect((await waitFor(api, configMaps, "a", ({ data }) => data !== undefined)).data).toEqual({
    a: "b",
  });
});
