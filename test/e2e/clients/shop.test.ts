// The tests of examples/shop with real pods: under `bun test` and vitest, as root and rootless, four
// files at a time, beside a cluster that serves the same host name and must get no request.
//
// @peers helm vitest deno
// @not-on-deno the library runs the package's own launcher
// @long
// @reads examples/shop/ src/library/ src/cmd/cluster/run
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { executable } from "../../../src/testing/executable.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { copyCheckout } from "../support/checkout.ts";
import { ok } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, UID, userCommand } from "../support/ordinary-user.ts";
import { postgres } from "../support/postgres.ts";
import { deno, helm, root, vitestModules } from "../support/tools.ts";

const BUN = process.execPath;
const TIMEOUT = 600_000;
const FILES = ["a", "b", "c", "d"];

const runners = {
  "bun:test": `${BUN} test --parallel=${FILES.length}`,
  vitest: `node ../node_modules/vitest/vitest.mjs run --maxWorkers=${FILES.length} --configLoader=native --no-cache`,
};

const OWN_ETC = `mkdir /run/etc /run/etc-work
  mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work /etc`;

const DEV = `kubun up --name dev --detach
  kubectl run api --image=kubun.dev/bun --port=80 --expose -- -e 'Bun.serve({ port: 80, fetch: () => (console.log("request"), new Response("dev")) })'
  kubectl create ingress shop --rule='shop.localhost/*=api:80' --default-backend=api:80
  curl -sf --retry 100 --retry-delay 1 --retry-all-errors http://shop.localhost`;

const needs = [...containers, ...postgres, "buildah", "docker-registry", "skopeo", "slirp4netns"];

describe.skipIf(lacks(...needs, "newuidmap", "/etc/subuid"))("beside dev", () => {
  let network: TestNetwork;
  let host: TestHost;
  let home: string;

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("laptop");
    await host.sh(OWN_ETC);
    await host.ok(["sh", join(root, "test/e2e/support/hub-mirror.sh"), BUN, host.address]);
    home = await addUser(host);
    cpSync(helm(), join(host.dir, "bin/helm"));
    await ok(["cp", "-a", vitestModules(), host.dir]);
    const installed = join(host.dir, "node_modules/kubun");
    await copyCheckout(installed);
    await ok([BUN, "scripts/library.ts"], {
      cwd: installed,
      env: { npm_command: "ci", INIT_CWD: installed },
      timeout: TIMEOUT,
    });
    // Saves the compilation at the first start.
    await ok(["sh", "-c", 'cp -a "$0" "$0.stamp" "$0.sum" dist; bin/kubun version', executable], {
      cwd: installed,
    });
    symlinkSync(join(host.dir, "node_modules"), join(host.home, "node_modules"));
    symlinkSync(join(host.dir, "node_modules"), join(home, "node_modules"));
    expect(await host.sh(DEV)).toEndWith("dev");
  }, TIMEOUT);
  afterAll(() => network?.[Symbol.asyncDispose]());

  /** Copies the example, with its test in several files, and runs them. */
  async function runTests(
    user: string,
    runner: keyof typeof runners,
    files: readonly string[],
    edit = ":",
  ) {
    const dir = join(user === "root" ? host.home : home, `shop-${crypto.randomUUID()}`);
    cpSync(join(root, "examples/shop"), dir, {
      recursive: true,
      filter: (path) => !path.endsWith("/test"),
    });
    const text = readFileSync(join(root, "examples/shop/test/orders.test.ts"), "utf8");
    mkdirSync(join(dir, "test"));
    for (const name of files)
      writeFileSync(join(dir, `test/${name}.test.ts`), text.replace('"bun:test"', `"${runner}"`));
    const script = `cd ${dir}; ${edit}; NO_COLOR=1 ${runners[runner]} 2>&1`;
    if (user === "root") return host.run(["sh", "-ec", script], { timeout: TIMEOUT });
    await ok(["chown", "-R", `${UID}`, dir]);
    return host.run(userCommand(home, script), { timeout: TIMEOUT });
  }

  async function expectDevUntouched(): Promise<void> {
    expect(await host.sh("kubectl logs api; kubectl get deployments,secrets -o name")).toBe(
      "request\n",
    );
    expect(await host.sh("ls $TMPDIR | grep kubun-run || true")).toBe("");
  }

  test.each([
    ["bun:test", "root"],
    ["bun:test", "rootless"],
    ["vitest", "root"],
    ["vitest", "rootless"],
  ] as const)(
    "four files pass at once: %s, %s",
    async (runner, user) => {
      const { code, stdout } = await runTests(user, runner, FILES);
      expect(code, stdout).toBe(0);
      expect(stdout).toMatch(/\b4 pass/);
      await expectDevUntouched();
    },
    TIMEOUT,
  );

  test(
    "a worker that names a missing column fails the test, which prints the cause",
    async () => {
      const edit = "sed -i 's/SET state/SET status/' src/worker.ts";
      const { code, stdout } = await runTests("root", "bun:test", ["a"], edit);
      expect(code, stdout).toBe(1);
      expect(stdout).toMatch(
        /Deployment.*worker.*column "status" of relation "orders" does not exist/s,
      );
      await expectDevUntouched();
    },
    TIMEOUT,
  );

  test.each([
    ["Node.js", () => "node"],
    ["Deno", () => `DENO_NO_UPDATE_CHECK=1 ${deno()} run --allow-all --node-modules-dir=manual`],
  ])(
    "the calls for real pods work on %s",
    async (_, runtime) => {
      cpSync(
        join(import.meta.dirname, "../testdata/real-pods.ts"),
        join(host.home, "real-pods.ts"),
      );
      await host.sh(`echo '{"type": "module"}' >package.json; ${runtime()} real-pods.ts`);
    },
    TIMEOUT,
  );
});
