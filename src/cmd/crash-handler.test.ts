import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const start = (...args: string[]) =>
  Bun.spawn([process.execPath, ...args], { stdin: "ignore", stdout: "ignore", stderr: "pipe" });

test.concurrent.each([
  ["an error in a callback", `setTimeout(() => { throw new Error("boom") })`, "boom"],
  [
    "a promise that nobody looks at",
    `setTimeout(() => void Promise.reject(new Error("boom"))); setInterval(() => {}, 1000)`,
    "boom",
  ],
  ["what is no error at all", "setTimeout(() => { throw null })", "null"],
  [
    "nothing left to do before the command's end",
    "",
    "the event loop became empty before the command finished",
  ],
])("%s ends a program with an error message", async (_, script, why) => {
  const child = start(
    "-e",
    `require(${JSON.stringify(join(import.meta.dir, "crash-handler.ts"))}).installCrashHandlers(); ${script}`,
  );
  const [printed, code] = await Promise.all([new Response(child.stderr).text(), child.exited]);
  expect([code, printed.split("\n").at(-2)]).toEqual([
    1,
    `kubun: exited because of an unexpected error: ${why}`,
  ]);
  expect(printed).toMatch(/^E\d{4} .* kubun\] Exiting because of an unexpected error err=/);
});

test("a running component exits in the same way", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-crash-handler-"));
  try {
    writeFileSync(
      join(dir, "fault.ts"),
      `process.on("SIGUSR2", () => { throw new Error("boom") });`,
    );
    const urls = [
      "--listen-client-urls=http://127.0.0.1:0",
      "--listen-peer-urls=http://127.0.0.1:0",
    ];
    const child = start(
      "--preload",
      join(dir, "fault.ts"),
      join(import.meta.dir, "../main.ts"),
      "store",
      `--data-dir=${dir}/store`,
      ...urls,
    );
    let printed = "";
    for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) {
      if (!printed.includes("Ready to serve") && (printed + text).includes("Ready to serve"))
        child.kill("SIGUSR2");
      printed += text;
    }
    expect([await child.exited, printed.split("\n").at(-2)]).toEqual([
      1,
      "kubun: exited because of an unexpected error: boom",
    ]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
