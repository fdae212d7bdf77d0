// A plain `up` pays for no feature that it does not use. It runs from the sources here, because the
// executable's modules have no names.
//
// @not-on-deno it reads Bun's list of modules

import { expect, test } from "bun:test";
import { mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sourceFile } from "../../../src/platform/program.ts";
import { TestCluster } from "../support/cluster.ts";

const RECORDER = `process.on("exit", () => {
  const role = process.argv.includes("--detached-child") ? "main" : process.argv[2];
  require("node:fs").writeFileSync(__dirname + "/" + role, JSON.stringify(Object.keys(require.cache)));
});`;

const OPTIONAL = /^(kind|backup|calico|check)\//;
/** The command tries the rules of network policies on the kernel, before it starts anything. */
const PROBED = /^calico\/felix\/(rules|model)\//;

test("a plain up loads nothing of kind, backups, Calico or check", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-modules-"));
  const recorder = join(dir.path, "recorder.cjs");
  writeFileSync(recorder, RECORDER);
  const program = [
    "env",
    `BUN_OPTIONS=--preload=${recorder}`,
    process.execPath,
    sourceFile("main.ts"),
  ];
  const cluster = await TestCluster.up([], { program });
  await cluster[Symbol.asyncDispose]();

  const landmarks = {
    up: "cluster/lifecycle/up.ts",
    main: "apiserver/mod.ts",
    node: "kubelet/mod.ts",
    addon: "dns/mod.ts",
  };
  for (const [role, landmark] of Object.entries(landmarks)) {
    const paths = JSON.parse(readFileSync(join(dir.path, role), "utf8")) as string[];
    const modules = paths.map((path) => path.replace(`${sourceFile(".")}/`, ""));
    expect(modules, role).toContain(landmark);
    const unused = modules.filter((path) => OPTIONAL.test(path));
    expect(role === "up" ? unused.filter((path) => !PROBED.test(path)) : unused, role).toEqual([]);
  }
});
