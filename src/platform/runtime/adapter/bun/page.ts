// Bundles a web page with its scripts and styles.
import { basename, resolve } from "node:path";
import type { HTMLBundle } from "bun";
import type { PageFile } from "../../model/page.ts";

/**
 * Returns a page's files. The executable embeds them; from source, they are bundled now.
 * @param bundle the result of importing the page
 * @param source the page's path
 */
export async function bundledPageFiles(
  bundle: HTMLBundle | undefined,
  source: string,
): Promise<PageFile[]> {
  const outputs = bundle?.files
    ? bundle.files.map(({ path, headers }) => ({
        path,
        type: headers["content-type"],
        // In a bundle that is no executable, the paths are relative to the bundle.
        file: Bun.file(resolve(import.meta.dir, path)),
      }))
    : (
        await Bun.build({
          entrypoints: [source],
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
  // "/app.js", and in a bundle by paths such as "../../app.js". Here, all are in one directory.
  const withRelativePaths = (text: string): string =>
    text.replace(/"(?:\.{0,2}\/)+([\w.-]+)"/g, (all, name: string) =>
      names.has(name) ? `"./${name}"` : all,
    );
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
