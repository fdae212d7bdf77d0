// Bundles a test's program, so that Bun, Deno and Node.js can all run it.

/** Writes client.mjs in `outdir`. */
export async function bundleForNode(entrypoint: string, outdir: string): Promise<void> {
  await Bun.build({
    entrypoints: [entrypoint],
    outdir,
    target: "node",
    naming: "client.mjs",
  });
}
