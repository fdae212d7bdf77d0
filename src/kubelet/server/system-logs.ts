// GET /logs/… serves /var/log. Directories are listed as by Go's file server.
import { createReadStream } from "node:fs";
import { readdir, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import { HttpError, type Reply } from "./http.ts";

const escapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};
const escaped = (text: string) => text.replace(/[&<>"']/g, (c) => escapes[c]!);

async function page(directory: string): Promise<string> {
  const entries = await readdir(directory, { withFileTypes: true });
  const names = entries.map((e) => (e.isDirectory() ? `${e.name}/` : e.name)).sort();
  const links = names.map(
    (name) =>
      `<a href="./${escaped(name.split("/").map(encodeURIComponent).join("/"))}">${escaped(name)}</a>\n`,
  );
  return `<!doctype html>\n<pre>\n${links.join("")}</pre>\n`;
}

/**
 * @param parts path segments below the log directory
 * @throws HttpError 404, also for links that escape it, which a pod could create to read host files
 */
export async function systemLogs(
  parts: readonly string[],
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
  if (found.isDirectory()) return reply.text(200, await page(path), "text/html; charset=utf-8");
  if (!found.isFile()) throw missing();
  // Data that is appended during the response is not sent.
  reply.writeHead(200, "text/plain; charset=utf-8", found.size);
  if (found.size > 0)
    for await (const chunk of createReadStream(path, { end: found.size - 1 })) {
      if (reply.signal.aborted) return;
      await reply.write(chunk as Buffer);
    }
  reply.end();
}
