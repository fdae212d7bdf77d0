// Bundles a web page with its scripts and styles.
import { basename } from "node:path";
import type { HTMLBundle } from "bun";
import { isExecutable, sourceFile } from "./program.ts";

export interface PageFile {
  /** Relative to the page's URL; "" is the page itself. */
  readonly path: string;
  readonly type: string;
  readonly etag: string;
  readonly bytes: Uint8Array;
}

/**
 * Returns a page's files. The executable embeds them; from source, they are bundled now.
 * @param bundle the result of importing the page
 * @param source the page's path below src/
 */
export async function bundledPageFiles(bundle: HTMLBundle, source: string): Promise<PageFile[]> {
  const outputs = isExecutable
    ? bundle.files!.map(({ path, headers }) => ({
        path,
        type: headers["content-type"],
        file: Bun.file(path),
      }))
    : (
        await Bun.build({
          entrypoints: [sourceFile(source)],
          target: "browser",
          minify: true,
          splitting: true,
        })
      ).outputs.map((file) => ({
        path: file.path,
        type: file.type,
        file,
      }));
  const names = new Set(outputs.map(({ path }) => basename(path)));
  // In an executable, the page and its scripts refer to each other by absolute paths such as
  // "/app.js". Make those paths relative.
  const withRelativePaths = (text: string): string =>
    text.replace(/"\/([\w.-]+)"/g, (all, name: string) => (names.has(name) ? `"./${name}"` : all));
  return Promise.all(
    outputs.map(async ({ path, type, file }) => {
      const isPage = path.endsWith(".html");
      const bytes = /\.(html|js|css)$/.test(path)
        ? Buffer.from(withRelativePaths(await file.text()))
        : new Uint8Array(await file.arrayBuffer());
      return {
        path: isPage ? "" : basename(path),
        type,
        bytes,
        etag: `"${Bun.hash(bytes).toString(36)}"`,
      };
    }),
  );
}
