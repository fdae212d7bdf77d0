import { expect, test } from "bun:test";
import { Nft } from "./nft.ts";

test("the error of a program that exits before reading all commands is reported", async () => {
  const nft = new Nft(["sh", "-c", "exec <&-; echo 'no such namespace' >&2; exit 1"]);
  // The script is larger than a pipe's buffer.
  await expect(nft.apply("#".repeat(1_000_000))).rejects.toThrow("no such namespace");
});
