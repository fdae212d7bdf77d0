// A developer's day with the manifests of docs/tutorial.md, and with a browser open.
//
// @peers vite vitest
// @long
// @slow-variants containerd
// @reads examples/app/ src/cmd/image/ src/runtime/build/ src/runtime/cni/ src/runtime/images/
// @reads src/runtime/containerd/programs.ts
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { bridgeName } from "../../../src/network/bridge.ts";
import { MIB } from "../../../src/platform/byte-size.ts";
import { openPage } from "../../../src/testing/browser.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { ok, TestCluster, until } from "../support/cluster.ts";
import { root, viteModules, vitestModules } from "../support/tools.ts";

const ROUNDS = 20;
const PROJECT_MIB = 250;
const MAX_GROWTH_MIB = 50;
const OWNER = 4321;
const APP_URL = "http://app.localhost";
const ONLY_LOOPBACK =
  "--host-resolver-rules=MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";

const example = join(root, "examples/app");
const manifest = (name: string): string => readFileSync(join(example, "k8s", name), "utf8");

function writeFiles(dir: string, files: Record<string, string | Buffer>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), content);
  }
}

async function apply(cluster: TestCluster, text: string): Promise<void> {
  await cluster.kubectl(["apply", "-f", "-"], { stdin: text });
}

async function untilRolledOut(cluster: TestCluster): Promise<void> {
  await cluster.kubectl(["rollout", "status", "deployment/app"]);
}

const get = (path: string): Promise<string> => ok(["curl", "-fsS", APP_URL + path]);

const untilServed = (text: string): Promise<unknown> =>
  until(`the application to answer ${text}`, async () => (await get("/")).startsWith(text));

/** The MiB in a directory, without what is mounted there. */
async function sizeOf(dir: string): Promise<number> {
  mkdirSync(dir, { recursive: true });
  // Files may vanish meanwhile, for which du fails after it has printed the sum.
  return Number.parseInt(await ok(["sh", "-c", 'du -skx "$0" || true', dir]), 10) / 1024;
}

/** Shows the text once the page is connected to Vite, which tells only such pages of a save. */
const pageScript = (text: string): string => `
  import.meta.hot.on("hello", () => document.body.append("${text}"));
  import.meta.hot.send("hello");`;

const VITE_PROJECT = {
  "package.json": JSON.stringify({ type: "module", scripts: { dev: "vite --host --port 3000" } }),
  "index.html": '<body><script type="module" src="/main.ts"></script></body>',
  "main.ts": pageScript("Save 0"),
  "vite.config.ts": `
    import { Database } from "bun:sqlite";
    const database = new Database("visits.db");
    database.run("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS visits (id INTEGER PRIMARY KEY)");
    const count = (_, response) =>
      response.end(String(database.run("INSERT INTO visits DEFAULT VALUES").lastInsertRowid));
    function configureServer(server) {
      server.middlewares.use("/visits", count);
      server.ws.on("hello", (_, client) => client.send("hello"));
    }
    export default { plugins: [{ name: "visits", configureServer }] };`,
};

test.skipIf(lacks(...containers, "chromium", "curl"))(
  "the recipe for sources runs Vite and a SQLite file as the user, and serves every save",
  async () => {
    await using cluster = await TestCluster.up();
    const project = join(cluster.dir, "project");
    writeFiles(project, VITE_PROJECT);
    await ok(["cp", "-a", viteModules(), project]);
    await ok(["chown", "-hR", `${OWNER}:${OWNER}`, project]);
    const recipe = manifest("dev.yaml").replace("PROJECT", project);
    await apply(cluster, recipe.replaceAll("1000", String(OWNER)));
    await apply(cluster, manifest("service.yaml"));
    await untilRolledOut(cluster);
    expect(await until("Vite", () => get("/visits"))).toBe("1");

    await using page = await openPage(APP_URL, { args: [ONLY_LOOPBACK] });
    await page.waitForText("Save 0");
    const source = join(project, "main.ts");
    for (let save = 1; save <= 12; save++) {
      // Vim saves like this.
      renameSync(source, `${source}~`);
      writeFileSync(source, pageScript(`Save ${save}`));
      rmSync(`${source}~`);
      await page.waitForText(`Save ${save}`);
    }

    await cluster.kubectl(["delete", "pods", "--all"]);
    expect(await until("the next pod", () => get("/visits"))).toBe("2");
    const others = await ok(["find", project, "!", "-user", String(OWNER)]);
    expect(others, "files that are not the user's, apart from the edited one").toBe(`${source}\n`);
  },
  600_000,
);

/** Writes the tutorial's application with Vitest, and with packages that fill it up. */
async function writeLargeProject(project: string): Promise<void> {
  mkdirSync(project);
  await ok(["cp", "-a", join(example, "src"), join(example, "package.json"), project]);
  await ok(["cp", "-a", vitestModules(), project]);
  await ok(["cp", "-rL", join(root, "node_modules/hono"), join(project, "node_modules")]);
  writeFiles(project, {
    "src/greeting.test.ts": `
      import { expect, test } from "vitest";
      import { greeting } from "./greeting.ts";
      test("the greeting has the pod's name", () => expect(greeting("pod")).toMatch(/from pod$/));`,
  });
  const missing = PROJECT_MIB - (await sizeOf(project));
  for (let i = 0; i < missing; i++) {
    const letter = (10 + (i % 26)).toString(36);
    writeFiles(project, { [`node_modules/${letter}-filler/${i}`]: randomBytes(MIB) });
  }
}

/** Chromium has six connections to a host, and aborts the requests that wait for one. */
const UNRELATED_PAGE = `<script>
  var [answered, failures] = [0, []];
  for (let i = 0; i < 10; i++)
    (async () => {
      for (;;)
        await fetch("/slow", { cache: "no-store" }).then(() => answered++, (error) => failures.push(String(error)));
    })();
</script>`;

function serveUnrelatedPage(): Bun.Server<undefined> {
  const headers = { "content-type": "text/html" };
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/": new Response(UNRELATED_PAGE, { headers }),
      "/slow": () => Bun.sleep(1000).then(() => new Response()),
    },
  });
}

test.skipIf(lacks(...containers, "chromium", "curl", "node"))(
  "twenty rounds of edit, Vitest, build and deploy, and a rollback, fail no request of Chromium and add little to the disk",
  async () => {
    await using cluster = await TestCluster.up();
    const project = join(cluster.dir, "project");
    const buildCache = join(cluster.dir, "cache");
    const idFile = join(cluster.dir, "id");
    await writeLargeProject(project);

    /** Returns the image's ID. */
    async function editTestAndBuild(round: number): Promise<string> {
      const greeting = `export const greeting = (pod: string) => \`Round ${round} from \${pod}\`;`;
      writeFiles(project, { "src/greeting.ts": greeting });
      await ok(["node_modules/.bin/vitest", "run"], { cwd: project });
      const flags = ["-t", "app:dev", `--iidfile=${idFile}`, `--data-dir=${cluster.dataDir}`];
      const env = { XDG_CACHE_HOME: buildCache };
      const { code, stderr } = await cluster.kubun(["image", "build", project, ...flags], { env });
      expect(code, stderr).toBe(0);
      expect(stderr).not.toContain("Warning");
      return readFileSync(idFile, "utf8");
    }

    await using server = serveUnrelatedPage();
    await using page = await openPage(server.url.href, { args: [ONLY_LOOPBACK] });
    await page.until("answered > 0");

    await apply(cluster, manifest("deployment.yaml").replace("app:dev", await editTestAndBuild(0)));
    await apply(cluster, manifest("service.yaml"));
    await untilServed("Round 0 ");
    const stores = [cluster.dataDir, buildCache, process.env.KUBUN_HOME!];
    const before = await Promise.all(stores.map(sizeOf));

    for (let round = 1; round <= ROUNDS; round++) {
      const id = await editTestAndBuild(round);
      await cluster.kubectl(["set", "image", "deployment/app", `app=${id}`]);
      await untilRolledOut(cluster);
      await untilServed(`Round ${round} `);
    }
    await cluster.kubectl(["rollout", "undo", "deployment/app"]);
    await untilRolledOut(cluster);
    await untilServed(`Round ${ROUNDS - 1} `);

    // What one store has freed since the first build must not hide another's growth.
    const after = await Promise.all(stores.map(sizeOf));
    const growth = after.reduce((sum, size, i) => sum + Math.max(0, size - before[i]!), 0);
    const answered = await page.evaluate<number>("answered");
    console.log(`The rounds added ${growth.toFixed(1)} MiB. Chromium made ${answered} requests.`);
    expect(await page.evaluate<string[]>("failures")).toEqual([]);
    expect(growth).toBeLessThan(MAX_GROWTH_MIB);

    // A new address does fail the page's requests.
    await ok(["ip", "address", "add", "192.0.2.1/32", "dev", bridgeName(cluster.state.id)]);
    await page.until("failures.length > 0");
  },
  900_000,
);
