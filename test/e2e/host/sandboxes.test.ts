// Restricted machines, as sandboxes and microVMs are: read-only cgroups, a kernel without nftables,
// an unprivileged container, and gVisor.
//
// @long
// @reads src/cluster/doctor/ src/cluster/machine/ src/network/relay/ src/proxy/
// @reads src/platform/linux/proc-sys.ts src/cluster/lifecycle/temporary/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { executable } from "../../../src/testing/executable.ts";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { program, until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { addUser, UID, userCommand } from "../support/ordinary-user.ts";
import { root } from "../support/tools.ts";

const remountCgroups = (access: "ro" | "rw") =>
  `for top in $(findmnt -nlo TARGET -t cgroup,cgroup2 | sort -u); do mount -o remount,bind,${access} $top; done`;
/** Whatever the machine has, a kernel with cgroup v2 can show that alone. */
const READ_ONLY_V2 = "umount -R /sys/fs/cgroup; mount -t cgroup2 -o ro cgroup2 /sys/fs/cgroup";
const READ_ONLY_SYSCTLS = "mount --bind /proc/sys /proc/sys; mount -o remount,bind,ro /proc/sys";
const NO_LIMITS = "--allow-unenforced-limits";
const NEXT_RUN = "TMPDIR=$PWD/second kubun run -- true 2>&1";
const FORWARDING = "echo 1 >/proc/sys/net/ipv4/ip_forward";
const WITHOUT_NFTABLES = [
  process.execPath,
  join(import.meta.dir, "../support/without-nftables.ts"),
];

const KUBECONFIG = "export KUBECONFIG=$HOME/.kubun/admin.kubeconfig";
const BUILD_BOX = `mkdir -p box/bin; cp $(command -v busybox) box/bin
  for name in sh sleep setsid unshare nsenter wget nslookup nc cat mknod true; do ln -s busybox box/bin/$name; done
  kubun image build box -t box:local; rm -r box`;

const pod = (name: string, script: string, spec: object = {}, container: object = {}) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: name } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [{ name, image: "box:local", command: ["sh", "-c", script], ...container }],
    ...spec,
  },
});

const ECHO = `Bun.udpSocket({ port: 7000, socket: { data: (s, data, port, ip) => s.send("echo " + data, port, ip) } })`;

const workload = [
  {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  },
  pod(
    "client",
    "echo stored >/data/file; exec sleep 9999",
    { volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
    { volumeMounts: [{ name: "data", mountPath: "/data" }] },
  ),
  pod(
    "echo",
    "",
    { runtimeClassName: "bun" },
    {
      image: "kubun.dev/bun",
      imagePullPolicy: "IfNotPresent",
      command: undefined,
      args: ["-e", ECHO],
    },
  ),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "echo" },
    spec: { selector: { app: "echo" }, ports: [{ port: 7, targetPort: 7000, protocol: "UDP" }] },
  },
];

/** Starts a daemon that has left its parent, its session and its environment. */
const daemon = (seconds: number, wrapper = "") =>
  `(${wrapper} setsid /bin/busybox env -i /bin/sleep ${seconds} >/dev/null 2>&1 </dev/null &)`;

/** Nothing ends these daemons together with the container's first process. */
const hostPid = pod(
  "host-pid",
  `${daemon(7001)}; ${daemon(7002, "unshare -m")}; exec sleep 7000`,
  { hostPID: true },
  {
    securityContext: {
      capabilities: { add: ["SYS_ADMIN"] },
      appArmorProfile: { type: "Unconfined" },
    },
  },
);

/** A machine, and a user of it. */
class Shell {
  readonly host: TestHost;
  readonly #command: (script: string) => string[];

  constructor(
    host: TestHost,
    command = (script: string) => ["sh", "-ec", `${KUBECONFIG}; ${script}`],
  ) {
    this.host = host;
    this.#command = command;
  }

  run(script: string, stdin?: string): Promise<string> {
    return this.host.ok(this.#command(script), { stdin, timeout: 300_000 });
  }

  async answers(script: string, expected: string | RegExp): Promise<void> {
    await until(script, async () => expect(await this.run(script)).toMatch(expected) ?? true);
  }

  /** Creates the objects, and waits for the pods among them. */
  async start(...items: { kind: string; metadata: { name: string } }[]): Promise<void> {
    await this.run("kubectl apply -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
    const pods = items.filter(({ kind }) => kind === "Pod").map(({ metadata }) => metadata.name);
    await this.run(`kubectl wait pod ${pods.join(" ")} --for=condition=Ready --timeout=3m`);
  }

  /** Waits until exactly these of the test's `sleep 7…` processes run. */
  async sleepersAre(...expected: number[]): Promise<void> {
    const script = "ps -eo args= | sed -n 's,^[/a-z]*sleep \\(7...\\)$,\\1,p' | sort | xargs";
    await this.answers(script, new RegExp(`^${expected.join(" ")}\n$`));
  }

  /** The machine's processes, links, mounts and runtime directories. */
  state(): Promise<string> {
    return this.host.sh(`ps -eo stat=,comm= | awk '$1 !~ /Z/ && $2 !~ /^(sh|ps|awk)$/ { print $2 }'
      ip -br link | cut -d' ' -f1; grep -e ' ${this.host.dir}' -e ' /run/' /proc/self/mounts || true
      find /run -path '*kubun*' ! -type d`);
  }

  async isAgain(before: string): Promise<void> {
    await until(
      "the machine to be as before",
      async () => expect(await this.state()).toBe(before) ?? true,
    );
  }

  /** Kills every process of kubun, and the programs of this name. */
  async killKubun(others = "kubun"): Promise<void> {
    const find = `ps -eo pid=,stat=,comm= | awk '$2 !~ /Z/ && $3 ~ /^(kubun|deno|${others})/ { print $1 }'`;
    // Stop them all first, so that none restarts another.
    await this.host.sh(
      `while pids=$(${find}); [ -n "$pids" ]; do kill -STOP $pids || true; kill -KILL $pids || true; done`,
    );
  }
}

/** What a node does on every machine. */
async function expectWorkingCluster(shell: Shell): Promise<void> {
  await shell.run(`${BUILD_BOX}; kubectl apply -f ${root}/examples/hello`);
  await shell.run("kubectl rollout status deployment/hello --timeout=3m");
  await shell.start(...workload);
  const [ip, port] = (
    await shell.run(
      "kubectl get service hello -o jsonpath='{.spec.clusterIP} {.spec.ports[0].nodePort}'",
    )
  ).split(" ");
  await shell.answers(`curl -fsS -m 5 http://${ip}/`, /^Hello from hello-/);
  await shell.answers(`curl -fsS -m 5 http://${shell.host.address}:${port}/`, /^Hello from hello-/);
  const inClient = "kubectl exec client --";
  await shell.answers(`${inClient} nslookup -type=a hello.default.svc.cluster.local`, ip!);
  await shell.answers(`${inClient} wget -qO- http://hello`, /^Hello from hello-/);
  const ask = `const s = await Bun.udpSocket({ socket: { data(_, d) { console.log(String(d)); process.exit() } } });
    s.send("ping", 7, process.env.IP); setTimeout(process.exit, 2000, 1)`;
  await shell.answers(
    `IP=$(kubectl get service echo -o jsonpath={.spec.clusterIP})
    kubectl exec deployment/hello -- bun -e '${ask.replace("process.env.IP", `"'$IP'"`)}'`,
    "echo ping",
  );
  await shell.answers("cat .kubun/node/volumes/*/file", "stored");
}

let network: TestNetwork;

describe.skipIf(lacks(...containers, "curl", "findmnt"))("a node", () => {
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  describe("with read-only cgroups", () => {
    let shell: Shell;
    let before: string;

    beforeAll(async () => {
      shell = new Shell(await network.host("no-cgroups"));
      await shell.run(remountCgroups("ro"));
      before = await shell.state();
    });

    test("is refused for containerd", async () => {
      expect(await shell.run("! kubun up --detach --runtime containerd 2>&1")).toContain(
        "use --runtime embedded",
      );
    });

    test("is refused without the flag that gives up the limits", async () => {
      expect(await shell.run("! kubun up --detach 2>&1")).toContain(`add ${NO_LIMITS}`);
    });

    test("runs pods, and says that limits have no effect", async () => {
      const warning = /^! cgroups +cannot create a cgroup \(EROFS.*limits.* have no effect$/im;
      expect(await shell.run(`kubun up --detach ${NO_LIMITS}`)).toMatch(warning);
      expect(await shell.run("kubun doctor")).toMatch(warning);
      await expectWorkingCluster(shell);
      await shell.answers(
        "kubectl get events --field-selector reason=LimitNotEnforced",
        /pod\/hello-.*The memory limit is not enforced: the node cannot create cgroups/,
      );
    });

    test("reports usage from /proc", async () => {
      await shell.answers("kubectl top pod echo --no-headers", /^echo +\d+m +[1-9]\d*Mi/);
      await shell.run(`kubectl get --raw /api/v1/nodes/no-cgroups/proxy/metrics/cadvisor |
        grep '^container_memory_working_set_bytes{container="echo"'`);
      const { pods } = JSON.parse(
        await shell.run("kubectl get --raw /api/v1/nodes/no-cgroups/proxy/stats/summary"),
      ) as { pods: { podRef: { name: string }; memory: { workingSetBytes: number } }[] };
      const echo = pods.find(({ podRef }) => podRef.name === "echo");
      expect(echo?.memory.workingSetBytes).toBeGreaterThan(2 ** 20);
    });

    test("completes a resize, and says that it has no effect", async () => {
      await shell.run(`pod=$(kubectl get pod -l app=hello -o name | head -n 1)
        kubectl patch $pod --subresource resize -p '{"spec":{"containers":[{"name":"server","resources":{"limits":{"cpu":"1"}}}]}}'
        kubectl wait $pod --for=jsonpath='{.status.containerStatuses[0].resources.limits.cpu}'=1 --timeout=2m`);
      await shell.answers("kubectl get events", "The cpu limit is not enforced");
    });

    test("lets no container create the node of a disk", async () => {
      expect(await shell.run("! kubectl exec client -- mknod /dev/disk b 8 0 2>&1")).toContain(
        "Operation not permitted",
      );
    });

    test.each([
      ["a writable root", {}, {}],
      ["a read-only root", {}, { readOnlyRootFilesystem: true }],
      ["a user namespace", { hostUsers: false }, { readOnlyRootFilesystem: true }],
    ])(
      "lets no container with %s open a device of its image or a volume",
      async (title, spec, securityContext) => {
        // The files are copies of /dev/zero.
        await shell.run(`mkdir -p device/bin /run/devices; cp $(command -v busybox) device/bin/busybox
        test -e device/zero || mknod -m 666 device/zero c 1 5; cp -a device/zero /run/devices
        tar -C device -cf device.tar bin zero; mkdir -p device-image; mv device.tar device-image
        printf 'FROM box:local\\nADD device.tar /\\n' >device-image/Dockerfile
        kubun image build device-image -t device:local`);
        const name = title.replaceAll(" ", "-");
        const paths = "hostUsers" in spec ? {} : { volume: "/run/devices", single: "/dev/zero" };
        const entries = Object.entries(paths);
        await shell.start(
          pod(
            name,
            "exec sleep 9999",
            { ...spec, volumes: entries.map(([name, path]) => ({ name, hostPath: { path } })) },
            {
              image: "device:local",
              workingDir: "/missing",
              securityContext,
              volumeMounts: entries.map(([name]) => ({ name, mountPath: `/${name}` })),
            },
          ),
        );
        const attempt = (script: string) =>
          shell.run(`kubectl exec ${name} -- sh -c '${script}' 2>&1 || true`);
        expect(await attempt("test -c /zero && true </zero")).toContain("Permission denied");
        expect(await attempt("true >/file")).toMatch(
          "readOnlyRootFilesystem" in securityContext ? /Read-only/ : /^$/,
        );
        if (entries.length > 0) {
          expect(await attempt("true </volume/zero")).toContain("Permission denied");
          expect(await attempt("true </single && true </dev/zero")).toBe("");
        }
        await shell.run(`kubectl delete pod ${name}`);
      },
    );

    test("ends all processes of a container, and no others", async () => {
      const shared = pod("shared", "", {
        shareProcessNamespace: true,
        restartPolicy: "Never",
        containers: [
          ["first", `${daemon(7011)}; exec sleep 7010`],
          ["second", `${daemon(7021)}; exec sleep 7020`],
        ].map(([name, script]) => ({ name, image: "box:local", command: ["sh", "-c", script] })),
      });
      await shell.start(hostPid, shared);
      await shell.run(`kubectl exec host-pid -- sh -c '${daemon(7003)}'`);
      await shell.sleepersAre(7000, 7001, 7002, 7003, 7010, 7011, 7020, 7021);

      await shell.run("kill -9 $(ps -eo pid=,args= | awk '/ sleep 701[0]$/ { print $1 }')");
      await shell.sleepersAre(7000, 7001, 7002, 7003, 7020, 7021);
      await shell.run("kubectl delete pod host-pid");
      await shell.sleepersAre(7020, 7021);
    });

    test("replaces its pods when cgroups become writable, and again when they do not", async () => {
      await shell.run("kubectl delete deployment/hello pod/echo pod/client pod/shared --now");
      await shell.start(hostPid);
      const cgroupsOfPod = "grep -c kubepods /proc/$(pgrep -xf 'sleep 7000')/cgroup || true";
      for (const [access, inCgroup] of [
        ["rw", /^[1-9]/],
        ["ro", /^0/],
      ] as const) {
        await shell.killKubun();
        await shell.run(remountCgroups(access));
        await shell.run("kubun up --detach");
        await shell.answers(cgroupsOfPod, inCgroup);
        await shell.sleepersAre(7000, 7001, 7002);
        await shell.answers("kubectl exec host-pid -- sh -c 'echo entered'", "entered");
      }
    });

    test("leaves nothing after down, even if kubun and conmon were killed", async () => {
      await shell.killKubun("conmon");
      await shell.run("kubun down --purge --grace-period 0");
      await shell.isAgain(before);
    });
  });

  test.each([
    ["without nftables", "no-nftables", "true", ""],
    ["without nftables and with read-only cgroup v2", "neither", READ_ONLY_V2, NO_LIMITS],
    [
      "without nftables and with a read-only /proc/sys",
      "no-nft-sysctls",
      `${FORWARDING}; ${READ_ONLY_SYSCTLS}`,
      "",
    ],
  ])("%s runs pods, and leaves nothing", async (_, name, restrict, flags) => {
    const shell = new Shell(await network.host(name));
    shell.host.install([...WITHOUT_NFTABLES, ...program]);
    await shell.run(restrict);
    const before = await shell.state();
    expect(await shell.run(`kubun up --detach ${flags}`)).toContain("userspace");
    await expectWorkingCluster(shell);
    await shell.run("kubun down --purge --grace-period 0");
    await shell.isAgain(before);
  });

  test("with a read-only /proc/sys runs pods with their sysctls, and keeps the machine's", async () => {
    const shell = new Shell(await network.host("no-sysctls"));
    await shell.run(`${FORWARDING}; ${READ_ONLY_SYSCTLS}; ${remountCgroups("ro")}`);
    const before = await shell.state();
    await shell.run(`kubun up --detach ${NO_LIMITS}; kubun doctor`);
    await expectWorkingCluster(shell);
    const sysctls = [{ name: "net.ipv4.tcp_keepalive_time", value: "123" }];
    const ports = [{ containerPort: 80, hostPort: 8088 }];
    const serve =
      "cat /proc/sys/net/ipv4/tcp_keepalive_time >/dev/shm/index.html; exec /bin/busybox httpd -f -h /dev/shm";
    await shell.start(
      pod("web", serve, { securityContext: { runAsUser: 1000, sysctls } }, { ports }),
    );
    await shell.answers("curl -fsS -m 5 http://127.0.0.1:8088/", "123");
    await shell.answers(
      "curl -fsS -m 5 http://127.0.0.1:$(kubectl get service hello -o jsonpath={..nodePort})/",
      /^Hello/,
    );
    expect(await shell.run("cat /proc/sys/net/ipv4/conf/all/route_localnet")).toBe("0\n");
    await shell.run("kubun status; kubun down --purge --grace-period 0");
    await shell.isAgain(before);
  });

  test.skipIf(lacks("slirp4netns"))(
    "with a read-only /proc/sys and no forwarding is refused, except in kind",
    async () => {
      const shell = new Shell(await network.host("no-forwarding"));
      await shell.run(READ_ONLY_SYSCTLS);
      for (const command of ["doctor", "run --nodes 1 -- true"])
        expect(await shell.run(`! kubun ${command} 2>&1`)).toContain(
          "--sysctl net.ipv4.ip_forward=1",
        );
      await shell.run(`kubun kind create cluster; ${BUILD_BOX}`);
      await shell.start(pod("box", "exec sleep 9999"));
      await shell.answers(
        "kubectl exec box -- nslookup -type=a kubernetes.default.svc.cluster.local",
        "Name:",
      );
      expect(await shell.run("cat /proc/sys/net/ipv4/ip_forward")).toBe("0\n");
      await shell.run("kubun kind delete cluster");
    },
  );

  test.skipIf(lacks("setpriv", "newuidmap", "/etc/subuid"))(
    "of an ordinary user is refused with a read-only /proc/sys",
    async () => {
      const host = await network.host("user-sysctls");
      const home = await addUser(host);
      await host.sh(READ_ONLY_SYSCTLS);
      for (const command of ["doctor", "up --detach"])
        expect(await host.ok(userCommand(home, `! kubun ${command} 2>&1`))).toContain(
          "/proc/sys or another part is read-only",
        );
    },
  );

  test.skipIf(lacks("slirp4netns"))(
    "of kind names a network helper that fails, and a missing TUN device",
    async () => {
      const shell = new Shell(await network.host("no-tun"));
      const create = "! kubun kind create cluster 2>&1";
      await shell.run("mount --bind /dev/null /dev/net/tun");
      expect(await shell.run(create)).toMatch(/slirp4netns did not start: .*TUNSETIFF/);
      await shell.run("mount -t tmpfs tmpfs /dev/net");
      for (const script of ["kubun doctor", create])
        expect(await shell.run(script)).toContain("cannot open /dev/net/tun (ENOENT)");
    },
  );

  test.skipIf(lacks("setpriv", "newuidmap", "/etc/subuid", "slirp4netns"))(
    "of kind has Services for an ordinary user whose node cannot create /lib/modules",
    async () => {
      const host = await network.host("usr-mount");
      const home = await addUser(host);
      // A mount below /usr makes it read-only in a rootless node.
      await host.sh("mount --bind /usr/bin/true /usr/bin/true");
      const script = `export KUBECONFIG=$HOME/config; kubun kind create cluster
        kubun status --name kind; kubun kind delete cluster`;
      const status = await host.ok(userCommand(home, script), { timeout: 300_000 });
      for (const name of ["kube-proxy", "felix"])
        expect(status).toMatch(new RegExp(`${name} +\\S+ +ok`));
    },
  );

  test("of kubun run prints what is not enforced", async () => {
    const host = await network.host("run-warnings");
    host.install([...WITHOUT_NFTABLES, ...program]);
    await host.sh(remountCgroups("ro"));
    const { stdout, stderr } = await host.run([
      "kubun",
      "run",
      "--nodes=1",
      NO_LIMITS,
      "--",
      "echo",
      "ran",
    ]);
    expect(stdout).toBe("ran\n");
    expect(stderr).toMatch(/^! cgroups .* have no effect$/im);
    expect(stderr).toMatch(/^! nftables .* NetworkPolicies are refused/im);
  });

  test.each([
    ["kept", "true", NEXT_RUN],
    ["found-by-up", "true", "kubun up --detach --control-plane-only 2>&1; kubun down --purge"],
    ["deleted", "rm -rf first 2>/dev/null || true", NEXT_RUN],
  ])(
    "of a killed kubun run is removed by a command with another TMPDIR, if the first is %s",
    async (name, cleanUp, nextJob) => {
      const shell = new Shell(await network.host(`job-${name}`));
      const before = await shell.state();
      await shell.run(
        "mkdir first second; cat >job; JOB=first TMPDIR=$PWD/first kubun run --nodes 1 -- sh -e job >log 2>&1 &",
        `${BUILD_BOX}; kubectl run box --image box:local -- sleep 7000; exec sleep 9999`,
      );
      await shell.sleepersAre(7000);
      await shell.run(nextJob);
      await shell.sleepersAre(7000);
      await shell.run(`pids=$(grep -lsxz JOB=first /proc/[0-9]*/environ | cut -d/ -f3)
      kill -STOP $pids || true; kill -KILL $pids || true; ${cleanUp}`);
      await shell.answers("kubun list", /stopped|orphaned/);
      expect(await shell.run(nextJob)).not.toContain("failed");
      await shell.isAgain(before);
      expect((await shell.run("kubun list -o json")).trim()).toBe("[]");
    },
  );

  test("that has enforced policies runs without nftables only when told to", async () => {
    const shell = new Shell(await network.host("policies"));
    const before = await shell.state();
    const policy = (name: string) =>
      JSON.stringify({
        apiVersion: "networking.k8s.io/v1",
        kind: "NetworkPolicy",
        metadata: { name },
        spec: { podSelector: {} },
      });
    const marker = ".kubun/node/policies-enforced";
    await shell.run("kubun up --detach; kubectl create -f -", policy("old"));
    await shell.answers(`ls ${marker}`, marker);
    await shell.run("kubun down");
    shell.host.install([...WITHOUT_NFTABLES, ...program]);
    const refusal = () => shell.run("! kubun up --detach 2>&1");
    expect(await refusal()).toMatch(/has enforced network policies.*--allow-unenforced-policies/);
    // A restore leaves no such file.
    await shell.run(`rm ${marker}`);
    expect(await refusal()).toContain("has network policies, such as networkpolicies/default/old");

    expect(
      await shell.run(`kubun up --detach --allow-unenforced-policies; ${BUILD_BOX}`),
    ).toContain("warning: kube-proxy runs in userspace mode, so NetworkPolicies are not enforced");
    const notEnforced = "network policies are not enforced on node policies";
    await shell.answers("kubun status || true", notEnforced);
    expect(await shell.run("kubectl create -f - 2>&1", policy("new"))).toContain(
      `Warning: ${notEnforced}`,
    );
    await shell.answers("kubectl get events", /NotEnforced +networkpolicy\/new /);

    const ports = [{ containerPort: 80, hostPort: 8088 }];
    await shell.start(pod("web", "exec /bin/busybox httpd -f -h /etc", {}, { ports }));
    const expectPortsOpen = async () => {
      await shell.answers(`curl -fsS -m 5 http://${shell.host.address}:8088/hostname`, "web");
      await shell.answers("curl -ksS -m 5 https://10.96.0.1/livez", /ok|Status/);
    };
    await expectPortsOpen();
    await shell.killKubun();
    await shell.run("kubun up --detach");
    await expectPortsOpen();
    await shell.killKubun();
    await shell.run("kubun down --purge --grace-period 0");
    await shell.isAgain(before);
    expect(await shell.run("ip route; ip rule; iptables-legacy-save")).not.toMatch(/10\.96|KUBUN/);
  });

  for (const [nodes, flags, needs, wrapper] of [
    ["a node", "", [], []],
    ["isolated nodes", "--isolate-nodes --nodes 2", [exhaustive], []],
    ["a node without nftables", "", [exhaustive], WITHOUT_NFTABLES],
  ] as const)
    test.skipIf(lacks("setpriv", "newuidmap", "slirp4netns", "/etc/subuid", ...needs))(
      `of a user without a delegated cgroup: down ends ${nodes} after kubun was killed${needs.length > 0 ? " in test:all" : ""}`,
      async () => {
        const host = await network.host(`user${needs.length + wrapper.length}`);
        const home = await addUser(host);
        const shell = new Shell(host, (script) => [
          ...wrapper,
          ...userCommand(home, `unset KUBUN_CGROUP; ${script}`),
        ]);
        const before = await shell.state();
        expect(await shell.run(`! kubun up --detach ${flags} 2>&1`)).toContain(`add ${NO_LIMITS}`);
        expect(await shell.run(`kubun up --detach ${NO_LIMITS} ${flags}`)).toMatch(
          /^! cgroups +pods of this user get no cgroups/im,
        );
        await shell.run(BUILD_BOX);
        const script = `${daemon(7001)}; exec sleep 7000`;
        const spec = { hostPID: true, securityContext: { runAsUser: 1000 } };
        await shell.start(pod("box", script, flags ? spec : { ...spec, hostPID: false }));
        await shell.answers(
          "kubectl exec box -- nslookup -type=a kubernetes.default.svc.cluster.local",
          "Name:",
        );
        await shell.sleepersAre(7000, 7001);

        // The pod's processes belong to another user ID, and survive.
        await host.sh(`kill -9 $(ps -u ${UID} -o pid=) || true`);
        await shell.run("kubun down --purge");
        await shell.isAgain(before);
      },
    );

  test.skipIf(lacks("slirp4netns", exhaustive))(
    "of kind runs with read-only cgroups in test:all",
    async () => {
      const shell = new Shell(await network.host("kind"), (script) => ["sh", "-ec", script]);
      await shell.run(remountCgroups("ro"));
      const before = await shell.state();
      await shell.run(`KUBUN_ALLOW_UNENFORCED_LIMITS=1 kubun kind create cluster; kubectl apply -f ${root}/examples/hello
        kubectl rollout status deployment/hello --timeout=3m`);
      await shell.run("kubun kind delete cluster");
      await shell.isAgain(before);
    },
  );
});

const DOCKER_CAPABILITIES =
  "chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod audit_write setfcap";

const sandboxes: [name: string, need: string, wrapper: string[]][] = [
  [
    "with Docker's default capabilities",
    "setpriv",
    ["setpriv", `--bounding-set=-all,+${DOCKER_CAPABILITIES.replaceAll(" ", ",+")}`],
  ],
  ["under gVisor", "runsc", ["runsc", "--network=none", "--ignore-cgroups", "do"]],
];

describe("where no container can run", () => {
  for (const [name, need, wrapper] of sandboxes)
    test.skipIf(lacks("root", "curl", "openssl", need))(
      `${name}, a node is refused, and simulated nodes, check and envtest work`,
      async () => {
        await using own = await TestNetwork.create();
        const host = await own.host("sandbox");
        const script = join(import.meta.dir, "../support/no-containers.sh");
        // In a checkout, advice and envtest would go through bin/kubun, which may run the sources.
        const kubun = join(host.dir, "kubun");
        copyFileSync(executable, kubun);
        const output = await host.ok(
          [...wrapper, "env", `TMPDIR=${host.home}`, "sh", script, kubun, root],
          { timeout: 400_000 },
        );
        const refusal = (command: string) =>
          expect.stringContaining(
            `= ${command}: exit code 2, 3 lines: kubun: pods cannot run on this machine: cannot create a pod's namespaces`,
          );
        expect(output.match(/^= .*/gm)).toEqual([
          refusal("run"),
          "= the example rolled out",
          refusal("up"),
          "= the cluster is healthy",
          "= kind is refused",
          "= doctor has the command",
          "= check passed",
          "= envtest served",
          "= clusters left: 0",
          "= files left: 0",
        ]);
      },
      600_000,
    );
});
