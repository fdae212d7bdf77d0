import { expect, test } from "bun:test";
import { waitForMajority } from "./majority.ts";

const starts = Promise.resolve();
const hangs = new Promise<void>(() => {});
const fails = (why: string): Promise<void> => Promise.reject(new Error(why));

test("a minority of the replicas may fail or hang", async () => {
  const all = [fails("EROFS"), starts, hangs, starts, starts];
  await expect(waitForMajority(all, 0)).resolves.toBeUndefined();
});

test("a start fails as soon as no majority is possible", async () => {
  await expect(waitForMajority([fails("EROFS"), hangs, fails("EIO")], 0)).rejects.toThrow("EROFS");
  await expect(waitForMajority([starts, fails("EIO")], 0)).rejects.toThrow("EIO");
});
