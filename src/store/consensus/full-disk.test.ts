// Tests a single member whose writes fail.
import { expect, test } from "bun:test";
import { bootstrap } from "../raft/configuration.ts";
import { confChange, core, write } from "../testing/cores.ts";
import { WalError } from "../wal/wal.ts";

async function singleMember() {
  let error: WalError | undefined;
  const member = core(1n, bootstrap([1n]), {
    append: async () => {
      if (error) throw error;
    },
  });
  await write(member);
  const fail = (code: string | undefined) => {
    error = code
      ? new WalError("no", code !== "ENOSPC", Object.assign(new Error(code), { code }))
      : undefined;
  };
  const change = (id: bigint) =>
    member.consensus
      .proposeConfChange(() => confChange("addLearner", id))
      .catch((e: Error) => e.message);
  return { ...member, member, fail, change };
}

test("a full disk fails a conf change and the one queued behind it, and a later entry at its index does not count as the change", async () => {
  const { member, raft, consensus, fail, change } = await singleMember();
  fail("ENOSPC");
  const changes = [change(2n), change(3n)];
  expect(await Promise.all(changes)).toEqual(
    Array(2).fill("etcdserver: mvcc: database space exceeded"),
  );
  fail(undefined);
  await write(member);
  expect(raft.configuration.learners).toEqual([]);
  await change(4n);
  expect(raft.configuration.learners).toEqual([4n]);
  await consensus.stop();
});

test("a broken disk fails a conf change", async () => {
  const { consensus, fail, change } = await singleMember();
  fail("EIO");
  expect(await change(2n)).toBe("etcdserver: write-ahead log failed");
  await consensus.stop();
});
