// The GitHub Action at a release's tag, for a user with sudo. scripts/publishing/action.system.test.ts runs it
// from its sources.
//
// @not-on-deno the Action installs the executable
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { releaseOf } from "../../../src/api/version.ts";
import { VERSION } from "../../../src/platform/version.ts";
import { executable } from "../../../src/testing/executable.ts";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { downloadAction, startJob } from "../support/action.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, runAsUser } from "../support/sudo-user.ts";

const TAG = `v${VERSION}`;
const COMMIT = "c".repeat(40);
const github = {
  GITHUB_SERVER_URL: "http://127.0.0.1:8080",
  GITHUB_ACTION_REPOSITORY: "owner/repository",
  GITHUB_ACTION_REF: TAG,
};

const SERVE_RELEASE = `mkdir -p site/owner/repository/releases/download/${TAG}; cd site/owner/repository/releases/download/${TAG}
ln -s "$0" kubun-linux-${process.arch}; sha256sum kubun-* >SHA256SUMS; echo ${COMMIT} >COMMIT
busybox httpd -p 127.0.0.1:8080 -h ~/site`;

/** Stands in for Docker, whose only container is the registry. */
const DOCKER = `#!/bin/sh
echo "$*" >>~/docker.log
[ $1 = run ] || exit 0
echo "{ version: 0.1, storage: { inmemory: {} }, http: { addr: '127.0.0.1:5001' } }" >~/registry.yaml
docker-registry serve ~/registry.yaml >/dev/null 2>&1 &`;

describe.skipIf(lacks(...containers, "node", "sudo", "setpriv", "kubectl", "curl"))(
  "the action",
  () => {
    let network: TestNetwork;
    let host: TestHost;

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("runner");
      await addUser(host);
      await downloadAction(host);
      await host.ok(["sh", "-ec", `(${SERVE_RELEASE}) >/dev/null`, executable]);
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    test("installs the release of its tag, and keeps the job's Kubernetes version and proxy through sudo", async () => {
      const proxy = { https_proxy: "http://127.0.0.1:9", no_proxy: "127.0.0.1" };
      const job = await startJob(host, {
        env: { ...github, ...proxy, KUBUN_KUBERNETES_VERSION: "1.36" },
      });
      expect(job.log).toContain(`Installed kubun ${VERSION} as /var/lib/jo/`);
      expect(await job.step("kubectl get nodes -o jsonpath='{..kubeletVersion}'")).toBe(
        releaseOf("1.36"),
      );
      const { pid } = JSON.parse(await job.step("sudo cat $KUBUN_CLUSTER/cluster.json")) as {
        pid: number;
      };
      expect((await host.sh(`cat /proc/${pid}/environ`)).split("\0")).toContain(
        `https_proxy=${proxy.https_proxy}`,
      );
      await job.end();
      await job.step('test ! -e "$KUBUN_CLUSTER"');
    });

    test.each([
      ["another commit", { GITHUB_ACTION_REF: "d".repeat(40) }],
      ["a fork without releases", { GITHUB_ACTION_REPOSITORY: "fork/repository" }],
    ])("compiles for %s", async (_, env) => {
      // The copy of the action has nothing to compile.
      await expect(startJob(host, { env: { ...github, ...env } })).rejects.toThrow(
        /::notice::Found no release of .*scripts\/run/s,
      );
    });

    describe.skipIf(lacks(exhaustive, "slirp4netns", "docker-registry", "skopeo"))(
      "in test:all, in place of helm/kind-action",
      () => {
        const file = "kind/action.yml";

        test("without inputs, and pinned to the release's commit, it creates the cluster chart-testing", async () => {
          const job = await startJob(host, { file, env: { ...github, GITHUB_ACTION_REF: COMMIT } });
          expect(
            await job.step("kubectl config current-context; kind get nodes --name chart-testing"),
          ).toBe("kind-chart-testing\nchart-testing-control-plane\n");
          await job.end();
          expect(await job.step("kind get clusters")).toBe("No kind clusters found.\n");
        });

        test("the registry has its name on the runner and on the nodes, until the job ends", async () => {
          await runAsUser(
            host,
            `mkdir -p bin; cat >bin/docker <<'END'\n${DOCKER}\nEND\nchmod +x bin/docker`,
          );
          const files = "cat /etc/hosts; ls /etc/containerd/certs.d 2>/dev/null || true";
          const before = await host.sh(files);
          const inputs = {
            registry: "true",
            registry_name: "my-registry",
            registry_port: "5001",
            registry_enable_delete: "true",
          };
          // `kubun kubectl` looks for a kubectl of the cluster's version, and then takes the
          // runner's.
          const job = await startJob(host, {
            file,
            inputs,
            env: { ...github, KUBUN_KUBECTL_MIRROR: github.GITHUB_SERVER_URL },
          });
          expect(await job.step("echo $LOCAL_REGISTRY")).toBe("my-registry:5001\n");
          await job.step('mkdir box; cp "$(command -v busybox)" box; tar -C box -cf box.tar .');
          await eventually(() =>
            job.step(
              "skopeo copy --dest-tls-verify=false tarball:box.tar docker://$LOCAL_REGISTRY/box:1",
            ),
          );
          await job.step(
            "kubectl run box --image=$LOCAL_REGISTRY/box:1 --restart=Never --command -- /busybox echo pulled",
          );
          await eventually(async () =>
            expect(await job.step("kubectl logs box || kubectl describe pod box")).toBe("pulled\n"),
          );
          await job.end();
          expect(await host.sh(files)).toBe(before);
          expect(await runAsUser(host, "tail -n 1 docker.log")).toBe(
            "rm --force --volumes my-registry\n",
          );
        });
      },
    );
  },
);
