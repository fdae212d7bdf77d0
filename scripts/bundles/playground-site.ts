// Builds the playground's static files, and serves them as a file host would.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { getMimeType } from "hono/utils/mime";
import { NOTICES_FILE, noticesOf } from "../../src/cmd/executable/notices.ts";
import { renderManual } from "./manual-site.ts";
import { buildWeb } from "./web-build.ts";

/** The text of each file, by its path in the site's directory. */
export type SiteFiles = ReadonlyMap<string, string>;

const sourceDir = join(import.meta.dirname, "../../src/playground");

const filesOf = async ({ outputs }: Bun.BuildOutput): Promise<SiteFiles> =>
  new Map(
    await Promise.all(
      outputs.map(async (output) => [basename(output.path), await output.text()] as const),
    ),
  );

const hashOf = (files: SiteFiles): string =>
  Bun.hash([...files.values()].sort().join()).toString(36);

async function buildWorker(): Promise<SiteFiles> {
  const outdir = mkdtempSync(join(tmpdir(), "kubun-playground-"));
  try {
    return await filesOf(
      await buildWeb({ entrypoints: [join(sourceDir, "worker/main.ts")], outdir }),
    );
  } finally {
    rmSync(outdir, { recursive: true });
  }
}

const bundle = async (entrypoint: string, options: Partial<Bun.BuildConfig>): Promise<SiteFiles> =>
  filesOf(
    await Bun.build({
      ...options,
      entrypoints: [join(sourceDir, entrypoint)],
      target: "browser",
      minify: true,
    }),
  );

/**
 * Every path except index.html, service-worker.js and the manual contains a hash, so that no cache
 * can mix the files of two builds.
 */
export async function buildPlayground(): Promise<SiteFiles> {
  const worker = await buildWorker();
  const workerDir = `cluster-${hashOf(worker)}`;
  const page = await bundle("page/index.html", {
    splitting: true,
    define: { WORKER_SCRIPT: JSON.stringify(`${workerDir}/main.js`) },
  });
  const files = new Map(page);
  for (const [name, text] of worker) files.set(`${workerDir}/${name}`, text);
  const serviceWorker = await bundle("service-worker.ts", {
    format: "iife",
    define: {
      HASHED_FILES: JSON.stringify([...files.keys()].filter((path) => path !== "index.html")),
    },
    // Browsers update their cache only if the service worker changes, so it must also change with
    // index.html.
    banner: `// Build ${hashOf(page)}`,
  });
  return new Map([
    ...files,
    ...serviceWorker,
    ...renderManual(),
    [`manual/${NOTICES_FILE}`, noticesOf(join(sourceDir, "../.."))],
  ]);
}

export interface ServeOptions {
  /** The default is any free port. */
  port?: number;
  /** The URL path of the site's directory, with a slash at both ends. */
  basePath?: string;
  /** Called with the path of each requested file, whether or not it exists. */
  onRequest?(path: string): void;
}

/** Serves the files on the loopback interface, with no header but their type. */
export const serveSite = (
  files: SiteFiles,
  { port = 0, basePath = "/", onRequest }: ServeOptions = {},
): Bun.Server<undefined> =>
  Bun.serve({
    hostname: "127.0.0.1",
    port,
    fetch({ url }) {
      const { pathname } = new URL(url);
      const path = pathname.startsWith(basePath)
        ? pathname.slice(basePath.length) || "index.html"
        : pathname;
      onRequest?.(path);
      if (!files.has(path)) return new Response("404 page not found\n", { status: 404 });
      return new Response(files.get(path), { headers: { "content-type": getMimeType(path)! } });
    },
  });
