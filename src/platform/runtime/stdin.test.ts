import { expect, test } from "bun:test";
import { createHash, randomBytes } from "node:crypto";

const program = (before: string): string => `
import { standardInput } from "${import.meta.dir}/stdin.ts";
${before}
const hash = new Bun.CryptoHasher("sha256");
for await (const chunk of standardInput()) hash.update(chunk);
console.log(hash.digest("hex"));
`;

test.each([
  ["a pipe", ""],
  ["a pipe that process.stdin has opened", "process.stdin.isTTY;"],
])("%s is read to its end, though its writer pauses", async (_, before) => {
  const parts = [randomBytes(1 << 20), randomBytes(7)];
  await using child = Bun.spawn([process.execPath, "-e", program(before)], {
    stdin: "pipe",
    stdout: "pipe",
  });
  for (const part of parts) {
    await child.stdin.write(part);
    await child.stdin.flush();
    await Bun.sleep(50);
  }
  await child.stdin.end();
  expect((await new Response(child.stdout).text()).trim()).toBe(
    createHash("sha256").update(Buffer.concat(parts)).digest("hex"),
  );
});
