// No client can tell whether the server skips the unchanged parts of an object.
//
// @integration
import { afterEach, expect, setSystemTime, spyOn, test } from "bun:test";
import { parseJson } from "../../api/codec/exact.ts";
import { knownBytes, MIN_PART_BYTES, setMinPartBytes } from "../../api/known-parts.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { rounds } from "../../testing/seed.ts";
import { until } from "../../testing/until.ts";
import { InlineTasks } from "../offload/inline.ts";
import { taskThread } from "../offload/thread.ts";
import { scaleOffloadThresholds } from "../offload/weight.ts";
import {
  BOARDS,
  boardSchema,
  type SchemaChange,
  type Step,
  sampleSteps,
  type WriteStep,
} from "../testing/part-writes.ts";
import { type RawResponse, send, types } from "../testing/raw-requests.ts";

const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

afterEach(() => {
  setMinPartBytes(MIN_PART_BYTES);
  scaleOffloadThresholds(1);
  setSystemTime();
});

/** Applies a CRD, and waits until the server uses it. */
async function define(s: TestApiServer, schema: object): Promise<void> {
  const column = `Schema ${Bun.hash(JSON.stringify(schema))}`;
  const version = {
    name: "v1",
    served: true,
    storage: true,
    subresources: { status: {} },
    schema: { openAPIV3Schema: schema },
    additionalPrinterColumns: [{ name: column, type: "string", jsonPath: ".kind" }],
  };
  const definition = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: "boards.example.com" },
    spec: {
      group: "example.com",
      scope: "Namespaced",
      names: { kind: "Board", plural: "boards" },
      versions: [version],
    },
  };
  const path = `${DEFINITIONS}/boards.example.com?fieldManager=test`;
  expect((await s.call("PATCH", path, definition, types.apply)).body.message).toBeUndefined();
  const headers = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
  await until("the schema to be served", async () =>
    (await send(s, { method: "GET", path: BOARDS, headers })).text.includes(column),
  );
}

async function write(s: TestApiServer, step: WriteStep): Promise<RawResponse> {
  const { collection, subresource, manager, type, body } = step;
  const object = `${collection}/it`;
  const path = `${object}${subresource}?fieldManager=${manager}`;
  if (type === "update") {
    const current = parseJson((await send(s, { method: "GET", path: object })).text);
    return send(s, { method: "PUT", path, body: applyMergePatch(current, body) as object });
  }
  if (type !== types.apply) return send(s, { method: "PATCH", path, type, body });
  const kind =
    collection === BOARDS
      ? { apiVersion: "example.com/v1", kind: "Board" }
      : { apiVersion: "apps/v1", kind: "Deployment" };
  const forced = manager === "one" ? `${path}&force=true` : path;
  const configuration = applyMergePatch({ ...kind, metadata: { name: "it" } }, body) as object;
  return send(s, { method: "PATCH", path: forced, type, body: configuration });
}

/** The server's own writes take revisions at any time, and UIDs are random. */
const comparable = (text: string): string =>
  text.replace(/((?:resourceVersion|uid)\\?":\\?")[^"\\]*/g, "$1");

/** Each write's response, and the object that the store then holds. */
async function outcomesOf(steps: readonly Step[]): Promise<unknown[]> {
  const store = new MemoryStore();
  let s = await startApiServer({ store });
  let schema: readonly SchemaChange[] = [];
  const outcomes: unknown[] = [];
  try {
    await define(s, boardSchema(schema));
    for (const next of steps) {
      if ("write" in next) {
        const { text, ...response } = await write(s, next.write);
        const key = next.write.collection === BOARDS ? "example.com/boards" : "deployments";
        const [kv] = (await store.range(Buffer.from(`/registry/${key}/default/it`))).kvs;
        const stored = kv && parseJson(comparable(Buffer.from(kv.value).toString()));
        outcomes.push({ ...response, text: comparable(text), stored, version: kv?.version });
        continue;
      }
      if ("schema" in next) schema = next.schema;
      else {
        await s[Symbol.asyncDispose]();
        s = await startApiServer({ store, ...next.gates });
      }
      await define(s, boardSchema(schema));
    }
  } finally {
    await s[Symbol.asyncDispose]();
  }
  return outcomes;
}

test("writes give the same results with and without skipping, as schemas and gates change", async () => {
  const steps = await sampleSteps(rounds(200));
  // Managers are ordered by the second of their last write.
  setSystemTime(new Date());
  // The worker thread has a clock of its own.
  const inline = new InlineTasks();
  using _ = spyOn(taskThread, "run").mockImplementation(inline.run.bind(inline));
  setMinPartBytes(Number.POSITIVE_INFINITY);
  const expected = await outcomesOf(steps);
  expect(knownBytes()).toBe(0);
  const codes = new Set(expected.map((outcome) => (outcome as RawResponse).code));
  expect([...codes]).toEqual(expect.arrayContaining([200, 409, 422]));

  // With the smallest factor, most objects count as large, and run in slices or in the worker.
  for (const factor of [1, 0.01]) {
    scaleOffloadThresholds(factor);
    setMinPartBytes(0);
    const actual = await outcomesOf(steps);
    expect(knownBytes()).toBeGreaterThan(0);
    const writes = steps.filter((one) => "write" in one);
    for (const [i, one] of writes.entries())
      expect({ ...one, outcome: actual[i] }).toEqual({ ...one, outcome: expected[i] });
  }
}, 120_000);

test("a small change to a large custom resource needs no worker, and an invalid one is refused", async () => {
  await using s = await startApiServer();
  const entry = {
    type: "object",
    "x-kubernetes-validations": [{ rule: "self.n >= 0" }],
    properties: {
      n: { type: "integer" },
      a: { type: "string", default: "a" },
      b: { type: "string", default: "b" },
      c: { type: "string", default: "c" },
    },
  };
  const entries = { type: "array", maxItems: 5000, items: entry };
  const properties = {
    spec: { type: "object", properties: { entries, more: entries } },
    status: { type: "object", properties: { entry } },
  };
  await define(s, { type: "object", properties });
  const many = Array.from({ length: 2000 }, (_, n) => ({ n }));
  await s.call("POST", BOARDS, { metadata: { name: "it" }, spec: { entries: many, more: many } });

  using offloaded = spyOn(taskThread, "run");
  const patch = (path: string, n: number) =>
    s.call("PATCH", `${BOARDS}/it`, [{ op: "replace", path, value: n }], types.jsonPatch);
  const status = await s.call(
    "PATCH",
    `${BOARDS}/it/status`,
    { status: { entry: { n: 1 } } },
    types.merge,
  );
  expect(status.body.status).toEqual({ entry: { n: 1, a: "a", b: "b", c: "c" } });
  expect((await patch("/spec/more/7/n", 70)).body.spec.more[7].n).toBe(70);
  expect(offloaded).not.toHaveBeenCalled();

  expect((await patch("/spec/more/8/n", -1)).body.message).toContain("spec.more[8]: Invalid value");
  expect(offloaded).toHaveBeenCalledTimes(1);
});
