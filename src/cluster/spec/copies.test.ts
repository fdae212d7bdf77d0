import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { locatePath } from "../../components/model/paths.ts";
import { kindDistribution } from "../../kind/mod.ts";
import { kubunDistribution } from "../distribution.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import type { SpecSettings } from "../model/spec.ts";
import {
  copyInputs,
  deferEdits,
  deferredInputs,
  editedInputs,
  rejectEdit,
  retryEdit,
} from "./copies.ts";

let dir: string;
let file: string;
let spec: SpecSettings;

beforeEach(() => {
  chooseDistributionsBy(async (spec) =>
    spec.kindAddons ? kindDistribution(spec) : kubunDistribution,
  );
  dir = mkdtempSync(join(tmpdir(), "kubun-test-"));
  file = join(dir, "admission.yaml");
  spec = { apiServerArgs: [`admission-control-config-file=${file}`] };
});
afterEach(() => rmSync(dir, { recursive: true }));

async function startThenEdit(before: string, after: string): Promise<void> {
  writeFileSync(file, before);
  await copyInputs(spec, dir);
  writeFileSync(file, after);
}

const inForce = (): string => readFileSync(locatePath(file, "input", dir), "utf8");

test("a rejected edit stays out of later starts, until the file changes again", async () => {
  await startThenEdit("good", "bad");
  rejectEdit(file, dir);
  expect(await deferredInputs(spec, dir)).toEqual([]);
  await copyInputs(spec, dir);
  expect(inForce()).toBe("good");
  writeFileSync(file, "better");
  expect(inForce()).toBe("better");
});

test("a restart after a crash defers an edit to the user's next start", async () => {
  await startThenEdit("old", "new");
  await deferEdits(spec, dir);
  expect(inForce()).toBe("old");
  for (const path of await deferredInputs(spec, dir)) retryEdit(path, dir);
  expect(inForce()).toBe("new");
});

test("a renewed certificate is not deferred", async () => {
  await startThenEdit("old", "-----BEGIN CERTIFICATE-----\nrenewed");
  await deferEdits(spec, dir);
  expect(inForce()).toEndWith("renewed");
});

test("the copy finds the files that the original names by relative paths", async () => {
  writeFileSync(join(dir, "limits.yaml"), "");
  await startThenEdit("path: limits.yaml", "bad");
  rejectEdit(file, dir);
  expect(inForce()).toBe(`path: ${dir}/limits.yaml`);
});

test("a new file in a configuration directory is an edit", async () => {
  const configDir = join(dir, "kubelet.d");
  const withDir = { kubeletArgs: [`config-dir=${configDir}`] };
  mkdirSync(configDir);
  await copyInputs(withDir, dir);
  expect(await editedInputs(withDir, dir)).toEqual([]);
  writeFileSync(join(configDir, "a.conf"), "");
  expect(await editedInputs(withDir, dir)).toEqual([configDir]);
});

test("a file that a kind node mounts is not deferred", async () => {
  await startThenEdit("old", "new");
  await deferEdits(
    { ...spec, kindAddons: true, nodeMounts: [{ hostPath: dir, nodePath: "/etc/own" }] },
    dir,
  );
  expect(inForce()).toBe("new");
});
