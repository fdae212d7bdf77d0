// A used cluster of an earlier release passes the checks, is upgraded, and goes back to its release
// by the steps of docs/upgrade.md.
//
// @long
// @peers openrc releases
// @reads src/migrations/ src/cluster/start.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { Site } from "../support/refusals/ways.ts";
import { releaseExecutable, releaseInHistory, usedReleases } from "../support/release.ts";

const USE = `kubectl create secret generic key --from-literal value=before
  kubectl apply -f - <<END
---
{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Mi } } } }
---
apiVersion: v1
kind: Pod
metadata: { name: app }
spec:
  runtimeClassName: bun
  terminationGracePeriodSeconds: 0
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
  containers:
    - { name: app, image: kubun.dev/bun, imagePullPolicy: IfNotPresent, args: [-e, "await Bun.sleep(1e7)"], volumeMounts: [{ name: data, mountPath: /data }] }
END
  kubectl wait pod/app --for=condition=Ready --timeout=3m
  kubectl exec app -- sh -c 'echo written >/data/file'`;

const READ = `for try in $(seq 180); do kubectl exec app -- cat /data/file && break; sleep 1; done
  kubectl get secret key -o jsonpath={.data.value} | base64 -d`;

const needs = ["kubectl", "findmnt", "setpriv", "newuidmap", "slirp4netns", "/etc/subuid"];
const inHistory = await Promise.all(Object.values(usedReleases).map(releaseInHistory));

describe.skipIf(lacks(...containers, ...needs, ...inHistory))("after an upgrade", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  for (const [release, commit] of Object.entries(usedReleases))
    for (const way of ["named", "rootless", "kind", "service"] as const)
      test(`[${way}] of ${release} goes back with its objects and volumes`, async () => {
        const old = [await releaseExecutable(commit)];
        await using site = await Site.boot(network, way, old);
        await site.create();
        await site.withKubectl(USE);
        const formatOf = () =>
          site.asRoot(`grep -o '"format": *[0-9]*' $DIR/cluster.json | head -1`);
        const before = await formatOf();

        site.host.install(program);
        await site.ok(`kubun doctor; ${site.way.dryRun}`);
        if (way !== "named" && way !== "service") await site.ok(site.way.stop);
        // A change of one setting converts a cluster that runs.
        const output = await site.ok(site.way.start, "--tls-san a.example");
        expect(await site.withKubectl(READ)).toMatch(/written\n(.*\n)*before$/);
        await site.ok(site.way.stop);

        site.host.install(old);
        if ((await formatOf()) === before) {
          await site.ok(site.way.start);
          return expect(await site.withKubectl(READ)).toMatch(/written\n(.*\n)*before$/);
        }
        const [file] = /\S+before-upgrade\.backup/.exec(output)!;
        // Only root restores a cluster that has a node.
        const restored = await site.asRoot(`kubun restore ${file} --name old`);
        const dir = /^Restored .* to (\S+)$/m.exec(restored)![1];
        const back = await site.asRoot(`cp -a $DIR/node/volumes/. ${dir}/node/volumes/
          kubun up --name old --detach --kubeconfig $PWD/old; export KUBECONFIG=$PWD/old; ${READ}`);
        expect(back).toMatch(/written\n(.*\n)*before$/);
        expect(await site.asRoot("kubun config --name old")).not.toContain("a.example");
      }, 600_000);
});
