import { expect, test } from "bun:test";
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { spawnInTerminal, spawnPiped, spawnToFiles, spawnWithChannel } from "./spawn.ts";

const text = (stream: ReadableStream<Uint8Array>) => new Response(stream).text();

test("a piped program reads its input, and reports its exit code", async () => {
  const child = spawnPiped(["sh", "-c", "cat; echo bad >&2; exit 3"], { stdin: true });
  await child.stdin!.write(Buffer.from("one "));
  await child.stdin!.write(Buffer.from("two"));
  await child.stdin!.end();
  expect(await Promise.all([text(child.stdout), text(child.stderr), child.exited])).toEqual([
    "one two",
    "bad\n",
    3,
  ]);
});

test("writing to a closed stdin rejects the write, and raises no other error", async () => {
  const child = spawnPiped(["head", "-c", "1"], { stdin: true });
  const writing = (async () => {
    for (;;) await child.stdin!.write(Buffer.alloc(1 << 20));
  })();
  expect(await writing.catch((error: NodeJS.ErrnoException) => error.code)).toBe("EPIPE");
  expect(await child.exited).toBe(0);
});

test("a program killed by a signal exits with 128 plus its number", async () => {
  const child = spawnPiped(["sleep", "60"]);
  child.kill("SIGKILL");
  expect(await child.exited).toBe(137);
});

test("a program that is missing can't be started", () => {
  expect(() => spawnPiped(["kubun-nothing"])).toThrow(expect.objectContaining({ code: "ENOENT" }));
});

test("a terminal has the requested size, and all of its output arrives", async () => {
  const seen: Uint8Array[] = [];
  const child = spawnInTerminal(["sh", "-c", "read line; stty size; echo $line"], (chunk) =>
    seen.push(chunk),
  );
  child.resize(90, 30);
  child.write(Buffer.from("hello\n"));
  expect(await child.exited).toBe(0);
  await child.drained;
  child.close();
  child.write(Buffer.from("too late"));
  child.resize(1, 1);
  expect(Buffer.concat(seen).toString()).toBe("hello\r\n30 90\r\nhello\r\n");
});

test("a detached program gets its own session", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-spawn-"));
  try {
    const out = openSync(join(dir, "out"), "w");
    const child = spawnToFiles(["sh", "-c", "pwd; cut -d' ' -f6 /proc/$$/stat"], {
      stdout: out,
      cwd: "/",
      detached: true,
    });
    closeSync(out);
    expect(await child.exited).toBe(0);
    expect(readFileSync(join(dir, "out"), "utf8")).toBe(`/\n${child.pid}\n`);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a program's descriptor 3 is a socket to us", async () => {
  const fd = spawnWithChannel(["sh", "-c", 'echo "$NAME" >&3'], {
    cwd: "/",
    env: { PATH: process.env.PATH!, NAME: "kubun" },
    stderr: 2,
  });
  const socket = net.connect({ fd } as unknown as net.NetConnectOpts);
  let output = "";
  for await (const chunk of socket) output += chunk;
  expect(output).toBe("kubun\n");
});
