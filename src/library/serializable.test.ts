import { expect, test } from "bun:test";
import { Cluster } from "kubun";
import { MAX_BODY_BYTES } from "../api/limits.ts";
import { configMaps } from "../client/resources.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { withJsonBodies } from "./serializable.ts";

test("a cluster's client returns a large integer as a BigInt, which JSON.stringify writes exactly", async () => {
  await using cluster = await Cluster.start({ nodes: 0 });
  const revisions = cluster.in("apps/v1/ControllerRevision", "default");
  const data = { at: 1767225600123456789n, list: [1, 9007199254740993n] };
  const created = await revisions.create({ metadata: { name: "a" }, revision: 1, data });
  const updated = await revisions.update({ ...created, revision: 2 });
  for (const object of [created, updated, ...(await revisions.list()).items]) {
    expect(object.data).toEqual(data);
    expect(JSON.stringify(object)).toContain(
      '"data":{"at":1767225600123456789,"list":[1,9007199254740993]}',
    );
  }
});

test("a body over 3 MiB is refused, as over a socket", async () => {
  const transport = withJsonBodies(new MemoryApi());
  const create = (name: string, size: number) => {
    const object = { metadata: { name }, data: "" };
    const data = "x".repeat(size - JSON.stringify(object).length);
    return transport.create(configMaps, { ...object, data });
  };
  await create("a", MAX_BODY_BYTES);
  await expect(create("b", MAX_BODY_BYTES + 1)).rejects.toMatchObject({ code: 413 });
});
