import { expect, test } from "bun:test";
import { superviseDeletion } from "./cleanup.ts";

test("a failed deletion is reported as InstanceDeletionFailed, and fails for a retry", async () => {
  const reports: string[][] = [];
  const deletion = Promise.reject(new Error("the store is down"));
  const supervised = superviseDeletion(deletion, async (...why) => void reports.push(why));
  await expect(supervised).rejects.toThrow("the store is down");
  expect(reports).toEqual([
    ["InstanceDeletionFailed", "could not issue all deletes: the store is down"],
  ]);
});

test("an overdue deletion is reported as InstanceDeletionCheck, and goes on if that fails", async () => {
  const reasons: string[] = [];
  const deletion = Promise.withResolvers<void>();
  const report = async (reason: string): Promise<void> => {
    reasons.push(reason);
    deletion.resolve();
    throw new Error("conflict");
  };
  await superviseDeletion(deletion.promise, report, 1);
  expect(reasons).toEqual(["InstanceDeletionCheck"]);
});
