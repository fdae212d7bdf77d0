// examples/pods-page as its users run it: in Chromium, by way of kubectl proxy.
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApiServer } from "../../testing/api-server.ts";
import { openPage } from "../../testing/chromium.ts";
import { lacks } from "../../testing/needs.ts";
import { startKubelet } from "./testing/kubelet.ts";

/** Bundles the README's snippet into readme.js, which exports its result. */
function buildReadmeSnippet(outdir: string): Promise<unknown> {
  const root = join(import.meta.dirname, "../../..");
  const [, snippet] = /```ts\n(.+?)```/s.exec(readFileSync(join(root, "README.md"), "utf8"))!;
  const entrypoint = join(root, "readme.ts");
  const files = { [entrypoint]: `${snippet}export { pods };` };
  return Bun.build({ entrypoints: [entrypoint], files, outdir });
}

test.skipIf(lacks("kubectl", "chromium"))(
  "a page lists pods over gRPC-Web and follows them, and can apply, delete and run commands",
  async () => {
    await using s = await startApiServer({ grpcExecThroughProxy: true });
    await using _ = await startKubelet(s);
    const dir = mkdtempSync(join(tmpdir(), "kubun-page-"));
    const example = join(import.meta.dirname, "../../../examples/pods-page/index.html");
    const calls = join(import.meta.dirname, "testing/page-calls.ts");
    for (const entrypoint of [example, calls])
      expect((await Bun.build({ entrypoints: [entrypoint], outdir: dir })).success).toBe(true);
    await buildReadmeSnippet(dir);
    const proxy = Bun.spawn(
      ["kubectl", "proxy", "--port=0", `--www=${dir}`, "--www-prefix=/page/"],
      {
        env: { ...process.env, KUBECONFIG: s.kubeconfig, HOME: dir },
        stdout: "pipe",
      },
    );
    try {
      const reader = proxy.stdout.getReader();
      const started = new TextDecoder().decode((await reader.read()).value);
      const address = /127\.0\.0\.1:\d+/.exec(started)?.[0];
      const pod = (name: string) => ({
        metadata: { name },
        spec: { containers: [{ name: "c", image: "x" }] },
      });
      const pods = "/api/v1/namespaces/default/pods";
      await s.call("POST", pods, pod("first"));
      await using page = await openPage(`http://${address}/page/`);
      await page.until(`document.body.innerText.includes("first: Pending")`);
      expect(
        await page.evaluate(
          `import("/page/readme.js").then(({ pods }) => pods.map((p) => p.metadata.name))`,
        ),
      ).toContain("first");
      await s.call("POST", pods, pod("second"));
      await page.until(`document.body.innerText.includes("second: Pending")`);
      await s.call("DELETE", `${pods}/first`);
      await page.until(`!document.body.innerText.includes("first")`);
      const did = await page.evaluate(
        `import("/page/page-calls.js").then(({ callAll }) => callAll(location.origin))`,
      );
      expect(did).toEqual({
        listed: 1,
        event: "DELETED",
        stdout: "got x",
        stderr: "ran echo a\n",
        exitCode: 7,
      });
    } finally {
      proxy.kill();
      await proxy.exited;
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
