import { expect, test } from "bun:test";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { metrics } from "../model/metrics.ts";
import { streamingRuntime } from "./list-streaming.ts";

/** A runtime whose stream sends two responses, and then ends with `code`. */
function runtime(code?: Code) {
  const calls: unknown[] = [];
  const client = streamingRuntime({
    async *streamContainers({ filter }: { filter?: object }) {
      calls.push(filter);
      yield { containers: [{ id: "a" }, { id: "b" }] };
      yield { containers: [{ id: "c" }] };
      if (code) throw new RpcError(code, "no");
    },
    listContainers: async () => ({ containers: [{ id: "unary" }] }),
    listPodSandbox: async () => ({ items: [] }),
  } as unknown as Parameters<typeof streamingRuntime>[0]);
  const ids = async () =>
    (await client.listContainers({ filter: { podSandboxId: "s" } })).containers.map((c) => c.id);
  return { client, calls, ids };
}

test("a list combines all responses of its stream", async () => {
  const { calls, ids } = runtime();
  expect(await ids()).toEqual(["a", "b", "c"]);
  expect(calls).toEqual([{ podSandboxId: "s" }]);
});

test("a runtime without the streaming calls is probed for them only once", async () => {
  const fallbacks = () =>
    metrics.listStreams.get({ operation_type: "list_containers", result: "fallback" });
  const before = fallbacks();
  const { client, calls, ids } = runtime(Code.Unimplemented);
  expect([await ids(), await ids()]).toEqual([["unary"], ["unary"]]);
  expect((await client.listPodSandbox({})).items).toEqual([]);
  expect([calls.length, fallbacks() - before]).toEqual([1, 1]);
});

test("a stream that breaks is an error, not a shorter list, and is tried again", async () => {
  const { calls, ids } = runtime(Code.Unavailable);
  for (const _ of [1, 2]) await expect(ids()).rejects.toThrow("no");
  expect(calls).toHaveLength(2);
});
