import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseLogQuery, queryLogs } from "./log-query.ts";

const parse = (text: string) => parseLogQuery(new URLSearchParams(text));

test("options become arguments of journalctl, each with its flag", () => {
  expect(parse("")).toBeUndefined();
  expect(
    parse("query=kubelet&sinceTime=2026-01-02T03:04:05%2B01:00&tailLines=0&boot=-1&pattern=--help"),
  ).toEqual({
    services: ["kubelet"],
    file: undefined,
    options: ["--since=2026-01-02 02:04:05 UTC", "--lines=0", "--boot=-1", "--grep=--help"],
  });
});

test.each([
  ["query=+", "may not be empty"],
  ["query=a&sinceTime=yesterday", "invalid time format"],
  ["query=a b", "input contains unsupported characters"],
  ["query=a&query=/b", "cannot specify a file and service"],
  ["query=/b&tailLines=1", "cannot specify file with options"],
  ["query=a&boot=1", "must be less than 1"],
  ["tailLines=1", "cannot be empty with options"],
])("%s is refused", (query, why) => {
  expect(() => parse(query)).toThrow(why);
});

test("a service that is not in the journal is read from its file or directory, and no other path is", async () => {
  using cleanUp = new DisposableStack();
  const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-log-query-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  mkdirSync(join(dir, "log/kubun-second"), { recursive: true });
  writeFileSync(join(dir, "log/kubun-first.log"), "one\n");
  writeFileSync(join(dir, "log/kubun-second/kubun-second.log"), "two\n");
  writeFileSync(join(dir, "outside"), "secret");
  let text = "";
  const write = async (chunk: Uint8Array | string) => {
    text += String(chunk);
  };
  const reply = {
    signal: new AbortController().signal,
    writeHead() {},
    end() {},
    text() {},
    write,
  };
  await queryLogs(parse("query=kubun-first&query=kubun-second&query=..")!, reply, join(dir, "log"));
  expect(text).toBe("one\ntwo\n\nlog not found for ..\n");
  await expect(queryLogs(parse("query=/../outside")!, reply, join(dir, "log"))).rejects.toThrow(
    "no such file or directory",
  );
});
