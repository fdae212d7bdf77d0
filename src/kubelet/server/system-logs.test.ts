import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemLogs } from "./system-logs.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-system-logs-"));
afterAll(() => rmSync(dir, { recursive: true }));
const logs = join(dir, "log");
mkdirSync(join(logs, "apt"), { recursive: true });
writeFileSync(join(dir, "secret"), "not for you");
writeFileSync(join(logs, "syslog"), "a line\n");
writeFileSync(join(logs, "a<b"), "");
symlinkSync("syslog", join(logs, "latest"));
symlinkSync("../secret", join(logs, "out"));

async function request(parts: string[], url: string, headers = {}): Promise<string> {
  let text = "";
  const reply = {
    signal: new AbortController().signal,
    writeHead: () => {},
    end: () => {},
    write: async (chunk: Uint8Array | string) => {
      text += Buffer.from(chunk as Uint8Array).toString();
    },
    text: (_status: number, body: string) => {
      text = body;
    },
  };
  await systemLogs(parts, { url, headers }, reply, logs);
  return text;
}

const get = (...parts: string[]): Promise<string> => request(parts, "/logs/");

test("the links of a directory work also if its URL has no final slash", async () => {
  expect(await request([], "/logs/")).toContain('href="./syslog"');
  expect(await request([], "/logs?x=/")).toContain('href="./logs/syslog"');
});

test("a Range header selects a part of a file", async () => {
  const part = (range: string) => request(["syslog"], "/logs/syslog", { range });
  const ranges = ["bytes=2-", "bytes=2-3", "bytes=-3", "bytes=2-99", "bytes=0-1,3-4"];
  expect(await Promise.all(ranges.map(part))).toEqual([
    "line\n",
    "li",
    "ne\n",
    "line\n",
    "a line\n",
  ]);
  await expect(part("bytes=7-")).rejects.toMatchObject({ status: 416 });
});

test("directories are listed and files are served unchanged", async () => {
  expect((await get()).match(/>[^<\n]+</g)).toEqual([
    ">a&lt;b<",
    ">apt/<",
    ">latest<",
    ">out<",
    ">syslog<",
  ]);
  expect(await get("syslog")).toBe("a line\n");
  expect(await get("latest")).toBe("a line\n");
  expect(await get("a<b")).toBe("");
});

test("neither paths nor links escape the log directory", async () => {
  for (const parts of [["out"], ["..", "secret"], ["../secret"], ["nothing"], ["syslog", "x"]])
    await expect(get(...parts)).rejects.toMatchObject({ status: 404 });
});
