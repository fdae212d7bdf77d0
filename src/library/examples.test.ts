// Runs the examples in the library's page and doc comments.
//
// @reads docs/library.md
// @integration
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacks } from "../testing/needs.ts";

const root = join(import.meta.dirname, "../..");

/** Extracts the TypeScript blocks from Markdown or a doc comment. */
const examplesOf = (text: string): string[] =>
  Array.from(text.matchAll(/^( *\* )?```ts\n([\s\S]*?)^\1```/gm), ([, stars = "", code = ""]) =>
    stars ? code.replace(/^ *\* ?/gm, "") : code,
  );

/** An example without imports is wrapped in a test that provides a cluster. */
const runnable = (code: string): string =>
  code.includes("import ")
    ? code
    : `import { expect, test } from "bun:test";
import { builtin, Cluster, InformerFactory, operate } from "kubun";
test("goes on", async () => {
  await using cluster = await Cluster.start({ nodes: 3, simulated: true });
  const { client } = cluster;
${code}});`;

test.skipIf(lacks("kubectl"))("every documented example passes", async () => {
  // The import "kubun" resolves only within the package's directory.
  mkdirSync(join(root, ".cache"), { recursive: true });
  const dir = mkdtempSync(join(root, ".cache/examples-"));
  try {
    const examples = [
      "docs/library.md",
      "docs/clone.md",
      "src/library/cluster.ts",
      "src/client/informer.ts",
      "src/client/operator.ts",
    ]
      .flatMap((file) => examplesOf(readFileSync(join(root, file), "utf8")))
      // These examples need the reader's own kubeconfig.
      .filter((code) => !code.includes("Client.connect("));
    expect(examples.length).toBeGreaterThan(6);
    for (const [i, code] of examples.entries())
      writeFileSync(join(dir, `example-${i}.test.ts`), runnable(code));
    const child = Bun.spawn([process.execPath, "test", "--timeout=60000", dir], {
      cwd: root,
      stdout: "pipe",
      stderr: "pipe",
    });
    const [output, code] = await Promise.all([new Response(child.stderr).text(), child.exited]);
    expect(code, output).toBe(0);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
