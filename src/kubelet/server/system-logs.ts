// GET /logs/… serves /var/log. Directories are listed as by Go's file server.
import { createReadStream } from "node:fs";
import { readdir, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { HttpError, type Reply, type RequestHead } from "./http.ts";

const escapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};
const escaped = (text: string) => text.replace(/[&<>"']/g, (c) => escapes[c]!);

/** @param base what the links start with, which a browser resolves against the page's URL */
async function page(directory: string, base: string): Promise<string> {
  const entries = await readdir(directory, { withFileTypes: true });
  const names = entries.map((e) => (e.isDirectory() ? `${e.name}/` : e.name)).sort();
  const links = names.map(
    (name) =>
      `<a href="${escaped(base)}${escaped(name.split("/").map(encodeURIComponent).join("/"))}">${escaped(name)}</a>\n`,
  );
  return `<!doctype html>\n<pre>\n${links.join("")}</pre>\n`;
}

/** The first and last byte of a header's single range. Other forms get the whole file. */
function rangeOf(
  header: string | undefined,
  size: number,
): [start: number, end: number] | undefined {
  const [, first, last] = /^bytes=(\d*)-(\d*)$/.exec(header ?? "") ?? [];
  if ((!first && !last) || size === 0) return undefined;
  const start = first ? Number(first) : Math.max(0, size - Number(last));
  const end = first && last ? Math.min(Number(last), size - 1) : size - 1;
  if (start > end) throw new HttpError(416, "invalid range: failed to overlap\n");
  return [start, end];
}

/**
 * @param parts path segments below the log directory
 * @throws HttpError 404, also for links that escape it, which a pod could create to read host files
 */
export async function systemLogs(
  parts: readonly string[],
  { url, headers }: Pick<RequestHead, "url" | "headers">,
  reply: Pick<Reply, "writeHead" | "write" | "end" | "text" | "signal">,
  directory = "/var/log",
): Promise<void> {
  const missing = () => new HttpError(404, "404 page not found\n");
  const real = (path: string) =>
    realpath(path).catch((error: NodeJS.ErrnoException) => {
      throw ["ENOENT", "ENOTDIR", "ELOOP"].includes(error.code ?? "") ? missing() : error;
    });
  const root = await real(directory);
  const path = await real(join(root, ...parts));
  if (path !== root && !path.startsWith(`${root}/`)) throw missing();
  const found = await stat(path);
  if (found.isDirectory()) {
    const lastSegment = url.split("?")[0]!.split("/").at(-1);
    const base = lastSegment ? `./${lastSegment}/` : "./";
    return reply.text(200, await page(path, base), "text/html; charset=utf-8");
  }
  if (!found.isFile()) throw missing();
  const modified = found.mtime.toUTCString();
  const isSameFile = (headers["if-range"] ?? modified) === modified;
  const range = isSameFile ? rangeOf(headers.range, found.size) : undefined;
  // Data that is appended during the response is not sent.
  const [start, end] = range ?? [0, found.size - 1];
  reply.writeHead(range ? 206 : 200, "text/plain; charset=utf-8", end - start + 1, [
    ...["accept-ranges", "bytes", "last-modified", modified],
    ...(range ? ["content-range", `bytes ${start}-${end}/${found.size}`] : []),
  ]);
  if (found.size > 0)
    for await (const chunk of createReadStream(path, { start, end })) {
      if (reply.signal.aborted) return;
      await reply.write(chunk as Buffer);
    }
  reply.end();
}
