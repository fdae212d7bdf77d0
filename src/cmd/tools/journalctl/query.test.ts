import { expect, test } from "bun:test";
import { parseJournalQuery } from "./query.ts";

test.each([
  [["-xeu", "kubelet.service", "--no-pager"], { units: ["kubelet"], tail: undefined }],
  [["-fu", "kubelet"], { follows: true, tail: 10 }],
  [["-n50", "--since", "5 minutes ago"], { tail: 50, since: 700_000 }],
  [["--since", "-10s"], { since: 990_000 }],
])("journalctl %j", (args, query) => {
  expect(parseJournalQuery(args, 1_000_000)).toMatchObject(query);
});

test.each(["--dmesg", "--since=soon", "-ojson"])("journalctl %s is refused", (word) => {
  expect(() => parseJournalQuery([word], 0)).toThrow("its journalctl has only");
});
