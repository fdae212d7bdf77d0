import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { locatePath } from "../../components/model/paths.ts";
import { kindDistribution } from "../../kind/mod.ts";
import { kubunDistribution } from "../distribution.ts";
import { DataDir } from "../model/data-dir.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import type { SpecSettings } from "../model/spec.ts";
import { specFromValues } from "../model/spec-values.ts";
import {
  copyInputs,
  editedInputs,
  editsToIgnore,
  inputsToReread,
  type Occasion,
  rejectEdits,
} from "./copies.ts";

let dir: string;
let data: DataDir;
let file: string;
let spec: SpecSettings;

beforeEach(() => {
  chooseDistributionsBy(async (spec) =>
    spec.kindAddons ? kindDistribution(spec) : kubunDistribution,
  );
  dir = mkdtempSync(join(tmpdir(), "kubun-test-"));
  data = new DataDir(dir);
  data.create(specFromValues({}));
  file = join(dir, "admission.yaml");
  spec = { apiServerArgs: [`admission-control-config-file=${file}`] };
});
afterEach(async () => {
  await data.purge();
  rmSync(dir, { recursive: true, force: true });
});

async function start(occasion: Occasion, named: string[] = [], settings = spec): Promise<void> {
  data.set({ ignoredEdits: await editsToIgnore(settings, data, occasion, named) });
}

async function startThenEdit(before: string, after: string): Promise<void> {
  writeFileSync(file, before);
  await copyInputs(spec, data);
  writeFileSync(file, after);
}

const inForce = (): string => readFileSync(locatePath(file, "input", data), "utf8");

test("a rejected edit stays out of later starts, until the file changes again", async () => {
  await startThenEdit("good", "bad");
  rejectEdits(data, [file]);
  await start("request");
  await copyInputs(spec, data);
  expect(inForce()).toBe("good");
  writeFileSync(file, "better");
  expect(inForce()).toBe("better");
});

test("a restart after a crash defers an edit to the user's next start", async () => {
  await startThenEdit("old", "new");
  await start("crash");
  expect(inForce()).toBe("old");
  await start("request");
  expect(inForce()).toBe("new");
});

test.each(["request", "crash", "restore"] as const)(
  "a start after a %s tries a rejected edit again if its request names the file",
  async (occasion) => {
    await startThenEdit("old", "new");
    await start("fallback");
    expect(inForce()).toBe("old");
    await start(occasion, [file]);
    expect(inForce()).toBe("new");
  },
);

const toReread = (): Promise<string[]> => inputsToReread(spec, data, data.read()?.ignoredEdits);

test("a repaired file is read again if the cluster was started with its copy", async () => {
  await startThenEdit("good", "bad");
  await start("crash");
  rejectEdits(data, [file]);
  writeFileSync(file, "good");
  expect(await toReread()).toEqual([file]);
  await start("request", [file]);
  expect(await toReread()).toEqual([]);
});

test("undoing a rejected edit needs a restart only after a start with the copy", async () => {
  await startThenEdit("good", "bad");
  rejectEdits(data, [file]);
  writeFileSync(file, "good");
  expect(await toReread()).toEqual([]);
  writeFileSync(file, "bad");
  await start("request");
  writeFileSync(file, "good");
  expect(await toReread()).toEqual([file]);
});

test("a renewed certificate is not deferred", async () => {
  await startThenEdit("old", "-----BEGIN CERTIFICATE-----\nrenewed");
  await start("crash");
  expect(inForce()).toEndWith("renewed");
});

test("the copy finds the files that the original names by relative paths", async () => {
  writeFileSync(join(dir, "limits.yaml"), "");
  await startThenEdit("path: limits.yaml", "bad");
  rejectEdits(data, [file]);
  expect(inForce()).toBe(`path: ${dir}/limits.yaml`);
});

test("a new file in a configuration directory is an edit", async () => {
  const configDir = join(dir, "kubelet.d");
  const withDir = { kubeletArgs: [`config-dir=${configDir}`] };
  mkdirSync(configDir);
  await copyInputs(withDir, data);
  expect(await editedInputs(withDir, data)).toEqual([]);
  writeFileSync(join(configDir, "a.conf"), "");
  expect(await editedInputs(withDir, data)).toEqual([configDir]);
});

test("a file that a kind node mounts is not deferred", async () => {
  await startThenEdit("old", "new");
  const nodeMounts = [{ hostPath: dir, nodePath: "/etc/own" }];
  await start("crash", [], { ...spec, kindAddons: true, nodeMounts });
  expect(inForce()).toBe("new");
});
