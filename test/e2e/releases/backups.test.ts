// A backup of every release that has the command restores, with its objects and its volume: as a
// whole, and as one namespace.
//
// @peers releases
// @long
// @reads src/backup/ src/migrations/
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { checkOutRelease, releaseInHistory, releases } from "../support/release.ts";
import { applyDatabase, askDatabase } from "../support/stateful.ts";

const FIRST_WITH_BACKUPS = "81ae7b28";

for (const commit of releases.slice(releases.indexOf(FIRST_WITH_BACKUPS)))
  test.skipIf(lacks(...containers, await releaseInHistory(commit)))(
    `a backup of ${commit} restores, and its StatefulSet has its data`,
    async () => {
      await using release = await checkOutRelease(commit);
      await using network = await TestNetwork.create();
      const host = await network.host("one");
      host.install(release.program);
      await host.sh(`kubun up --name shop --detach
        kubectl create secret generic kept --from-literal word=hello`);
      await applyDatabase(host);
      const id = await askDatabase(host);
      await host.sh(`kubun backup shop.backup --name shop --volumes
        kubun down --name shop --purge --grace-period 0`);

      host.install(program);
      await host.sh("kubun restore shop.backup --name shop; kubun up --name shop --detach");
      expect(await askDatabase(host)).toBe(id);
      expect(await host.sh("kubectl get secret kept -o jsonpath={.data.word}")).toBe(btoa("hello"));

      await host.sh(
        "kubectl delete statefulset,pvc --all; kubun restore shop.backup -n default sts/db",
      );
      expect(await askDatabase(host)).toBe(id);
    },
    300_000,
  );
