// The store's files of every release open whole, after a clean stop and after a crash.
//
// @peers releases
// @long
// @reads src/store/wal/ src/store/snapshot/ src/store/member/
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/rpc/client.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  KV,
  Maintenance,
} from "../../../src/rpc/gen/etcd/rpc_pb.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { withChannel } from "../../store/support/checks.ts";
import { program, until } from "../support/cluster.ts";
import { checkOutRelease, releaseInHistory, releases } from "../support/release.ts";

const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

for (const commit of releases)
  test.skipIf(lacks(await releaseInHistory(commit)))(
    `the data of ${commit} opens, without a former member's alarm`,
    async () => {
      await using release = await checkOutRelease(commit);
      for (const signal of ["SIGTERM", "SIGKILL"] as const) {
        const [port, peerPort] = freePorts(2);
        const endpoint = `127.0.0.1:${port}`;
        const flags = [
          `--data-dir=${join(release.dir, signal)}`,
          `--listen-client-urls=http://${endpoint}`,
          `--advertise-client-urls=http://${endpoint}`,
          `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
          "--snapshot-count=20",
        ];
        const read = () => withChannel(endpoint, (c) => createClient(KV, c).range(everything));
        const put = (key: string) =>
          withChannel(endpoint, (c) =>
            createClient(KV, c).put({ key: Buffer.from(key), value: Buffer.from(key) }),
          );

        await using earlier = Bun.spawn([...release.program, "store", ...flags]);
        await until("the release's store", read);
        for (let i = 0; i < 30; i++) await put(`key-${i}`);
        const alarm = {
          action: AlarmRequest_AlarmAction.ACTIVATE,
          alarm: AlarmType.NOSPACE,
          memberID: 99n,
        };
        await withChannel(endpoint, (c) => createClient(Maintenance, c).alarm(alarm));
        await expect(put("refused")).rejects.toThrow("database space exceeded");
        const { kvs, header } = await read();
        earlier.kill(signal);
        await earlier.exited;

        await using _current = Bun.spawn([...program, "store", ...flags]);
        expect((await until("this version's store", read)).kvs).toEqual(kvs);
        expect((await put("later")).header!.revision).toBe(header!.revision + 1n);
      }
    },
  );
