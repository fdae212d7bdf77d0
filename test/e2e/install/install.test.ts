// The package as a user gets it: installed into an empty directory, or as one executable without
// the repository, packages and Bun.
//
// @needs network
// @peers deno
// @slow-peers nodejs
// @not-on-deno it tests the executable and its packaging
// @long
// @reads package.json bin/ scripts/library.ts scripts/bundles/ src/library/
// @reads src/cmd/executable/

import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import ourPackage from "../../../package.json" with { type: "json" };
import { linksOf, resolves } from "../../../scripts/docs/doc-links.ts";
import { findProcesses } from "../../../src/cluster/processes/find.ts";
import { noticesOf } from "../../../src/cmd/executable/notices.ts";
import { exhaustive, lacks, type Need, unmet } from "../../../src/testing/needs.ts";
import { copyCheckout } from "../support/checkout.ts";
import { ok, run, TestCluster, until } from "../support/cluster.ts";
import { visitConsole } from "../support/console.ts";
import { machineState } from "../support/machine.ts";
import { OwnMachine } from "../support/own-machine.ts";
import { deno, kubectlOnPath, root } from "../support/tools.ts";
import { checkViteProject } from "../support/vite-project.ts";

// Each test installs packages and compiles kubun, beside other tests that have priority.
setDefaultTimeout(900_000);

const scratch = mkdtempSync(join(tmpdir(), "kubun-install-"));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Caches of this test alone, so that nothing is there that an install does not fetch. */
const env = { npm_config_cache: join(scratch, "npm"), BUN_INSTALL_CACHE_DIR: join(scratch, "bun") };
const bun = process.execPath;
const file = join(scratch, "kubun.tgz");
/** Has only the current commit, because an install clones and indexes the whole history. */
const origin = join(scratch, "kubun.git");
const git = `git+file://${origin}`;
const repository: Need = ["a git repository", (await run(["git", "rev-parse", "HEAD"])).code === 0];

/** Packing and building write to dist/, which other tests run from at the same time. */
const checkout = join(scratch, "checkout");

beforeAll(async () => {
  if (!unmet(repository))
    await ok(["git", "clone", "--bare", "--depth=1", `file://${root}`, origin]);
  await copyCheckout(checkout);
  const [packed] = JSON.parse(
    await ok(["npm", "pack", "--json", "--pack-destination", scratch], {
      cwd: checkout,
      env,
      timeout: 600_000,
    }),
  ) as {
    filename: string;
  }[];
  copyFileSync(join(scratch, packed!.filename), file);
});

const SPAWN_BUN = `for (const program of ["bun", "node", process.execPath])
  Bun.spawnSync([program, "-e", "console.log(6 * 7)"], { env: { PATH: process.env.PATH }, stdout: "inherit" })`;

/** Writes a scheduler plugin that imports an npm package, and returns its path. */
function writePlugin(dir: string): string {
  mkdirSync(join(dir, "node_modules/reasons"), { recursive: true });
  writeFileSync(join(dir, "node_modules/reasons/package.json"), '{ "exports": "./all.mjs" }');
  writeFileSync(
    join(dir, "node_modules/reasons/all.mjs"),
    'export default "reason from a package"',
  );
  writeFileSync(
    join(dir, "plugin.ts"),
    'import reason from "reasons"; export default { name: "None", create: () => ({ filter: () => reason }) }',
  );
  return join(dir, "plugin.ts");
}

/**
 * The README's example on a cluster that `program` starts, where there is no network to fetch
 * anything from.
 */
async function runExample(
  program: readonly string[],
  examples: string,
  machine: OwnMachine,
  flags: string[] = [],
): Promise<void> {
  let id = "";
  {
    await using cluster = await TestCluster.up(flags, { program, machine });
    id = cluster.state.id;
    // The machine may not see a kubectl that this repository fetched.
    const kubectl = join(cluster.dir, "kubectl");
    copyFileSync(kubectlOnPath(), kubectl);
    await cluster.kubectl(["apply", "-f", join(examples, "hello")], { kubectl });
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"], { kubectl });
    const ip = await cluster.kubectl(
      ["get", "service", "hello", "-o", "jsonpath={.spec.clusterIP}"],
      { kubectl },
    );
    expect(
      await until("the page", () =>
        ok(["curl", "-sS", "--max-time", "5", `http://${ip}/`], { machine }),
      ),
    ).toMatch(/^Hello from hello-/);
    const page = await cluster.kubectl(["get", "--raw", "/console/"], { kubectl });
    const script = /src="\.\/([^"]+)"/.exec(page)?.[1];
    expect(
      (await cluster.kubectl(["get", "--raw", `/console/${script}`], { kubectl })).length,
    ).toBeGreaterThan(10_000);
    expect(await machine.ok(["readlink", `/proc/${cluster.state.pid}/exe`])).toEndWith("/kubun\n");
    await visitConsole(machine, [...program, "console", `--data-dir=${cluster.dataDir}`]);
    expect(
      await cluster.kubectl(["exec", "deployment/hello", "--", "bun", "-e", SPAWN_BUN], {
        kubectl,
      }),
    ).toBe("42\n42\n42\n");
    const plugin = writePlugin(join(cluster.dir, "plugin"));
    const explain = [
      "explain-scheduling",
      `--kubeconfig=${cluster.kubeconfig}`,
      "-f",
      "-",
      `--plugin=${plugin}`,
    ];
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "p" },
      spec: { containers: [{ name: "c", image: "x" }] },
    };
    const explained = await cluster.kubun(explain, { stdin: JSON.stringify(pod) });
    expect(explained.stdout + explained.stderr).toContain("reason from a package");
    if (flags.includes("--flannel-backend=udp")) {
      // Pods' packets to a subnet that no node has come to the backend's thread, which answers.
      const subnet = cluster.state.podCidr.replace(/\d+\.\d+\/.*/, "200.2");
      const { stderr } = await run(["bash", "-c", `exec 3<>/dev/tcp/${subnet}/80`], {
        machine,
        timeout: 5000,
      });
      expect(stderr).toContain("unreachable");
    }
  }
  const left = Object.values(machineState()).flat();
  expect(left.filter((name) => name.includes(id))).toEqual([]);
}

const tsc = join(root, "node_modules/.bin/tsc");

/** Makes a directory a project with the tests of testdata/library. */
async function addLibraryTests(dir: string): Promise<void> {
  cpSync(join(import.meta.dirname, "../testdata/library"), dir, { recursive: true });
  const manifest = Bun.file(join(dir, "package.json"));
  await manifest.write(
    JSON.stringify({ ...((await manifest.exists()) ? await manifest.json() : {}), type: "module" }),
  );
}

/**
 * Strict `tsc` without the types of any runtime, the library's tests on Node.js, and a program that
 * is killed.
 */
async function useOnNode(dir: string): Promise<void> {
  await addLibraryTests(dir);
  await ok([tsc, "-p", "."], { cwd: dir });
  expect(await ok(["node", "--test-reporter=tap", "node.mjs"], { cwd: dir })).toMatch(
    /^# pass [1-9]/m,
  );
  await using program = Bun.spawn(["node", "killed.mjs"], { cwd: dir, stdout: "pipe" });
  const kubeconfig = new TextDecoder()
    .decode((await program.stdout.getReader().read()).value)
    .trim();
  const isHost = (args: readonly string[]) =>
    args.some((arg) => arg.startsWith(dir) && arg.endsWith("/child-host.js"));
  const hosts = () => findProcesses((args) => (isHost(args) ? {} : undefined)).length;
  expect([existsSync(kubeconfig), hosts()]).toEqual([true, 1]);
  program.kill("SIGKILL");
  await until("the child process to exit", () => hosts() === 0);
  expect(existsSync(kubeconfig)).toBe(false);
}

/** npm 12 refuses git URLs and install scripts unless they are allowed. */
const npm12 = ["npx", "--yes", "npm@12.2.3"];

const sources: { title: string; install: string[]; start: string[]; needs?: Need[] }[] = [
  {
    title: "npm 12 install FILE",
    install: [...npm12, "install", file],
    start: ["npx", "kubun"],
    needs: [exhaustive],
  },
  {
    title: "npm 12 install from git",
    install: [...npm12, "install", "--allow-git=root", git],
    start: ["npx", "kubun"],
    needs: [repository, exhaustive],
  },
  {
    title: "npm install FILE, without install scripts",
    install: ["npm", "install", "--ignore-scripts", file],
    start: ["npx", "kubun"],
  },
  {
    title: "npm install from git",
    install: ["npm", "install", git],
    start: ["npx", "kubun"],
    needs: [repository, exhaustive],
  },
  { title: "bun add FILE", install: [bun, "add", file], start: [bun, "x", "kubun"] },
  {
    title: "bun add from git",
    install: [bun, "add", git],
    start: [bun, "x", "kubun"],
    needs: [repository],
  },
];

for (const { title, install, start, needs = [] } of sources)
  test.skipIf(lacks(...needs))(title, async () => {
    const dir = join(scratch, title.replaceAll(/\W/g, "-"));
    mkdirSync(dir);
    await ok(install, { cwd: dir, env, timeout: 600_000 });
    expect(existsSync(join(dir, "node_modules/kubun/proto/kubun/cluster/v1/cluster.proto"))).toBe(
      true,
    );
    if (install.includes(file)) {
      const packed = (path: string): string =>
        readFileSync(join(dir, "node_modules/kubun", path), "utf8");
      expect(packed("dist/commit")).toBe(readFileSync(join(checkout, "release/commit"), "utf8"));
      expect(packed("dist/THIRD-PARTY-NOTICES.txt")).toContain("\nhono ");
      const pages = linksOf("README.md", packed("README.md")).filter((link) =>
        link.file.endsWith(".md"),
      );
      expect(pages.filter((link) => !resolves(join(dir, "node_modules/kubun"), link))).toEqual([]);
    }
    const manager = install[0] === bun ? bun : "npm";
    if (manager === "npm") await useOnNode(dir);
    await using machine = await OwnMachine.boot();
    await runExample(
      ["env", "-C", dir, ...start],
      join(dir, "node_modules/kubun/examples"),
      machine,
    );
    await ok([manager, "remove", "kubun"], { cwd: dir, env });
    expect(
      readdirSync(dir)
        .filter((name) => name === "node_modules")
        .flatMap((name) => readdirSync(join(dir, name))),
    ).not.toContain("kubun");
  });

/** `options` are those of a second `tsc`, with the types of the runtime. */
const projects: Record<string, () => { install: string[]; options?: object; test: string[] }> = {
  vitest: () => ({
    install: ["npm", "install", file, "vitest@5.1.2", "@types/node@26.6.13"],
    // The declarations of vitest conflict with those of chai. The first `tsc` has checked ours.
    options: { types: ["node"], lib: ["es2022", "dom"], skipLibCheck: true },
    test: ["npx", "vitest", "run", "vitest.spec.ts"],
  }),
  bun: () => ({
    install: [bun, "add", file, `bun-types@${ourPackage.devDependencies["bun-types"]}`],
    options: { types: ["bun-types"], lib: ["esnext"], module: "preserve" },
    test: [bun, "test", "./bun.spec.ts"],
  }),
  // `deno test` checks the types itself.
  deno: () => ({
    install: ["npm", "install", file],
    test: [deno(), "test", "--allow-all", "deno.spec.ts"],
  }),
};

for (const [name, project] of Object.entries(projects))
  test.skipIf(lacks(exhaustive))(
    `a fresh project passes its tests and type check with ${name}`,
    async () => {
      const { install, options, test: command } = project();
      const dir = join(scratch, `project-${name}`);
      await addLibraryTests(dir);
      await ok(install, { cwd: dir, env, timeout: 600_000 });
      await ok([tsc, "-p", "."], { cwd: dir });
      const config = {
        extends: "./tsconfig.json",
        compilerOptions: { ...options, noEmit: true },
        files: [`${name}.spec.ts`],
      };
      writeFileSync(join(dir, "tsconfig.test.json"), JSON.stringify(config));
      if (options) await ok([tsc, "-p", "tsconfig.test.json"], { cwd: dir });
      const { code, stdout, stderr } = await run(command, {
        cwd: dir,
        env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" },
        timeout: 600_000,
      });
      expect([code, stdout + stderr]).toEqual([0, expect.stringMatching(/\b[1-9]\d* pass/)]);
    },
  );

test.skipIf(lacks(exhaustive)).each(["29.7.0", "30.5.2"])(
  "a fresh project passes its tests with Jest %s",
  async (version) => {
    const dir = join(scratch, `project-jest-${version}`);
    await addLibraryTests(dir);
    await ok(["npm", "install", file, `jest@${version}`], { cwd: dir, env, timeout: 600_000 });
    await ok([tsc, "-p", "."], { cwd: dir });
    await ok(
      [
        tsc,
        "-p",
        ".",
        "--module",
        "commonjs",
        "--moduleResolution",
        "bundler",
        "--noCheck",
        "--outDir",
        "commonjs",
      ],
      { cwd: dir },
    );
    writeFileSync(join(dir, "commonjs/package.json"), "{}");
    for (const [name, NODE_OPTIONS] of Object.entries({
      "jest.test.cjs": "",
      "jest.test.mjs": "--experimental-vm-modules",
    }))
      await ok(["npx", "jest", "--transform={}", `--testMatch=**/${name}`], {
        cwd: dir,
        env: { NODE_OPTIONS },
        timeout: 600_000,
      });
  },
);

test.skipIf(lacks(exhaustive, "chromium"))(
  "a fresh project passes its test of kubun/web in a browser, with Vite",
  async () => {
    const dir = join(scratch, "project-vite");
    await Bun.write(join(dir, "package.json"), '{ "type": "module" }');
    await ok(["npm", "install", file, "vite@8.4.6"], { cwd: dir, env, timeout: 600_000 });
    await checkViteProject(dir);
  },
);

describe("npm run build", () => {
  test("makes an executable that needs no repository, no packages and no Bun", async () => {
    await ok(["npm", "run", "build"], { cwd: checkout, timeout: 600_000 });
    const dir = join(scratch, "alone");
    mkdirSync(dir);
    copyFileSync(join(checkout, "dist/kubun"), join(dir, "kubun"));
    await ok(["cp", "-r", join(root, "examples"), dir]);
    // Another project's, which is not kubun's to run.
    writeFileSync(join(dir, "bunfig.toml"), 'preload = ["./missing.js"]\n');
    for (const name of ["package.json", "tsconfig.json"])
      writeFileSync(join(dir, name), "{ broken");
    expect(await run(["./kubun", "version"], { cwd: dir })).toMatchObject({ code: 0, stderr: "" });
    expect(await ok(["./kubun", "version"], { cwd: dir })).toContain(
      `\ncommit ${readFileSync(join(checkout, "release/commit"), "utf8")}`,
    );
    expect(await ok(["./kubun", "licenses"], { cwd: dir })).toBe(noticesOf(root));
    await using machine = await OwnMachine.boot();
    for (const sources of [checkout, root])
      await machine.ok(["mount", "-t", "tmpfs", "none", sources]);
    const clean = ["env", "-i", "-C", dir, "PATH=/usr/sbin:/usr/bin:/sbin:/bin", `HOME=${dir}`];
    expect(await machine.ok([...clean, "sh", "-c", "command -v bun || echo none"])).toBe("none\n");
    await runExample([...clean, "./kubun"], join(dir, "examples"), machine, [
      "--network=flannel",
      "--flannel-backend=udp",
    ]);
  });
});
