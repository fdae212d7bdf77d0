// Compares etcdctl's output for our store and for Debian's etcd, command by command.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { NO_FSYNC } from "../../../src/testing/etcd.ts";
import { allServing } from "../support/checks.ts";
import { type Kind, StoreCluster } from "../support/cluster.ts";
import { type Step, type Subject, Terminal } from "../support/etcdctl.ts";
import { idOf, moveLeader, waitUntilReconfigurable } from "../support/members.ts";
import {
  authCommands,
  clusterCommands,
  keysCommands,
  leasesCommands,
  maintenanceCommands,
  quotaCommands,
  transactionsCommands,
  watchesCommands,
} from "./commands.ts";

function subjectOf(cluster: StoreCluster, ids?: bigint[]): Subject {
  const dir = join(cluster.dir, "etcdctl");
  mkdirSync(dir, { recursive: true });
  return { endpoints: cluster.endpoints, peers: cluster.members.map((m) => m.peerUrl), dir, ids };
}

const kinds: Kind[] = ["etcd", "kubun"];

async function clusters(members: number, ...flags: string[]): Promise<StoreCluster[]> {
  // Password hashing would dominate the run time.
  const created = await Promise.all(
    kinds.map((kind) =>
      StoreCluster.create({ kind, members, flags: ["--bcrypt-cost", "4", NO_FSYNC, ...flags] }),
    ),
  );
  await Promise.all(created.map(allServing));
  return created;
}

/** Runs the steps against both stores and compares the transcripts. */
async function compare(subjects: readonly Subject[], steps: readonly Step[]): Promise<void> {
  const [theirs, ours] = await Promise.all(subjects.map((s) => new Terminal(s).transcript(steps)));
  expect(ours).toBe(theirs!);
}

/** Declares the tests of all tables of commands. */
export function sideBySide(): void {
  describe("etcdctl output matches etcd with one member:", () => {
    let stores: StoreCluster[] = [];
    beforeAll(async () => {
      stores = await clusters(1);
    });
    afterAll(async () => {
      for (const c of stores) await c[Symbol.asyncDispose]();
    });

    for (const group of [
      keysCommands,
      transactionsCommands,
      watchesCommands,
      leasesCommands,
      maintenanceCommands,
      authCommands,
    ]) {
      for (const [name, steps] of Object.entries(group))
        test(name, () =>
          compare(
            stores.map((c) => subjectOf(c)),
            steps,
          ),
        );
    }
  });

  describe("etcdctl output matches etcd with a quota:", () => {
    let stores: StoreCluster[] = [];
    beforeAll(async () => {
      stores = await clusters(1, "--quota-backend-bytes", String(16 * 1024 * 1024));
    });
    afterAll(async () => {
      for (const c of stores) await c[Symbol.asyncDispose]();
    });

    for (const [name, steps] of Object.entries(quotaCommands))
      test(name, () =>
        compare(
          stores.map((c) => subjectOf(c)),
          steps,
        ),
      );
  });

  describe("etcdctl output matches etcd with three members:", () => {
    let stores: StoreCluster[] = [];
    let subjects: Subject[] = [];
    beforeAll(async () => {
      // The transcripts name the leader, so a pause on a busy machine must cause no election.
      stores = await clusters(3, "--election-timeout", "4000");
      subjects = await Promise.all(
        stores.map(async (c) => {
          await waitUntilReconfigurable(c);
          await moveLeader(c.members[0]!);
          return subjectOf(c, await Promise.all(c.members.map(idOf)));
        }),
      );
    });
    afterAll(async () => {
      for (const c of stores) await c[Symbol.asyncDispose]();
    });

    for (const [name, steps] of Object.entries(clusterCommands))
      test(name, () => compare(subjects, steps));
  });
}
