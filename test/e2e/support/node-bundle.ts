// Bundles a test's program, so that Bun, Deno and Node.js can all run it.

/** For Node.js 20. */
const WITH_RESOLVERS =
  "Promise.withResolvers ??= () => { const r = {}; r.promise = new Promise((a, b) => { r.resolve = a; r.reject = b; }); return r; };";

/** Writes client.mjs in `outdir`. */
export async function bundleForNode(entrypoint: string, outdir: string): Promise<void> {
  await Bun.build({
    entrypoints: [entrypoint],
    outdir,
    target: "node",
    naming: "client.mjs",
    banner: WITH_RESOLVERS,
  });
}
