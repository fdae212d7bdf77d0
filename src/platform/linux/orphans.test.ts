import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { eventually } from "../../testing/until.ts";
import { run } from "../process.ts";
import { adoptOrphans } from "./orphans.ts";

test("orphans are reaped, and direct children's exit codes are preserved, even on a busy event loop", async () => {
  adoptOrphans();
  const busy = setInterval(() => {
    for (const end = performance.now() + 10; performance.now() < end;);
  }, 10);
  try {
    const codes = Array.from({ length: 15 }, (_, i) => i);
    const ended = await Promise.all(
      codes.map((code) =>
        run(["sh", "-c", `sleep 0.0${code % 10} >&- 2>&- & echo $!; exit ${code}`]),
      ),
    );
    expect(ended.map(({ code }) => code)).toEqual(codes);
    const left = ended.map(({ stdout }) => stdout.trim());
    await eventually(() => expect(left.filter((pid) => existsSync(`/proc/${pid}`))).toEqual([]));
  } finally {
    clearInterval(busy);
  }
});
