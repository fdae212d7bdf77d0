// Applications that were written for Bun's standard image, and `image build` of a project.
//
// @long
// @slow-variants containerd
// @reads src/runtime/images/bun src/runtime/images/elf.ts src/runtime/build/ src/cmd/image/
import { afterAll, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { lacks } from "../../../src/testing/needs.ts";
import { TestCluster, until } from "../support/cluster.ts";
import { root } from "../support/tools.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-projects-"));
const project = join(dir, "project");
/** A native package in C++ that the checkout has. */
const addon = join(
  root,
  `node_modules/@cbor-extract/cbor-extract-linux-${process.arch}/node.napi.glibc.node`,
);
let cluster: TestCluster;
let pods = 0;

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), content, { mode: 0o755 });
}

const image = (...args: string[]) =>
  cluster.kubun(["image", ...args, `--data-dir=${cluster.dataDir}`], {
    env: { XDG_CACHE_HOME: dir },
  });

/** Returns the warnings. */
async function build(): Promise<string> {
  const { code, stderr } = await image("build", project, "-t", "app:1");
  expect(code, stderr).toBe(0);
  return stderr;
}

/** Runs a pod of the image to its end, and returns its log without the script that Bun echoes. */
async function outputOf(container: object = {}): Promise<string> {
  const name = `pod-${pods++}`;
  const spec = { restartPolicy: "Never", containers: [{ name, image: "app:1", ...container }] };
  const pod = { apiVersion: "v1", kind: "Pod", metadata: { name }, spec };
  await cluster.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(pod) });
  await until("the pod to end", async () =>
    /Succeeded|Failed/.test(
      await cluster.kubectl(["get", "pod", name, "-o=jsonpath={.status.phase}"]),
    ),
  );
  return (await cluster.kubectl(["logs", name])).replace(/^\$ .*\n/gm, "").trim();
}

beforeAll(async () => {
  const scripts = { start: "mkdir -p out && MODE=x bun index.ts | cat", tool: "tool" };
  write("package.json", JSON.stringify({ scripts, dependencies: { word: "1" } }));
  write("index.ts", 'console.log(require("word"));');
  write(
    "start.sh",
    '#!/usr/bin/env bash\nset -euo pipefail\ncd "$(dirname "$0")"\nexec bun index.ts',
  );
  write("node_modules/word/index.js", 'module.exports = "ran";');
  write("node_modules/word/large", randomBytes(2 << 20));
  write("node_modules/.bin/tool", '#!/usr/bin/env node\nrequire("/app/index.ts");');
  write(".env", "SECRET=1");
  if (existsSync(addon)) cpSync(addon, join(project, "addon.node"));
  cluster = await TestCluster.up();
  expect(await build()).toContain('Leaving out ".env"');
});

afterAll(async () => {
  await cluster?.[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true, force: true });
});

test.each([
  {},
  { args: ["index.ts"] },
  { args: ["bun", "index.ts"] },
  { args: ["/usr/local/bin/bun", "start"] },
  { args: ["run", "tool"] },
  { args: ["bunx", "tool"] },
  { args: ["node", "index.ts"] },
  { args: ["/bin/sh", "-c", "bun index.ts"] },
  { args: ["./start.sh"] },
  { command: ["bun", "run", "start"] },
  { args: ["-p", "process.env['log.level']"], env: [{ name: "log.level", value: "ran" }] },
  { args: ["index.ts"], env: [{ name: "LC_ALL", value: "C.UTF-8" }] },
])("a container with %j runs the application", async (container) => {
  expect(await outputOf(container)).toBe("ran");
});

test("the user bun can write to its home, and has the group 0", async () => {
  const args = ["sh", "-c", "touch ~/file && id"];
  expect(await outputOf({ args, securityContext: { runAsUser: 1000 } })).toBe(
    "uid=1000(bun) gid=0(root) groups=0(root),1000(bun)",
  );
});

test.skipIf(lacks(addon))("a native package loads", async () => {
  const args = ["-p", "typeof require('./addon.node').extractStrings"];
  expect(await outputOf({ args })).toBe("function");
});

test("a pod runs a replaced image by the ID from --iidfile, and the list has its former name", async () => {
  const file = join(dir, "id");
  const { stderr } = await image("build", project, "-t", "app:1", "--iidfile", file);
  expect(stderr).toContain("building a Bun project");
  const id = await Bun.file(file).text();
  write("added.ts", "");
  await build();
  expect(await outputOf({ image: id, args: ["ls", "/app"] })).not.toContain("added.ts");
  expect((await image("list")).stdout).toMatch(
    new RegExp(`^<none> +${id.slice(7, 19)} .* docker.io/library/app:1, \\w+ ago$`, "m"),
  );
});

test("a rebuild has each edit, also after the node has lost the dependencies' layer", async () => {
  await build();
  write("index.ts", 'console.log(require("word"), "again");');
  await build();
  expect(await outputOf()).toBe("ran again");

  await cluster.kubectl(["delete", "pods", "--all"]);
  await until("the images to be removed", async () => {
    await image("prune", "--all");
    return !/app:1|<none>/.test((await image("list")).stdout);
  });
  await build();
  expect(await outputOf()).toBe("ran again");

  write("node_modules/word/index.js", 'module.exports = "RAN";');
  await build();
  expect(await outputOf()).toBe("RAN again");
});

test("earlier builds do not pile up, unless a workload names them or the user chose their tags", async () => {
  const small = mkdtempSync(join(dir, "small-"));
  const job = ["create", "cronjob", "web", "--image=web:tilt-build-2", "--schedule=0 0 29 2 *"];
  await cluster.kubectl(job);
  const tags = ["v1", ...Array.from({ length: 10 }, (_, i) => `tilt-build-${i + 1}`)];
  for (const tag of tags) {
    writeFileSync(join(small, "version"), tag);
    await image("build", small, "-t", `web:${tag}`);
  }
  const listed = (await image("list")).stdout.match(/(?<=web:)\S+/g);
  expect(new Set(listed)).toEqual(new Set(["v1", "tilt-build-2", ...tags.slice(-6)]));
});

test("prune keeps an image that only a CronJob names, also in a stopped cluster, unless forced", async () => {
  write("unused.ts", "");
  await image("build", project, "-t", "idle:1");
  await cluster.kubectl(["create", "cronjob", "idle", "--image=idle:1", "--schedule=0 0 29 2 *"]);
  const kept = {
    code: 0,
    stderr: expect.stringContaining("idle:1, which the CronJob default/idle names"),
  };
  expect(await image("prune", "--all")).toMatchObject(kept);
  await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
  expect(await image("prune", "--all")).toMatchObject(kept);
  expect((await image("list")).stdout).toContain("idle:1");
  await image("prune", "--all", "--force");
  expect((await image("list")).stdout).not.toContain("idle:1");
});
