// A node without root. The cgroup is delegated by hand here; test/machine/rootless.test.ts has
// systemd do it.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, FIRST_ID, UID, userCommand } from "../support/ordinary-user.ts";
import { root } from "../support/tools.ts";

const server = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "box", labels: { app: "box" } },
  spec: {
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
    containers: [
      {
        name: "box",
        image: "box:local",
        command: [
          "/busybox",
          "sh",
          "-c",
          "echo from the volume >>/data/index.html; exec /busybox httpd -f -p 8080 -h /data",
        ],
        ports: [{ containerPort: 8080, hostPort: 8081 }],
        resources: { limits: { memory: "64Mi" } },
        volumeMounts: [{ name: "data", mountPath: "/data" }],
      },
    ],
  },
};

const claim = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name: "data" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
};

describe.skipIf(lacks(...containers, "setpriv", "newuidmap", "slirp4netns", "curl", "/etc/subuid"))(
  "an ordinary user",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let home: string;

    const command = (script: string) => userCommand(home, script);
    const user = (script: string, stdin?: string) =>
      host.ok(command(script), { stdin, timeout: 300_000 });
    const ask = (url: string, text: string) =>
      until(url, async () => (await user(`curl -fsS -m 5 ${url}`)).includes(text));
    /** The user's processes and files, and the machine's links, mounts and cgroups. */
    const state = () =>
      host.sh(`
      ps -eo uid=,stat=,args= | awk '$1 != 0 && $2 !~ /Z/'
      ip -o link; grep -e ' ${host.dir}' -e ' /run/user' -e ' /run/kubun' /proc/self/mounts || true; nft list ruleset
      find /sys/fs/cgroup/ -path '*/jo/*' -type d; find /run/user /run/kubun 2>&1 || true`);

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("laptop");
      home = await addUser(host);
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    test("learns what the machine lacks, and that sudo works too", async () => {
      const { code, stderr } = await host.run(command("KUBUN_CGROUP=/other kubun up --detach"));
      expect(code).toBe(2);
      expect(stderr).toMatch(
        /^kubun: a node needs root for containers.*KUBUN_CGROUP=\/other is not a cgroup of this user.*\n {2}sudo .* up --detach\n$/s,
      );
      expect(await user("ls -A")).not.toContain("kubun");
    });

    test("runs pods, reaches them from the machine, and leaves nothing", async () => {
      const before = await state();
      const started = await user("kubun up --detach");
      expect(started).toContain("http://NAME.localhost:8880");

      await user(
        `mkdir box; cp $(command -v busybox) box; kubun image build box -t box:local; rm -r box`,
      );
      await user(
        `kubectl apply -f ${root}/examples/hello -f -`,
        JSON.stringify({ apiVersion: "v1", kind: "List", items: [claim, server] }),
      );
      await user(
        "kubectl create ingress hello --rule='hello.localhost/*=hello:80'; kubectl wait pod/box --for=condition=Ready --timeout=3m",
      );
      const nodePort = await user(
        "kubectl get service hello -o jsonpath='{.spec.ports[0].nodePort}'",
      );
      await ask(`http://127.0.0.1:${nodePort}/`, "Hello from hello-");
      await ask("-H 'Host: hello.localhost' http://127.0.0.1:8880/", "Hello from hello-");
      await ask("http://127.0.0.1:8081/", "from the volume");
      expect(await user("kubectl exec box -- /busybox wget -qO- http://hello")).toStartWith(
        "Hello from hello-",
      );
      const forward = "kubectl port-forward pod/box 9090:8080 >/dev/null & trap 'kill $!' EXIT";
      expect(
        await user(
          `${forward}; curl -fsS --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:9090/`,
        ),
      ).toBe("from the volume\n");

      // A pod reaches a server on the machine's own address.
      mkdirSync(join(host.dir, "www"));
      writeFileSync(join(host.dir, "www/index.html"), "outside");
      const outside = `busybox httpd -f -p 7000 -h ${host.dir}/www & trap 'kill $!' EXIT
        until [ -n "$(ss -Hltn 'sport = :7000')" ]; do kill -0 $!; sleep 0.05; done`;
      expect(
        await user(
          `${outside}; kubectl exec box -- /busybox wget -qO- http://${host.address}:7000/`,
        ),
      ).toBe("outside");
      expect(await host.sh(`find ${home}/.kubun/node/volumes -name index.html -printf %U`)).toBe(
        String(FIRST_ID + 999),
      );
      expect(await user("kubun status; kubun up --detach")).toMatch(
        /port forwarding .* ok .*already running/s,
      );

      await user("kubun clone .kubun ./copy --start=false");
      expect(await host.sh(`find ${home}/copy/node/volumes -name index.html -printf %U`)).toBe(
        String(FIRST_ID + 999),
      );
      await user("kubun down --purge --data-dir copy; test ! -e copy");

      await user("kubun down --grace-period 0");
      await until(
        "the machine to be as before",
        async () => expect(await state()).toBe(before) ?? true,
      );
      await user("kubun down --purge; test ! -e .kubun; test ! -e .local/share/kubun");
    });

    test.skipIf(lacks(exhaustive))(
      "gets the cluster back after its helpers are killed, and ends it with Ctrl-C in test:all",
      async () => {
        const before = await state();
        await user("kubun up --detach --port 0");
        await user(
          "kubun kubeconfig >old.conf; kubun rotate; kubectl get nodes; ! kubectl --kubeconfig old.conf get nodes",
        );
        await user(
          `kill -9 $(ps -u ${UID} -o pid=,args= | awk '/[f]orward-ports/ && !/sh -/ { print $1 }')`,
        );
        await until("the API server's port", () => user("kubectl get nodes"));

        const { rootless } = JSON.parse(await user("cat .kubun/cluster.json")) as {
          rootless: { holder: { pid: number } };
        };
        await user(`kill -9 ${rootless.holder.pid}`);
        const foreground = user("echo $$ >pid; exec kubun up >output");
        await until("the start", () => user("grep Ctrl-C output && kubectl get nodes"), {
          productDelay: 80_000,
        });
        await user("kill -INT $(cat pid)");
        await foreground;
        await until(
          "the machine to be as before",
          async () => expect(await state()).toBe(before) ?? true,
        );
        await user("kubun down --purge");
      },
    );
  },
);
