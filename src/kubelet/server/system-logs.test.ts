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

async function get(...parts: string[]): Promise<string> {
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
  await systemLogs(parts, reply, logs);
  return text;
}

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
