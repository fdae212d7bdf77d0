// Tests etcdctl's long-running commands: lock, elect, make-mirror, snapshot and check.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { NO_FSYNC } from "../../../src/testing/etcd.ts";
import { executable } from "../../../src/testing/executable.ts";
import { until } from "../../../src/testing/until.ts";
import { allServing, serving } from "../support/checks.ts";
import { type Kind, type Member, StoreCluster } from "../support/cluster.ts";
import { must, RETRY_ERRORS } from "../support/commands.ts";
import { etcdctl, etcdctlOutput } from "../support/program.ts";

const kinds: Kind[] = ["etcd", "kubun"];
const clusters = new Map<Kind, StoreCluster>();
const member = (kind: Kind): Member => clusters.get(kind)!.members[0]!;
const output = (kind: Kind, ...args: string[]) => etcdctlOutput(member(kind).endpoint, ...args);
const start = (kind: Kind, ...args: string[]) => etcdctl(member(kind).endpoint, ...args);

export function tools(): void {
  describe("etcdctl's tools", () => {
    beforeAll(async () => {
      for (const kind of kinds)
        clusters.set(kind, await StoreCluster.create({ kind, members: 1, flags: [NO_FSYNC] }));
      for (const c of clusters.values()) await allServing(c);
    });
    afterAll(async () => {
      for (const c of clusters.values()) await c[Symbol.asyncDispose]();
    });

    for (const kind of kinds) {
      test(`lock is held until exit, then passes to the next waiter (${kind})`, async () => {
        await using first = start(kind, "lock", "l", "--ttl=60");
        const [, key] = await first.printed(/^(l\/[0-9a-f]+)\n/);
        await using second = start(kind, "lock", "l", "--ttl=2");
        const waitForContenders = async (n: number) =>
          until(
            `${n} in line`,
            async () =>
              (await output(kind, "get", "l/", "--prefix", "--keys-only"))
                .split("\n")
                .filter(Boolean).length === n,
            RETRY_ERRORS,
          );
        await waitForContenders(2);
        await using third = start(
          kind,
          "lock",
          "l",
          "--ttl=60",
          "--",
          "sh",
          "-c",
          "echo $ETCD_LOCK_KEY; echo $ETCD_LOCK_REV",
        );
        await waitForContenders(3);
        expect([second.out, third.out]).toEqual(["", ""]);
        expect(await output(kind, "get", key!, "--keys-only")).toContain(key!);
        await first.ended("SIGINT");
        await second.printed(/^l\/[0-9a-f]+\n/);
        expect(third.out).toBe("");
        // A killed holder keeps the lock until its lease expires.
        await second.ended("SIGKILL");
        await third.printed(/^l\/[0-9a-f]+\n\d+\n/);
        expect((await third.ended()).code).toBe(0);
        await waitForContenders(0);
      });

      test(`elect has one leader at a time, and observers see each (${kind})`, async () => {
        await using first = start(kind, "elect", "e", "p1");
        await first.printed(/^e\/[0-9a-f]+\np1\n/);
        await using listener = start(kind, "elect", "-l", "e");
        await listener.printed(/^e\/[0-9a-f]+\np1\n/);
        await using second = start(kind, "elect", "e", "p2");
        await until(
          "the second to stand",
          async () =>
            (await output(
              kind,
              "get",
              "e/",
              "--prefix",
              "--sort-by=CREATE",
              "--print-value-only",
            )) === "p1\np2\n",
          RETRY_ERRORS,
        );
        expect(second.out).toBe("");
        await first.ended("SIGINT");
        await second.printed(/^e\/[0-9a-f]+\np2\n/);
        await listener.printed(/\np2\n$/);
        await second.ended("SIGINT");
        expect(await output(kind, "get", "e/", "--prefix")).toBe("");
      });
    }

    for (const [from, to] of [
      ["etcd", "kubun"],
      ["kubun", "etcd"],
    ] as [Kind, Kind][]) {
      test(`make-mirror from ${from} to ${to} copies existing keys and later changes`, async () => {
        const prefix = `/mirror-${from}/`;
        for (let i = 0; i < 20; i++) await output(from, "put", `${prefix}${i}`, `${i}`);
        await using mirror = start(
          from,
          "make-mirror",
          member(to).endpoint,
          `--prefix=${prefix}`,
          "--dest-prefix=/copy/",
        );
        const copied = async (lines: number) =>
          until(
            `${lines} keys at ${to}`,
            async () => {
              const out = await output(to, "get", "/copy/", "--prefix");
              return out.split("\n").length - 1 === 2 * lines ? out : undefined;
            },
            { ...RETRY_ERRORS, details: () => mirror.out },
          );
        await copied(20);
        await output(from, "put", `${prefix}3`, "changed");
        await output(from, "del", `${prefix}1`, `${prefix}2`);
        await output(from, "put", `${prefix}new`, "x");
        await output(from, "put", "/other", "y");
        await until(
          "the last change",
          async () => (await output(to, "get", "/copy/new")) !== "",
          RETRY_ERRORS,
        );
        const source = await output(from, "get", prefix, "--prefix");
        expect(await output(to, "get", "/copy/", "--prefix")).toBe(
          source.replaceAll(prefix, "/copy/"),
        );
        await output(to, "del", "/copy/", "--prefix");
      });

      test(`a snapshot of ${from} is checked by etcdctl, and ${to} starts from it`, async () => {
        await output(from, "put", "/snap/a", "1");
        const lease = /lease (\w+)/.exec(await output(from, "lease", "grant", "1000"))![1]!;
        await output(from, "put", "/snap/b", "leased", `--lease=${lease}`);
        const { header } = JSON.parse(await output(from, "put", "/snap/a", "2", "-w", "json"));
        const dir = clusters.get(from)!.dir;
        const file = join(dir, "snapshot.db");
        await output(from, "snapshot", "save", file);
        const status = JSON.parse(
          must("env", "ETCDCTL_API=3", "etcdctl", "snapshot", "status", file, "-w", "json"),
        );
        expect(status).toMatchObject({ revision: header.revision });
        expect(status.totalKey).toBeGreaterThan(0);
        const everything = await output(from, "get", "", "--prefix", "-w", "fields");

        await using restored = await StoreCluster.create({ kind: to, members: 1 }, false);
        const m = restored.members[0]!;
        const flags = [
          "--data-dir",
          m.dataDir,
          "--name",
          m.name,
          "--initial-cluster",
          `${m.name}=${m.peerUrl}`,
          "--initial-advertise-peer-urls",
          m.peerUrl,
        ];
        m.wipe();
        if (to === "etcd")
          must("env", "ETCDCTL_API=3", "etcdctl", "snapshot", "restore", file, ...flags);
        else must(executable, "store", "snapshot", "restore", file, ...flags);
        expect(existsSync(m.dataDir)).toBe(true);
        m.start();
        await serving(m);
        const keys = (out: string) => out.slice(out.indexOf('"Key"'));
        expect(keys(await etcdctlOutput(m.endpoint, "get", "", "--prefix", "-w", "fields"))).toBe(
          keys(everything),
        );
        expect(
          JSON.parse(await etcdctlOutput(m.endpoint, "get", "/none", "-w", "json")).header.revision,
        ).toBeGreaterThanOrEqual(header.revision);
        expect(
          await etcdctlOutput(
            m.endpoint,
            "get",
            "/snap/a",
            `--rev=${header.revision}`,
            "--print-value-only",
          ),
        ).toBe("2\n");
        expect(await etcdctlOutput(m.endpoint, "lease", "timetolive", lease, "--keys")).toContain(
          "attached keys([/snap/b])",
        );
        await etcdctlOutput(m.endpoint, "put", "/snap/a", "3");
        await etcdctlOutput(m.endpoint, "lease", "revoke", lease);
        expect(await etcdctlOutput(m.endpoint, "get", "/snap/b")).toBe("");
      });
    }

    test("check datascale fills the store and reports memory use", async () => {
      const { out, err } = await start("kubun", "check", "datascale", "--load=s").ended();
      expect(out + err).toMatch(/(PASS|FAIL): Approximate system memory used/);
      expect(
        await output("kubun", "get", "/etcdctl-check-datascale/", "--prefix", "--keys-only"),
      ).toBe("");
    });
  });
}
