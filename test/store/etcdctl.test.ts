// Compares etcdctl's output for our store and for etcd, and runs its tools.
//
// @long
// @reads src/store/ test/store/etcdctl/ src/components/etcd/ src/cmd/components/store.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../src/testing/needs.ts";
import { sideBySide } from "./etcdctl/side-by-side.ts";
import { tools } from "./etcdctl/tools.ts";
import { allServing } from "./support/checks.ts";
import { StoreCluster } from "./support/cluster.ts";
import { etcdctl, type Program } from "./support/program.ts";

describe.skipIf(lacks("etcd", "etcdctl"))("Debian's programs:", () => {
  let measured: StoreCluster;
  let checkPerf: Program;

  beforeAll(async () => {
    measured = await StoreCluster.create({ kind: "kubun", members: 1 });
    await allServing(measured);
    // This always takes a minute, so the other tests run meanwhile.
    checkPerf = etcdctl(measured.endpoints[0]!, "check", "perf", "--load=s");
  });
  afterAll(async () => {
    await checkPerf?.[Symbol.asyncDispose]();
    await measured?.[Symbol.asyncDispose]();
  });

  sideBySide();
  tools();

  test("etcdctl check perf has no failed requests", async () => {
    const { out } = await checkPerf.ended();
    // Whether etcdctl finds the rate high enough depends on the machine's load.
    expect(out).toMatch(/Throughput (is|too low:) [1-9]\d* writes\/s/);
    expect(out).not.toContain("too many errors");
  });
});
