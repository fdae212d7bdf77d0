// Nodes and clusters share layers, as the access log of a real registry shows. Private images need
// a login.
//
// @slow-variants containerd
// @long
// @reads src/runtime/images/ src/cluster/images/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, userCommand } from "../support/ordinary-user.ts";

const PUBLIC = "localhost:5000/box:1";
const PRIVATE = "localhost:5001/private:1";

const registryConfig = (dir: string, port: number, more: object = {}): string =>
  JSON.stringify({
    version: "0.1",
    storage: { filesystem: { rootdirectory: `${dir}/data-${port}` } },
    http: { addr: `127.0.0.1:${port}` },
    ...more,
  });

const PUSH = `
  mkdir box; cp $(command -v busybox) box; echo hello >box/file; echo hidden >box/secret
  printf 'FROM scratch\\nCOPY busybox /\\nCOPY --chown=7:8 file /home/app/' >box/Dockerfile
  kubun image build box -t box:1 --output box.tar
  printf 'FROM scratch\\nCOPY busybox secret /' >box/Dockerfile
  kubun image build box -t private:1 --output private.tar
  skopeo --insecure-policy copy --dest-tls-verify=false oci-archive:box.tar docker://${PUBLIC}
  skopeo --insecure-policy copy --dest-tls-verify=false --dest-creds me:right oci-archive:private.tar docker://${PRIVATE}`;

/** Runs an image on every node at once, and prints a file from each. */
const runOnAllNodes = (image: string, file: string): string => `
  for node in $(kubectl get nodes -o jsonpath='{.items[*].metadata.name}'); do
    echo "{apiVersion: v1, kind: Pod, metadata: {generateName: run-}, spec: {nodeName: $node, restartPolicy: Never,
      containers: [{name: run, image: '${image}', command: [/busybox, cat, ${file}]}]}}" | sed '1i ---\\n# YAML'
  done | kubectl create -f - >/dev/null
  kubectl wait pods --all --for=jsonpath='{.status.phase}'=Succeeded --timeout=3m >/dev/null
  for pod in $(kubectl get pods -o name); do kubectl logs $pod; done
  kubectl delete pods --all >/dev/null`;

const needs = [
  ...containers,
  "docker-registry",
  "skopeo",
  "kubectl",
  "curl",
  "setpriv",
  "newuidmap",
  "slirp4netns",
  "/etc/subuid",
] as const;

describe.skipIf(lacks(...needs))(
  "a registry serves each layer once, to three nodes and then a second cluster",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let layers: string[];

    const logFile = (): string => join(host.dir, "access.log");
    /** The number of downloads of each layer of the public image since the last call. */
    function takeDownloads(): number[] {
      const log = readFileSync(logFile(), "utf8");
      writeFileSync(logFile(), "");
      return layers.map((digest) => log.split(`"GET /v2/box/blobs/${digest} `).length - 1);
    }

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("runner");
      const { dir } = host;
      writeFileSync(
        join(dir, "htpasswd"),
        `me:${await Bun.password.hash("right", { algorithm: "bcrypt", cost: 4 })}\n`,
      );
      writeFileSync(join(dir, "public.yml"), registryConfig(dir, 5000));
      writeFileSync(
        join(dir, "private.yml"),
        registryConfig(dir, 5001, {
          auth: { htpasswd: { realm: "test", path: `${dir}/htpasswd` } },
        }),
      );
      await host.sh(`
      setsid docker-registry serve ${dir}/public.yml >>${logFile()} 2>/dev/null &
      setsid docker-registry serve ${dir}/private.yml >/dev/null 2>&1 &`);
      await until("the registries", () =>
        host.sh("curl -sS localhost:5000/v2/ localhost:5001/v2/"),
      );
      await host.sh(PUSH);
      const manifest = JSON.parse(
        await host.sh(`skopeo inspect --raw --tls-verify=false docker://${PUBLIC}`),
      ) as {
        layers: { digest: string }[];
      };
      layers = manifest.layers.map(({ digest }) => digest);
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    test("as root, whose cache gets nothing that needed a login", async () => {
      const root = (script: string) =>
        host.sh(`export KUBUN_HOME=$HOME/state KUBECONFIG=$HOME/kubeconfig; ${script}`);
      const first = (script: string) =>
        root(`export KUBECONFIG=$HOME/.kubun/admin.kubeconfig; ${script}`);
      await first("kubun up --detach --nodes 3");
      expect(await first(runOnAllNodes(PUBLIC, "/home/app/file"))).toBe("hello\n".repeat(3));
      const files = await first(
        "stat -c '%i %h' .kubun/node*/runtime/images/layers/*/diff/busybox state/layers/layers/*/diff/busybox",
      );
      expect(files).toMatch(/^(\d+ 1\n)\1{3}$/);
      expect(await first("kubun image list 2>&1 >/dev/null")).toMatch(
        /^layer cache: \d\.\d MiB in \S+\/state\/layers\n$/,
      );

      // The user's own login reaches `image pull`, but no pod.
      await root(
        `mkdir .docker; echo '{"auths": {"localhost:5001": {"auth": "${btoa("me:right")}"}}}' >.docker/config.json`,
      );
      await first(`kubectl run private --image ${PRIVATE}`);
      await until("the pull to be denied", async () =>
        (await first("kubectl get events")).includes("no basic auth credentials"),
      );
      await first("kubectl delete pod private");
      expect(await first(`kubun image pull ${PRIVATE}`)).toBe(`${PRIVATE}\n`);
      await first("kubun down --purge");

      const mount = {
        hostPath: ".docker/config.json",
        containerPath: "/var/lib/kubelet/config.json",
      };
      const config = {
        kind: "Cluster",
        apiVersion: "kind.x-k8s.io/v1alpha4",
        nodes: [{ extraMounts: [mount] }],
      };
      await root(`echo '${JSON.stringify(config)}' | kubun kind create cluster --config -`);
      expect(await root(runOnAllNodes(PUBLIC, "/home/app/file"))).toBe("hello\n");
      expect(await root(runOnAllNodes(PRIVATE, "/secret"))).toBe("hidden\n");
      expect(takeDownloads()).toEqual([1, 1]);
      const pools = "$KUBUN_HOME/layers $KUBUN_HOME/clusters/*/node/runtime/images/pool";
      const touch = `for dir in ${pools}; do kubun hosts exec kind-control-plane -- touch $dir/x; done`;
      expect((await root(`(${touch}) 2>&1 || true`)).match(/Read-only file system/g)).toHaveLength(
        2,
      );
      await root("kubun kind delete cluster; test -s .docker/config.json");
      expect(await root("find state -name file -printf '%f %U:%G\\n' -o -name secret -print")).toBe(
        "file 7:8\n",
      );
      expect(await root("kubun image prune --layer-cache; find state -path '*/layers*'")).toBe("");
    });

    test.skipIf(lacks(exhaustive))(
      "without root, from the user's own cache, in test:all",
      async () => {
        const home = await addUser(host);
        const user = (script: string) => host.ok(userCommand(home, script), { timeout: 300_000 });
        takeDownloads();
        await user("kubun up --detach --nodes 3 --isolate-nodes");
        expect(await user(runOnAllNodes(PUBLIC, "/home/app/file"))).toBe("hello\n".repeat(3));
        // This user cannot link root's files, so the first node that needs them copies them.
        await user(
          `mkdir bun; echo 'FROM kubun.dev/bun' >bun/Dockerfile; kubun image build bun -t bun:1`,
        );
        expect(
          await user("stat -c %i .kubun/node*/runtime/images/layers/*/diff/usr/local/bin/bun"),
        ).toMatch(/^(\d+\n)\1{2}$/);
        await user("kubun down --purge");

        await user(
          `echo '{"auths": {"localhost:5001": {"Username": "me", "Password": "right"}}}' >login.json`,
        );
        await user("kubun up --detach --isolate-nodes --docker-config login.json");
        expect(await user(runOnAllNodes(PUBLIC, "/home/app/file"))).toBe("hello\n");
        expect(await user(runOnAllNodes(PRIVATE, "/secret"))).toBe("hidden\n");
        expect(takeDownloads()).toEqual([1, 1]);

        // The cluster keeps its layers.
        expect(await user("kubun image prune --layer-cache; find .local -name cache")).toBe("");
        expect(await user(runOnAllNodes(PUBLIC, "/home/app/file"))).toBe("hello\n");
        await user("kubun down --purge");
      },
    );
  },
);
