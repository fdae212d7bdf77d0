import { expect, test } from "bun:test";
import { once } from "node:events";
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
