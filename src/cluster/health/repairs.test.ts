import { expect, test } from "bun:test";
import type { EtcdSettings } from "../model/spec.ts";
import { explainFullEtcd, repairOf } from "./repairs.ts";

const full = new Error("etcdserver: mvcc: database space exceeded");
const explain = (error: Error, free: number, etcd?: EtcdSettings) =>
  explainFullEtcd(error, "/data", etcd, () => free)?.message;

test("a start that fails at the built-in etcd's quota names the flag that raises it", () => {
  expect(explain(full, 2 ** 30)).toMatch(/reached its quota.*up --detach --etcd-quota SIZE/);
});

test("a start that fails at an external etcd's quota names the etcdctl commands", () => {
  const etcd = { servers: ["http://127.0.0.1:2379"] } as EtcdSettings;
  expect(explain(full, 0, etcd)).toMatch(/reached its quota.*e alarm disarm$/);
});

test("a full disk and other errors are not blamed on the quota", () => {
  expect(explain(full, 4096)).toBeUndefined();
  expect(explain(new Error("interrupted"), 2 ** 30)).toBeUndefined();
});

test("a wiped etcd's remedy starts with an export", () => {
  const row = { name: "etcd", message: "", cause: "ObjectsLost" } as const;
  expect(repairOf(row, undefined)).toStartWith("export the objects");
});
