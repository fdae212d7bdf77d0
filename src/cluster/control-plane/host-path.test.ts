import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterFile } from "../model/cluster-file.ts";
import { deleteHostPath } from "./host-path.ts";

const clusterWith = (fields: Partial<ClusterFile> = {}): ClusterFile =>
  ({ runtime: "embedded", nodeName: "one", ...fields }) as ClusterFile;

let dir: string;
let volume: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-host-path-"));
  volume = join(dir, "parent/volume");
  mkdirSync(join(volume, "data"), { recursive: true });
});
afterEach(() => rmSync(dir, { recursive: true }));

test.each([
  ["embedded", false],
  ["none", true],
] as const)(
  "a hostPath is deleted only where pods saw it, with the runtime %s",
  async (runtime, remains) => {
    await deleteHostPath(clusterWith({ runtime }), volume);
    expect(existsSync(volume)).toBe(remains);
  },
);

test.each(["parent/volume", "link/volume"])(
  "%s stays if the user has mounted it into the first node",
  async (path) => {
    symlinkSync("parent", join(dir, "link"));
    const mount = { hostPath: "/home/jo", nodePath: join(dir, "parent") };
    await deleteHostPath(clusterWith({ nodeMounts: [mount] }), join(dir, path));
    expect(existsSync(volume)).toBe(true);
    await deleteHostPath(
      clusterWith({ nodeMounts: [{ ...mount, node: "one-2" }] }),
      join(dir, path),
    );
    expect(existsSync(volume)).toBe(false);
  },
);

test("a hostPath that is a link or is missing deletes no directory", async () => {
  symlinkSync(volume, join(dir, "link"));
  for (const path of ["link/.", "missing/volume"])
    await deleteHostPath(clusterWith(), `${dir}/${path}`);
  expect(existsSync(join(volume, "data"))).toBe(true);
});
