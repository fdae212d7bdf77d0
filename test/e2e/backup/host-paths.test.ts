// A kind node's hostPath data is in the data directory, so backups and clones have it.
//
// @long
// @reads src/backup/ src/cluster/node/node-root.ts
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";

/** Writes one ID to each directory once, and then keeps writing beside it. */
const WRITER = `
for (const dir of ["/a", "/b", "/c", "/d"])
  if (!fs.existsSync(dir + "/id")) fs.writeFileSync(dir + "/id", crypto.randomUUID());
setInterval(() => ["/a", "/b", "/c", "/d"].map((dir) => fs.appendFileSync(dir + "/log", "x")), 5);`;

const MANIFEST = `
apiVersion: v1
kind: PersistentVolume
metadata: { name: static }
spec:
  storageClassName: manual
  accessModes: [ReadWriteOnce]
  capacity: { storage: 1Gi }
  hostPath: { path: /mnt/static }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: static }
spec: { storageClassName: manual, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: dynamic }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: db }
spec:
  terminationGracePeriodSeconds: 0
  volumes:
    - { name: a, hostPath: { path: /data/db } }
    - { name: b, hostPath: { path: /usr/local/db } }
    - { name: c, persistentVolumeClaim: { claimName: static } }
    - { name: d, persistentVolumeClaim: { claimName: dynamic } }
  containers:
    - name: db
      image: kubun.dev/bun
      imagePullPolicy: IfNotPresent
      args: [-e, ${JSON.stringify(WRITER)}]
      volumeMounts: [${[..."abcd"].map((name) => `{ name: ${name}, mountPath: /${name} }`)}]
`;

test.skipIf(lacks(...containers))(
  "a kind cluster's hostPath data comes back after the cluster is deleted",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("one");
    const read = `[..."abcd"].map((dir) => fs.readFileSync("/" + dir + "/id", "utf8")).join()`;
    const ids = () =>
      until("the pod's IDs", () => host.ok(["kubectl", "exec", "db", "--", "bun", "-p", read]));
    await host.sh("kubun kind create cluster --name shop");
    await until("the pod", () => host.sh("kubectl apply -f -", { stdin: MANIFEST }));
    const before = await ids();

    expect(await host.run(["kubun", "backup", "shop.backup"])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("and 4 volumes"),
      stderr: "",
    });
    await host.sh(`kubun kind delete cluster --name shop
      kubun restore shop.backup --name again; kubun up --name again --detach`);
    expect(await ids()).toBe(before);

    await host.sh(`kubun backup again.backup
      kubectl delete pod db; kubectl delete pvc dynamic; kubun restore again.backup -n default --all`);
    expect(await ids()).toBe(before);
  },
  600_000,
);
