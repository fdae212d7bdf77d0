// @needs linux
import { expect, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../testing/until.ts";
import * as machine from "../node/machine.ts";
import { podLogDirectory } from "../pod/config.ts";
import { startMemoryNode } from "../testing/memory-runtime.ts";
import type { NodeDiskUsers } from "./disk-users.ts";

const MUCH = 1 << 20;

test("a finished pod that fills the disk is named, and alone loses its containers", async () => {
  await using fixture = await startMemoryNode({ evictsDiskHogs: true });
  const { node, runtime, clock } = fixture;
  const hog = await node.run("hog", "", {}, { restartPolicy: "Never" });
  await node.run("small", "");
  for (const name of ["hog", "small"]) await node.waitForReady(name);
  writeFileSync(
    join(podLogDirectory(join(node.rootDir, "logs"), hog), "c/0.log"),
    randomBytes(MUCH),
  );
  runtime.exit("hog/c", 1);
  await node.waitForCompletion("hog");
  const { pods } = (await (await node.get("/stats/disk")).json()) as NodeDiskUsers;
  expect(pods.filter(({ bytes }) => bytes >= MUCH)).toMatchObject([{ name: "hog" }]);
  expect((await node.get("/stats/other")).status).toBe(404);

  const full = { total: 25 * MUCH, available: 0, inodes: 0, inodesFree: 0 };
  using _ = spyOn(machine, "fileSystemCapacity").mockReturnValue(full);
  clock.advance(10_000);
  await until("its container has gone", () => !runtime.names.includes("hog/c"));
  expect(runtime.names).toContain("small/c");
  expect((await node.pod("hog")).status?.reason).toBeUndefined();
});
