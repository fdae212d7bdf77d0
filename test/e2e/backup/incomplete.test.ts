// Backups of a cluster that has lost a volume, or runs an image that has lost its tag.
//
// @slow-variants containerd
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { runtime } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { applyDatabase, askDatabase } from "../support/stateful.ts";

const build = (version: string): string =>
  `echo 'console.log("${version}"); setInterval(() => {}, 1000)' >image/main.js && kubun image build image -t x:1 --iidfile ${version}.id`;

test.skipIf(lacks(...containers))(
  "a lost volume fails a backup and keeps the earlier one, which runs a replaced image by its ID",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("one");
    await host.sh(`kubun up --name shop --detach --runtime ${runtime}`);
    await applyDatabase(host);
    const data = await askDatabase(host);
    await host.sh(
      `mkdir image && printf 'FROM kubun.dev/bun\\nCOPY main.js /\\n' >image/Dockerfile && ${build("old")} && ${build("unused")} && ${build("new")}`,
    );
    await host.sh("kubectl create deployment byid --image=$(cat old.id) -- bun /main.js");
    const backUp = ["kubun", "backup", "backups/", "--name", "shop", "--keep", "1"];
    expect(await host.ok(backUp)).toMatch(/^Saved \d+ objects, 2 images and 1 volume to /);
    const whole = (await host.sh("ls backups")).trim();

    await host.sh(
      "kubectl scale statefulset db --replicas 0 && kubectl delete pod db-0 --now --ignore-not-found",
    );
    await host.sh("cd /var/lib/kubun/clusters/shop/node/volumes && mv pvc-* $(echo pvc-*)_moved");
    for (const _ of [1, 2])
      expect(await host.run(backUp)).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("2 images and 0 volumes"),
        stderr: expect.stringMatching(
          /no volume: pvc-\S+_moved.*^kubun: the backup lacks 1 volume: pvc-.* is missing/ms,
        ),
      });
    expect((await host.sh("ls backups")).trim().split("\n")).toEqual([whole, expect.any(String)]);

    await host.sh(
      `kubun down --name shop --purge --grace-period 0 && kubun restore backups/${whole} --name shop && kubun up --name shop --detach`,
    );
    expect(await askDatabase(host)).toBe(data);
    await host.sh("kubectl rollout status deployment byid --timeout 40s");
    expect(
      await host.sh(
        "kubectl exec deployment/byid -- bun -p \"fs.readFileSync('/main.js', 'utf8')\"",
      ),
    ).toContain('"old"');
  },
);
