import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

/** Runs in a network namespace of its own, and prints what `check` gets. */
const program = (runDir: string, body: string): string => `
import { mustRun } from "../../platform/process.ts";
import { settings, state, tcp } from "../model/testing.ts";
import { Nft } from "../nft.ts";
import { Guard } from "./guard.ts";
import { ServiceSets } from "./service-sets.ts";
const originalSettings = () => ({ unforwarded: ["IPv4"], unfiltered: [] });
const open = () => new Guard({ clusterId: "0badcafe", name: "t", runDir: "${runDir}", originalSettings, sockets: () => [] });
const sh = (script) => mustRun(["sh", "-c", script]);
const guard = open();
await guard.install(settings, "nftables");
const found = {};
${body}
console.log(JSON.stringify(found));`;

describe.skipIf(lacks("root", "nft"))("the guard", () => {
  let runDir: string;
  beforeEach(() => {
    runDir = mkdtempSync(join(tmpdir(), "kubun-guard-"));
  });
  afterEach(() => rmSync(runDir, { recursive: true }));

  const observe = async (body: string): Promise<unknown> =>
    JSON.parse(
      await mustRun(["unshare", "--net", process.execPath, "-e", program(runDir, body)], {
        cwd: import.meta.dir,
      }),
    );

  test("records no state that the kernel refuses, and returns after a flush", async () => {
    const found = await observe(`
      await guard.ensure(undefined, state);
      const bad = { ...state, endpoints: [tcp("192.0.2.1", 80800)] };
      found.error = await guard.ensure(undefined, bad).catch((error) => error.message);
      found.isStale = guard.isStale();
      await sh("nft flush ruleset");
      found.isStaleAfterFlush = guard.isStale();
      await open().ensure();
      found.rules = await sh("nft list table ip t");`);
    expect(found).toEqual({
      error: expect.stringContaining("out of range"),
      isStale: false,
      isStaleAfterFlush: true,
      rules: expect.stringContaining("192.0.2.1 . tcp . 5432"),
    });
  });

  test("writes each change once, whichever process sees it first", async () => {
    const found = await observe(`
      const { nftablesGeneration } = await import("../../platform/linux/nft-generation.ts");
      const writes = async (work) => {
        const before = nftablesGeneration();
        await work();
        return nftablesGeneration() - before;
      };
      const other = open();
      found.start = await writes(() => other.ensure());
      found.change = await writes(() => other.ensure(undefined, state).then(() => guard.ensure()));
      await sh("nft flush ruleset");
      found.flush = await writes(() => guard.ensure().then(() => other.ensure()));`);
    expect(found).toEqual({ start: 0, change: 1, flush: 1 });
  });

  test("replaces a table in which one of its chains has another hook", async () => {
    const found = await observe(`
      const table = () => sh("nft list table ip t");
      const own = await table();
      for (const [, chain] of own.matchAll(/chain (\\w+) {\\s+type/g)) {
        await sh(\`nft 'delete table ip t; add table ip t; add chain ip t \${chain} { type filter hook output priority 0; }'\`);
        await open().ensure();
        found[chain] = (await table()) === own;
      }`);
    expect(found).toEqual({
      prerouting: true,
      seen: true,
      unmark_input: true,
      unmark_forward: true,
      input: true,
      forward: true,
    });
  });

  test("leaves no policy of a CIDR that is gone, and none of the cluster after its removal", async () => {
    const found = await observe(`
      const count = async (text) => (await sh("ip xfrm policy")).split(text).length - 1;
      await guard.ensure(undefined, state);
      found.with = await count("10.200.0.0/24");
      await guard.ensure(undefined, { ...state, inside: [] });
      found.without = await count("10.200.0.0/24");
      await guard.remove();
      found.ofMachine = await count("priority");`);
    expect(found).toEqual({ with: 3, without: 0, ofMachine: 3 });
  });

  test("hands over its rules without the fuse, and a later start brings that back", async () => {
    const found = await observe(`
      await guard.handOver();
      found.policies = await sh("ip xfrm policy");
      found.rules = await sh("nft list chain ip t prerouting");
      await open().ensure();
      found.later = await sh("ip xfrm policy");`);
    expect(found).toEqual({
      policies: "",
      rules: expect.stringContaining("@published accept"),
      later: expect.stringContaining("action block"),
    });
  });

  test("has the table for a bridged uplink only while there is one that the kernel takes", async () => {
    const found = await observe(`
      const tables = () => sh("nft list tables inet");
      await sh("ip link add br0 up type bridge; ip addr add 192.0.2.1/24 dev br0; ip route add default via 192.0.2.9");
      const bridged = await (await import("../watcher.ts")).readNetwork();
      await guard.ensure(bridged);
      found.bridged = await tables();
      await sh("ip link del br0");
      await guard.ensure();
      found.without = await tables();
      await sh("nft flush ruleset");
      await guard.ensure(bridged);
      found.rules = await sh("nft list chain ip t prerouting");
      found.isStale = guard.isStale();
      await guard.remove();
      found.removed = await tables();`);
    expect(found).toEqual({
      bridged: "table inet t\n",
      without: "",
      rules: expect.stringContaining("@published accept"),
      isStale: false,
      removed: "",
    });
  });

  test("adds a Service to 10,000 others with one element and no program", async () => {
    const found = await observe(`
      const nft = new Nft();
      const set = new ServiceSets("IPv4", "t");
      const balancer = (n) => ({ published: [tcp("10.97." + (n >> 8) + "." + (n & 255), 80)] });
      const size = async () => (await sh("nft list set ip t published")).split(". 80").length - 1;
      for (let n = 0; n < 10_000; n++) set.replace(undefined, balancer(n));
      await set.apply(nft);
      set.replace(undefined, balancer(10_000));
      set.replace(undefined, balancer(1));
      set.replace(balancer(1), { published: [tcp("fd00::1", 80)] });
      set.replace(balancer(2), undefined);
      set.replace(balancer(3), undefined);
      await set.apply({
        changeElements(changes) {
          found.changed = changes.map(({ verb, elements }) => verb + " " + elements.length);
          return nft.changeElements(changes);
        },
      });
      await open().ensure(undefined, state);
      found.size = await size();
      await sh("nft flush ruleset");
      await open().ensure();
      found.isLost = set.isLost;
      await set.apply(nft);
      found.restored = await size();`);
    expect(found).toEqual({
      changed: ["delete 2", "add 1"],
      size: 9999,
      isLost: true,
      restored: 9999,
    });
  });
});
